//! Runs one lease on a [`Backend`].

use alloc::{
    boxed::Box,
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};
use core::{
    pin::Pin,
    task::{Context, Poll},
};

use tenure_core::{
    Event, Failure, Held, Input, Instant, Lease, LeaseConfig, Nonce, OpId, Output, Refusal, Reply,
    RequestKind, Token, Wait,
};
use tenure_dialects::endpoint;

use crate::{
    alarm::after,
    backend::{Backend, BackendError, Request},
    error::Error,
    host::Host,
    mutex::Mutex,
    reservation::Reservation,
    store::{Machine, Step},
};

/// The instance number in the IDs of the lease's requests.
const INSTANCE: u32 = 1;

/// Marks a request that the lease has not asked for, and whose outcome it ignores.
const EXTRA_OP: OpId = OpId { instance: INSTANCE + 1, generation: 0, sequence: 0 };

type Outcome = Result<Reply, BackendError>;

/// A lease, and its requests in flight.
pub(crate) struct Requests<B: Backend> {
    backend: B,
    name: Arc<str>,
    lease: Lease,
    grant: Option<(Token, Nonce)>,
    exchanges: Vec<Exchange<B>>,
    /// When the client began to wait for this lock, which can be before this call.
    waiting_since: Instant,
    reservation: Option<Reservation>,
    /// The cause of the last refusal, until it is taken.
    refusal: Option<Refusal>,
    /// Whether the lease has closed. That is reported to the call only when no late grant is left
    /// to release.
    is_closed: bool,
}

/// A request in flight.
struct Exchange<B: Backend> {
    op: OpId,
    kind: RequestKind,
    sent: Instant,
    respond_by: Instant,
    /// Whether this is an acquire whose release has been sent, and may reach the store first.
    is_withdrawn: bool,
    /// Where the backend puts the cause of a refusal.
    refusal: Option<Arc<Mutex<Refusal>>>,
    outcome: Pin<Box<B::Future>>,
}

impl<B: Backend> Exchange<B> {
    fn poll(&mut self, now: Instant, cx: &mut Context<'_>) -> Option<Outcome> {
        match self.outcome.as_mut().poll(cx) {
            Poll::Ready(outcome) => Some(outcome),
            Poll::Pending if now < self.respond_by => None,
            Poll::Pending => {
                let peer = if B::HAS_PROOFS { "lock endpoint" } else { "store" };
                Some(Err(BackendError::unknown(format_args!("the {peer} did not reply in time"))))
            }
        }
    }

    const fn is_renewal(&self) -> bool {
        matches!(self.kind, RequestKind::Renew { .. })
    }
}

impl<B: Backend> Requests<B> {
    pub(crate) const fn new(backend: B, config: LeaseConfig, name: Arc<str>) -> Self {
        Self {
            backend,
            name,
            lease: Lease::new(config, INSTANCE),
            grant: None,
            exchanges: Vec::new(),
            waiting_since: Instant::NEVER,
            reservation: None,
            refusal: None,
            is_closed: false,
        }
    }

    /// Takes the start of the wait and the last token from the name's earlier callers.
    pub(crate) fn inherit(&mut self, waiting_since: Instant, last_token: Option<Token>) {
        self.waiting_since = waiting_since;
        if let Some(token) = last_token {
            self.lease.remember(token);
        }
    }

    fn reservation(&mut self) -> Option<&mut Reservation> {
        // Testing the constant keeps reservations out of a program that has only an endpoint.
        if B::HAS_RESERVATIONS { self.reservation.as_mut() } else { None }
    }

    fn send(&mut self, host: &impl Host, now: Instant, op: OpId, kind: RequestKind) {
        if let RequestKind::Release { nonce: released } = kind {
            for exchange in &mut self.exchanges {
                if matches!(exchange.kind, RequestKind::Acquire { nonce, .. } if nonce == released)
                {
                    exchange.is_withdrawn = true;
                }
            }
        }

        // The lease's own `respond_by` may be as early as the end of the wait. This one is a whole
        // timeout, because a grant that arrives after the wait must still be released.
        let timeout = self.lease.config().attempt_timeout();
        let respond_by = after(now, timeout);

        let seniority = self.reservation().map(|reservation| reservation.send(now, kind));
        let refusal = seniority.map(|_| Arc::default());
        let request = Request {
            name: Arc::clone(&self.name),
            kind,
            timeout,
            seniority,
            token: self.grant.map(|(token, _)| token),
            refusal: refusal.clone(),
        };
        let outcome = Box::pin(self.backend.execute(host, request));
        self.exchanges.push(Exchange {
            op,
            kind,
            sent: now,
            respond_by,
            is_withdrawn: false,
            refusal,
            outcome,
        });
    }

    /// Removes the first request that has a reply, has failed or has timed out.
    fn take_finished(
        &mut self,
        now: Instant,
        cx: &mut Context<'_>,
    ) -> Option<(Exchange<B>, Outcome)> {
        for (index, exchange) in self.exchanges.iter_mut().enumerate() {
            if let Some(outcome) = exchange.poll(now, cx) {
                return Some((self.exchanges.remove(index), outcome));
            }
        }
        None
    }

    fn replied(&mut self, now: Instant, exchange: &Exchange<B>, mut reply: Reply) -> Step {
        let (shortest_pause, _) = self.lease.config().poll_pause();
        if let Some(reservation) = self.reservation() {
            reply = reservation.shorten_pause(now, reply, shortest_pause);
        }
        self.lease.handle_reply_first(now, Input::Reply { op: exchange.op, reply, as_of: None });

        if let Reply::Busy { .. } = reply {
            self.refusal = exchange.refusal.as_ref().map(|refusal| *refusal.lock());
        }
        if let (Reply::Granted { nonce, .. }, Some(held)) = (reply, self.lease.held(now)) {
            self.grant.get_or_insert((held.token, nonce));
            self.reservation = None;
        }
        Step::Replied { reply, round_trip: now.saturating_since(exchange.sent) }
    }

    fn failed(&mut self, host: &impl Host, exchange: &Exchange<B>, error: BackendError) -> Step {
        let now = host.now();
        self.lease.handle(now, Input::Failed { op: exchange.op, failure: error.failure });

        // The lease itself releases again only if it sees the grant.
        if exchange.is_withdrawn && error.failure == Failure::Unknown {
            self.send(host, now, EXTRA_OP, RequestKind::Release { nonce: exchange.kind.nonce() });
        }
        Step::Failed(error.message)
    }

    /// Runs when the lease has nothing to do before `until`.
    fn wait(&mut self, host: &impl Host, now: Instant, until: Option<Instant>) -> Step {
        let next = self.exchanges.iter().map(|exchange| exchange.respond_by).chain(until).min();
        if next.is_some() || !self.is_closed {
            return Step::Wait(next);
        }

        // This comes last, because an acquire in flight could reserve again.
        if let Some(cancellation) = self.reservation().and_then(Reservation::take_cancellation) {
            self.send(host, now, EXTRA_OP, cancellation);
            return Step::Continue;
        }
        Step::Event(Event::Closed)
    }
}

impl<B: Backend> Machine for Requests<B> {
    fn acquire(
        &mut self,
        host: &impl Host,
        config: LeaseConfig,
        name: &str,
        wait: Wait,
    ) -> Result<(), Error> {
        self.backend.validate(name)?;
        let entropy = host.entropy();
        if entropy == [0; 16] {
            return Err(Error::invalid("the entropy is all zeros: fill it with random bytes"));
        }

        // Each name has its own tokens.
        let highest = self.lease.highest_token();
        self.lease = Lease::new(config, INSTANCE);
        if *self.name != *name {
            self.name = name.into();
        } else if let Some(token) = highest {
            self.lease.remember(token);
        }
        self.grant = None;
        self.is_closed = false;

        let now = host.now();
        if B::HAS_RESERVATIONS {
            self.reservation = Reservation::new(self.waiting_since.min(now), entropy, wait);
        }
        self.lease.handle(now, Input::Acquire { entropy, wait });
        Ok(())
    }

    fn release(&mut self, now: Instant) {
        self.lease.handle(now, Input::Release);
        self.exchanges.retain(|exchange| !exchange.is_renewal());
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.lease.held(now)
    }

    fn proof(&self) -> Option<String> {
        if !B::HAS_PROOFS {
            return None;
        }
        let (token, nonce) = self.grant?;
        Some(endpoint::proof(token, nonce).to_string())
    }

    fn found_gone(&self) -> bool {
        self.lease.release_found_gone()
    }

    fn is_renewing(&self) -> bool {
        self.exchanges.iter().any(Exchange::is_renewal)
    }

    fn take_refusal(&mut self) -> Option<Refusal> {
        self.refusal.take()
    }

    fn lease(&mut self) -> Option<&mut Lease> {
        Some(&mut self.lease)
    }

    fn step(&mut self, host: &impl Host, cx: &mut Context<'_>) -> Step {
        // Replies come before the tick, so that one still counts after a late poll.
        let now = host.now();
        match self.take_finished(now, cx) {
            Some((exchange, Ok(reply))) => return self.replied(host.now(), &exchange, reply),
            Some((exchange, Err(error))) => return self.failed(host, &exchange, error),
            None => {}
        }

        // With a later reading, the lease could report a timeout before its cause is known.
        self.lease.handle(now, Input::Tick);
        match self.lease.poll() {
            Output::Request { op, kind, .. } => self.send(host, now, op, kind),
            Output::Event { event: Event::Closed, .. } => self.is_closed = true,
            Output::Event { event, .. } => return Step::Event(event),
            Output::Wait(until) => return self.wait(host, now, until),
        }
        Step::Continue
    }

    fn disconnect(&mut self, now: Instant) {
        for Exchange { op, .. } in self.exchanges.drain(..) {
            self.lease.handle(now, Input::Failed { op, failure: Failure::Unknown });
        }
    }

    fn reset(&mut self) {
        self.exchanges.clear();
    }
}
