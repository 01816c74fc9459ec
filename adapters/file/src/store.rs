#[cfg(unix)]
use std::os::fd::OwnedFd;
use std::{
    fmt,
    path::{Path, PathBuf},
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use tenure_core::{Promise, ReadToken, Reply, RequestKind, Token, Waiting};
use tenure_store::{
    Admin, AdminFuture, Admitting, Answer, Call, ConnectError, ErrorKind, Executing, Failover,
    Fairness, Fences, Fencing, Finding, Guarantees, HolderInfo, Inspecting, Inspection, Leaders,
    LockName, Notices, Profile, Pruner, Sharing, Store, StoreError, Tenancy, period_fence,
};

use crate::{
    counter,
    failure::{Doing, Failure, attempt},
    fence::FileFence,
    file_name::FileName,
    folder::{FileId, Folder, absolute},
    guard::Guard,
    holdings::{Grant, Holding, Holdings, Key, Taking},
    lock_file::{LastGrant, LockFile},
    medium::Medium,
    monitor::Monitor,
    platform, read_only, readers,
    record::{Holder, Record},
    seen::SeenTokens,
    status::{self, Holders},
    workers::{self, Pools},
};

/// How often one acquire opens a lock file that turns out to have been removed.
const MAX_REOPENS: usize = 8;

/// A store that keeps its locks as files in one folder. It is cheap to clone, and clones share
/// their locks.
///
/// Every lock is released when the last clone is dropped, unless its `descriptor` (Unix only)
/// is open elsewhere. It also ends with the process and the children that were forked meanwhile.
///
/// While the store holds a lock, a background thread checks every 100 ms that the lock file has not
/// been deleted or replaced. If it has, the holder loses the lock.
#[derive(Clone)]
pub struct FileStore {
    pub(crate) inner: Arc<Inner>,
    pub(crate) workers: Arc<Pools>,
    mode: Mode,
}

/// What an acquire asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Exclusive,
    Shared,
}

impl FileStore {
    /// Opens the store in `folder`, and creates the folder for this user alone (mode 0700 on Unix)
    /// if it is missing. Blocks briefly on disk I/O.
    ///
    /// # Errors
    ///
    /// [`ConnectError`] if the folder cannot be created or opened, is a symbolic link, belongs to
    /// another user, is writable by others, or is on a network file system.
    pub fn open(folder: impl AsRef<Path>) -> Result<Self, ConnectError> {
        Self::builder().open(folder)
    }

    /// Returns a builder with the defaults of [`open`](Self::open).
    pub const fn builder() -> FileStoreBuilder {
        FileStoreBuilder { allow_network: false, read_only: false }
    }

    /// Returns the folder's absolute path.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.inner.folder
    }

    /// Returns a duplicate descriptor of the lock file, or `None` if this store does not hold
    /// `lock` or the process cannot open more files.
    ///
    /// The lock stays held while the descriptor, or a copy of it in another process, is open, even
    /// if this process is killed. An explicit release ends it for all copies. The descriptor is
    /// closed on exec.
    #[cfg(unix)]
    #[must_use]
    pub fn descriptor(&self, lock: &LockName) -> Option<OwnedFd> {
        self.inner.holdings.of(lock)?.lend_descriptor().ok()
    }
}

/// Options for opening a [`FileStore`].
#[derive(Clone, Copy, Debug)]
#[must_use = "does nothing until `open`"]
pub struct FileStoreBuilder {
    allow_network: bool,
    read_only: bool,
}

impl FileStoreBuilder {
    /// Allows a network file system, which lowers the guarantees. Use it only if locks are known to
    /// work between all clients and to survive a restart of the server. The default is `false`.
    pub const fn allow_network(mut self, allow: bool) -> Self {
        self.allow_network = allow;
        self
    }

    /// Opens the store only to ask who holds its locks. It then writes nothing, refuses to grant a
    /// lock, and treats a missing folder as empty. The default is `false`.
    ///
    /// On Unix, root may ask about any user's folder, and follows only its own symbolic links to it.
    pub const fn read_only(mut self, read_only: bool) -> Self {
        self.read_only = read_only;
        self
    }

    /// Opens the store in `folder` with these options.
    ///
    /// # Errors
    ///
    /// See [`FileStore::open`].
    pub fn open(self, folder: impl AsRef<Path>) -> Result<FileStore, ConnectError> {
        let given = folder.as_ref();
        let path = absolute(given)
            .map_err(|_| ConnectError::Invalid("the file store needs a folder's path".into()))?;
        let folder = if self.read_only {
            read_only::open(&path)?
        } else {
            Folder::create(&path)?;
            Some(Folder::open_fit(&path)?)
        };
        let existing = path.ancestors().find(|path| path.exists()).unwrap_or(&path);
        let medium = match folder {
            Some(folder) => folder.medium()?,
            None => attempt(Doing::Look, existing, || Medium::of_folder(existing))?,
        };
        let guarantees = self.guarantees(&path, medium)?;
        let host = platform::host_name();
        let mut resolved = attempt(Doing::Look, existing, || existing.canonicalize())?;
        resolved.extend(path.iter().skip(existing.iter().count()));
        let scope = format!("folder {} on {host}", resolved.display());
        let holdings = Arc::default();
        let monitor = Monitor::new(path.clone(), Arc::clone(&holdings));
        let seen = SeenTokens::default();
        let read_only = self.read_only;
        let inner =
            Inner { folder: path, read_only, host, scope, guarantees, holdings, monitor, seen };
        Ok(FileStore { inner: Arc::new(inner), workers: Arc::default(), mode: Mode::Exclusive })
    }

    fn guarantees(self, path: &Path, medium: Medium) -> Result<Guarantees, ConnectError> {
        let path = path.display();
        let mut guarantees = Guarantees::new(
            Fencing::Durable,
            Tenancy::Session,
            Failover::Impossible,
            Fairness::None,
        )
        .with_sharing(Sharing::Turnstile);
        match medium {
            Medium::Local => {}
            Medium::Memory => {
                guarantees.fencing = Fencing::LostWithData;
                guarantees.findings.push(Finding::new(format!(
                    "{path} is in memory: its token counters end with the next boot; \
                     use a folder on a disk if tokens must go on rising"
                )));
            }
            Medium::Network(kind) if self.allow_network => {
                guarantees.failover = Failover::MayLose;
                guarantees.findings.push(Finding::new(format!(
                    "{path} is on {kind}: a server that restarts may forget a lock that is held; \
                     use a folder on a local disk, or a store made for many machines"
                )));
            }
            Medium::Network(kind) => {
                return Err(ConnectError::Unsafe(format!(
                    "{path} is on {kind}, where locks may be kept to one machine or forgotten; use a \
                     folder on a local disk, or a store made for many machines"
                )));
            }
        }
        Ok(guarantees)
    }
}

impl fmt::Debug for FileStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FileStore").field("folder", &self.inner.folder).finish_non_exhaustive()
    }
}

impl Store for FileStore {
    #[cfg(unix)]
    fn lock_descriptor(&self, lock: &LockName) -> Result<Option<OwnedFd>, StoreError> {
        self.descriptor(lock).map(Some).ok_or_else(|| {
            StoreError::refused("cannot duplicate the lock file's descriptor: too many open files?")
        })
    }

    fn profile(&self) -> Profile {
        Profile::new(Waiting::Poll, Duration::from_millis(1))
    }

    fn guarantees(&self) -> &Guarantees {
        &self.inner.guarantees
    }

    fn scope(&self) -> Option<&str> {
        Some(&self.inner.scope)
    }

    fn instance(&self) -> usize {
        Arc::as_ptr(&self.inner).addr()
    }

    fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
        let inner = Arc::clone(&self.inner);
        let (request, mode) = (call.request, self.mode);
        let key = Key { lock: call.lock.clone(), nonce: request.nonce() };
        Box::pin(async move {
            let reply = match request {
                // On a disk that hangs each thread that waits is missing to the other locks.
                RequestKind::Acquire { .. }
                    if mode == Mode::Exclusive && inner.holdings.is_contended(&key) =>
                {
                    Ok(Reply::Busy { retry_after: None, holder: None })
                }
                RequestKind::Release { .. } | RequestKind::Disconnect { .. }
                    if !inner.holdings.undo(&key) =>
                {
                    Err(StoreError::refused_for_now("the lock's file system has not answered yet")
                        .with_kind(ErrorKind::Unreachable))
                }
                RequestKind::Acquire { .. } => {
                    // Known from the first poll on, so that a release that overtakes it waits for it.
                    let taking = inner.holdings.begin(&key);
                    let notices = call.notices.clone();
                    self.workers.locks.run(move || inner.acquire(&key, mode, taking, notices)).await
                }
                RequestKind::Renew { term, .. } => {
                    self.workers.renewals.run(move || inner.renew(&key, term)).await
                }
                RequestKind::Release { .. } => {
                    self.workers.locks.run(move || Ok(inner.release(&key))).await
                }
                RequestKind::Disconnect { .. } => {
                    self.workers.locks.run(move || Ok(inner.disconnect(&key))).await
                }
                RequestKind::Enqueue { .. }
                | RequestKind::Claim { .. }
                | RequestKind::Watch { .. }
                | RequestKind::Unwatch { .. }
                | _ => Err(StoreError::refused(format!(
                    "a file store has no queue and no watch, so it cannot do {request:?}; \
                     set the machine up by the store's profile"
                ))),
            };
            reply.map(Answer::from)
        })
    }

    fn fences(&self) -> Option<&dyn Fences> {
        Some(self)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        (self.mode == Mode::Exclusive).then_some(self)
    }

    fn shared(&self) -> Option<Arc<dyn Store>> {
        Some(Arc::new(Self { mode: Mode::Shared, ..self.clone() }))
    }

    fn admin(&self) -> Option<&dyn Admin> {
        Some(self)
    }

    fn pruner(&self) -> Option<&dyn Pruner> {
        Some(self)
    }

    fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
        let inner = Arc::clone(&self.inner);
        let lock = lock.clone();
        Box::pin(async move { Ok(self.workers.locks.run(move || inner.inspect(&lock)).await?) })
    }
}

/// Keeps fences in the store's folder, for resources that are not files. To protect a file, use
/// [`FileFence`].
impl Fences for FileStore {
    fn install<'a>(&'a self, resource: &'a [u8], token: Token) -> Admitting<'a> {
        self.at_fence(resource, move |fence| fence.install(token))
    }

    fn install_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        self.at_fence(resource, move |fence| fence.install_read(token))
    }

    fn admit_read<'a>(&'a self, resource: &'a [u8], token: ReadToken) -> Admitting<'a> {
        self.at_fence(resource, move |fence| fence.admit_read(token))
    }

    fn reset_period<'a>(
        &'a self,
        lock: &'a LockName,
        expected: Token,
        new: Token,
    ) -> AdminFuture<'a, bool> {
        self.at_fence(&period_fence(lock), move |fence| Ok(fence.reset(expected, new)?))
    }
}

impl FileStore {
    fn at_fence<T: Send + 'static, E: From<StoreError> + From<Failure> + Send + 'static>(
        &self,
        resource: &[u8],
        check: impl FnOnce(FileFence) -> Result<T, E> + Send + 'static,
    ) -> Pin<Box<dyn Future<Output = Result<T, E>> + Send + '_>> {
        let inner = Arc::clone(&self.inner);
        let resource = LockName::new(resource);
        Box::pin(async move {
            let resource = resource.map_err(StoreError::refused)?;
            self.workers
                .others
                .run(move || {
                    inner.open_folder()?;
                    check(FileFence::alone(
                        inner.folder.clone(),
                        FileName::of(&resource).resource(),
                    ))
                })
                .await
        })
    }
}

/// The store without its futures. Everything here may block.
pub(crate) struct Inner {
    pub(crate) folder: PathBuf,
    read_only: bool,
    host: String,
    scope: String,
    guarantees: Guarantees,
    pub(crate) holdings: Arc<Holdings>,
    monitor: Arc<Monitor>,
    seen: SeenTokens,
}

impl Drop for Inner {
    fn drop(&mut self) {
        // The monitor shares the holdings, and ends when they are empty.
        self.holdings.clear();
    }
}

impl Inner {
    /// `taking` is `None` if this nonce's attempt had begun before: its answer was lost.
    fn acquire(
        &self,
        key: &Key,
        mode: Mode,
        taking: Option<Taking>,
        notices: Notices,
    ) -> Result<Reply, StoreError> {
        let taking = match taking {
            Some(taking) => taking,
            None => loop {
                match self.holdings.get(key) {
                    Some(holding) if in_force(&holding)? => return Ok(granted(key, &holding)),
                    Some(_) => drop(self.holdings.remove(key)),
                    None => {}
                }
                if let Some(taking) = self.holdings.begin(key) {
                    break taking;
                }
            },
        };
        Ok(match self.take(&key.lock, mode)? {
            Taken::Busy { last } => {
                if let Some(token) = last.token() {
                    self.seen.note(&key.lock, token);
                }
                Reply::Busy { retry_after: None, holder: last.token() }
            }
            Taken::Granted(holding) => {
                self.seen.note(&key.lock, holding.token);
                let file = self.monitor(&holding).inspect_err(|_| holding.release(&key.lock))?;
                let grant = Grant { key: key.clone(), token: holding.token, file, notices };
                let reply = granted(key, &holding);
                taking.hold(holding, grant);
                reply
            }
        })
    }

    /// Starts the monitor, and returns the file that it is to check.
    fn monitor(&self, holding: &Holding) -> Result<FileId, Failure> {
        self.monitor.start().map_err(|error| {
            Failure::for_now(format!("cannot start the thread that checks lock files: {error}"))
        })?;
        holding.file.id()
    }

    fn renew(&self, key: &Key, term: Duration) -> Result<Reply, StoreError> {
        let Some(holding) = self.holdings.get(key) else { return Ok(Reply::Gone) };
        if in_force(&holding)? {
            return Ok(Reply::Renewed { term });
        }
        self.monitor.restore_counters(&[(key.lock.clone(), holding.token)]);
        drop(self.holdings.remove(key));
        Ok(Reply::Gone)
    }

    fn release(&self, key: &Key) -> Reply {
        let Some(holding) = self.holdings.remove(key) else { return Reply::Gone };
        // The monitor may not have noticed yet. A check that fails proves nothing.
        let deleted = matches!(holding.file.is_in_force(), Ok(false));
        holding.release(&key.lock);
        if deleted { Reply::Gone } else { Reply::Released }
    }

    /// Unlike a release, this leaves the lock to a descriptor that was given out.
    fn disconnect(&self, key: &Key) -> Reply {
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

    fn take(&self, lock: &LockName, mode: Mode) -> Result<Taken, Failure> {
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
                    return Ok(Taken::Busy { last: file.last_grant_of_another() });
                }
            } else if let Some(holding) = self.grant(lock, mode, &folder, &name, file)? {
                return Ok(Taken::Granted(holding));
            }
        }
        Ok(Taken::Busy { last: LastGrant::Never })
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
        // The counter has one user at a time, and the lock file does not keep readers apart.
        let guard = (mode == Mode::Shared).then(|| Guard::lock(folder, &name.readers_guard()));
        let _guard = guard.transpose()?;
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

enum Taken {
    Granted(Holding),
    Busy { last: LastGrant },
}

const fn granted(key: &Key, holding: &Holding) -> Reply {
    Reply::Granted { nonce: key.nonce, token: holding.token, promise: Promise::Session }
}

/// A check that fails says nothing about the lock, so it must not pass for a refusal.
fn in_force(holding: &Holding) -> Result<bool, StoreError> {
    holding
        .file
        .is_in_force()
        .map_err(|failure| StoreError::from(failure).with_failure(tenure_core::Failure::Unknown))
}

#[cfg(test)]
mod tests {
    use futures_lite::future::{block_on, poll_once};
    use tenure_core::Failure as Class;

    use super::*;
    use crate::{cause::Cause, failure::fault};

    fn grant(store: &FileStore, lock: &LockName) -> u64 {
        match store.inner.take(lock, Mode::Exclusive) {
            Ok(Taken::Granted(holding)) => holding.token.get(),
            Ok(Taken::Busy { .. }) => panic!("busy"),
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Whatever fails on the way: nothing is granted, nothing stays locked, the error names a path
    /// and a remedy, and the next token is above the last.
    #[test]
    fn a_disk_that_fails_grants_nothing() {
        let steps = [
            Doing::Open,
            Doing::Look,
            Doing::Lock,
            Doing::Read,
            Doing::Write,
            Doing::Sync,
            Doing::Replace,
            Doing::SyncFolder,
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
                let Err(failure) = store.inner.take(&lock, Mode::Exclusive) else {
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

    /// The folder's own sync is the last thing that can fail before a token may be told.
    #[test]
    fn a_token_is_durable_before_it_is_told() {
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        assert_eq!(grant(&store, &lock), 1);
        fault::inject(Doing::SyncFolder, Cause::DiskFailure);
        assert!(store.inner.take(&lock, Mode::Exclusive).is_err());
        assert_eq!(grant(&store, &lock), 3, "2 may be on the disk, or not: it is skipped");
    }

    #[test]
    fn a_folder_that_cannot_be_made_is_unreachable() {
        let parent = crate::test_folder::new();
        fault::inject(Doing::Create, Cause::ReadOnly);
        let error = FileStore::open(parent.path().join("locks")).unwrap_err();
        assert!(matches!(error, ConnectError::Unreachable(_)), "{error:?}");
        assert!(error.to_string().contains("read-only"), "{error}");
    }

    /// Whoever opened the old file must not use the counter of whoever opens the new one.
    #[test]
    fn a_lock_file_that_is_replaced_before_it_is_locked_is_not_granted() {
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
    fn a_grant_that_fails_leaves_no_lock_with_a_process_that_is_being_started() {
        let store_folder = crate::test_folder::new();
        let store = FileStore::open(store_folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        let (name, folder) = (FileName::of(&lock), store.inner.open_folder().unwrap());
        let file = LockFile::open(&folder, &name).unwrap();
        let _inherited = file.descriptor().unwrap();
        assert!(file.try_lock().unwrap());
        fault::inject(Doing::Write, Cause::NoSpace);
        assert!(store.inner.grant(&lock, Mode::Exclusive, &folder, &name, file).is_err());
        assert_eq!(grant(&store, &lock), 1);
    }

    #[cfg(unix)]
    #[test]
    fn a_forked_child_keeps_no_lock_that_is_given_up_without_a_release() {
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
    fn a_lock_that_keeps_others_from_reading_is_held() {
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        let Ok(Taken::Granted(_holding)) = store.inner.take(&lock, Mode::Exclusive) else {
            panic!("not granted")
        };
        fault::inject(Doing::Read, Cause::AccessDenied);
        assert!(matches!(
            store.inner.take(&lock, Mode::Exclusive),
            Ok(Taken::Busy { last: LastGrant::Unreadable })
        ));
        fault::inject(Doing::Read, Cause::AccessDenied);
        let held = Inspection::Held { token: None, remaining: None, holder: None };
        assert_eq!(store.inner.inspect(&lock).unwrap(), held);
    }

    /// However long a disk hangs, two threads wait for it: who takes the lock, and who undoes that.
    #[test]
    fn a_disk_that_hangs_keeps_two_threads() {
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let lock = LockName::new("nightly").unwrap();
        let notices = Notices::new(|_| {});
        let nonce = |number| tenure_core::Nonce::from_bytes([number; 16]);
        let ask = |request| {
            store.execute(Call { lock: &lock, request, time_left: None, notices: &notices })
        };
        let key = Key { lock: lock.clone(), nonce: nonce(1) };
        let hangs = store.inner.holdings.begin(&key);

        let term = Duration::from_secs(1);
        let acquire = RequestKind::Acquire { nonce: nonce(2), term, block: false };
        assert!(matches!(block_on(ask(acquire)).unwrap().reply, Reply::Busy { .. }));
        let disconnect = RequestKind::Disconnect { nonce: nonce(1) };
        let mut first = ask(disconnect);
        assert!(block_on(poll_once(&mut first)).is_none());
        let later = Class::Refused { permanent: false, retry_after: None };
        assert_eq!(block_on(ask(disconnect)).unwrap_err().failure(), later);
        drop(hangs);
        assert_eq!(block_on(first).unwrap().reply, Reply::Released);
        assert!(matches!(block_on(ask(acquire)).unwrap().reply, Reply::Granted { .. }));
    }

    #[test]
    fn a_renewal_does_not_wait_for_other_requests() {
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let (lock, notices) = (LockName::new("nightly").unwrap(), Notices::new(|_| {}));
        let ask = |request| {
            let call = Call { lock: &lock, request, time_left: None, notices: &notices };
            block_on(store.execute(call)).unwrap().reply
        };
        let (nonce, term) = (tenure_core::Nonce::from_bytes([7; 16]), Duration::from_secs(1));
        assert!(matches!(
            ask(RequestKind::Acquire { nonce, term, block: false }),
            Reply::Granted { .. }
        ));

        // More than a pool can have threads. They give up after a minute, so that the test fails.
        let gate = Arc::new((std::sync::Mutex::new(false), std::sync::Condvar::new()));
        let pools = [&store.workers.locks, &store.workers.others];
        let hang = |pool: &Arc<workers::Workers>| {
            let gate = Arc::clone(&gate);
            pool.run(move || {
                let open = gate.0.lock().unwrap();
                *gate.1.wait_timeout_while(open, Duration::from_secs(60), |open| !*open).unwrap().0
            })
        };
        let hung: Vec<_> = pools.into_iter().cycle().take(1002).map(hang).collect();
        assert_eq!(ask(RequestKind::Renew { nonce, term }), Reply::Renewed { term });
        *gate.0.lock().unwrap() = true;
        gate.1.notify_all();
        assert!(hung.into_iter().all(block_on));
    }

    /// A check that fails must not pass for a loss, nor for a renewal.
    #[test]
    fn a_renewal_that_cannot_be_checked_is_unknown() {
        let folder = crate::test_folder::new();
        let store = FileStore::open(folder.path()).unwrap();
        let key = Key {
            lock: LockName::new("nightly").unwrap(),
            nonce: tenure_core::Nonce::from_bytes([7; 16]),
        };
        let taking = store.inner.holdings.begin(&key);
        let reply = store.inner.acquire(&key, Mode::Exclusive, taking, Notices::new(|_| {}));
        assert!(matches!(reply, Ok(Reply::Granted { .. })));
        fault::inject(Doing::Read, Cause::DiskFailure);
        let error = store.inner.renew(&key, Duration::from_secs(1)).unwrap_err();
        assert_eq!(error.failure(), Class::Unknown);
    }

    #[test]
    fn a_network_file_system_must_be_allowed() {
        let path = Path::new("/srv/locks");
        let refused = FileStore::builder().guarantees(path, Medium::Network("NFS")).unwrap_err();
        assert!(matches!(refused, ConnectError::Unsafe(_)));
        assert!(refused.to_string().contains("/srv/locks is on NFS"), "{refused}");

        let allowed = FileStore::builder().allow_network(true);
        let guarantees = allowed.guarantees(path, Medium::Network("NFS")).unwrap();
        assert_eq!(guarantees.failover, Failover::MayLose);
        assert_eq!(guarantees.findings.len(), 1);
    }

    #[test]
    fn counters_in_memory_are_not_called_durable() {
        let path = Path::new("/dev/shm/locks");
        let builder = FileStore::builder();
        let on_disk = builder.guarantees(path, Medium::Local).unwrap();
        assert_eq!((on_disk.fencing, on_disk.tenancy), (Fencing::Durable, Tenancy::Session));
        assert_eq!(on_disk.findings, []);
        let in_memory = builder.guarantees(path, Medium::Memory).unwrap();
        assert_eq!(in_memory.fencing, Fencing::LostWithData);
        assert_eq!(in_memory.findings.len(), 1);
    }
}
