//! Tracks the locks that a store holds, and the acquires that are in progress.
//!
//! A *holding* is one held lock with its open files. Its descriptor can be *lent* to the caller,
//! which passes it to another process so that the lock outlives this one.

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

/// The locks that this store holds or is acquiring, by attempt. The mutex is never held during
/// I/O, so that a disk that hangs for one lock does not block the others.
#[derive(Debug, Default)]
pub(crate) struct Holdings {
    slots: Mutex<HashMap<Key, Slot>>,
    /// Signalled when an acquire that was in progress has ended.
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
    /// The edition (sequence number) of the last value that this holder has published as the
    /// leader.
    pub(crate) edition: Mutex<u32>,
    /// The reader's entry, if the lock is shared.
    pub(crate) entry: Option<LockFile>,
    /// Whether the lock was released. The mutex is held while the record is written, because no
    /// write may follow the release.
    released: Mutex<bool>,
    /// Whether its descriptor was given out, to keep the lock beyond this holding.
    lent: AtomicBool,
    /// The process that acquired it. A forked child neither unlocks nor writes.
    process: u32,
}

impl Holding {
    pub(crate) fn new(file: LockFile, token: Token, entry: Option<LockFile>) -> Self {
        Self {
            file,
            token,
            edition: Mutex::default(),
            entry,
            released: Mutex::new(false),
            lent: AtomicBool::new(false),
            process: process::id(),
        }
    }

    /// Returns a descriptor that keeps the lock until it is closed, or the lock is released.
    #[cfg(unix)]
    pub(crate) fn lend_descriptor(&self) -> io::Result<OwnedFd> {
        let descriptor = self.file.descriptor()?;
        self.lent.store(true, Ordering::Relaxed);
        Ok(descriptor)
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
    Acquiring {
        /// Whether a release or a disconnect is waiting to undo the attempt.
        undone: bool,
    },
    Held(Arc<Holding>, Arc<Grant>),
}

impl Holdings {
    /// Begins the attempt. Returns `None` if it has already begun.
    pub(crate) fn begin(self: &Arc<Self>, key: &Key) -> Option<PendingAcquire> {
        match self.slots().entry(key.clone()) {
            Entry::Occupied(_) => None,
            Entry::Vacant(slot) => {
                slot.insert(Slot::Acquiring { undone: false });
                Some(PendingAcquire { holdings: Arc::clone(self), key: key.clone() })
            }
        }
    }

    /// Returns whether another attempt at the same lock is in progress.
    pub(crate) fn is_contended(&self, key: &Key) -> bool {
        self.slots().iter().any(|(other, slot)| {
            matches!(slot, Slot::Acquiring { .. }) && other.lock == key.lock && other != key
        })
    }

    /// Marks the attempt as being undone. Returns `false` if another request is already waiting to
    /// undo it.
    pub(crate) fn undo(&self, key: &Key) -> bool {
        match self.slots().get_mut(key) {
            Some(Slot::Acquiring { undone }) => !mem::replace(undone, true),
            Some(Slot::Held(..)) | None => true,
        }
    }

    /// Returns the attempt's holding. If its acquire is in progress, waits for the outcome.
    pub(crate) fn get(&self, key: &Key) -> Option<Arc<Holding>> {
        match self.wait(key).get(key) {
            Some(Slot::Held(holding, _)) => Some(Arc::clone(holding)),
            Some(Slot::Acquiring { .. }) | None => None,
        }
    }

    /// Like [`get`](Self::get), but also removes the holding.
    pub(crate) fn remove(&self, key: &Key) -> Option<Arc<Holding>> {
        match self.wait(key).remove(key) {
            Some(Slot::Held(holding, _)) => Some(holding),
            Some(Slot::Acquiring { .. }) | None => None,
        }
    }

    /// Returns any holding of `lock`.
    #[cfg(unix)]
    pub(crate) fn of(&self, lock: &LockName) -> Option<Arc<Holding>> {
        self.slots().iter().find_map(|(key, slot)| match slot {
            Slot::Held(holding, _) if key.lock == *lock => Some(Arc::clone(holding)),
            Slot::Held(..) | Slot::Acquiring { .. } => None,
        })
    }

    /// Returns the grants that are held, or `None` if nothing is held or being acquired.
    pub(crate) fn grants(&self) -> Option<Vec<Arc<Grant>>> {
        let slots = self.slots();
        let grants = slots.values().filter_map(|slot| match slot {
            Slot::Held(_, grant) => Some(Arc::clone(grant)),
            Slot::Acquiring { .. } => None,
        });
        (!slots.is_empty()).then(|| grants.collect())
    }

    /// If `grant` is still held, notifies its holder that it is lost, and then drops its holding.
    pub(crate) fn revoke(&self, grant: &Arc<Grant>) {
        let mut slots = self.slots();
        let held =
            matches!(slots.get(&grant.key), Some(Slot::Held(_, it)) if Arc::ptr_eq(it, grant));
        let removed = if held { slots.remove(&grant.key) } else { None };
        // Unlock first, because dropping `removed` closes a file, which is I/O.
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
            .wait_while(self.slots(), |slots| {
                matches!(slots.get(key), Some(Slot::Acquiring { .. }))
            })
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn slots(&self) -> MutexGuard<'_, HashMap<Key, Slot>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An acquire in progress. Dropping it removes the attempt, unless it has succeeded.
#[derive(Debug)]
pub(crate) struct PendingAcquire {
    holdings: Arc<Holdings>,
    key: Key,
}

impl PendingAcquire {
    /// Records that the acquire has succeeded.
    pub(crate) fn hold(self, holding: Holding, grant: Grant) {
        self.holdings
            .slots()
            .insert(self.key.clone(), Slot::Held(Arc::new(holding), Arc::new(grant)));
    }
}

impl Drop for PendingAcquire {
    fn drop(&mut self) {
        if let Entry::Occupied(slot) = self.holdings.slots().entry(self.key.clone())
            && matches!(slot.get(), Slot::Acquiring { .. })
        {
            slot.remove();
        }
        self.holdings.settled.notify_all();
    }
}
