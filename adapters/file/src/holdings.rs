use std::{
    collections::{HashMap, hash_map::Entry},
    mem, process,
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, atomic::AtomicBool},
};
#[cfg(unix)]
use std::{io, os::fd::OwnedFd, sync::atomic::Ordering};

use tenure_core::{Nonce, Token};
use tenure_store::{LockName, Notices};

use crate::{
    failure::Failure,
    folder::FileId,
    lock_file::LockFile,
    record::{Holder, Record},
};

/// What this store holds and what it is taking, by attempt. Never locked during I/O, so that a disk
/// that hangs under one lock holds up no other.
#[derive(Debug, Default)]
pub(crate) struct Holdings {
    slots: Mutex<HashMap<Key, Slot>>,
    settled: Condvar,
}

/// One attempt at one lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Key {
    pub(crate) lock: LockName,
    pub(crate) nonce: Nonce,
}

/// A lock that is held. Dropping it unlocks, unless its descriptor was given out.
#[derive(Debug)]
pub(crate) struct Holding {
    pub(crate) file: LockFile,
    pub(crate) token: Token,
    /// The last value that it showed as the leader.
    pub(crate) shown: Mutex<u32>,
    /// The reader's entry, if the lock is shared.
    pub(crate) entry: Option<LockFile>,
    /// Locked while the record is written, which must not happen after the release.
    released: Mutex<bool>,
    /// Whether its descriptor was given out, to keep the lock beyond this holding.
    lent: AtomicBool,
    /// The process that acquired it. A forked child neither unlocks nor writes.
    process: u32,
}

impl Holding {
    pub(crate) fn new(file: LockFile, token: Token, entry: Option<LockFile>) -> Self {
        let (released, lent, process) = (Mutex::new(false), AtomicBool::new(false), process::id());
        Self { file, token, shown: Mutex::default(), entry, released, lent, process }
    }

    /// Returns a descriptor that keeps the lock until it is closed, or the lock is released.
    #[cfg(unix)]
    pub(crate) fn lend_descriptor(&self) -> io::Result<OwnedFd> {
        self.file.descriptor().inspect(|_| self.lent.store(true, Ordering::Relaxed))
    }

    /// Rewrites the record that names the holder, unless the lock was released.
    pub(crate) fn describe(&self, lock: &LockName, holder: Holder) -> Result<(), Failure> {
        let released = self.released.lock().unwrap_or_else(PoisonError::into_inner);
        if *released || self.is_inherited() {
            return Ok(());
        }
        let record = Record { token: self.token, holder: Some(holder) };
        self.entry.as_ref().unwrap_or(&self.file).write(&record, lock)
    }

    /// Unlocks, also for processes that inherited the lock. Closing the files follows, so errors are
    /// ignored.
    pub(crate) fn release(&self, lock: &LockName) {
        if self.is_inherited() {
            return;
        }
        *self.released.lock().unwrap_or_else(PoisonError::into_inner) = true;
        if self.entry.is_none() {
            let _ = self.file.write(&Record { token: self.token, holder: None }, lock);
        }
        self.unlock();
    }

    fn unlock(&self) {
        for file in self.entry.iter().chain([&self.file]) {
            let _ = file.unlock();
        }
    }

    fn is_inherited(&self) -> bool {
        self.process != process::id()
    }
}

impl Drop for Holding {
    fn drop(&mut self) {
        // Closing is not enough: a process that was forked meanwhile has the descriptors too.
        let released = *self.released.get_mut().unwrap_or_else(PoisonError::into_inner);
        if !released && !*self.lent.get_mut() && !self.is_inherited() {
            self.unlock();
        }
    }
}

/// What the monitor needs of a holding. It has no descriptor, so it cannot keep the lock held.
#[derive(Debug)]
pub(crate) struct Grant {
    pub(crate) key: Key,
    pub(crate) token: Token,
    pub(crate) file: FileId,
    pub(crate) notices: Notices,
}

#[derive(Debug)]
enum Slot {
    /// `undone`: a request waits to undo it.
    Taking {
        undone: bool,
    },
    Held(Arc<Holding>, Arc<Grant>),
}

impl Holdings {
    /// Begins the attempt, unless it has begun already.
    pub(crate) fn begin(self: &Arc<Self>, key: &Key) -> Option<Taking> {
        match self.slots().entry(key.clone()) {
            Entry::Occupied(_) => None,
            Entry::Vacant(slot) => {
                slot.insert(Slot::Taking { undone: false });
                Some(Taking { holdings: Arc::clone(self), key: key.clone() })
            }
        }
    }

    /// Whether another attempt at the same lock is under way.
    pub(crate) fn is_contended(&self, key: &Key) -> bool {
        self.slots().iter().any(|(other, slot)| {
            matches!(slot, Slot::Taking { .. }) && other.lock == key.lock && other != key
        })
    }

    /// Whether to wait for the attempt, to undo it; `false` if somebody does so already.
    pub(crate) fn undo(&self, key: &Key) -> bool {
        match self.slots().get_mut(key) {
            Some(Slot::Taking { undone }) => !mem::replace(undone, true),
            Some(Slot::Held(..)) | None => true,
        }
    }

    /// What the attempt holds. Waits for the outcome of an acquire under way.
    pub(crate) fn get(&self, key: &Key) -> Option<Arc<Holding>> {
        match self.wait(key).get(key) {
            Some(Slot::Held(holding, _)) => Some(Arc::clone(holding)),
            Some(Slot::Taking { .. }) | None => None,
        }
    }

    /// The same, and forgets it.
    pub(crate) fn remove(&self, key: &Key) -> Option<Arc<Holding>> {
        match self.wait(key).remove(key) {
            Some(Slot::Held(holding, _)) => Some(holding),
            Some(Slot::Taking { .. }) | None => None,
        }
    }

    /// What any attempt holds of `lock`.
    #[cfg(unix)]
    pub(crate) fn of(&self, lock: &LockName) -> Option<Arc<Holding>> {
        self.slots().iter().find_map(|(key, slot)| match slot {
            Slot::Held(holding, _) if key.lock == *lock => Some(Arc::clone(holding)),
            Slot::Held(..) | Slot::Taking { .. } => None,
        })
    }

    /// Returns the grants that are held, or `None` if nothing is held or being acquired.
    pub(crate) fn grants(&self) -> Option<Vec<Arc<Grant>>> {
        let slots = self.slots();
        let grants = slots.values().filter_map(|slot| match slot {
            Slot::Held(_, grant) => Some(Arc::clone(grant)),
            Slot::Taking { .. } => None,
        });
        (!slots.is_empty()).then(|| grants.collect())
    }

    /// If `grant` is still held, tells its holder that it is lost, and then drops its holding.
    pub(crate) fn revoke(&self, grant: &Arc<Grant>) {
        let mut slots = self.slots();
        let held =
            matches!(slots.get(&grant.key), Some(Slot::Held(_, it)) if Arc::ptr_eq(it, grant));
        let removed = held.then(|| slots.remove(&grant.key));
        // Closing the file is I/O.
        drop(slots);
        if removed.is_some() {
            grant.notices.session_lost(grant.key.nonce);
        }
    }

    /// Closes every lock file.
    pub(crate) fn clear(&self) {
        let _closed = mem::take(&mut *self.slots());
    }

    fn wait(&self, key: &Key) -> MutexGuard<'_, HashMap<Key, Slot>> {
        self.settled
            .wait_while(self.slots(), |slots| matches!(slots.get(key), Some(Slot::Taking { .. })))
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn slots(&self) -> MutexGuard<'_, HashMap<Key, Slot>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An acquire under way. Dropped, it leaves nothing.
#[derive(Debug)]
pub(crate) struct Taking {
    holdings: Arc<Holdings>,
    key: Key,
}

impl Taking {
    /// It succeeded.
    pub(crate) fn hold(self, holding: Holding, grant: Grant) {
        self.holdings
            .slots()
            .insert(self.key.clone(), Slot::Held(Arc::new(holding), Arc::new(grant)));
    }
}

impl Drop for Taking {
    fn drop(&mut self) {
        if let Entry::Occupied(slot) = self.holdings.slots().entry(self.key.clone())
            && matches!(slot.get(), Slot::Taking { .. })
        {
            slot.remove();
        }
        self.holdings.settled.notify_all();
    }
}
