//! Decides whether a wait that got no grant has met another holder, or a failing store.
//!
//! A waiter in a local queue may never send a request itself. So the outcomes of all requests of
//! this process for one name are recorded together, and each waiter takes its error from them. A
//! wait must end as `Busy` only if the lock really was taken during it (L16).

use std::sync::{
    Arc, Mutex, Weak,
    atomic::{AtomicU64, Ordering},
};

use tenure_core::Access;
use tenure_store::{Admission, StoreError};
use tenure_support::locked;

use super::registry::{Key, Registered, Registry};
use crate::{
    context::{Contended, LockContext},
    error::AcquireError,
    store_call::{self, Request},
};

static OUTCOMES: Registry<Mutex<State>> = Registry::new();
static CALLS: AtomicU64 = AtomicU64::new(0);

/// What keeps a waiter from the lock: `Ok` for another holder, or `Err` for a failure of the store.
pub(crate) type Obstacle = Result<Contended, StoreError>;

/// A logical time that advances whenever an acquire call begins. A real time would not do, because
/// each lock may have its own clock.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Epoch(u64);

impl Epoch {
    /// Begins a call. Every earlier event has a lower epoch.
    pub(crate) fn begin() -> Self {
        Self(CALLS.fetch_add(1, Ordering::Relaxed) + 1)
    }

    pub(crate) fn current() -> Self {
        Self(CALLS.load(Ordering::Relaxed))
    }
}

/// The outcomes of this process's requests for one name, in any mode.
#[derive(Clone)]
pub(crate) struct Outcomes(Arc<Registered<Mutex<State>>>);

#[derive(Default)]
struct State {
    holder: Option<Contended>,
    /// When the lock was last known to be held.
    held_at: Epoch,
    /// When a caller last began to wait behind others of its process.
    queued_at: Epoch,
    /// When the newest request that has a reply was sent.
    answered_at: Epoch,
    /// The latest failure, while no majority of the servers answers.
    failure: Option<StoreError>,
    /// A bit for each server whose latest request failed.
    failing_nodes: u16,
    /// How many times `failure` has been set.
    failures: u64,
    /// When the latest acquire was passed to the store.
    asked_at: Epoch,
    /// Whether the store's client is still holding that request back to limit its load. It sends
    /// requests in FIFO order, so only the latest one is tracked.
    admission: Admission,
    /// Alive while a caller may ask for the obstacle of a cancelled wait.
    trackers: Weak<()>,
}

impl Outcomes {
    pub(crate) fn of(lock: &LockContext) -> Self {
        Self(OUTCOMES.open(key_of(lock), Mutex::default))
    }

    /// Returns whether anybody keeps the outcomes of `lock`.
    pub(crate) fn exist_for(lock: &LockContext) -> bool {
        OUTCOMES.find(&key_of(lock)).is_some()
    }

    /// Records an acquire that the store has had since `began`, and has not answered yet.
    pub(crate) fn asked(&self, began: Epoch, admission: Admission) {
        let state = &mut *locked(&self.0);
        state.asked_at = began;
        state.admission = admission;
    }

    /// Records a reply. A refusal shows that the lock was held at some time after it was `sent`.
    pub(crate) fn replied(
        &self,
        lock: &LockContext,
        request: &Request,
        sent: Epoch,
        refusal: Option<Contended>,
    ) {
        let state = &mut *locked(&self.0);
        state.answered_at = state.answered_at.max(sent);

        if refusal.is_some() {
            state.holder = refusal;
            state.held_at = state.held_at.max(sent);

            // A quorum asks no further server after a refusal, so one server's recovery counts for
            // all of them.
            let has_recovered = state.failing_nodes & node_bit(request) != 0;
            if has_recovered {
                state.failing_nodes = 0;
            }
        }

        state.failing_nodes &= !node_bit(request);
        if state.has_majority(lock) {
            state.failure = None;
        }
    }

    /// Records a request that has failed by itself, and not because its caller ran out of time.
    /// Returns whether the store is down, which a quorum is only without a majority.
    pub(crate) fn failed(&self, lock: &LockContext, request: &Request, error: &StoreError) -> bool {
        let state = &mut *locked(&self.0);
        state.failing_nodes |= node_bit(request);
        if !state.has_majority(lock) {
            state.failure = Some(error.clone());
            state.failures += 1;
        }
        state.failure.is_some()
    }

    /// Returns whether a request of a later epoch than `sent` has been answered.
    pub(crate) fn has_reply_after(&self, sent: Epoch) -> bool {
        locked(&self.0).answered_at > sent
    }

    /// Records that the lock is held now, or has an entry in the store's queue.
    pub(crate) fn held(&self, holder: Contended) {
        let state = &mut *locked(&self.0);
        state.holder = Some(holder);
        state.held_at = Epoch::current();
    }

    /// Records a permit's or a reader's grant, which is in the way only of those who queue behind
    /// it.
    pub(crate) fn shared(&self) {
        let state = &mut *locked(&self.0);
        state.holder = Some(Contended::default());
        state.answered_at = Epoch::current();
        state.failure = None;
        state.failing_nodes = 0;
    }

    /// Records that a caller waits behind others of its process, instead of asking the store.
    pub(crate) fn queued(&self) {
        locked(&self.0).queued_at = Epoch::current();
    }

    /// Records that a caller may cancel its wait and ask for the obstacle, until the result is
    /// dropped.
    pub(crate) fn track(&self) -> Arc<()> {
        let state = &mut *locked(&self.0);
        let tracker = state.trackers.upgrade().unwrap_or_default();
        state.trackers = Arc::downgrade(&tracker);
        tracker
    }

    pub(crate) fn is_tracked(&self) -> bool {
        locked(&self.0).trackers.strong_count() > 0
    }

    pub(crate) fn failures(&self) -> u64 {
        locked(&self.0).failures
    }

    /// Returns the current failure, or else a holder that the lock is known to have had `since` a
    /// call.
    pub(crate) fn obstacle(&self, since: Epoch) -> Option<Obstacle> {
        let state = locked(&self.0);
        if let Some(failure) = &state.failure {
            return Some(Err(failure.clone()));
        }

        let was_held = state.held_at >= since;
        if was_held { state.holder.map(Ok) } else { None }
    }

    /// Returns an overload if the latest acquire has not left the store's admission queue.
    /// A short wait there is normal, so this only explains a wait that has ended without another
    /// obstacle.
    pub(crate) fn held_back(&self, since: Epoch) -> Option<Obstacle> {
        let state = locked(&self.0);
        // A request from before the call counts only while it is still waiting.
        let is_current = state.asked_at >= since || !state.admission.is_last();
        let is_held_back = is_current && state.admission.is_held_back();
        is_held_back.then(|| Err(store_call::held_back()))
    }

    /// Corrects the `error` of a wait that has blocked in the store. Its machine takes silence for a
    /// holder, and knows only its own requests (L16).
    pub(crate) fn explain(&self, error: AcquireError, since: Epoch) -> AcquireError {
        match (error, self.obstacle(since)) {
            (AcquireError::Busy(_), None) => timeout_error(self.held_back(since)),
            (AcquireError::Busy(_), Some(Err(failure))) => AcquireError::Failed(failure),
            (error, obstacle) => correct(error, obstacle),
        }
    }

    /// Like [`obstacle`](Self::obstacle), for a cancelled call, which had no deadline by which to
    /// ask. If it has queued, an answer from before the call counts too.
    pub(crate) fn last_obstacle(&self, since: Epoch) -> Option<Obstacle> {
        if self.0.generation.is_inherited() {
            return None;
        }

        let has_queued = locked(&self.0).queued_at >= since;
        let since = if has_queued { Epoch::default() } else { since };
        self.obstacle(since).or_else(|| self.held_back(since))
    }
}

impl State {
    fn has_majority(&self, lock: &LockContext) -> bool {
        let nodes = lock.store.nodes().map_or(1, |nodes| nodes.count());
        2 * self.failing_nodes.count_ones() < nodes.into()
    }
}

/// Returns the error of a wait that has timed out behind `obstacle`.
pub(crate) fn timeout_error(obstacle: Option<Obstacle>) -> AcquireError {
    match obstacle {
        Some(Ok(holder)) => AcquireError::Busy(holder),
        Some(Err(error)) => AcquireError::Failed(error),
        None => AcquireError::Failed(store_call::timed_out()),
    }
}

/// Corrects the `error` of a machine whose wait has timed out, and which knew only its own
/// requests.
pub(crate) fn correct(error: AcquireError, obstacle: Option<Obstacle>) -> AcquireError {
    match (error, obstacle) {
        (AcquireError::Failed(error), Some(Ok(holder))) if !store_call::is_permanent(&error) => {
            AcquireError::Busy(holder)
        }
        (error, _) => error,
    }
}

fn key_of(lock: &LockContext) -> Key {
    Key::new(lock.parent().unwrap_or(lock), Access::Exclusive)
}

/// Returns the bit of the request's server. A single server counts as the only node.
const fn node_bit(request: &Request) -> u16 {
    if let Request::Node { node, .. } = request { 1 << *node } else { 1 }
}
