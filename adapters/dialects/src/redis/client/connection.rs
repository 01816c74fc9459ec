//! A sans-IO connection to Redis, which sends the requests of any number of leases.

use core::{fmt, time::Duration};

use tenure_core::{Input, Instant, OpId, Refusal, Reply, RequestKind, Seniority};

use super::{
    action::{Action, Outcome},
    error::{Error, UsageError},
    handshake::Handshake,
    options::Options,
    request::{BUFFER, LONGEST_NAME, check_name},
    restart_check::RestartCheck,
    salt::Salt,
    session::{Need, Session},
    setup::Setup as _,
    wake_ups::WakeUps,
};
use crate::redis::{
    Answer, Ask as _, Layout,
    conversation::command,
    reservation::{self, InTurn},
    restart::requested_ttl,
    script::HAS_CAUSES,
};

/// The part of the buffer through which replies are read. The request's name is at the other end.
const REPLY_SPACE: usize = BUFFER - LONGEST_NAME;

/// A connection to one Redis server for any number of leases, with one request in flight.
///
/// Pass each [`Output::Request`](tenure_core::Output::Request) to [`request`](Self::request), and its
/// [`Outcome`] back to the lease. Queue the requests that come while it [is busy](Self::is_busy).
/// After every call, [`poll`](Self::poll) until [`Action::Wait`].
///
/// A request that was sent and not answered ends its socket, so a late reply cannot answer another
/// request. A request that fails as [`NotSent`](tenure_core::Failure::NotSent) is never sent.
///
/// It connects when it has a request. The connect and the handshake continue after that request has
/// failed. Each of their steps gets as long as a request, or up to 30 s while its reply keeps arriving.
/// A connect that timed out gets twice as long the next time, up to 30 s. A host that blocks while it
/// connects gets only the request's time.
///
/// Before the first acquire on each socket, it [checks for a restart](crate::redis::restart). At each
/// [`Action::Close`], call [`renew_soon`](tenure_core::Lease::renew_soon) on the leases, so that they
/// learn of a loss while acquires are held back. Firmware has no such check.
pub struct Connection<T> {
    session: Session<WakeUps<T>>,
    buffer: [u8; BUFFER],
    /// Where the request's name starts in the buffer.
    name_start: usize,
    /// The number of the current or last socket.
    number: u32,
    request: Option<(OpId, RequestKind)>,
    /// The waiter's ID and age, if the request is a waiter's acquire or cancels its reservation.
    seniority: Option<Seniority>,
    salt: Salt,
    reply: Option<Reply>,
    /// The cause of the last `Busy`, until it is taken.
    pub(super) refusal: Option<Refusal>,
    /// Whether a renewal has been sent on this socket.
    has_renewed: bool,
}

impl<T: AsRef<[u8]>> Connection<T> {
    /// Creates a connection, which has no socket yet.
    pub fn new(options: Options<T>) -> Self {
        Self {
            session: Session::new(WakeUps::new(Handshake::new(options)), None),
            buffer: [0; BUFFER],
            name_start: BUFFER,
            number: 0,
            request: None,
            seniority: None,
            salt: Salt::Off,
            reply: None,
            refusal: None,
            has_renewed: false,
        }
    }

    /// Returns whether it has a request whose [`Outcome`] has not been polled.
    pub const fn is_busy(&self) -> bool {
        self.request.is_some()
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
        self.check_name(name)?;
        check_request(name, kind)?;
        if self.is_busy() {
            return Err(UsageError::Busy);
        }
        self.set_name(name);
        self.start(now, op, kind, None, respond_by)
    }

    /// Replaces the password for later sockets. One that is ready stays in use. A handshake in progress
    /// starts again on a new socket, so poll afterwards.
    pub fn set_password(&mut self, password: T) {
        self.session.mask_report(&mut self.buffer);
        let handshake = &mut self.session.setup.handshake;
        handshake.options.password = Some(password);
        if !handshake.is_done() {
            self.session.restart();
        }
    }

    /// Reports that the socket numbered `connection` is ready for writing.
    pub fn connected(&mut self, now: Instant, connection: u32) {
        self.advance(now);
        if connection == self.number {
            self.session.connected();
        }
    }

    /// Takes bytes from the socket numbered `connection`, in pieces of any size. Those of an earlier
    /// socket are ignored.
    ///
    /// Pass what has arrived before you poll. A renewal's reply then keeps its socket, even if the work has
    /// delayed this call beyond the timeout.
    pub fn received(&mut self, now: Instant, connection: u32, bytes: &[u8]) {
        let awaits_renewal = self.is_renewing() && self.session.has_sent();
        if !awaits_renewal {
            self.advance(now);
        }
        if connection == self.number {
            self.read(bytes);
            self.session.setup.restart_check.note_time(now);
        }
        self.advance(now);
    }

    /// Passes `bytes` to the session, which stops at each byte of a pushed message. Those bytes go
    /// to the subscription instead.
    fn read(&mut self, mut bytes: &[u8]) {
        loop {
            let space = self.buffer.split_at_mut(REPLY_SPACE).0;
            let push = self.session.received(bytes, space, |text, is_whole| {
                let request = if is_whole { self.request } else { None };
                self.reply =
                    request.and_then(|(_, kind)| read_reply(kind, text, &mut self.refusal));
                self.reply.is_some()
            });
            let [byte, rest @ ..] = push else { return };
            let name = self.buffer.get(self.name_start..).unwrap_or_default();
            match self.session.setup.read_push(*byte, name) {
                Ok(true) => self.session.end_step(),
                Ok(false) => {}
                Err(_) => self.session.fail(Error::Garbled, 0),
            }
            bytes = rest;
        }
    }

    /// Reports that the socket numbered `connection` has ended or failed, or could not be opened. An
    /// earlier socket is ignored.
    pub fn closed(&mut self, now: Instant, connection: u32) {
        self.advance(now);
        if connection == self.number {
            self.session.closed();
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

/// The parts of `request` and `poll`, which [`Lock`](super::Lock) combines with its lease.
impl<T: AsRef<[u8]>> Connection<T> {
    pub(super) fn check_name(&self, name: &[u8]) -> Result<(), UsageError> {
        check_name(name, self.session.setup.handshake.options.namespace())
    }

    pub(super) fn name(&self) -> &[u8] {
        self.buffer.get(self.name_start..).unwrap_or_default()
    }

    /// Copies a checked name for the following requests. A request for another name fails.
    pub(super) fn set_name(&mut self, name: &[u8]) {
        if name != self.name() {
            self.session.withdraw();
            self.leave_channel();
        }
        self.name_start = BUFFER.saturating_sub(name.len());
        let slots = self.buffer.iter_mut().skip(self.name_start);
        for (slot, byte) in slots.zip(name) {
            *slot = *byte;
        }
    }

    /// Prepares the socket for the channel of another name. It is still subscribed only if the server
    /// has refused to end that, so it is then replaced.
    fn leave_channel(&mut self) {
        if self.is_subscribed() {
            self.session.restart();
        }
        self.session.setup.forget_refusal();
    }

    /// Salts the nonces of the next acquire. If the last one has left a request behind, its salt stays.
    pub(super) const fn renew_salt(&mut self) {
        if !self.is_busy() {
            self.salt = Salt::Undecided;
        }
    }

    /// Starts a request for the current name. The connection must not be busy.
    pub(super) fn start(
        &mut self,
        now: Instant,
        op: OpId,
        kind: RequestKind,
        seniority: Option<Seniority>,
        respond_by: Instant,
    ) -> Result<(), UsageError> {
        check_request(self.name(), kind)?;
        self.advance(now);
        self.session.request(respond_by);
        self.request = Some((op, kind));
        self.seniority = seniority;
        Ok(())
    }

    pub(super) fn set_step_timeout(&mut self, timeout: Duration) {
        self.session.set_step_timeout(timeout);
    }

    /// Requests RESP3 from now on. There is no way back, because a socket may still be subscribed.
    pub(super) fn use_resp3(&mut self) {
        let handshake = &mut self.session.setup.handshake;
        if !handshake.wants_resp3 {
            handshake.wants_resp3 = true;
            self.session.restart();
        }
    }

    /// Sets [`Options::allow_eviction`]. A change replaces the socket, whose server was judged without it.
    pub(super) fn set_allow_eviction(&mut self, allowed: bool) {
        let options = &mut self.session.setup.handshake.options;
        if options.allows_eviction != allowed {
            options.allows_eviction = allowed;
            self.session.restart();
        }
    }

    pub(super) const fn restart_check(&mut self) -> &mut RestartCheck {
        &mut self.session.setup.restart_check
    }

    pub(super) const fn wake_ups(&mut self) -> &mut WakeUps<T> {
        &mut self.session.setup
    }

    /// Returns whether the socket is open, and receives the lock's releases.
    pub(super) const fn is_subscribed(&self) -> bool {
        self.session.is_open() && self.session.setup.is_active()
    }

    /// Returns whether the request is a renewal.
    pub(super) const fn is_renewing(&self) -> bool {
        matches!(self.request, Some((_, RequestKind::Renew { .. })))
    }

    /// Returns whether a request would be sent at once.
    pub(super) fn is_idle(&self) -> bool {
        self.session.is_ready() && !self.is_busy()
    }

    /// Returns whether a `SUBSCRIBE` or an `UNSUBSCRIBE` is in flight.
    pub(super) fn is_changing_subscription(&self) -> bool {
        self.session.is_open() && self.session.setup.is_changing()
    }

    /// Returns whether a `SUBSCRIBE` or an `UNSUBSCRIBE` is still to be sent.
    pub(super) fn must_change_subscription(&self) -> bool {
        let setup = &self.session.setup;
        self.session.is_open() && setup.handshake.is_done() && setup.is_change_due()
    }

    /// Returns whether the socket has ended, and the host has yet to close it.
    pub(super) fn must_close(&self) -> bool {
        self.session.need() == Need::Close
    }

    pub(super) fn advance(&mut self, now: Instant) {
        self.session.advance(now);
    }

    /// Fails an acquire or a renewal that has not been sent. Returns whether there was one.
    pub(super) fn withdraw(&mut self) -> bool {
        let is_unsent = !self.session.has_sent()
            && !matches!(self.request, None | Some((_, RequestKind::Release { .. })));
        if is_unsent {
            self.session.withdraw();
        }
        is_unsent
    }

    pub(super) fn take_outcome(&mut self) -> Option<Outcome> {
        let (op, _) = self.request?;
        let input = match self.reply.take() {
            Some(reply) => {
                self.session.setup.request_answered();
                Input::Reply { op, reply, as_of: None }
            }
            None => Input::Failed { op, failure: self.session.take_failure()? },
        };
        self.request = None;
        Some(Outcome { op, input })
    }

    /// Returns whether an error, a close or a warning is unreported. They come before the events that
    /// they explain, because the host may stop polling at an event.
    pub(super) fn has_notice(&self) -> bool {
        let session = &self.session;
        session.has_report() || self.must_close() || session.setup.handshake.warning().is_some()
    }

    /// Returns the next action that is not an event. A wait ends at `alarm` at the latest.
    pub(super) fn next_action<E>(&mut self, alarm: Option<Instant>) -> Action<'_, E> {
        if !self.has_notice() {
            self.screen_acquire();
        }
        if let Some(report) = self.session.take_report() {
            return Action::Error(self.session.explain(report, &mut self.buffer));
        }
        if let Some(issue) = self.session.setup.take_warning() {
            return Action::Warning(issue);
        }
        if self.is_idle() && self.must_change_subscription() {
            return Action::Send(self.change_subscription());
        }

        match self.session.need() {
            Need::Close => {
                self.session.close();
                return Action::Close;
            }
            Need::Connect => {
                self.session.connect();
                self.has_renewed = false;
                self.number = self.number.wrapping_add(1);
                let by = self.session.request_deadline();
                return Action::Connect { connection: self.number, by };
            }
            Need::Write => {
                if let Some(length) = self.write() {
                    return Action::Send(self.buffer.get(..length).unwrap_or_default());
                }
            }
            Need::Nothing | Need::Read => {}
        }

        let alarm = self.session.alarm().min(alarm.unwrap_or(Instant::NEVER));
        Action::Wait((alarm != Instant::NEVER).then_some(alarm))
    }

    /// Starts a `SUBSCRIBE` or an `UNSUBSCRIBE`, and returns the command.
    fn change_subscription(&mut self) -> &[u8] {
        let (space, name) = self.buffer.split_at_mut_checked(self.name_start).unwrap_or_default();
        let length = self.session.setup.start_change(name, space);
        self.session.await_step();
        space.get(..length).unwrap_or_default()
    }

    /// If an acquire is about to be sent, refuses it, holds it back, or puts the restart check before it.
    fn screen_acquire(&mut self) {
        let Some(ttl) = self.request.and_then(|(_, kind)| requested_ttl(kind)) else { return };
        if !self.session.is_request_due() {
            return;
        }
        if let Some(issue) = self.session.setup.refusal_of_acquires() {
            return self.session.refuse(issue, self.has_renewed);
        }

        let now = self.session.now();
        let WakeUps { handshake, restart_check, .. } = &mut self.session.setup;
        restart_check.start_if_due();
        if let Some(left) = restart_check.hold_back(now, &handshake.settings, ttl) {
            self.session.hold_back(left);
        }
    }

    #[inline(never)] // A command needs a lot of stack.
    fn write(&mut self) -> Option<usize> {
        // A server that lacks the script would need a second round trip, for which a late poll
        // leaves no time.
        if self.is_renewing() && self.session.is_ready() && !self.has_renewed {
            self.session.include_script();
            self.has_renewed = true;
        }

        let (space, name) = self.buffer.split_at_mut_checked(self.name_start)?;
        let Some((_, mut kind)) = self.request else { return self.session.write(None, space) };
        if self.session.is_ready() {
            self.salt.decide(self.session.setup.handshake.client_id);
        }
        let mut seniority = self.seniority;
        self.salt.apply(&mut kind, &mut seniority);

        // It is borrowed in place, because each move would leave a copy on the stack.
        let mut command = match seniority {
            Some(seniority) => {
                let namespace = self.session.setup.handshake.options.namespace();
                reservation::command(namespace, Layout::Standalone, name, kind, seniority)
            }
            None => command(Layout::Standalone, name, kind),
        };
        self.session.write(command.as_mut().ok().and_then(Option::as_mut), space)
    }
}

/// Parses the reply to `kind`, and puts the cause of a `Busy` into `refusal`.
fn read_reply(kind: RequestKind, text: &[u8], refusal: &mut Option<Refusal>) -> Option<Reply> {
    if !HAS_CAUSES {
        return kind.read(Answer::Text(text));
    }

    let (reply, cause) = InTurn(kind).read(Answer::Text(text))?;
    if let Reply::Busy { .. } = reply {
        *refusal = Some(cause);
    }
    Some(reply)
}

#[inline(never)] // A command needs a lot of stack.
fn check_request(name: &[u8], kind: RequestKind) -> Result<(), UsageError> {
    match &command(Layout::Standalone, name, kind) {
        Ok(Some(command)) if !command.keys().is_empty() => Ok(()),
        _ => Err(UsageError::Unsupported),
    }
}

/// Omits the buffer, which may contain the password.
impl<T: AsRef<[u8]>> fmt::Debug for Connection<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection")
            .field("options", &self.session.setup.handshake.options)
            .field("number", &self.number)
            .field("is_busy", &self.is_busy())
            .finish_non_exhaustive()
    }
}
