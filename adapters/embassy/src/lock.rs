use core::fmt;

use tenure_core::{DenyReason, LossReason, Wait};
use tenure_dialects::redis::client::internal::check_entropy;

use crate::{
    Denied, Error,
    error::{Cause, REFUSED},
    guard::{Attempt, Guard},
    slot::{Slot, Status},
};

/// A distributed lock, stored as a key in Redis.
pub struct Lock<'a> {
    slot: &'a Slot<'a>,
}

impl<'a> Lock<'a> {
    pub(crate) const fn new(slot: &'a Slot<'a>) -> Self {
        Self { slot }
    }

    /// Acquires the lock, waiting indefinitely for the current holder, or while the server is
    /// unreachable or a replica.
    ///
    /// If this lock's previous lease is still being released, that finishes first. It takes at most
    /// one TTL.
    ///
    /// `entropy` must be unique across all calls, devices and restarts. Take it from the chip's
    /// random number generator, or combine its serial number with a counter in flash.
    ///
    /// This method is cancel-safe: dropping the future abandons the attempt and releases any grant.
    /// Use [`with_timeout`](embassy_time::with_timeout) to limit the wait.
    ///
    /// # Errors
    ///
    /// [`Denied`] if `entropy` is all zeros, the server refuses permanently, or the grant arrives
    /// too late to be used.
    pub async fn acquire(&mut self, entropy: [u8; 16]) -> Result<Guard<'_>, Denied> {
        acquire(self.slot, entropy, Wait::Forever).await
    }

    /// Like [`acquire`](Self::acquire), but does not wait for the current holder, and fails on a
    /// replica.
    ///
    /// # Errors
    ///
    /// [`Denied`], with the reason [`DenyReason::Busy`] if another client holds the lock.
    pub async fn try_acquire(&mut self, entropy: [u8; 16]) -> Result<Guard<'_>, Denied> {
        acquire(self.slot, entropy, Wait::Once).await
    }

    /// Returns the lock's last error, until the server answers a request other than a release.
    /// After a wait that timed out, it tells an outage from a busy lock.
    #[must_use]
    pub fn last_error(&self) -> Option<Error> {
        self.slot.state().last_error
    }
}

pub(crate) async fn acquire<'a>(
    slot: &'a Slot<'a>,
    entropy: [u8; 16],
    wait: Wait,
) -> Result<Guard<'a>, Denied> {
    check_entropy(entropy).map_err(|error| refuse(slot, Error(Cause::Usage(error))))?;
    slot.acquire(entropy, wait).await;
    let attempt = Attempt(slot);

    let outcome = slot.until(|state| match state.status {
        Status::Acquired(token) => Some(Ok(token)),
        Status::Denied(reason) => Some(Err(reason)),
        // The lease was lost before the caller saw the grant.
        Status::Lost(LossReason::ClockWentBack) => Some(Err(DenyReason::ClockWentBack)),
        Status::Lost(_) => Some(Err(DenyReason::TooLate)),
        Status::Waiting | Status::Stopping | Status::Released { .. } => None,
    });
    match outcome.await {
        Ok(token) => Ok(Guard::new(attempt, token)),
        Err(reason) => {
            let has_failed = matches!(reason, DenyReason::Failed(_));
            let cause = if has_failed { slot.state().last_error } else { None };
            Err(Denied { reason, cause })
        }
    }
}

/// Denies an acquire whose arguments are invalid, without sending anything.
pub(crate) fn refuse(slot: &Slot<'_>, error: Error) -> Denied {
    slot.change().last_error = Some(error);
    Denied { reason: DenyReason::Failed(REFUSED), cause: Some(error) }
}

impl fmt::Debug for Lock<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Lock").field(&self.slot.name).finish()
    }
}
