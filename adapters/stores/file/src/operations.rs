//! The blocking operations on lock files, which the store runs on its worker threads.

use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure_core::{Promise, Reply, Token};
use tenure_store::{Guarantees, HolderInfo, Inspection, LockName, Notices, StoreError};

use crate::{
    counter,
    failure::Failure,
    file_name::FileName,
    folder::{FileId, Folder},
    guard::Guard,
    holdings::{Grant, Holding, Holdings, Key, PendingAcquire},
    lock_file::{LastGrant, LockFile},
    monitor::Monitor,
    read_only, readers,
    record::{Holder, Record},
    seen::SeenTokens,
    status::{self, Holders},
    workers,
};

/// How many times one acquire opens the lock file, if it keeps turning out to have been removed.
const MAX_REOPENS: usize = 8;

/// What an acquire asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Exclusive,
    Shared,
}

/// The store's state and its synchronous operations. Every method may block.
pub(crate) struct Inner {
    pub(crate) folder: PathBuf,
    pub(crate) read_only: bool,
    pub(crate) host: String,
    pub(crate) scope: String,
    pub(crate) guarantees: Guarantees,
    pub(crate) holdings: Arc<Holdings>,
    pub(crate) monitor: Arc<Monitor>,
    pub(crate) seen: SeenTokens,
    /// Held while a job's attempt is written.
    pub(crate) attempt_write: Mutex<()>,
}

impl Drop for Inner {
    fn drop(&mut self) {
        // The monitor shares the holdings, and ends when they are empty.
        self.holdings.clear();
    }
}

impl Inner {
    /// Acquires the lock. `pending` is `None` if this nonce's attempt began earlier, and its reply
    /// was lost.
    pub(crate) fn acquire(
        &self,
        key: &Key,
        mode: Mode,
        pending: Option<PendingAcquire>,
        notices: Notices,
    ) -> Result<Reply, StoreError> {
        let pending = match pending {
            Some(pending) => pending,
            // A repeated request gets its earlier grant if that is still valid, or starts again.
            None => loop {
                match self.holdings.get(key) {
                    Some(holding) if in_force(&holding)? => return Ok(granted(key, &holding)),
                    Some(_) => drop(self.holdings.remove(key)),
                    None => {}
                }
                if let Some(pending) = self.holdings.begin(key) {
                    break pending;
                }
            },
        };

        Ok(match self.try_acquire(&key.lock, mode)? {
            Outcome::Busy { last } => {
                if let Some(token) = last.token() {
                    self.seen.note(&key.lock, token);
                }
                Reply::Busy { retry_after: None, holder: last.token() }
            }
            Outcome::Granted(holding) => {
                self.seen.note(&key.lock, holding.token);
                let file = match self.monitor(&holding) {
                    Ok(file) => file,
                    Err(failure) => {
                        holding.release(&key.lock);
                        return Err(failure.into());
                    }
                };
                let grant = Grant { key: key.clone(), token: holding.token, file, notices };
                let reply = granted(key, &holding);
                pending.hold(holding, grant);
                reply
            }
        })
    }

    /// Starts the monitor, and returns the file that it is to check.
    fn monitor(&self, holding: &Holding) -> Result<FileId, Failure> {
        self.monitor.start().map_err(|error| {
            Failure::temporary(format!("cannot start the thread that checks lock files: {error}"))
        })?;
        holding.file.id()
    }

    pub(crate) fn renew(&self, key: &Key, term: Duration) -> Result<Reply, StoreError> {
        let Some(holding) = self.holdings.get(key) else { return Ok(Reply::Gone) };
        if in_force(&holding)? {
            return Ok(Reply::Renewed { term });
        }
        self.monitor.restore_counters(&[(key.lock.clone(), holding.token)]);
        drop(self.holdings.remove(key));
        Ok(Reply::Gone)
    }

    pub(crate) fn release(&self, key: &Key) -> Reply {
        let Some(holding) = self.holdings.remove(key) else { return Reply::Gone };
        // The monitor may not have noticed a deletion yet. A failed check proves nothing.
        let deleted = matches!(holding.file.is_in_force(), Ok(false));
        holding.release(&key.lock);
        if deleted { Reply::Gone } else { Reply::Released }
    }

    /// Drops the holding. Unlike a release, this leaves the lock held by any lent descriptor.
    pub(crate) fn disconnect(&self, key: &Key) -> Reply {
        drop(self.holdings.remove(key));
        Reply::Released
    }

    pub(crate) fn inspect(&self, lock: &LockName) -> Result<Inspection, Failure> {
        Ok(self.holders(lock)?.into())
    }

    pub(crate) fn holders(&self, lock: &LockName) -> Result<Holders, Failure> {
        match self.open_to_read()? {
            Some(folder) => status::read(&folder, &FileName::of(lock)),
            None => Ok(Holders::Readers(Vec::new())),
        }
    }

    fn try_acquire(&self, lock: &LockName, mode: Mode) -> Result<Outcome, Failure> {
        let folder = self.open_folder()?;
        let name = FileName::of(lock);
        // A pruner may remove the file between the open and the lock. Each removal follows another
        // client's grant, so a lock whose file keeps vanishing is in use.
        for _ in 0..MAX_REOPENS {
            let file = LockFile::open(&folder, &name)?;
            let has_writer = || readers::has_writer(&folder, &name, &file);
            let has_holder = || Ok(has_writer()? || readers::any(&folder, &name)?);
            let locked = match mode {
                Mode::Exclusive => file.retry_unless(LockFile::try_lock_once, has_holder)?,
                Mode::Shared => file.retry_unless(LockFile::try_lock_shared, has_writer)?,
            };
            if !locked {
                if file.id()?.is_at_its_path()? {
                    return Ok(Outcome::Busy { last: file.last_grant_of_another() });
                }
            } else if let Some(holding) = self.grant(lock, mode, &folder, &name, file)? {
                return Ok(Outcome::Granted(holding));
            }
        }
        Ok(Outcome::Busy { last: LastGrant::Never })
    }

    /// Issues a token for `file`, which the caller has locked. Returns `None` if the file has been
    /// removed or replaced. Unless it returns a holding, it unlocks the file.
    fn grant(
        &self,
        lock: &LockName,
        mode: Mode,
        folder: &Folder,
        name: &FileName,
        file: LockFile,
    ) -> Result<Option<Holding>, Failure> {
        workers::expect_a_long_job();
        let token = self.record_grant(lock, mode, folder, name, &file);
        if !matches!(token, Ok(Some(_))) {
            // Closing is not enough: a process that another thread is starting has every descriptor
            // for a moment.
            let _ = file.unlock();
        }
        Ok(token?.map(|(token, entry)| Holding::new(file, token, entry)))
    }

    /// Returns the token, and a reader's entry.
    fn record_grant(
        &self,
        lock: &LockName,
        mode: Mode,
        folder: &Folder,
        name: &FileName,
        file: &LockFile,
    ) -> Result<Option<(Token, Option<LockFile>)>, Failure> {
        // The counter allows one user at a time, and a shared lock does not exclude other readers.
        let _guard = match mode {
            Mode::Shared => Some(Guard::lock(folder, &name.readers_guard())?),
            Mode::Exclusive => None,
        };
        if !file.is_in_force()? {
            return Ok(None);
        }

        let token = counter::next(folder, name, &file.last_grant()?, self.seen.get(lock))?;
        let record = Record { token, holder: Some(self.holder(None)) };
        if mode == Mode::Exclusive {
            file.write(&record, lock)?;
            return Ok(Some((token, None)));
        }
        file.write(&Record { token, holder: None }, lock)?;
        Ok(Some((token, Some(readers::enter(folder, name, &record, lock)?))))
    }

    /// Describes this process.
    pub(crate) fn holder(&self, info: Option<HolderInfo>) -> Holder {
        Holder { pid: std::process::id(), host: self.host.clone(), info }
    }

    pub(crate) fn open_folder(&self) -> Result<Folder, Failure> {
        if self.read_only {
            let path = self.folder.display();
            return Err(Failure::needs_repair(format!("the store in {path} was opened read-only")));
        }
        Folder::open_fit(&self.folder)
    }

    /// Returns `None` if the store is read-only and its folder does not exist.
    pub(crate) fn open_to_read(&self) -> Result<Option<Folder>, Failure> {
        if self.read_only { read_only::open(&self.folder) } else { self.open_folder().map(Some) }
    }
}

enum Outcome {
    Granted(Holding),
    Busy { last: LastGrant },
}

const fn granted(key: &Key, holding: &Holding) -> Reply {
    Reply::Granted { nonce: key.nonce, token: holding.token, promise: Promise::Session }
}

/// Checks that the lock is still held. A failed check has an unknown outcome, and is not a refusal.
fn in_force(holding: &Holding) -> Result<bool, StoreError> {
    holding
        .file
        .is_in_force()
        .map_err(|failure| StoreError::from(failure).with_failure(tenure_core::Failure::Unknown))
}

#[cfg(test)]
mod tests {
    use tenure_core::Failure as Class;

    use super::*;
    use crate::{
        FileStore,
        cause::Cause,
        failure::{Operation, fault},
    };

    fn grant(store: &FileStore, lock: &LockName) -> u64 {
        match store.inner.try_acquire(lock, Mode::Exclusive) {
            Ok(Outcome::Granted(holding)) => holding.token.get(),
            Ok(Outcome::Busy { .. }) => panic!("busy"),
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Whichever step fails, nothing is granted or stays locked, the error names a path and a
    /// remedy, and the next token is higher than the last.
    #[test]
    fn a_disk_that_fails_grants_nothing() {
        let steps = [
            Operation::Open,
            Operation::Stat,
            Operation::Lock,
            Operation::Read,
            Operation::Write,
            Operation::Sync,
            Operation::Replace,
            Operation::SyncFolder,
        ];
        let errors =
            [(Cause::NoSpace, false, "free some space"), (Cause::ReadOnly, true, "read-only")];
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        let mut last = grant(&store, &lock);
        for step in steps {
            for (cause, permanent, remedy) in errors {
                fault::inject(step, cause);
                let Err(failure) = store.inner.try_acquire(&lock, Mode::Exclusive) else {
                    panic!("{step:?} failed with {cause:?}, and the lock was granted")
                };
                assert!(!fault::is_pending());
                let error = StoreError::from(failure);
                assert_eq!(error.failure(), Class::Refused { permanent, retry_after: None });
                let text = error.to_string();
                assert!(text.contains(remedy), "{text}");
                assert!(text.contains(&*folder.path().to_string_lossy()), "{text}");

                let next = grant(&store, &lock);
                assert!(next > last, "{step:?} {cause:?}: {next} after {last}");
                last = next;
            }
        }
    }

    /// Syncing the folder is the last step that can fail before a token is returned.
    #[test]
    fn token_is_durable_before_it_is_returned() {
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        assert_eq!(grant(&store, &lock), 1);
        fault::inject(Operation::SyncFolder, Cause::DiskFailure);
        assert!(store.inner.try_acquire(&lock, Mode::Exclusive).is_err());
        assert_eq!(grant(&store, &lock), 3, "2 may be on the disk, or not: it is skipped");
    }

    /// A process that opened the old file must not share the counter with one that opens the new file.
    #[test]
    fn lock_file_replaced_before_locking_is_not_granted() {
        let store_folder = crate::test_folder::new();
        let store = FileStore::open(store_folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        let name = FileName::of(&lock);
        let folder = store.inner.open_folder().unwrap();
        let old = LockFile::open(&folder, &name).unwrap();
        folder.remove(&name.lock()).unwrap();
        assert!(old.try_lock().unwrap());
        assert!(store.inner.grant(&lock, Mode::Exclusive, &folder, &name, old).unwrap().is_none());
        assert_eq!(grant(&store, &lock), 1);
    }

    #[cfg(unix)]
    #[test]
    fn failed_grant_unlocks_inherited_descriptors() {
        let store_folder = crate::test_folder::new();
        let store = FileStore::open(store_folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        let name = FileName::of(&lock);
        let folder = store.inner.open_folder().unwrap();
        let file = LockFile::open(&folder, &name).unwrap();
        let _inherited = file.descriptor().unwrap();
        assert!(file.try_lock().unwrap());
        fault::inject(Operation::Write, Cause::NoSpace);
        assert!(store.inner.grant(&lock, Mode::Exclusive, &folder, &name, file).is_err());
        assert_eq!(grant(&store, &lock), 1);
    }

    #[cfg(unix)]
    #[test]
    fn disconnect_unlocks_descriptors_inherited_by_a_fork() {
        for mode in [Mode::Exclusive, Mode::Shared] {
            let folder = crate::test_folder::new();
            let store = FileStore::open(folder.path()).unwrap();
            let lock = LockName::new("nightly").unwrap();
            let key = Key { lock: lock.clone(), nonce: tenure_core::Nonce::from_bytes([7; 16]) };
            store.inner.acquire(&key, mode, None, Notices::new(|_| {})).unwrap();
            let holding = store.inner.holdings.get(&key).unwrap();
            let files = holding.entry.iter().chain([&holding.file]);
            let _inherited: Vec<_> = files.map(|file| file.descriptor().unwrap()).collect();
            drop(holding);
            store.inner.disconnect(&key);
            assert_eq!(store.inner.inspect(&lock).unwrap(), Inspection::Free, "{mode:?}");
            assert_eq!(grant(&store, &lock), 2, "{mode:?}");
        }
    }

    #[test]
    fn locked_file_that_cannot_be_read_is_held() {
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        let Ok(Outcome::Granted(_holding)) = store.inner.try_acquire(&lock, Mode::Exclusive) else {
            panic!("not granted")
        };
        fault::inject(Operation::Read, Cause::AccessDenied);
        assert!(matches!(
            store.inner.try_acquire(&lock, Mode::Exclusive),
            Ok(Outcome::Busy { last: LastGrant::Unreadable })
        ));
        fault::inject(Operation::Read, Cause::AccessDenied);
        let held = Inspection::Held { token: None, remaining: None, holder: None };
        assert_eq!(store.inner.inspect(&lock).unwrap(), held);
    }

    /// A failed check must count neither as a loss nor as a renewal.
    #[test]
    fn a_renewal_that_cannot_be_checked_is_unknown() {
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let key = Key {
            lock: LockName::new("nightly").unwrap(),
            nonce: tenure_core::Nonce::from_bytes([7; 16]),
        };
        let pending = store.inner.holdings.begin(&key);
        let reply = store.inner.acquire(&key, Mode::Exclusive, pending, Notices::new(|_| {}));
        assert!(matches!(reply, Ok(Reply::Granted { .. })));
        fault::inject(Operation::Read, Cause::DiskFailure);
        let error = store.inner.renew(&key, Duration::from_secs(1)).unwrap_err();
        assert_eq!(error.failure(), Class::Unknown);
    }
}
