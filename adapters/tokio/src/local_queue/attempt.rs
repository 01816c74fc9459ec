//! A local queue's acquire at the store.

use tenure_core::Wait;

use crate::{
    contention::Outcomes,
    context::LockContext,
    driver::{Driver, Purpose},
    error::AcquireError,
};
use std::sync::Arc;

/// An acquire that belongs to no caller. Dropping it cancels it, and releases a late grant.
pub(super) struct Attempt {
    pub(super) driver: Driver,
    pub(super) kind: AttemptKind,
    /// Whether it began in place of an earlier waiter, whose requests timed out.
    pub(super) overtakes: bool,
    /// Whether it waits for a holder that the store has reported.
    pub(super) was_refused: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AttemptKind {
    /// It asks only once, in case the local holder's lease was broken.
    Check,
    /// It goes on until the lock is granted.
    Wait,
}

impl Attempt {
    /// Starts to acquire with the settings of `lock`.
    pub(super) fn start(
        lock: &Arc<LockContext>,
        kind: AttemptKind,
        overtakes: bool,
        outcomes: Outcomes,
    ) -> Result<Self, AcquireError> {
        let wait = match kind {
            AttemptKind::Check => Wait::Once,
            AttemptKind::Wait => Wait::Forever,
        };
        let driver = Driver::start(lock, wait, Purpose::Attempt(outcomes))?;
        Ok(Self { driver, kind, overtakes, was_refused: false })
    }

    /// Returns the lock whose settings it has.
    pub(super) fn lock(&self) -> &LockContext {
        self.driver.view().context()
    }
}
