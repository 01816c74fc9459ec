//! Limits the requests that belong to no lease.

use std::fmt::Display;

use tenure_store::StoreError;
use tokio::{sync::Semaphore, time::timeout};

use super::overload::{longest_wait, overloaded};

/// Limits the requests in flight that no state machine sends, such as those for a status, a
/// leader or a holder's record. A renewal on the same connection then has few of them before it.
#[derive(Debug)]
pub struct BackgroundLimit(Semaphore);

impl BackgroundLimit {
    /// Allows `limit` requests at once.
    #[must_use]
    pub const fn new(limit: usize) -> Self {
        Self(Semaphore::const_new(limit))
    }

    /// Waits until a request may be sent to `server`. Keep the result until it is answered.
    ///
    /// # Errors
    ///
    /// The request has waited too long, and fails as overloaded.
    pub async fn admit(
        &self,
        server: &(impl Display + Sync + ?Sized),
    ) -> Result<impl Send, StoreError> {
        if let Ok(permit) = self.0.try_acquire() {
            return Ok(permit);
        }
        let permit = timeout(longest_wait(None), self.0.acquire()).await;
        permit.ok().and_then(Result::ok).ok_or_else(|| overloaded(server))
    }
}
