use core::{fmt, mem, time::Duration};

use tenure_core::{Failure, Input, Instant, OpId, Reply, RequestKind};

use super::{
    action::{Action, Outcome},
    error::{Error, UsageError, printable},
    handshake::Handshake,
    options::Options,
    reader::{Piece, Reader},
    request::{BUFFER, LONGEST_NAME, Request, check_name},
};
use crate::redis::settings::{Concern, Settings};

/// The part of the buffer through which replies are read.
const REPLY_SPACE: usize = BUFFER - LONGEST_NAME;

/// The timeout of a connect doubles after each that timed out, up to this.
const LONGEST_CONNECT: Duration = Duration::from_secs(30);

/// A connection to one Redis server for any number of leases, with one request in flight.
///
/// Pass each [`Output::Request`](tenure_core::Output::Request) to [`request`](Self::request), and its
/// [`Outcome`] back to the lease. Queue the requests that come while it [is busy](Self::is_busy).
/// After every call, [`poll`](Self::poll) until [`Action::Wait`].
///
/// A request that was sent and not answered ends its socket, so a late reply cannot answer another
/// request. A request that fails as [`Failure::NotSent`] is never sent.
///
/// It connects when it has a request. The connect and the handshake continue after that request has
/// failed. Each of their steps gets as long as a request, and a connect that timed out gets twice as
/// long the next time, up to 30 s. A host that blocks while it connects gets only the request's time.
pub struct Connection<T> {
    options: Options<T>,
    buffer: [u8; BUFFER],
    now: Instant,
    /// The number of the current or last socket.
    number: u32,
    socket: Socket,
    handshake: Handshake,
    /// When the connect or the handshake's command times out.
    step_deadline: Instant,
    step_start: Instant,
    /// The longest timeout of any request so far. That of one request can be cut short by a deadline.
    step_timeout: Duration,
    connect_timeout: Duration,
    request: Option<Request>,
    outcome: Option<Outcome>,
    /// An unreported error, and the length of the server's text at the start of the buffer.
    error: Option<(Error<'static>, usize)>,
    /// The settings of the last server that was accepted, and how many of its warnings were reported.
    accepted: Option<(Settings, usize)>,
}

#[derive(Clone, Copy)]
enum Socket {
    Closed,
    Connecting,
    /// No reply is expected. This many bytes of the next command have been sent.
    Writing(usize),
    Reading(Reader),
    /// The host has yet to be told to close it.
    Abandoned,
}

impl<T: AsRef<[u8]>> Connection<T> {
    /// Creates a connection, which has no socket yet.
    pub fn new(options: Options<T>) -> Self {
        Self {
            handshake: Handshake::new(&options),
            options,
            buffer: [0; BUFFER],
            now: Instant::ZERO,
            number: 0,
            socket: Socket::Closed,
            step_deadline: Instant::NEVER,
            step_start: Instant::ZERO,
            step_timeout: Duration::ZERO,
            connect_timeout: Duration::ZERO,
            request: None,
            outcome: None,
            error: None,
            accepted: None,
        }
    }

    /// Returns whether it has a request whose [`Outcome`] has not been polled.
    pub const fn is_busy(&self) -> bool {
        self.request.is_some() || self.outcome.is_some()
    }

    /// Starts a request of the lease on the lock `name`. Exactly one [`Outcome`] follows, by
    /// `respond_by` at the latest.
    ///
    /// # Errors
    ///
    /// [`UsageError`] if the connection is busy, or cannot serve this name or kind of request.
    pub fn request(
        &mut self,
        now: Instant,
        name: &[u8],
        op: OpId,
        kind: RequestKind,
        respond_by: Instant,
    ) -> Result<(), UsageError> {
        check_name(name, self.options.namespace())?;
        if !Request::is_supported(name, kind) {
            return Err(UsageError::Unsupported);
        }
        if self.is_busy() {
            return Err(UsageError::Busy);
        }
        self.advance(now);
        self.step_timeout = self.step_timeout.max(respond_by.saturating_since(now));
        self.request = Some(Request::new(now, name, (op, kind, respond_by), &mut self.buffer));
        Ok(())
    }

    /// Reports that the socket numbered `connection` is ready for writing.
    pub fn connected(&mut self, now: Instant, connection: u32) {
        self.advance(now);
        if connection == self.number && matches!(self.socket, Socket::Connecting) {
            self.connect_timeout = self.twice_the_step().min(LONGEST_CONNECT);
            self.socket = Socket::Writing(0);
            self.step_deadline = Instant::NEVER;
        }
    }

    /// Takes bytes from the socket numbered `connection`, in pieces of any size. Those of an earlier
    /// socket are ignored.
    pub fn received(&mut self, now: Instant, connection: u32, mut bytes: &[u8]) {
        self.advance(now);
        while let ([byte, rest @ ..], true) = (bytes, self.is_current(connection)) {
            bytes = rest;
            // A server in protected mode, or with too many clients, refuses a new socket unasked.
            if *byte == b'-'
                && matches!(self.socket, Socket::Writing(_))
                && !self.handshake.is_done()
            {
                self.handshake.expect_refusal();
                self.socket = Socket::Reading(self.handshake.reader());
                self.start_step(self.step_timeout);
            }
            let Socket::Reading(reader) = &mut self.socket else {
                return self.fail(Error::Garbled, 0);
            };
            match reader.push(*byte, self.buffer.split_at_mut(REPLY_SPACE).0) {
                Ok(None) => {}
                // If more follows the reply, it may belong to another command.
                Ok(Some(piece)) if piece.is_last && !rest.is_empty() => {
                    self.fail(Error::Garbled, 0)
                }
                Ok(Some(piece)) => {
                    self.read(piece).unwrap_or_else(|it| self.fail(it, piece.length))
                }
                Err(_) => self.fail(Error::Garbled, 0),
            }
        }
    }

    /// Reports that the socket numbered `connection` has ended or failed, or could not be opened. An
    /// earlier socket is ignored.
    pub fn closed(&mut self, now: Instant, connection: u32) {
        self.advance(now);
        match self.socket {
            _ if !self.is_current(connection) => {}
            Socket::Connecting => self.fail(Error::Unreachable, 0),
            // Servers close idle connections.
            Socket::Writing(_) if self.handshake.is_done() && !self.has_sent() => self.abandon(),
            Socket::Writing(_) | Socket::Reading(_) | Socket::Closed | Socket::Abandoned => {
                self.fail(Error::Closed, 0);
            }
        }
    }

    /// Returns the next action.
    pub fn poll(&mut self, now: Instant) -> Action<'_, Outcome> {
        self.advance(now);
        if !self.has_notice()
            && let Some(outcome) = self.take_outcome()
        {
            return Action::Event(outcome);
        }
        self.next_action(None)
    }
}

/// The parts of `poll`, which [`Lock`](super::Lock) combines with its lease.
impl<T: AsRef<[u8]>> Connection<T> {
    /// Applies the timeouts. All of them pass if the clock goes back.
    pub(super) fn advance(&mut self, now: Instant) {
        let went_back = now < mem::replace(&mut self.now, now);
        let has_passed = |deadline| deadline != Instant::NEVER && (went_back || now >= deadline);
        let is_connecting = matches!(self.socket, Socket::Connecting);
        let error = if is_connecting { Error::Unreachable } else { Error::Timeout };
        if let Some(request) = self.request.filter(|it| has_passed(it.deadline())) {
            self.error.get_or_insert((error, 0));
            self.finish(Err(request.unanswered()));
            if request.is_sent {
                self.abandon();
            }
        }
        // A request that still has time waits for the next socket.
        if has_passed(self.step_deadline) {
            if is_connecting {
                self.connect_timeout = self.connect_timeout.saturating_mul(2).min(LONGEST_CONNECT);
            }
            self.abandon();
        }
    }

    /// Fails an acquire or a renewal that has not been sent.
    pub(super) fn withdraw(&mut self) {
        if self
            .request
            .is_some_and(|it| !it.is_sent && !matches!(it.kind, RequestKind::Release { .. }))
        {
            self.finish(Err(Failure::NotSent));
        }
    }

    pub(super) const fn take_outcome(&mut self) -> Option<Outcome> {
        self.outcome.take()
    }

    /// Returns whether an error, a close or a warning is unreported. They come before the events that
    /// they explain, because the host may stop polling at an event.
    pub(super) fn has_notice(&self) -> bool {
        self.error.is_some() || matches!(self.socket, Socket::Abandoned) || self.warning().is_some()
    }

    /// Returns the next action that is not an event. A wait ends at `alarm` at the latest.
    pub(super) fn next_action<E>(&mut self, alarm: Option<Instant>) -> Action<'_, E> {
        if let Some((mut error, length)) = self.error.take() {
            if let Error::Server { text, .. } = &mut error {
                let (_, password) = self.options.credentials().unwrap_or_default();
                *text = printable(self.buffer.get_mut(..length).unwrap_or_default(), password);
            }
            return Action::Error(error);
        }
        if let (Some(concern), Some((_, reported))) = (self.warning(), &mut self.accepted) {
            *reported = reported.saturating_add(1);
            return Action::Warning(concern);
        }
        match (self.socket, self.request) {
            (Socket::Abandoned, _) => {
                self.socket = Socket::Closed;
                return Action::Close;
            }
            (Socket::Closed, Some(request)) => {
                (self.socket, self.number) = (Socket::Connecting, self.number.wrapping_add(1));
                self.handshake = Handshake::new(&self.options);
                self.connect_timeout = self.connect_timeout.max(self.step_timeout);
                self.start_step(self.connect_timeout);
                return Action::Connect { connection: self.number, by: request.deadline() };
            }
            (Socket::Writing(from), _) => {
                if let Some(length) = self.write(from) {
                    return Action::Send(self.buffer.get(..length).unwrap_or_default());
                }
            }
            (Socket::Closed | Socket::Connecting | Socket::Reading(_), _) => {}
        }
        let deadlines = [alarm, self.request.map(|it| it.deadline()), Some(self.step_deadline)];
        Action::Wait(deadlines.into_iter().flatten().min().filter(|it| *it != Instant::NEVER))
    }

    /// Writes the next part of the current command, if there is one, and returns its length.
    fn write(&mut self, from: usize) -> Option<usize> {
        let (length, total) = if self.handshake.is_done() {
            let request = self.request.as_mut()?;
            request.is_sent = true;
            request.encode(self.options.namespace(), from, &mut self.buffer)?
        } else {
            self.start_step(self.step_timeout);
            self.handshake.encode(&self.options, from, self.buffer.split_at_mut(REPLY_SPACE).0)
        };
        let sent = from.saturating_add(length);
        self.socket = if sent < total {
            Socket::Writing(sent)
        } else {
            Socket::Reading(self.handshake.reader())
        };
        Some(length)
    }

    fn read(&mut self, piece: Piece) -> Result<(), Error<'static>> {
        let text = self.buffer.get(..piece.length).unwrap_or_default();
        if piece.is_last {
            (self.socket, self.step_deadline) = (Socket::Writing(0), Instant::NEVER);
        }
        if !self.handshake.is_done() {
            self.handshake.read(piece, text, self.options.database)?;
            let settings = self.handshake.settings;
            if self.handshake.is_done() && self.accepted.is_none_or(|(old, _)| old != settings) {
                self.accepted = Some((settings, 0));
            }
            let two_round_trips = self.twice_the_step();
            if let Some(request) = self.request.as_mut().filter(|_| self.handshake.is_done()) {
                request.reserve(two_round_trips);
            }
        } else if let Some(reply) =
            self.request.as_mut().ok_or(Error::Garbled)?.read(piece, text)?
        {
            self.finish(Ok(reply));
        }
        Ok(())
    }

    /// Fails the request, and ends the socket unless the error is one that a new socket cannot cure.
    fn fail(&mut self, error: Error<'static>, text_length: usize) {
        let refused = |permanent| Some(Failure::Refused { permanent, retry_after: None });
        let (refusal, keeps_socket) = match error {
            Error::Server { reply, .. } => {
                let is_curable = matches!(
                    reply.code(),
                    "READONLY" | "MASTERDOWN" | "MOVED" | "NOAUTH" | "WRONGPASS" | "DENIED" | ""
                );
                let refusal = Some(reply.failure()).filter(|it| *it != Failure::Unknown);
                (refusal, self.handshake.is_done() && !is_curable)
            }
            // If the address has led to a primary before, a failover is in progress.
            Error::Unsafe(Concern::Replica) => (refused(self.accepted.is_none()), false),
            Error::Unsafe(_) | Error::Cluster => (refused(true), false),
            Error::Unreachable | Error::Closed | Error::Timeout | Error::Garbled => (None, false),
        };
        // A server's text is the most useful of two errors between two polls.
        if !matches!(self.error, Some((Error::Server { .. }, _))) {
            self.error = Some((error, text_length));
        }
        if let Some(request) = self.request {
            self.finish(Err(refusal.unwrap_or_else(|| request.unanswered())));
        }
        if !keeps_socket {
            self.abandon();
        }
    }

    fn finish(&mut self, result: Result<Reply, Failure>) {
        self.outcome = self.request.take().map(|Request { op, .. }| Outcome {
            op,
            input: match result {
                Ok(reply) => Input::Reply { op, reply, as_of: None },
                Err(failure) => Input::Failed { op, failure },
            },
        });
    }

    const fn abandon(&mut self) {
        (self.socket, self.step_deadline) = (Socket::Abandoned, Instant::NEVER);
    }

    const fn is_current(&self, connection: u32) -> bool {
        connection == self.number && !matches!(self.socket, Socket::Closed | Socket::Abandoned)
    }

    fn has_sent(&self) -> bool {
        self.request.is_some_and(|request| request.is_sent)
    }

    fn warning(&self) -> Option<Concern> {
        self.accepted.and_then(|(settings, reported)| settings.concerns().nth(reported))
    }

    fn start_step(&mut self, timeout: Duration) {
        self.step_start = self.now;
        self.step_deadline = self.now.checked_add(timeout).unwrap_or(Instant::NEVER);
    }

    const fn twice_the_step(&self) -> Duration {
        self.now.saturating_since(self.step_start).saturating_mul(2)
    }
}

/// Omits the buffer, which may contain the password.
impl<T: AsRef<[u8]>> fmt::Debug for Connection<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection")
            .field("options", &self.options)
            .field("number", &self.number)
            .field("is_busy", &self.is_busy())
            .finish_non_exhaustive()
    }
}
