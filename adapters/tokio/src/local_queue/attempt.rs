//! A local queue's acquire at the store.

use std::sync::Arc;

use tenure_core::Wait;
use tenure_store::WaitNeeds;

use crate::{
    contention::Outcomes,
    context::LockContext,
    driver::{Driver, Purpose},
    error::AcquireError,
};

/// An acquire that belongs to no caller. Dropping it cancels it, and releases a late grant.
pub(super) struct Attempt {
    pub(super) driver: Driver,
    /// How long it waits. This is [`Wait::Once`] for a probe, and for a check whether the local
    /// holder still has its lease.
    pub(super) wait: Wait,
    /// Whether it uses the settings of a later waiter, because the first waiter's requests timed
    /// out.
    pub(super) overtakes: bool,
    /// Whether it waits for another holder: it was refused, or has blocked for a moment.
    pub(super) is_contended: bool,
    /// What the store finds out while it blocks, if the store reports that.
    pub(super) needs: Option<WaitNeeds>,
}

impl Attempt {
    /// Starts to acquire with the settings of `lock`.
    pub(super) fn start(
        lock: &Arc<LockContext>,
        wait: Wait,
        overtakes: bool,
        outcomes: Outcomes,
        needs: Option<WaitNeeds>,
    ) -> Result<Self, AcquireError> {
        let driver = Driver::start(lock, wait, Purpose::Attempt(Some(outcomes), needs))?;
        Ok(Self { driver, wait, overtakes, is_contended: false, needs })
    }

    /// Makes an attempt of the acquire that was started for a lone waiter.
    pub(super) const fn of_lone_waiter(driver: Driver) -> Self {
        Self { driver, wait: Wait::Forever, overtakes: false, is_contended: false, needs: None }
    }

    /// Returns the lock whose settings it has.
    pub(super) fn lock(&self) -> &LockContext {
        self.driver.view().context()
    }
}
