use std::{fmt, time::Duration};

use tenure_core::LossReason;

use crate::{driver::GroupView, error::Lost, status::Stopping};

/// Follows a guard's leases without borrowing or keeping them. It is created by
/// [`Guard::watch`](crate::Guard::watch) or [`MultiGuard::watch`](crate::MultiGuard::watch), and
/// can be cloned and sent to other tasks and threads.
#[derive(Clone)]
pub struct Watch(pub(crate) GroupView);

impl Watch {
    /// Reads the clock and returns whether the leases are held: neither lost nor released.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.0.held().is_some()
    }

    /// Checks that no lease was lost. A release is not a loss: see [`is_held`](Self::is_held).
    ///
    /// # Errors
    ///
    /// [`Lost`] with the reason.
    pub fn check(&self) -> Result<(), Lost> {
        self.0.check()
    }

    /// Returns the time until the deadline, like [`Guard::remaining`](crate::Guard::remaining).
    #[must_use]
    pub fn remaining(&self) -> Option<Duration> {
        self.0.remaining()
    }

    /// Returns whether the work should stop: the grace period has begun, or a lease is lost or
    /// released.
    #[must_use]
    pub fn should_stop(&self) -> bool {
        self.0.should_stop() || !self.is_held()
    }

    /// For the bindings: reports that the job has returned, and returns whether it was told to
    /// stop.
    #[doc(hidden)]
    #[must_use]
    pub fn end_job(&self) -> bool {
        self.0.end_job()
    }

    /// Like [`end_job`](Self::end_job), and notes the `ending` for the record of a scheduled job's
    /// last attempt.
    #[doc(hidden)]
    pub fn note_job_ending(&self, ending: tenure_store::JobState) {
        self.0.note_job_ending(ending);
    }

    /// Waits until a lease is lost. Returns `None` if the guard is released or dropped first.
    pub async fn lost(&self) -> Option<LossReason> {
        self.0.wait_lost().await
    }

    /// Waits for the grace period or a loss. Returns `None` if the guard is released or dropped
    /// first.
    pub async fn stopping(&self) -> Option<Stopping> {
        self.0.wait_stopping().await
    }
}

impl fmt::Debug for Watch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Watch").field(&self.0.status()).finish()
    }
}
