//! On whose behalf a fenced call runs: a lease, or a token that a service has received.

use std::{sync::Arc, time::Duration};

use tenure::{Guard, LockName, LossReason, Token};
use tenure_support::fenced::{self, FencedQueue, LeaseState};

use crate::{
    error::{Error, Result},
    lease_state::{AnyGuard, Lease, released},
};

pub(super) struct Holder {
    pub(super) queue: FencedQueue,
    /// `None` for a received token.
    lease: Option<Arc<Lease>>,
    /// Whether the call has acquired the lease, so that nothing else runs under it.
    pub(super) owns_lease: bool,
}

pub(super) struct Fence {
    pub(super) name: LockName,
    pub(super) token: Token,
}

/// A lock that a lease holds as a reader, and for which it therefore has no token.
pub(super) struct Reader(pub(super) LockName);

impl Holder {
    pub(super) fn of_lease(lease: Arc<Lease>, owns_lease: bool) -> Self {
        let queue = lease.fenced_queue.get_or_init(FencedQueue::default).clone();
        Self { queue, lease: Some(lease), owns_lease }
    }

    pub(super) fn of_token(name: &LockName) -> Self {
        Self { queue: FencedQueue::of_name(name.as_bytes()), lease: None, owns_lease: false }
    }

    pub(super) fn kind(&self) -> fenced::Holder {
        self.lease.as_ref().map_or(fenced::Holder::Remote, |lease| self.queue.lease(lease.ttl))
    }

    pub(super) fn state(&self) -> LeaseState {
        if self.time_to_limit() == Some(Duration::ZERO) {
            LeaseState::PastTimeLimit
        } else if self.check().is_err() {
            LeaseState::Ended
        } else {
            LeaseState::Held
        }
    }

    /// Returns why the lease has ended.
    pub(super) fn loss(&self) -> Error {
        self.check().err().unwrap_or_else(|| self.overrun())
    }

    /// Returns the error for a block that has outlasted the time limit.
    pub(super) fn overrun(&self) -> Error {
        self.lease.as_ref().map_or_else(released, |lease| lease.causes.lost(LossReason::TimeLimit))
    }

    /// Returns how much longer the block may run. Only a lease that the call owns limits that.
    pub(super) fn time_to_limit(&self) -> Option<Duration> {
        self.lease.as_ref().filter(|_| self.owns_lease)?.causes.time_to_limit()
    }

    fn check(&self) -> Result {
        self.lease.as_ref().map_or(Ok(()), |lease| lease.check())
    }
}

pub(super) fn fences_of(any: &AnyGuard) -> std::result::Result<Vec<Fence>, Reader> {
    let fence = |guard: &Guard| Fence { name: guard.name().clone(), token: guard.token() };
    let holdings = match any {
        AnyGuard::Leader(leadership) => return Ok(vec![fence(leadership.as_async())]),
        AnyGuard::Locks(guard) => guard.holdings(),
    };

    let mut fences = Vec::new();
    for holding in holdings {
        let guard = holding.exclusive().ok_or_else(|| Reader(holding.name().clone()))?;
        fences.push(fence(guard));
    }
    Ok(fences)
}
