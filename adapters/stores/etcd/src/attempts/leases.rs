//! Reuses etcd leases between attempts, which saves an acquire the round trip that creates one.
//!
//! In this file, a *lease* is etcd's object with a TTL, to which an attempt's key is attached. A
//! *predecessor* is an earlier key in the lock's queue.

use std::{
    collections::HashMap,
    fmt, mem,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use tenure_core::{Failure, Instant, Nonce, Reply, RequestKind};
use tenure_dialects::etcd::{LeaseId, ReusableLease};
use tenure_support::locked;

/// The maximum number of idle leases. Any others are left to expire.
const MAX_IDLE: usize = 1024;

/// An attempt is abandoned once its lease has not been renewed for this many TTLs.
const ABANDONED_AFTER_TTLS: u32 = 4;

/// The smallest threshold, in attempts, for the next removal of abandoned ones.
const MIN_SWEEP_AT: usize = 64;

/// The lease of each attempt, and the idle leases that later attempts can reuse.
#[derive(Default)]
pub(crate) struct LeasePool {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    in_use: HashMap<Nonce, Attempt>,
    /// The idle leases by requested TTL, with the most recently returned last.
    idle: HashMap<Duration, Vec<IdleLease>>,
    idle_count: usize,
    /// The number of attempts at which abandoned ones are next removed.
    sweep_at: usize,
}

/// An attempt's lease, and what decides whether it can be reused.
#[derive(Clone, Copy)]
struct Attempt {
    reusable_lease: ReusableLease,
    /// A lower bound on when the lease was granted or last renewed.
    as_of: Instant,
    /// The requested TTL, which etcd may have raised.
    requested_ttl: Duration,
    /// How many requests to create the key or revoke the lease may still reach etcd.
    unresolved: u32,
    /// The edition (sequence number) of the latest value that the attempt has published as a
    /// leader.
    edition: Option<u32>,
    /// Whether another key, such as a holder record, is attached to the lease.
    attached: bool,
    /// Whether the attempt's key was created. It may exist until a release, even if a later request
    /// failed.
    key_created: bool,
    /// Whether the latest response showed a predecessor, so that the next claim needs no request.
    blocked: bool,
}

impl Attempt {
    const fn new(reusable_lease: ReusableLease, as_of: Instant, requested_ttl: Duration) -> Self {
        Self {
            reusable_lease,
            as_of,
            requested_ttl,
            unresolved: 0,
            edition: None,
            attached: false,
            key_created: false,
            blocked: false,
        }
    }
}

#[derive(Clone, Copy)]
struct IdleLease {
    reusable_lease: ReusableLease,
    as_of: Instant,
}

/// A request in flight, and the lease that it uses.
#[derive(Clone, Copy)]
pub(crate) struct Pending {
    request: RequestKind,
    began: Instant,
    pub(crate) reusable_lease: ReusableLease,
    /// When the lease's TTL started, if that was before this request.
    pub(crate) as_of: Option<Instant>,
}

impl LeasePool {
    /// Chooses the lease for a request. A request that creates a key is recorded before it is sent,
    /// because its future may be dropped.
    pub(crate) fn begin(&self, request: RequestKind, now: Instant) -> Pending {
        let nonce = request.nonce();
        let mut state = self.state();
        if let RequestKind::Acquire { term, .. } | RequestKind::Enqueue { term, .. } = request {
            return state.check_out(request, term, now);
        }

        let reusable_lease = match state.in_use.get_mut(&nonce) {
            Some(attempt) => {
                attempt.blocked = false;
                // Keep the lease for reuse only if that is safe. A request in flight could affect
                // the lease's next user. A leader's key has a different value, so only revoking the
                // lease deletes it.
                let keep =
                    attempt.unresolved == 0 && attempt.edition.is_none() && !attempt.attached;
                if !keep && matches!(request, RequestKind::Release { .. }) {
                    attempt.unresolved = attempt.unresolved.saturating_add(1);
                }
                attempt.reusable_lease.keeping(keep)
            }
            // The attempt is unknown, and another may be using its lease and key by now. A release
            // must only delete the key, and only if its value matches.
            None => ReusableLease::own(nonce).keeping(true),
        };
        Pending { request, began: now, reusable_lease, as_of: None }
    }

    /// Records a request's outcome. Not called if its future was dropped.
    pub(crate) fn finish(
        &self,
        pending: Pending,
        reusable_lease: ReusableLease,
        outcome: Result<Reply, Failure>,
    ) {
        let nonce = pending.request.nonce();
        let mut state = self.state();
        match (pending.request, outcome) {
            (RequestKind::Acquire { .. } | RequestKind::Enqueue { .. }, _) => {
                state.finish_acquire(nonce, reusable_lease, outcome);
            }
            (RequestKind::Renew { .. }, Ok(Reply::Renewed { .. })) => {
                if let Some(attempt) = state.in_use.get_mut(&nonce) {
                    attempt.as_of = attempt.as_of.max(pending.began);
                }
            }
            (RequestKind::Release { .. }, Ok(Reply::Released)) => {
                state.check_in(nonce, pending.reusable_lease.keep);
            }
            (RequestKind::Release { .. }, Ok(Reply::Gone)) => state.check_in(nonce, false),
            _ => {}
        }
    }

    /// Records that the latest response showed a predecessor.
    pub(crate) fn set_blocked(&self, nonce: Nonce) {
        if let Some(attempt) = self.state().in_use.get_mut(&nonce) {
            attempt.blocked = true;
        }
    }

    /// Returns and clears the flag of [`set_blocked`](Self::set_blocked), so that it answers only
    /// one claim.
    pub(crate) fn take_blocked(&self, nonce: Nonce) -> bool {
        self.state().in_use.get_mut(&nonce).is_some_and(|attempt| mem::take(&mut attempt.blocked))
    }

    /// Records that a leader proclaims `edition`, and returns its lease. Returns `None` if the
    /// attempt is unknown or has proclaimed a later edition.
    pub(crate) fn proclaim(&self, nonce: Nonce, edition: u32) -> Option<LeaseId> {
        let mut state = self.state();
        let attempt = state.in_use.get_mut(&nonce)?;
        if attempt.edition.is_some_and(|latest| latest > edition) {
            return None;
        }
        attempt.edition = Some(edition);
        Some(attempt.reusable_lease.lease)
    }

    /// Returns the attempt's lease, to attach another key to. The release will revoke it.
    pub(crate) fn attach(&self, nonce: Nonce) -> Option<LeaseId> {
        let mut state = self.state();
        let attempt = state.in_use.get_mut(&nonce)?;
        attempt.attached = true;
        Some(attempt.reusable_lease.lease)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }
}

impl State {
    /// Assigns a lease to an acquire: the one from its earlier try, an idle one, or a new one.
    fn check_out(&mut self, request: RequestKind, ttl: Duration, now: Instant) -> Pending {
        self.sweep(now);
        let nonce = request.nonce();
        let attempt = match self.in_use.get(&nonce) {
            Some(attempt) => *attempt,
            None => match self.take_idle(ttl, now) {
                Some(IdleLease { reusable_lease, as_of }) => {
                    Attempt::new(reusable_lease, as_of, ttl)
                }
                None => Attempt::new(ReusableLease::own(nonce), now, ttl),
            },
        };

        self.in_use
            .insert(nonce, Attempt { unresolved: attempt.unresolved.saturating_add(1), ..attempt });
        let as_of = attempt.reusable_lease.term.is_some().then_some(attempt.as_of);
        Pending { request, began: now, reusable_lease: attempt.reusable_lease, as_of }
    }

    fn finish_acquire(
        &mut self,
        nonce: Nonce,
        reusable_lease: ReusableLease,
        outcome: Result<Reply, Failure>,
    ) {
        let Some(attempt) = self.in_use.get_mut(&nonce) else { return };
        attempt.reusable_lease = reusable_lease;
        if matches!(outcome, Ok(Reply::Granted { .. } | Reply::Enqueued { .. })) {
            attempt.key_created = true;
        }
        if outcome != Err(Failure::Unknown) {
            attempt.unresolved = attempt.unresolved.saturating_sub(1);
        }

        // Without a key or a request in flight, the attempt is over.
        if attempt.unresolved == 0 && !attempt.key_created {
            let not_sent = outcome == Err(Failure::NotSent);
            self.check_in(nonce, reusable_lease.keep && (not_sent || outcome.is_ok()));
        }
    }

    /// Ends an attempt, and returns its lease to the pool if it is `reusable`.
    fn check_in(&mut self, nonce: Nonce, reusable: bool) {
        let Some(Attempt { reusable_lease, as_of, requested_ttl, .. }) = self.in_use.remove(&nonce)
        else {
            return;
        };
        if reusable
            && let Some(ttl) = reusable_lease.term
            && self.idle_count < MAX_IDLE
        {
            let idle =
                IdleLease { reusable_lease: ReusableLease::on(reusable_lease.lease, ttl), as_of };
            self.idle.entry(requested_ttl).or_default().push(idle);
            self.idle_count += 1;
        }
    }

    /// Takes the most recently returned lease, unless it is already due for renewal.
    fn take_idle(&mut self, ttl: Duration, now: Instant) -> Option<IdleLease> {
        let stack = self.idle.get_mut(&ttl)?;
        let found = stack.pop()?;
        self.idle_count -= 1;
        let fresh = found
            .reusable_lease
            .term
            .is_some_and(|ttl| now.saturating_since(found.as_of) < ttl / 3);
        if fresh {
            return Some(found);
        }

        // The rest of the stack was returned even earlier.
        self.idle_count -= stack.len();
        self.idle.remove(&ttl);
        None
    }

    /// Removes abandoned attempts, whose leases expired long ago.
    fn sweep(&mut self, now: Instant) {
        if self.in_use.len() < self.sweep_at {
            return;
        }
        self.in_use.retain(|_, attempt| {
            let ttl = attempt.reusable_lease.term.unwrap_or(attempt.requested_ttl);
            now.saturating_since(attempt.as_of) < ttl.saturating_mul(ABANDONED_AFTER_TTLS)
        });
        self.sweep_at = (self.in_use.len() * 2).max(MIN_SWEEP_AT);
    }
}

impl fmt::Debug for LeasePool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state();
        write!(f, "LeasePool({} in use, {} idle)", state.in_use.len(), state.idle_count)
    }
}

#[cfg(test)]
mod tests {
    use tenure_core::{Promise, Token};

    use super::*;

    const TTL: Duration = Duration::from_secs(30);

    fn at(seconds: u64) -> Instant {
        Instant::from_micros(seconds * 1_000_000)
    }

    const fn nonce(byte: u8) -> Nonce {
        Nonce::from_bytes([byte; 16])
    }

    const fn enqueue(byte: u8) -> RequestKind {
        RequestKind::Enqueue { nonce: nonce(byte), term: TTL }
    }

    fn granted(byte: u8) -> Result<Reply, Failure> {
        Ok(Reply::Granted { nonce: nonce(byte), token: Token::MIN, promise: Promise::Term(TTL) })
    }

    /// Enqueues at `now` and is granted the lock.
    fn grant(leases: &LeasePool, byte: u8, now: Instant) -> Pending {
        let pending = leases.begin(enqueue(byte), now);
        leases.finish(pending, ReusableLease::on(pending.reusable_lease.lease, TTL), granted(byte));
        pending
    }

    fn release(leases: &LeasePool, byte: u8, outcome: Result<Reply, Failure>) -> Pending {
        let pending = leases.begin(RequestKind::Release { nonce: nonce(byte) }, at(99));
        leases.finish(pending, pending.reusable_lease, outcome);
        pending
    }

    #[test]
    fn a_reused_lease_keeps_its_renewal_time() {
        let leases = LeasePool::default();
        let own = grant(&leases, 1, at(100));
        assert_eq!((own.reusable_lease, own.as_of), (ReusableLease::own(nonce(1)), None));
        let renewal = leases.begin(RequestKind::Renew { nonce: nonce(1), term: TTL }, at(107));
        leases.finish(renewal, renewal.reusable_lease, Ok(Reply::Renewed { term: TTL }));
        assert!(release(&leases, 1, Ok(Reply::Released)).reusable_lease.keep);

        let next = grant(&leases, 2, at(116));
        assert_eq!((next.reusable_lease.lease, next.as_of), (LeaseId::of(nonce(1)), Some(at(107))));
        // While it is in use, others get their own.
        assert_eq!(grant(&leases, 3, at(116)).reusable_lease, ReusableLease::own(nonce(3)));
        release(&leases, 2, Ok(Reply::Released));
        // A third of the TTL has passed.
        assert_eq!(grant(&leases, 4, at(117)).reusable_lease, ReusableLease::own(nonce(4)));
    }

    #[test]
    fn a_lease_with_another_ttl_is_not_reused() {
        let leases = LeasePool::default();
        grant(&leases, 1, at(100));
        release(&leases, 1, Ok(Reply::Released));
        let longer = RequestKind::Enqueue { nonce: nonce(2), term: TTL * 2 };
        assert_eq!(leases.begin(longer, at(100)).reusable_lease, ReusableLease::own(nonce(2)));
    }

    /// The machine timed out before the grant arrived, and retried.
    #[test]
    fn an_attempt_with_a_key_keeps_its_lease_after_a_failed_retry() {
        for failure in [Failure::NotSent, Failure::Refused { permanent: false, retry_after: None }]
        {
            let leases = LeasePool::default();
            grant(&leases, 1, at(100));
            release(&leases, 1, Ok(Reply::Released));
            let lease = grant(&leases, 2, at(101)).reusable_lease.lease;
            let again = leases.begin(enqueue(2), at(101));
            leases.finish(again, again.reusable_lease, Err(failure));
            assert_eq!(
                grant(&leases, 3, at(102)).reusable_lease,
                ReusableLease::own(nonce(3)),
                "its key may exist"
            );
            assert_eq!(release(&leases, 2, Ok(Reply::Released)).reusable_lease.lease, lease);
        }
    }

    #[test]
    fn a_lease_is_not_reused_while_a_request_is_unaccounted_for() {
        let leases = LeasePool::default();
        // Its future was dropped, so it never finishes.
        leases.begin(enqueue(1), at(100));
        let again = leases.begin(enqueue(1), at(101));
        leases.finish(again, ReusableLease::on(again.reusable_lease.lease, TTL), granted(1));
        assert!(
            !release(&leases, 1, Ok(Reply::Released)).reusable_lease.keep,
            "its lease must be revoked"
        );
        assert_eq!(grant(&leases, 2, at(102)).reusable_lease, ReusableLease::own(nonce(2)));

        let pending = leases.begin(enqueue(3), at(100));
        leases.finish(pending, pending.reusable_lease, Err(Failure::Unknown));
        assert!(!release(&leases, 3, Err(Failure::Unknown)).reusable_lease.keep);
        assert!(!release(&leases, 3, Ok(Reply::Gone)).reusable_lease.keep);
    }

    #[test]
    fn a_lease_is_not_reused_while_its_revocation_is_under_way() {
        let leases = LeasePool::default();
        grant(&leases, 1, at(100));
        release(&leases, 1, Ok(Reply::Released));
        let enqueuing = leases.begin(enqueue(2), at(101));
        let revoking = leases.begin(RequestKind::Release { nonce: nonce(2) }, at(101));
        assert!(!revoking.reusable_lease.keep);
        leases.finish(enqueuing, enqueuing.reusable_lease, Err(Failure::NotSent));
        assert_eq!(grant(&leases, 3, at(102)).reusable_lease, ReusableLease::own(nonce(3)));
    }

    #[test]
    fn a_lease_is_reused_after_an_unsent_request() {
        let leases = LeasePool::default();
        grant(&leases, 1, at(100));
        release(&leases, 1, Ok(Reply::Released));
        let pending = leases.begin(enqueue(2), at(101));
        leases.finish(pending, pending.reusable_lease, Err(Failure::NotSent));
        assert_eq!(grant(&leases, 3, at(102)).reusable_lease.lease, LeaseId::of(nonce(1)));
    }

    #[test]
    fn releasing_an_unknown_attempt_deletes_only_its_key() {
        let leases = LeasePool::default();
        let pending = leases.begin(RequestKind::Release { nonce: nonce(1) }, at(100));
        assert!(pending.reusable_lease.keep);
        leases.finish(pending, pending.reusable_lease, Ok(Reply::Released));
        assert_eq!(
            grant(&leases, 2, at(100)).reusable_lease,
            ReusableLease::own(nonce(2)),
            "an unknown attempt's lease must not be reused"
        );
    }

    #[test]
    fn abandoned_attempts_are_removed() {
        let leases = LeasePool::default();
        for second in 0..100_000_u64 {
            let mut bytes = [0; 16];
            bytes[..8].copy_from_slice(&second.to_le_bytes());
            let request = RequestKind::Enqueue { nonce: Nonce::from_bytes(bytes), term: TTL };
            leases.begin(request, at(second));
        }
        assert!(leases.state().in_use.len() < 1_000);
    }
}
