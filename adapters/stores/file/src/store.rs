//! The store's handle, which passes each request to a worker thread.

#[cfg(unix)]
use std::os::fd::OwnedFd;
use std::{fmt, path::Path, pin::Pin, sync::Arc, time::Duration};

use tenure_core::{ReadToken, Reply, RequestKind, Token, Waiting};
use tenure_store::{
    Admin, AdminFuture, Admitting, Answer, Call, ErrorKind, Executing, Fences, Guarantees,
    Inspecting, Leaders, LockName, Profile, Pruner, Store, StoreError, period_fence,
};

use crate::{
    failure::Failure,
    fence::FileFence,
    file_name::FileName,
    holdings::Key,
    operations::{Inner, Mode},
    workers::Pools,
};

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
    pub(crate) mode: Mode,
}

impl FileStore {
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
        let request = call.request;
        let mode = self.mode;
        let key = Key { lock: call.lock.clone(), nonce: request.nonce() };
        Box::pin(async move {
            let reply = match request {
                // If the disk hangs, each further attempt would tie up a thread that other locks
                // need.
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
                    // Registered at the first poll, so that a release that overtakes it waits.
                    let pending = inner.holdings.begin(&key);
                    let notices = call.notices.clone();
                    let acquire = move || inner.acquire(&key, mode, pending, notices);
                    self.workers.locks.run(acquire).await
                }
                RequestKind::Renew { term, .. } => {
                    self.workers.renewals.run(move || inner.renew(&key, term)).await
                }
                RequestKind::Release { .. } => {
                    self.workers.locks.run_first(move || Ok(inner.release(&key))).await
                }
                RequestKind::Disconnect { .. } => {
                    self.workers.locks.run_first(move || Ok(inner.disconnect(&key))).await
                }
                RequestKind::Enqueue { .. }
                | RequestKind::Claim { .. }
                | RequestKind::Watch { .. }
                | RequestKind::Unwatch { .. }
                | _ => Err(StoreError::refused(format!(
                    "a file store has no queue and no watch, so it cannot do {request:?}; \
                     configure the machine from the store's profile"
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
            let job = move || {
                inner.open_folder()?;
                let name = FileName::of(&resource).resource();
                check(FileFence::in_folder(inner.folder.clone(), name))
            };
            self.workers.others.run(job).await
        })
    }
}

#[cfg(test)]
mod tests {
    use futures_lite::future::{block_on, poll_once};
    use tenure_core::Failure as Class;
    use tenure_store::Notices;

    use super::*;
    use crate::workers;

    /// However long a disk hangs, only two threads wait for it: one acquires, and one undoes that.
    #[test]
    fn hung_disk_blocks_only_two_threads() {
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
        let lock = LockName::new("nightly").unwrap();
        let notices = Notices::new(|_| {});
        let ask = |request| {
            let call = Call { lock: &lock, request, time_left: None, notices: &notices };
            block_on(store.execute(call)).unwrap().reply
        };
        let nonce = tenure_core::Nonce::from_bytes([7; 16]);
        let term = Duration::from_secs(1);
        assert!(matches!(
            ask(RequestKind::Acquire { nonce, term, block: false }),
            Reply::Granted { .. }
        ));

        // Block more jobs than the pools can have threads. They time out, so the test cannot hang.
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
}
