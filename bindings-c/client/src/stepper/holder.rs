//! On whose behalf a fenced call runs: a lease, or a token that a service has received.

use std::{sync::Arc, time::Duration};

use self_cell::self_cell;
use tenure::{Guard, LockName, LossReason, Token};
use tenure_dialects::fenced::{self as dialect, Claim};
use tenure_support::fenced_queue::FencedQueue;

use crate::{
    error::{Error, Result},
    lease_state::{AnyGuard, Lease},
};

pub(super) struct Holder {
    /// There is at least one, and they are sorted by name.
    fences: Fences,
    pub(super) queue: FencedQueue,
    /// `None` for a received token.
    lease: Option<Arc<Lease>>,
    /// Whether the call has acquired the lease, so that nothing else runs under it.
    owns_lease: bool,
}

/// A lock that a lease holds as a reader, and for which it therefore has no token.
pub(super) struct Reader(pub(super) LockName);

struct Fence {
    name: LockName,
    token: Token,
}

type ClaimList<'a> = Vec<Claim<'a>>;

self_cell!(
    /// Every statement needs the claims of all fences, so they are listed once.
    struct Fences {
        owner: Vec<Fence>,
        #[covariant]
        dependent: ClaimList,
    }
);

impl Fences {
    fn of(fences: Vec<Fence>) -> Self {
        Self::new(fences, |fences| {
            fences.iter().map(|it| Claim { name: it.name.as_bytes(), token: it.token }).collect()
        })
    }
}

impl Holder {
    /// Fails if the lease has been released.
    pub(super) fn of_lease(
        lease: Arc<Lease>,
        owns_lease: bool,
    ) -> Result<std::result::Result<Self, Reader>> {
        let fences = lease.with(fences_of)?.map(Fences::of);
        let queue = lease.fenced_queue.get_or_init(FencedQueue::default).clone();
        Ok(fences.map(|fences| Self { fences, queue, lease: Some(lease), owns_lease }))
    }

    pub(super) fn of_token(name: LockName, token: Token) -> Self {
        let queue = FencedQueue::of_name(name.as_bytes());
        queue.note_token(token);
        let fences = Fences::of(vec![Fence { name, token }]);
        Self { fences, queue, lease: None, owns_lease: false }
    }

    pub(super) fn claims(&self) -> &[Claim<'_>] {
        self.fences.borrow_dependent()
    }

    pub(super) fn names(&self) -> Vec<&[u8]> {
        self.claims().iter().map(|claim| claim.name).collect()
    }

    /// Returns the name of the claim with this index.
    pub(super) fn name(&self, claim: usize) -> &LockName {
        &self.fences.borrow_owner()[claim].name
    }

    pub(super) fn default_timeout(&self) -> Duration {
        match &self.lease {
            Some(lease) => lease.ttl.saturating_mul(dialect::DEFAULT_TIMEOUT_IN_TTLS),
            None => dialect::DEFAULT_TIMEOUT_WITHOUT_LEASE,
        }
    }

    /// Fails if the lease is lost or released.
    pub(super) fn check(&self) -> Result {
        self.lease.as_ref().map_or(Ok(()), |lease| lease.check())
    }

    /// Returns how much longer the block may run. Only a lease that the call owns limits that.
    pub(super) fn time_to_limit(&self) -> Option<Duration> {
        self.owned_lease()?.causes.time_to_limit()
    }

    /// Returns the error for a block that has outlasted that limit, if it has.
    pub(super) fn overrun(&self) -> Option<Error> {
        let lease = self.owned_lease()?;
        let has_passed = self.time_to_limit()?.is_zero();
        has_passed.then(|| lease.causes.lost(LossReason::TimeLimit))
    }

    fn owned_lease(&self) -> Option<&Lease> {
        self.lease.as_deref().filter(|_| self.owns_lease)
    }
}

fn fences_of(any: &AnyGuard) -> std::result::Result<Vec<Fence>, Reader> {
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
    fences.sort_by(|a, b| a.name.as_bytes().cmp(b.name.as_bytes()));
    Ok(fences)
}
