//! The rules of a connection: timeouts, script loading, and when to reconnect.
//!
//! Each new socket first runs the *setup*, such as the login and the self-check. A *step* is the
//! connect or one exchange of the setup, and has a timeout of its own.

use core::{mem, time::Duration};

use tenure_core::{Failure, Instant};

use super::{
    error::{Error, printable},
    reader::{Kind, Piece, Reader},
    request::{Request, encode_in, encode_script},
    setup::Setup,
};
use crate::redis::{Command, ErrorReply, restart, settings::SettingsIssue};

/// The upper limit of an adaptive timeout, in microseconds.
const LONGEST_STEP: u64 = 30_000_000;

/// The minimum time between two reconnects for a missing permission or a refused acquire, in
/// microseconds. A lock that may never be taken would otherwise keep interrupting the others on its socket.
const RELOGIN_INTERVAL: u64 = 30_000_000;

/// A [`Connection`](super::Connection) whose owner keeps the buffer and the request's content.
///
/// Call [`advance`](Self::advance) before anything else that happens at a new time.
pub struct Session<S> {
    /// The commands to send on each new socket.
    pub setup: S,
    now: Instant,
    socket: Socket,
    /// When the connect or the setup's command times out.
    step_deadline: Instant,
    step_start: Instant,
    /// The timeout of a step, in microseconds. It is the longest timeout of any request so far,
    /// because a lease's deadline can shorten the timeout of a single request. An earlier request's
    /// timeout counts only up to [`LONGEST_STEP`].
    step_timeout: u64,
    connect_timeout: ConnectTimeout,
    request: Option<Request>,
    /// Whether a request was sent and abandoned since the last reply.
    has_timed_out: bool,
    /// Whether a part of the awaited replies has arrived.
    has_part: bool,
    next_relogin: Instant,
    failure: Option<Failure>,
    report: Option<Report>,
}

#[derive(Clone, Copy)]
enum Socket {
    Closed,
    Connecting,
    /// No reply is expected. This many bytes of the next command have been sent.
    Writing(usize),
    Reading(Reader),
    /// The host has yet to close it.
    Abandoned,
}

/// The timeout of a connect, in microseconds.
#[derive(Clone, Copy)]
enum ConnectTimeout {
    Fixed(u64),
    /// Twice the duration of the last connect, whether that succeeded or timed out.
    Adaptive(u64),
}

/// What a session needs from its socket.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must handle every need")]
pub enum Need {
    /// It has no request, or a connect is in progress.
    Nothing,
    /// Call [`Session::connect`], and open a socket.
    Connect,
    /// Send what [`Session::write`] gives.
    Write,
    /// Pass the next bytes to [`Session::received`].
    Read,
    /// Close the socket, and call [`Session::close`].
    Close,
}

/// An error whose text, if the server sent one, is at the start of the buffer.
#[derive(Clone, Copy)]
pub struct Report {
    /// The error, without the text.
    pub error: Error<'static>,
    text_length: usize,
}

fn micros(duration: Duration) -> u64 {
    duration.as_micros().try_into().unwrap_or(u64::MAX)
}

impl<S: Setup> Session<S> {
    /// Without a `connect_timeout`, the timeout adapts to how long connects take.
    pub fn new(setup: S, connect_timeout: Option<Duration>) -> Self {
        let fixed = |it| ConnectTimeout::Fixed(micros(it));
        Self {
            setup,
            now: Instant::ZERO,
            socket: Socket::Closed,
            step_deadline: Instant::NEVER,
            step_start: Instant::ZERO,
            step_timeout: 0,
            connect_timeout: connect_timeout.map_or(ConnectTimeout::Adaptive(0), fixed),
            request: None,
            has_timed_out: false,
            has_part: false,
            next_relogin: Instant::ZERO,
            failure: None,
            report: None,
        }
    }

    /// Applies the timeouts. If the clock has gone back, every timeout counts as expired.
    pub fn advance(&mut self, now: Instant) {
        let went_back = now < mem::replace(&mut self.now, now);
        let has_passed = |deadline| deadline != Instant::NEVER && (went_back || now >= deadline);
        let is_connecting = matches!(self.socket, Socket::Connecting);
        let error = match (is_connecting, self.has_part) {
            (true, _) => Error::Unreachable,
            (false, true) => Error::Incomplete { is_closed: false },
            (false, false) => Error::Timeout,
        };

        if self.request.is_some_and(|it| has_passed(it.deadline())) {
            self.report(error, 0);
            self.withdraw();
        }
        if has_passed(self.step_deadline) {
            if self.has_part {
                self.setup.note_damage();
            }
            match (&mut self.connect_timeout, is_connecting) {
                (ConnectTimeout::Fixed(_), true) => self.fail(error, 0),
                // In the other cases, a request that still has time waits for the next socket.
                (ConnectTimeout::Fixed(_), false) => self.report(error, 0),
                (ConnectTimeout::Adaptive(timeout), true) => *timeout = timeout.saturating_mul(2),
                // A waiting request reports a handshake without a reply when it times out itself.
                // No request waits for a subscription, so that is reported here.
                (ConnectTimeout::Adaptive(_), false)
                    if self.has_part || self.setup.is_resumed() =>
                {
                    self.report(error, 0)
                }
                (ConnectTimeout::Adaptive(_), false) => {}
            }
            self.abandon();
        }
    }

    /// Returns when to call [`advance`](Self::advance) at the latest.
    pub fn alarm(&self) -> Instant {
        self.request_deadline().min(self.step_deadline)
    }

    pub(super) const fn now(&self) -> Instant {
        self.now
    }

    pub(super) fn request_deadline(&self) -> Instant {
        self.request.map_or(Instant::NEVER, |it| it.deadline())
    }

    /// Returns what the host does next.
    pub fn need(&self) -> Need {
        match self.socket {
            Socket::Closed if self.request.is_some() => Need::Connect,
            Socket::Writing(_) if self.request.is_some() || !self.setup.is_done() => Need::Write,
            Socket::Closed | Socket::Connecting | Socket::Writing(_) => Need::Nothing,
            Socket::Reading(_) => Need::Read,
            Socket::Abandoned => Need::Close,
        }
    }

    /// Returns whether the socket has passed the setup, and is still open.
    pub fn is_ready(&self) -> bool {
        self.is_open() && self.setup.is_done()
    }

    /// Returns whether there is no socket, so that [`connect`](Self::connect) may be called.
    pub const fn is_closed(&self) -> bool {
        matches!(self.socket, Socket::Closed)
    }

    pub(super) const fn is_open(&self) -> bool {
        matches!(self.socket, Socket::Writing(_) | Socket::Reading(_))
    }

    /// Sets the timeout of the setup's steps, until a request has a longer one.
    pub fn set_step_timeout(&mut self, timeout: Duration) {
        self.step_timeout = micros(timeout);
    }

    /// Starts the setup again, on a new socket if one is open. An unsent request waits for it.
    pub(super) fn restart(&mut self) {
        if self.has_sent() {
            self.withdraw();
        } else if self.is_open() {
            self.abandon();
        }
        self.setup.restart();
    }

    /// Starts a request. It ends with a reply in [`received`](Self::received), or with a failure.
    pub fn request(&mut self, respond_by: Instant) {
        let timeout = respond_by.as_micros().saturating_sub(self.now.as_micros());
        self.step_timeout = self.step_timeout.min(LONGEST_STEP).max(timeout);
        self.request = Some(Request::new(self.now, respond_by));
    }

    /// Sends the request with its script, instead of the script's hash. None of it may have been sent.
    pub(super) const fn include_script(&mut self) {
        if let Some(request) = &mut self.request {
            request.loads_script = true;
        }
    }

    /// Fails the request. If any of it was sent, that ends the socket.
    pub fn withdraw(&mut self) {
        if self.has_sent() {
            self.has_timed_out = true;
            self.abandon();
        }
        self.finish(None);
    }

    /// Returns whether the next write would be the first of the request.
    pub fn is_request_due(&self) -> bool {
        self.need() == Need::Write && self.setup.is_done() && !self.has_sent()
    }

    /// Fails an acquire that [is due](Self::is_request_due), for the setup's
    /// [`refusal_of_acquires`](Setup::refusal_of_acquires).
    ///
    /// That ends the socket, so that the next acquire finds a setting that has been corrected. A socket
    /// that `serves_holders` is ended only now and then.
    pub fn refuse(&mut self, issue: SettingsIssue, serves_holders: bool) {
        self.report(Error::Unsafe(issue), 0);
        self.finish(Some(Failure::Refused { permanent: true, retry_after: None }));
        if !serves_holders || self.take_relogin() {
            self.abandon();
        }
    }

    /// Fails an acquire that [is due](Self::is_request_due), and that may be sent after the time `left`.
    pub(super) fn hold_back(&mut self, left: Duration) {
        self.report(Error::HeldBack, 0);
        self.finish(Some(restart::failure(left)));
    }

    /// Returns the request's failure, once.
    pub const fn take_failure(&mut self) -> Option<Failure> {
        self.failure.take()
    }

    /// Returns the last error, once. It may have come while there was no request.
    pub const fn take_report(&mut self) -> Option<Report> {
        self.report.take()
    }

    pub(super) const fn has_report(&self) -> bool {
        self.report.is_some()
    }

    /// Returns the error with the server's text, which is safe to print.
    pub fn explain<'b>(&self, report: Report, buffer: &'b mut [u8]) -> Error<'b> {
        let mut error = report.error;
        if let Error::Server { text, .. } = &mut error {
            let line = buffer.get_mut(..report.text_length).unwrap_or_default();
            *text = printable(line, self.setup.password().unwrap_or_default());
        }
        error
    }

    /// Removes the current password from the text of an error that has not been taken yet.
    pub(super) fn mask_report(&self, buffer: &mut [u8]) {
        if let Some(report) = self.report {
            self.explain(report, buffer);
        }
    }

    /// Handles [`Need::Connect`].
    pub fn connect(&mut self) {
        self.socket = Socket::Connecting;
        self.setup.restart();
        if let ConnectTimeout::Adaptive(timeout) = &mut self.connect_timeout {
            *timeout = self.step_timeout.max(LONGEST_STEP.min(*timeout));
        }
        let (ConnectTimeout::Fixed(timeout) | ConnectTimeout::Adaptive(timeout)) =
            self.connect_timeout;
        self.start_step(timeout);
    }

    /// Reports that the socket is ready for writing.
    pub fn connected(&mut self) {
        if matches!(self.socket, Socket::Connecting) {
            let duration = self.step_duration();
            if let ConnectTimeout::Adaptive(timeout) = &mut self.connect_timeout {
                *timeout = duration.saturating_mul(2);
            }
            self.end_step();
        }
    }

    /// Handles [`Need::Close`].
    pub const fn close(&mut self) {
        self.socket = Socket::Closed;
    }

    /// Reports that the socket has ended or failed, or could not be opened.
    pub fn closed(&mut self) {
        match self.socket {
            Socket::Closed | Socket::Abandoned => {}
            Socket::Connecting => self.fail(Error::Unreachable, 0),
            // Servers close idle connections.
            Socket::Writing(_) if self.setup.is_done() && !self.has_sent() => self.abandon(),
            Socket::Reading(_) if self.has_part => {
                self.fail(Error::Incomplete { is_closed: true }, 0)
            }
            Socket::Writing(_) | Socket::Reading(_) => self.fail(Error::Closed, 0),
        }
    }

    /// Handles [`Need::Write`]: puts the next part of the setup's command, or of the request's
    /// `command`, at the start of `buffer`. Returns its length.
    pub fn write(&mut self, command: Option<&mut Command<'_>>, buffer: &mut [u8]) -> Option<usize> {
        let Socket::Writing(from) = self.socket else { return None };
        let (length, total) = if self.setup.is_done() {
            let request = self.request.as_mut()?;
            let command = command?;
            request.is_sent = true;
            if request.loads_script {
                command.include_script();
            }
            match self.setup.namespace() {
                Some(namespace) => encode_in(namespace, command, from, buffer)?,
                None => encode_script(command, from, buffer),
            }
        } else {
            self.start_step(self.step_timeout);
            self.setup.encode(from, buffer)
        };

        let sent = from.saturating_add(length);
        self.socket =
            if sent < total { Socket::Writing(sent) } else { Socket::Reading(self.setup.reader()) };
        Some(length)
    }

    /// Starts to wait for the reply in a step of the setup that [`write`](Self::write) has not begun.
    pub(super) fn await_step(&mut self) {
        self.start_step(self.step_timeout);
        self.socket = Socket::Reading(self.setup.reader());
    }

    /// Takes bytes from the socket. If they complete the request's reply, `accept` gets its text and
    /// whether that is whole, and returns whether it is a possible reply.
    ///
    /// It stops at a byte of a pushed message, and returns the bytes from there on.
    pub fn received<'b>(
        &mut self,
        mut bytes: &'b [u8],
        buffer: &mut [u8],
        mut accept: impl FnMut(&[u8], bool) -> bool,
    ) -> &'b [u8] {
        while let [byte, rest @ ..] = bytes {
            let is_push = self.setup.is_push(*byte);
            let reader = match &mut self.socket {
                Socket::Reading(reader) if is_push && !reader.has_begun() => return bytes,
                Socket::Writing(_) if is_push => return bytes,
                Socket::Reading(reader) => reader,
                Socket::Closed | Socket::Abandoned => break,
                Socket::Writing(_) if self.setup.reader().is_raw() => break,
                // A server in protected mode, or with too many clients, refuses a new socket unasked.
                Socket::Writing(_) if *byte == b'-' && self.setup.expect_refusal() => {
                    self.await_step();
                    continue;
                }
                Socket::Connecting | Socket::Writing(_) => {
                    self.fail(Error::Garbled, 0);
                    break;
                }
            };
            bytes = rest;
            self.has_part = !reader.is_raw();

            let Ok(piece) = reader.push(*byte, buffer) else {
                self.fail(Error::Garbled, 0);
                break;
            };
            let Some(piece) = piece else { continue };

            let text = buffer.get(..piece.length).unwrap_or_default();
            let result = if !self.setup.is_done() {
                self.read_setup(piece, text)
            } else if rest.first().is_some_and(|next| !self.setup.is_push(*next)) {
                // If more follows the reply, it may belong to another command.
                Err(Error::Garbled)
            } else {
                self.read_reply(piece, text, &mut accept)
            };
            if let Err(error) = result {
                self.fail(error, piece.length);
            }
        }
        &[]
    }

    fn read_setup(&mut self, piece: Piece, text: &[u8]) -> Result<(), Error<'static>> {
        let duration = self.step_duration();
        if self.setup.read(piece, text)? {
            self.end_step();
        } else {
            if piece.is_last {
                self.socket = Socket::Reading(self.setup.reader());
            }
            // The replies take seconds on a slow link.
            if self.has_part && duration < LONGEST_STEP {
                self.step_deadline = self.after(self.step_timeout);
            }
        }

        if self.setup.is_done()
            && let Some(request) = &mut self.request
        {
            let round_trips = S::ROUND_TRIPS.max(self.has_timed_out.into());
            request.reserve(duration.saturating_mul(round_trips));
        }
        Ok(())
    }

    fn read_reply(
        &mut self,
        piece: Piece,
        text: &[u8],
        accept: impl FnOnce(&[u8], bool) -> bool,
    ) -> Result<(), Error<'static>> {
        self.end_step();
        let request = self.request.as_mut().ok_or(Error::Garbled)?;
        match piece.kind {
            Kind::Error if ErrorReply::read(text).is_no_script() && !request.loads_script => {
                request.loads_script = true;
            }
            Kind::Error => return Err(Error::server(text)),
            Kind::Other => return Err(Error::Garbled),
            Kind::Text | Kind::Truncated => {
                if !accept(text, piece.kind == Kind::Text) {
                    return Err(Error::Garbled);
                }
                self.request = None;
                self.has_timed_out = false;
            }
        }
        Ok(())
    }

    /// Fails the request, and ends the socket unless the error is one that a new socket cannot cure.
    pub(super) fn fail(&mut self, error: Error<'static>, text_length: usize) {
        if matches!(error, Error::Garbled) {
            self.setup.note_damage();
        }

        let refused = |permanent| Some(Failure::Refused { permanent, retry_after: None });
        let (refusal, keeps_socket) = match error {
            Error::Server { reply, .. } => {
                const CURABLE: [&str; 7] =
                    ["READONLY", "MASTERDOWN", "MOVED", "NOAUTH", "WRONGPASS", "DENIED", ""];
                let refusal = Some(reply.failure()).filter(|it| *it != Failure::Unknown);
                let is_curable = CURABLE.contains(&reply.code())
                    || (S::MAY_LOSE_LOGIN && reply.is_permission_denied() && self.take_relogin());
                (refusal, self.setup.is_done() && !is_curable)
            }
            Error::Unsafe(SettingsIssue::Replica) => {
                (refused(!self.setup.expects_failover()), false)
            }
            Error::Unsafe(_) | Error::Cluster => (refused(true), false),
            Error::Unreachable
            | Error::Closed
            | Error::Timeout
            | Error::Garbled
            | Error::Incomplete { .. }
            | Error::HeldBack => (None, false),
        };

        // Of two errors between two polls, a server's text is the more useful, or else the later.
        if !matches!(self.report, Some(Report { error: Error::Server { .. }, .. })) {
            self.report = None;
        }
        self.report(error, text_length);
        self.finish(refusal);
        if !keeps_socket {
            self.abandon();
        }
    }

    fn take_relogin(&mut self) -> bool {
        let is_due = self.now >= self.next_relogin;
        if is_due {
            self.next_relogin = self.after(RELOGIN_INTERVAL);
        }
        is_due
    }

    fn report(&mut self, error: Error<'static>, text_length: usize) {
        self.report.get_or_insert(Report { error, text_length });
    }

    fn finish(&mut self, refusal: Option<Failure>) {
        if let Some(request) = self.request.take() {
            self.failure = Some(refusal.unwrap_or_else(|| request.unanswered()));
        }
    }

    const fn abandon(&mut self) {
        self.socket = Socket::Abandoned;
        self.step_deadline = Instant::NEVER;
        self.has_part = false;
    }

    pub(super) fn has_sent(&self) -> bool {
        self.request.is_some_and(|request| request.is_sent)
    }

    const fn start_step(&mut self, timeout: u64) {
        self.step_start = self.now;
        self.step_deadline = self.after(timeout);
    }

    pub(super) const fn end_step(&mut self) {
        self.socket = Socket::Writing(0);
        self.step_deadline = Instant::NEVER;
        self.has_part = false;
    }

    const fn step_duration(&self) -> u64 {
        self.now.as_micros().saturating_sub(self.step_start.as_micros())
    }

    #[cfg_attr(target_os = "none", inline(never))]
    const fn after(&self, micros: u64) -> Instant {
        Instant::from_micros(self.now.as_micros().saturating_add(micros))
    }
}
