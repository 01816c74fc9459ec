//! Finds a process's queue for a store, a name and a mode.

use std::{
    ops::Deref,
    sync::{Arc, Mutex, Weak},
};

use foldhash::HashMap;
use tenure_core::Access;
use tenure_store::LockName;
use tenure_support::locked;

use crate::{
    context::LockContext,
    process::fork::{Generation, PerProcess},
};

/// The queues that are in use.
pub(crate) struct Registry<Q: 'static>(PerProcess<Queues<Q>>);

type Queues<Q> = Mutex<HashMap<Key, Weak<Registered<Q>>>>;

/// Identifies a queue by the store's instance, the lock's name and the mode.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Key {
    store: usize,
    name: LockName,
    access: Access,
}

/// A queue that can be found until it is dropped.
pub(crate) struct Registered<Q: 'static> {
    queues: &'static Queues<Q>,
    key: Key,
    /// The process that created the queue. A forked child must not touch its parent's registry.
    pub(crate) generation: Generation,
    queue: Q,
}

impl Key {
    pub(crate) fn new(lock: &LockContext, access: Access) -> Self {
        Self { store: lock.store.instance(), name: lock.name.clone(), access }
    }
}

impl<Q: Send + Sync> Registry<Q> {
    pub(crate) const fn new() -> Self {
        Self(PerProcess::new())
    }

    pub(crate) fn find(&self, key: &Key) -> Option<Arc<Registered<Q>>> {
        locked(self.0.get()).get(key)?.upgrade()
    }

    /// Finds the queue, or creates it.
    pub(crate) fn open(&'static self, key: Key, new: impl FnOnce() -> Q) -> Arc<Registered<Q>> {
        let queues = self.0.get();
        let mut by_key = locked(queues);
        let entry = by_key.entry(key.clone()).or_default();
        if let Some(queue) = entry.upgrade() {
            return queue;
        }

        let generation = Generation::current();
        let queue = Arc::new(Registered { queues, key, generation, queue: new() });
        *entry = Arc::downgrade(&queue);
        queue
    }
}

impl<Q> Deref for Registered<Q> {
    type Target = Q;

    fn deref(&self) -> &Q {
        &self.queue
    }
}

impl<Q> Drop for Registered<Q> {
    fn drop(&mut self) {
        if self.generation.is_inherited() {
            return;
        }

        let mut queues = locked(self.queues);
        // A new queue may have taken the key already.
        if queues.get(&self.key).is_some_and(|queue| queue.strong_count() == 0) {
            queues.remove(&self.key);
        }
    }
}
