//! Limits how many acquires are in flight at once, for the kinds that cannot be batched.

use std::fmt::Display;

use tenure_store::{Call, StoreError};
use tenure_support::timeouts;
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};

use crate::errors::overloaded;

/// The share of its timeout for which a request may wait to be sent. The rest is for the reply.
const WAITING_SHARE: f32 = 0.75;

/// Limits how many acquires are in flight.
#[derive(Debug)]
pub(crate) struct AcquireLimit(Semaphore);

impl AcquireLimit {
    pub(crate) fn new(limit: usize) -> Self {
        Self(Semaphore::new(limit))
    }

    /// Waits until `call` may be sent to `server`, or refuses it as overloaded.
    pub(crate) async fn admit(
        &self,
        call: &Call<'_>,
        server: &impl Display,
    ) -> Result<SemaphorePermit<'_>, StoreError> {
        if let Ok(permit) = self.0.try_acquire() {
            return Ok(permit);
        }

        // Tell the caller while its request is held back here, and when it is let through.
        call.notices.admission().hold_back();
        let limit = call.time_left.unwrap_or(timeouts::DEFAULT).mul_f32(WAITING_SHARE);
        let Ok(Ok(permit)) = timeout(limit, self.0.acquire()).await else {
            return Err(overloaded(server));
        };
        call.notices.admission().admit();
        Ok(permit)
    }
}
