//! A memory store in virtual time, with helpers that build locks, reader-writer locks, semaphores
//! and multi-locks on it.

use std::time::Duration;

use tenure::{AcquireError, Lock, LockBuilder, LockName, MultiLock, RwLock, Semaphore};
use tenure_core::{Assurance, Waiting};
use tenure_memory::MemoryStore;

use crate::time::{VirtualClock, eventually};

pub(crate) const TTL: Duration = Duration::from_secs(30);
pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const MS: Duration = Duration::from_millis(1);

/// The kinds of store in which a release wakes a waiter.
pub(crate) const WAKING: [Waiting; 3] = [Waiting::PollAndWatch, Waiting::Queue, Waiting::Block];
/// Every way in which a store can let its clients wait.
pub(crate) const ALL: [Waiting; 4] =
    [Waiting::Poll, Waiting::PollAndWatch, Waiting::Queue, Waiting::Block];

/// The store and the clock that all locks of one test share.
pub(crate) struct World {
    pub(crate) store: MemoryStore,
    pub(crate) clock: VirtualClock,
}

impl World {
    /// Creates a store that waits as `waiting` says. It has session locks if it blocks, and
    /// otherwise leases with a TTL.
    pub(crate) fn new(waiting: Waiting) -> Self {
        let clock = VirtualClock::new();
        let assurance =
            if waiting == Waiting::Block { Assurance::Session } else { Assurance::Term };
        let store = MemoryStore::builder().waiting(waiting).assurance(assurance);
        Self { store: store.clock(clock.clone()).build(), clock }
    }

    pub(crate) fn builder(&self, name: &str) -> LockBuilder {
        Lock::builder(self.store.clone(), name).ttl(TTL).clock(self.clock.clone())
    }

    pub(crate) fn lock(&self, name: &str) -> Lock {
        self.builder(name).build().unwrap()
    }

    /// Returns the reader-writer lock `a`.
    pub(crate) fn rw_lock(&self) -> RwLock {
        RwLock::from_lock(self.lock("a")).unwrap()
    }

    /// Returns the semaphore `a`. All semaphores from this method share their local queues.
    pub(crate) fn semaphore(&self, limit: u32) -> Semaphore {
        Semaphore::from_lock(self.lock("a"), limit).unwrap()
    }

    pub(crate) fn multi(&self, names: [&str; 2]) -> MultiLock {
        MultiLock::new(names.map(|name| self.lock(name))).unwrap()
    }

    pub(crate) fn is_held(&self, lock: &str) -> bool {
        self.store.holder(&name(lock)).is_some()
    }

    /// Asserts that the store is empty within a second, which is too soon for a lease to expire.
    pub(crate) async fn assert_becomes_empty(&self) {
        let before = self.clock.elapsed();
        eventually("nothing is left in the store", || self.store.is_empty()).await;
        assert!(self.clock.elapsed() - before < SECOND, "something was left to expire");
    }
}

pub(crate) fn name(name: &str) -> LockName {
    LockName::new(name).unwrap()
}

pub(crate) fn is_busy<G>(result: Result<G, AcquireError>) -> bool {
    matches!(result, Err(AcquireError::Busy(_)))
}
