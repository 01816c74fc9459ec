//! Connects the locks' machines to the sans-IO Redis session.
//!
//! Each connection starts with a *marker*: a unique command whose reply separates this connection's
//! replies from older ones on the same line.

use core::{
    cell::RefCell,
    future::poll_fn,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tenure_core::{Failure, RequestKind};
use tenure_dialects::redis::client::{
    self, UsageError,
    internal::{Marked, Need, Report, Session, Setup, check_name},
};

use crate::{
    Error,
    backoff::Backoff,
    clock,
    diagnostics::emit,
    error::{Cause, REFUSED},
    link::LinkState,
    machine::{Kind, Request},
    slot::Slot,
};

/// Passes the locks' requests to the sans-IO session, one at a time, and its results back.
pub(crate) struct Dispatcher<'a, S> {
    slots: &'a [&'a Slot<'a>],
    /// Where to look first for a request, so that a busy lock cannot starve another.
    first: usize,
    session: Session<Marked<S>>,
    /// The request in flight, and its lock.
    current: Option<(&'a Slot<'a>, Request)>,
    /// Why the last connection never became ready. It is kept for the next request, because after a
    /// slow connect the request that started it has already failed.
    setup_error: Option<Error>,
    /// The cause of the session's next report, if the socket has failed.
    socket_error: Option<embedded_io_async::ErrorKind>,
    link: &'a RefCell<LinkState>,
    backoff: Backoff,
}

impl<'a, S: Setup> Dispatcher<'a, S> {
    pub(crate) fn new(
        slots: &'a [&'a Slot<'a>],
        link: &'a RefCell<LinkState>,
        setup: S,
        connect_timeout: Duration,
    ) -> Self {
        let mut session = Session::new(Marked::new(setup), Some(connect_timeout));
        session.set_step_timeout(link.borrow().attempt_timeout);
        Self {
            slots,
            first: 0,
            session,
            current: None,
            setup_error: None,
            socket_error: None,
            link,
            backoff: Backoff::NONE,
        }
    }

    /// Returns the session, at the current time.
    pub(crate) fn session(&mut self) -> &mut Session<Marked<S>> {
        self.advance();
        &mut self.session
    }

    /// Applies the session's timeouts.
    fn advance(&mut self) {
        self.session.advance(clock::now());
        self.settle(&mut []);
    }

    /// Waits until the session needs something.
    pub(crate) fn need(&mut self) -> impl Future<Output = Need> {
        poll_fn(|cx| {
            // A reply may have waited for a blocked executor, so it is read before the timeouts
            // apply.
            let need = if self.session.need() == Need::Read { Need::Read } else { self.poll(cx) };
            if need == Need::Nothing { Poll::Pending } else { Poll::Ready(need) }
        })
    }

    /// Serves the locks until `io` completes, or the session gives up its socket. So I/O is
    /// cancelled only on a connection that is then dropped, and need not be cancel-safe.
    pub(crate) fn during<T>(
        &mut self,
        mut io: Pin<&mut impl Future<Output = T>>,
    ) -> impl Future<Output = Option<T>> {
        poll_fn(move |cx| {
            if let Poll::Ready(output) = io.as_mut().poll(cx) {
                return Poll::Ready(Some(output));
            }
            match self.poll(cx) {
                Need::Close => Poll::Ready(None),
                Need::Connect | Need::Read | Need::Write | Need::Nothing => Poll::Pending,
            }
        })
    }

    /// Begins a connection, whose marker is seeded by the request or caller that needs it.
    pub(crate) fn connect(&mut self) {
        let seed = match &self.current {
            Some((_, request)) => Some((request.nonce(), request.op.sequence)),
            // One call of `Link::connect` may outlast several runners, so the time counts too.
            None => self.link.borrow().wanted.map(|nonce| (nonce, clock::now().as_micros() as u32)),
        };
        if let Some((nonce, sequence)) = seed {
            self.session.setup.seed(nonce, sequence);
            self.backoff.seed(nonce);
        }
        self.socket_error = None;
        self.session.connect();
    }

    pub(crate) fn socket_failed(&mut self, error: &impl embedded_io_async::Error) {
        emit!(warn, "the socket failed: {}", error);
        self.socket_error = Some(error.kind());
    }

    /// Returns the next bytes to send, and whether they complete a command.
    pub(crate) fn write<'b>(&mut self, buffer: &'b mut [u8]) -> Option<(&'b [u8], bool)> {
        if self.refuse_acquire() {
            return None;
        }

        // The session's own bytes, such as those of the handshake, come before the request's.
        let mut length = self.session.write(None, buffer);
        if length.is_none()
            && let Some((slot, request)) = &self.current
        {
            let _ = slot.state().machine.command(slot.name, request, &mut |command| {
                length = self.session.write(Some(command), buffer);
            });
        }

        let Some(length) = length else {
            self.session.withdraw();
            return None;
        };
        let is_last = self.session.need() == Need::Read;
        Some((buffer.get(..length)?, is_last))
    }

    /// Passes bytes from the socket to the session, and a complete reply to its lock.
    pub(crate) fn received(&mut self, bytes: &[u8], buffer: &mut [u8]) {
        let was_ready = self.session.setup.is_done();
        // The lease itself decides whether a request's reply is too late.
        if !was_ready {
            self.advance();
        }

        self.session.received(bytes, buffer, |text, is_whole| {
            let Some((slot, request)) = &self.current else { return false };
            let is_valid = slot.read(request, text, is_whole);
            if is_valid {
                self.current = None;
            }
            is_valid
        });

        if !was_ready && self.session.is_ready() {
            self.setup_error = None;
            self.backoff = Backoff::NONE;
            emit!(info, "connected to Redis");
            while let Some(issue) = self.session.setup.take_warning() {
                emit!(warn, "Redis: {}", issue.text());
            }
        }

        self.settle(buffer);
        self.advance();
    }

    /// Advances every lock, takes the next request, and returns what the session needs.
    fn poll(&mut self, cx: &mut Context<'_>) -> Need {
        self.advance();
        for index in (self.first..self.slots.len()).chain(0..self.first) {
            let slot = self.slots[index];
            while let Some(request) = slot.poll(cx, self.current.is_none()) {
                if let Err(error) = self.check(slot, &request) {
                    emit!(warn, "lock {}: {}", slot.name, error);
                    slot.fail(&request, REFUSED, Error(Cause::Usage(error)));
                } else if let Some(error) = self.back_off(&request) {
                    slot.fail(&request, Failure::NotSent, error);
                } else {
                    self.session.request(request.respond_by);
                    self.current = Some((slot, request));
                    self.first = index + 1;
                }
            }
        }

        clock::wake_at(cx, self.session.alarm());
        if self.poll_link(cx) { Need::Connect } else { self.session.need() }
    }

    /// Fails the request if it is an acquire that the server's settings forbid. Returns whether it did.
    fn refuse_acquire(&mut self) -> bool {
        let Some(issue) = self.session.setup.refusal_of_acquires() else { return false };
        let is_acquire = self.current.as_ref().is_some_and(|(_, request)| is_acquire(request));
        if !is_acquire || !self.session.is_request_due() {
            return false;
        }

        self.session.refuse(issue, self.has_holder());
        self.settle(&mut []);
        true
    }

    fn has_holder(&self) -> bool {
        self.slots.iter().any(|slot| slot.state().machine.held().is_some())
    }

    /// Returns the last connect's error if it is too early to connect for `request`.
    fn back_off(&mut self, request: &Request) -> Option<Error> {
        // Any other request belongs to a lease or to its release.
        let is_for_lease = !is_acquire(request) && !matches!(request.kind, Kind::ReadLeader);
        if is_for_lease || self.has_holder() {
            self.backoff = Backoff::NONE;
        }
        if self.backoff.is_pausing() { self.setup_error } else { None }
    }

    /// Serves [`Link::connect`](crate::Link::connect). Returns whether to connect for it now.
    fn poll_link(&self, cx: &mut Context<'_>) -> bool {
        let mut link = self.link.borrow_mut();
        link.runner.register(cx.waker());
        match link.wanted {
            Some(_) if self.session.is_ready() => link.finish(Ok(())),
            Some(_) if self.backoff.is_pausing() => clock::wake_at(cx, self.backoff.until),
            Some(_) => return self.session.is_closed(),
            None => {}
        }
        false
    }

    /// Checks that the request can be encoded, before anything is sent.
    fn check(&self, slot: &Slot<'_>, request: &Request) -> Result<(), UsageError> {
        // Without a prefix, the name is sent from where it is, and may have any length.
        if let Some(namespace) = self.session.setup.namespace()
            && !namespace.prefix().is_empty()
        {
            check_name(slot.name.as_bytes(), namespace)?;
        }
        slot.state().machine.command(slot.name, request, &mut |_| {})
    }

    /// Logs the session's error, and reports the request's failure. `buffer` has the server's text.
    fn settle(&mut self, buffer: &mut [u8]) {
        let error = match self.session.take_report() {
            Some(report) => self.handle_report(report, buffer),
            None => Error(Cause::Redis(client::Error::Timeout)),
        };

        if let Some(failure) = self.session.take_failure()
            && let Some((slot, request)) = self.current.take()
        {
            slot.fail(&request, failure, error);
        }
    }

    /// Logs the session's report, and returns the error that the current request gets for it.
    fn handle_report(&mut self, report: Report, buffer: &mut [u8]) -> Error {
        let error = match self.socket_error {
            Some(kind) => Error(Cause::Socket(kind)),
            None => Error(Cause::Redis(report.error)),
        };
        // A socket's error has been logged already.
        let is_logged = self.socket_error.is_some();

        // The request has failed on a connection that was ready.
        if let Some((slot, _)) = &self.current
            && self.session.setup.is_done()
        {
            if !is_logged {
                emit!(warn, "lock {}: {}", slot.name, self.session.explain(report, buffer));
            }
            return error;
        }

        // Only the request has timed out, and the connect continues.
        if self.session.need() != Need::Close {
            return self.setup_error.unwrap_or(error);
        }

        if !is_logged {
            emit!(warn, "connect failed: {}", self.session.explain(report, buffer));
        }
        self.setup_error = Some(error);
        self.backoff.connect_failed();
        if self.backoff.is_pausing() {
            // A request that has time left would open the next socket at once.
            self.session.withdraw();
        }
        self.link.borrow_mut().finish(Err(error));
        error
    }
}

const fn is_acquire(request: &Request) -> bool {
    matches!(request.kind, Kind::Lease(RequestKind::Acquire { .. }))
}
