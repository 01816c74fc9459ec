use std::{fmt, sync::Arc, time::Duration};

use tenure_core::{Input, Nonce, Seniority};

use crate::{admission::Admission, wait_progress::WaitProgress};

/// The channel through which a store tells a driver that a lock may be free or a session has ended.
///
/// A driver creates one for each lock that it works on. It is cheap to clone, and safe to use after
/// the driver has been dropped.
#[derive(Clone)]
pub struct Notices {
    deliver: Arc<dyn Fn(Input) + Send + Sync>,
    grace_ms: u32,
    admission: Admission,
    seniority: Option<Seniority>,
    wait_progress: Option<Arc<WaitProgress>>,
    ignores_holder: bool,
}

impl Notices {
    /// Creates a channel that passes every notice to `deliver`, which must not block.
    pub fn new(deliver: impl Fn(Input) + Send + Sync + 'static) -> Self {
        Self {
            deliver: Arc::new(deliver),
            grace_ms: 0,
            admission: Admission::default(),
            seniority: None,
            wait_progress: None,
            ignores_holder: false,
        }
    }

    /// Sets how long the holder's work may go on after [`session_lost`](Self::session_lost).
    #[doc(hidden)]
    #[must_use]
    pub fn with_grace(self, grace: Duration) -> Self {
        Self { grace_ms: grace.as_millis().try_into().unwrap_or(u32::MAX), ..self }
    }

    /// Returns the holder's grace period, or zero if the driver has not set it.
    #[doc(hidden)]
    #[must_use]
    pub fn grace(&self) -> Duration {
        Duration::from_millis(self.grace_ms.into())
    }

    /// Sets where the store records that it holds the request back.
    #[doc(hidden)]
    #[must_use]
    pub fn with_admission(self, admission: Admission) -> Self {
        Self { admission, ..self }
    }

    /// Returns where to record that the request is held back.
    #[doc(hidden)]
    #[must_use]
    pub const fn admission(&self) -> &Admission {
        &self.admission
    }

    /// Sets how long the caller has waited.
    #[doc(hidden)]
    #[must_use]
    pub fn with_seniority(self, seniority: Option<Seniority>) -> Self {
        Self { seniority, ..self }
    }

    /// Returns how long the caller has waited, unless it ignores reservations or has had its grant.
    #[doc(hidden)]
    #[must_use]
    pub const fn seniority(&self) -> Option<Seniority> {
        self.seniority
    }

    /// Sets where the store reports the progress of an acquire that blocks.
    #[doc(hidden)]
    #[must_use]
    pub fn with_wait_progress(self, wait_progress: Option<Arc<WaitProgress>>) -> Self {
        Self { wait_progress, ..self }
    }

    /// Returns where to report the progress of an acquire that blocks, if the driver follows it.
    #[doc(hidden)]
    #[must_use]
    pub fn wait_progress(&self) -> Option<&WaitProgress> {
        self.wait_progress.as_deref()
    }

    /// Sets whether a refusal need not name the holder.
    #[doc(hidden)]
    #[must_use]
    pub fn with_ignored_holder(self, ignores_holder: bool) -> Self {
        Self { ignores_holder, ..self }
    }

    /// Returns whether a refusal need not name the holder.
    #[doc(hidden)]
    #[must_use]
    pub const fn ignores_holder(&self) -> bool {
        self.ignores_holder
    }

    /// Wakes the waiter, because the lock may be free.
    #[doc(alias("wake", "notify"))]
    pub fn hint(&self) {
        (self.deliver)(Input::Hint);
    }

    /// Reports that the session of the attempt `nonce` has ended.
    pub fn session_lost(&self, nonce: Nonce) {
        (self.deliver)(Input::SessionLost { nonce });
    }
}

impl fmt::Debug for Notices {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Notices").finish_non_exhaustive()
    }
}
