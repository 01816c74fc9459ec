//! Waits for a connection of the application's pool, whose queue has no priorities.

use tenure_core::{Failure, RequestKind};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{Instant, timeout, timeout_at},
};

use crate::{
    backend::{BackendError, Request},
    preflight::not_sent,
};

/// The share of a request's timeout for which it may wait for a place in the pool's queue.
const SHARE_FOR_PLACE: f32 = 0.75;

/// The share after which it gives up on the pool. At the timeout itself, the lease would assume
/// that the request was sent.
const SHARE_FOR_CONNECTION: f32 = 0.9;

const OVERLOADED: &str = "overloaded: requests arrive faster than the pool gives connections: send \
    fewer at once, and check that the server is reachable";

const TIMED_OUT: &str = "the pool gave no connection in time: the server is unreachable, or all \
    connections are in use, in which case give the locks a pool of their own";

/// Limits how many of a client's requests are in the pool's queue, so that a renewal has few ahead
/// of it. Releases have places of their own, and so do not wait behind a burst of acquires either.
pub(crate) struct PoolQueue {
    acquires: Semaphore,
    releases: Semaphore,
}

impl PoolQueue {
    /// Has this many `places` for acquires, and as many for releases.
    pub(crate) const fn new(places: usize) -> Self {
        Self { acquires: Semaphore::const_new(places), releases: Semaphore::const_new(places) }
    }

    /// Awaits `connection` once `request` has a place. A failure means that nothing was sent.
    pub(crate) async fn borrow<C>(
        &self,
        request: &Request,
        connection: impl Future<Output = Result<C, BackendError>>,
    ) -> Result<C, BackendError> {
        let deadline = Instant::now() + request.timeout.mul_f32(SHARE_FOR_CONNECTION);
        let _place = self.take_place(request).await?;

        match timeout_at(deadline, connection).await {
            Ok(result) => result.map_err(not_sent),
            Err(_) => Err(BackendError::new(Failure::NotSent, TIMED_OUT)),
        }
    }

    /// Returns `None` for a renewal, which needs no place.
    async fn take_place(
        &self,
        request: &Request,
    ) -> Result<Option<SemaphorePermit<'_>>, BackendError> {
        if matches!(request.kind, RequestKind::Renew { .. }) {
            return Ok(None);
        }

        let is_acquire = matches!(request.kind, RequestKind::Acquire { .. });
        let places = if is_acquire { &self.acquires } else { &self.releases };
        match timeout(request.timeout.mul_f32(SHARE_FOR_PLACE), places.acquire()).await {
            Ok(place) => Ok(place.ok()),
            Err(_) => Err(BackendError::new(Failure::NotSent, OVERLOADED)),
        }
    }
}
