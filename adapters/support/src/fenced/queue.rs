//! Makes the fenced transactions of one lease run one at a time, in FIFO order. So do those that
//! have received a token for one name.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock, Weak},
    time::Duration,
};

use tenure_core::Instant;
use tenure_fenced::{CommitCount, CommitCounter, Holder, Queue};
use tokio::sync::OwnedMutexGuard;

use crate::mutex::locked;

/// The queues of the names that have a call with a received token.
static NAMED: Mutex<BTreeMap<Box<[u8]>, Weak<Shared>>> = Mutex::new(BTreeMap::new());

/// The fenced transactions of one lease. It has no timer, so it works without a runtime.
#[derive(Clone, Debug, Default)]
pub struct FencedQueue(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    turn: Arc<tokio::sync::Mutex<()>>,
    state: Mutex<Queue>,
    /// The origin of the queue's clock.
    epoch: OnceLock<tokio::time::Instant>,
    commits: Arc<CommitCounter>,
    /// The queue's key in [`NAMED`], if it belongs to no lease.
    name: Option<Box<[u8]>>,
}

impl Drop for Shared {
    fn drop(&mut self) {
        let Some(name) = &self.name else { return };

        // A new call may have replaced the entry already.
        let mut queues = locked(&NAMED);
        if queues.get(name).is_some_and(|queue| queue.strong_count() == 0) {
            queues.remove(name);
        }
    }
}

impl FencedQueue {
    /// Returns this process's queue for the calls that have received a token for `name`. It exists
    /// only as long as one of them has it.
    #[must_use]
    pub fn of_name(name: &[u8]) -> Self {
        let mut queues = locked(&NAMED);
        if let Some(shared) = queues.get(name).and_then(Weak::upgrade) {
            return Self(shared);
        }

        let mut shared = Shared::default();
        shared.name = Some(name.into());
        let shared = Arc::new(shared);
        queues.insert(name.into(), Arc::downgrade(&shared));
        Self(shared)
    }

    /// Returns the holder for the calls of the lease that has this queue.
    #[must_use]
    pub fn lease(&self, ttl: Duration) -> Holder {
        Holder::Lease { ttl, commits: Arc::clone(&self.0.commits) }
    }

    /// Returns a number that no other queue has while this one exists.
    #[must_use]
    pub fn id(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    /// Returns what the lease's calls have committed.
    #[must_use]
    pub fn commits(&self) -> CommitCount {
        self.0.commits.count()
    }

    /// Waits without a limit until the calls that were polled earlier have ended.
    pub fn wait(&self) -> impl Future<Output = Turn> + Send + use<> {
        let queue = self.clone();
        async move {
            let guard = Arc::clone(&queue.0.turn).lock_owned().await;
            Turn { queue, _guard: guard }
        }
    }

    /// Takes the turn if it is free, for a caller that does the waiting itself.
    #[must_use]
    pub fn try_turn(&self) -> Option<Turn> {
        let guard = Arc::clone(&self.0.turn).try_lock_owned().ok()?;
        Some(Turn { queue: self.clone(), _guard: guard })
    }

    pub(super) fn state(&self) -> &Mutex<Queue> {
        &self.0.state
    }

    pub(super) fn now(&self) -> Instant {
        let elapsed = self.0.epoch.get_or_init(tokio::time::Instant::now).elapsed();
        Instant::ZERO.checked_add(elapsed).unwrap_or(Instant::NEVER)
    }
}

/// The right to run a transaction. Dropping it lets the next call proceed.
#[derive(Debug)]
pub struct Turn {
    queue: FencedQueue,
    _guard: OwnedMutexGuard<()>,
}

impl Drop for Turn {
    fn drop(&mut self) {
        locked(self.queue.state()).end_turn(self.queue.now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_one_queue_until_its_last_call_ends() {
        let first = FencedQueue::of_name(b"orders");
        let second = FencedQueue::of_name(b"orders");
        assert_eq!(first.id(), second.id());
        assert_ne!(first.id(), FencedQueue::of_name(b"accounts").id());

        drop(first);
        assert_eq!(locked(&NAMED).len(), 1);
        drop(second);
        assert!(locked(&NAMED).is_empty());
    }
}
