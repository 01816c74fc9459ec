use alloc::{
    boxed::Box,
    format,
    string::{String, ToString as _},
    vec::Vec,
};
use core::{
    fmt,
    pin::Pin,
    task::{Context, Poll},
};

use tenure_core::{
    Event, Failure, Held, Input, Instant, Lease, LeaseConfig, Nonce, OpId, Output, Reply,
    RequestKind, Token, Wait,
};
use tenure_dialects::endpoint::{self, Request};

use crate::{
    alarm::after,
    error::Error,
    host::Host,
    post::Post,
    store::{Machine, Step, Store},
};

/// The store of [`Locks::endpoint`](crate::Locks::endpoint).
pub struct Endpoint<P: Post> {
    post: P,
    name: String,
    lease: Lease,
    grant: Option<(Token, Nonce)>,
    exchanges: Vec<Exchange<P>>,
    /// Whether the lease has closed. That is reported when no late grant is left to release.
    is_closed: bool,
}

/// A request in flight.
struct Exchange<P: Post> {
    op: OpId,
    kind: RequestKind,
    respond_by: Instant,
    request: Request,
    response: Pin<Box<P::Future>>,
}

type Outcome = Result<Reply, (Failure, String)>;

impl<P: Post> Exchange<P> {
    fn poll(&mut self, now: Instant, cx: &mut Context<'_>) -> Option<Outcome> {
        Some(match self.response.as_mut().poll(cx) {
            Poll::Ready(Ok(response)) => self
                .request
                .read(response.status, response.retry_after.as_deref(), &response.body)
                .map_err(|error| (error.failure(), error.to_string())),
            Poll::Ready(Err(error)) => {
                Err((Failure::Unknown, format!("cannot reach the lock endpoint: {error}")))
            }
            Poll::Pending if now < self.respond_by => return None,
            Poll::Pending => {
                Err((Failure::Unknown, "the lock endpoint did not reply in time".into()))
            }
        })
    }
}

impl<P: Post> Endpoint<P> {
    pub(crate) fn new(post: P) -> Self {
        Self {
            post,
            name: String::new(),
            lease: Lease::new(LeaseConfig::default(), 1),
            grant: None,
            exchanges: Vec::new(),
            is_closed: false,
        }
    }

    fn send(&mut self, host: &impl Host, now: Instant, op: OpId, kind: RequestKind) -> Step {
        // The lease's `respond_by` ends with the wait, but a later grant must still be released.
        let respond_by = after(now, self.lease.config().attempt_timeout());
        match Request::new(host.entropy(), kind, self.grant.map(|(token, _)| token)) {
            Ok(request) => {
                let response = Box::pin(self.post.post(request.body(&self.name).to_string()));
                self.exchanges.push(Exchange { op, kind, respond_by, request, response });
                Step::Continue
            }
            Err(error) => self.complete(now, op, Err((error.failure(), error.to_string()))),
        }
    }

    fn complete(&mut self, now: Instant, op: OpId, outcome: Outcome) -> Step {
        match outcome {
            Ok(reply) => {
                self.lease.handle(now, Input::Reply { op, reply, as_of: None });
                if let (Reply::Granted { nonce, .. }, Some(held)) = (reply, self.lease.held(now)) {
                    self.grant.get_or_insert((held.token, nonce));
                }
                Step::Continue
            }
            Err((failure, message)) => {
                self.lease.handle(now, Input::Failed { op, failure });
                Step::Failed(message)
            }
        }
    }
}

impl<P: Post> Store for Endpoint<P> {}

impl<P: Post> Machine for Endpoint<P> {
    fn acquire(
        &mut self,
        host: &impl Host,
        config: LeaseConfig,
        name: &str,
        wait: Wait,
    ) -> Result<(), Error> {
        endpoint::check_name(name).map_err(Error::invalid)?;
        self.post.check().map_err(Error::invalid)?;
        let entropy = host.entropy();
        if entropy == [0; 16] {
            return Err(Error::invalid("the entropy is all zeros: fill it with random bytes"));
        }
        // Each name has its own tokens.
        let highest = self.lease.highest_token().filter(|_| self.name == name);
        self.lease = Lease::new(config, 1);
        highest.into_iter().for_each(|token| self.lease.remember(token));
        (self.name, self.grant, self.is_closed) = (name.into(), None, false);
        self.lease.handle(host.now(), Input::Acquire { entropy, wait });
        Ok(())
    }

    fn release(&mut self, now: Instant) {
        self.lease.handle(now, Input::Release);
        self.exchanges.retain(|it| !matches!(it.kind, RequestKind::Renew { .. }));
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.lease.held(now)
    }

    fn proof(&self) -> Option<String> {
        self.grant.map(|(token, nonce)| endpoint::proof(token, nonce).to_string())
    }

    fn found_gone(&self) -> bool {
        self.lease.release_found_gone()
    }

    fn step(&mut self, host: &impl Host, cx: &mut Context<'_>) -> Step {
        let now = host.now();
        let mut exchanges = self.exchanges.iter_mut().enumerate();
        if let Some((at, outcome)) = exchanges.find_map(|(at, it)| Some((at, it.poll(now, cx)?))) {
            let op = self.exchanges.remove(at).op;
            return self.complete(host.now(), op, outcome);
        }
        // With a later reading, the lease could report a timeout before its cause is known.
        self.lease.handle(now, Input::Tick);
        match self.lease.poll() {
            Output::Request { op, kind, .. } => self.send(host, now, op, kind),
            Output::Event { event: Event::Closed, .. } => {
                self.is_closed = true;
                Step::Continue
            }
            Output::Event { event, .. } => Step::Event(event),
            Output::Wait(until) => {
                match self.exchanges.iter().map(|it| it.respond_by).chain(until).min() {
                    None if self.is_closed => Step::Event(Event::Closed),
                    until => Step::Wait(until),
                }
            }
        }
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

impl<P: Post> fmt::Debug for Endpoint<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").finish_non_exhaustive()
    }
}
