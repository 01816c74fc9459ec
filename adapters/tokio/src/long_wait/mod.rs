//! Warns of a wait that has lasted one TTL.
//!
//! A caller may wait in a local queue, or on an executor without timers. So each request registers
//! its wait here, and one task for each runtime sleeps until the first of them is overdue.

mod overdue;
mod waits;
mod warning;

use std::{sync::Arc, time::Duration};

use tenure_core::Wait;
use tenure_support::long_waits::TARGET;
use tokio::runtime::Handle;
use tracing::Level;

pub(crate) use self::warning::Wanted;
use self::{overdue::Waiter, waits::Registration};
use crate::{context::LockContext, process::thread};

/// Whether a request warns of a long wait.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WaitWarning {
    AfterOneTtl,
    /// The request waits by design, as a campaign and a job with a period do.
    Never,
}

/// A wait that is being timed. Dropping it ends that.
pub(crate) struct LongWait {
    _registration: Registration,
    waiter: Arc<Waiter>,
}

impl LongWait {
    /// Times a wait for `lock`. Returns `None` if it can never cause a warning.
    pub(crate) fn watch(
        lock: &Arc<LockContext>,
        wait: Wait,
        wait_warning: WaitWarning,
    ) -> Option<Self> {
        if wait_warning == WaitWarning::Never
            || !tracing::event_enabled!(target: TARGET, Level::WARN)
        {
            return None;
        }
        let ttl = lock.config.ttl();
        if !can_outlast(lock, wait, ttl) {
            return None;
        }

        let runtime = if lock.background {
            thread::runtime().ok()?.clone()
        } else {
            Handle::try_current().ok()?
        };
        let waiter = Arc::new(Waiter::new(lock));
        let registration = Registration::new(&runtime, ttl, Arc::clone(&waiter));
        Some(Self { _registration: registration, waiter })
    }

    /// Notes which member a multi-lock waits for now.
    pub(crate) fn waits_for(&self, lock: &Arc<LockContext>, wanted: Wanted) {
        self.waiter.waits_for(lock, wanted);
    }
}

fn can_outlast(lock: &LockContext, wait: Wait, ttl: Duration) -> bool {
    wait == Wait::Forever
        || matches!(wait, Wait::Until(end) if end.saturating_since(lock.now()) > ttl)
}
