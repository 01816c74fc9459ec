//! The lock endpoint, as a backend and as a store.

#![expect(unnameable_types, reason = "`PendingReply` is only awaited")]

use alloc::{
    boxed::Box,
    string::{String, ToString as _},
};
use core::{
    fmt,
    pin::Pin,
    task::{Context, Poll, ready},
};

use tenure_core::{Held, Instant, LeaseConfig, Reply, Wait};
use tenure_dialects::endpoint as dialect;

use crate::{
    backend::{Backend, BackendError, Request},
    error::Error,
    host::Host,
    post::Post,
    requests::Requests,
    store::{Machine, Step, Store},
};

/// The backend of [`Client::endpoint`](crate::Client::endpoint).
#[derive(Clone)]
pub struct EndpointBackend<P>(pub(crate) P);

impl<P: Post> Backend for EndpointBackend<P> {
    const HAS_PROOFS: bool = true;

    type Future = PendingReply<P>;

    fn execute(&mut self, host: &impl Host, request: Request) -> PendingReply<P> {
        let Request { name, kind, token, .. } = request;
        match dialect::Request::new(host.entropy(), kind, token) {
            Ok(request) => {
                let response = Box::pin(self.0.post(request.body(&name).to_string()));
                PendingReply(Ok(Posted { request, response }))
            }
            Err(error) => PendingReply(Err(error)),
        }
    }

    fn validate(&self, name: &str) -> Result<(), Error> {
        dialect::check_name(name).map_err(Error::invalid)?;
        self.0.check().map_err(Error::invalid)
    }
}

/// A request to the endpoint.
pub struct PendingReply<P: Post>(Result<Posted<P>, dialect::Error<'static>>);

struct Posted<P: Post> {
    request: dialect::Request,
    response: Pin<Box<P::Future>>,
}

impl<P: Post> Future for PendingReply<P> {
    type Output = Result<Reply, BackendError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Posted { request, response } = self.0.as_mut().map_err(|error| convert(*error))?;
        let response = ready!(response.as_mut().poll(cx)).map_err(|error| {
            BackendError::unknown(format_args!("cannot reach the lock endpoint: {error}"))
        })?;

        let reply = request.read(response.status, response.retry_after.as_deref(), &response.body);
        Poll::Ready(reply.map_err(convert))
    }
}

fn convert(error: dialect::Error<'_>) -> BackendError {
    BackendError::new(error.failure(), error)
}

/// The store of [`Locks::endpoint`](crate::Locks::endpoint).
pub struct Endpoint<P: Post>(Requests<EndpointBackend<P>>);

impl<P: Post> Endpoint<P> {
    pub(crate) fn new(post: P) -> Self {
        Self(Requests::new(EndpointBackend(post), LeaseConfig::default(), "".into()))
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
        self.0.acquire(host, config, name, wait)
    }

    fn release(&mut self, now: Instant) {
        self.0.release(now);
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.0.held(now)
    }

    fn proof(&self) -> Option<String> {
        self.0.proof()
    }

    fn found_gone(&self) -> bool {
        self.0.found_gone()
    }

    fn is_renewing(&self) -> bool {
        self.0.is_renewing()
    }

    fn step(&mut self, host: &impl Host, cx: &mut Context<'_>) -> Step {
        self.0.step(host, cx)
    }

    fn disconnect(&mut self, now: Instant) {
        self.0.disconnect(now);
    }

    fn reset(&mut self) {
        self.0.reset();
    }
}

impl<P> fmt::Debug for EndpointBackend<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EndpointBackend").finish_non_exhaustive()
    }
}

impl<P: Post> fmt::Debug for PendingReply<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PendingReply").finish_non_exhaustive()
    }
}

impl<P: Post> fmt::Debug for Endpoint<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").finish_non_exhaustive()
    }
}
