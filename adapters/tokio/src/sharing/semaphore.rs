use std::time::Duration;

use tenure_core::Access;
use tenure_store::{LockName, Store};

use super::{
    forms::acquire_forms, member::Member, multi_guard::Permit, multi_lock::MultiLock, named::Named,
};
use crate::{
    error::{AcquireError, LockError},
    lock::Lock,
};

/// A lock with a limited number of holders. It is cheap to clone.
///
/// A permit is one of the locks `NAME~slot~0`, `NAME~slot~1` and so on, together with a shared hold
/// on `NAME`. An exclusive lock on `NAME` therefore excludes all permits, and is excluded by them.
///
/// The limit is not stored. A client uses the slots below its own limit, so if clients disagree,
/// the largest limit is the bound.
///
/// Waiters with the same name and limit, whose stores are clones of one, queue locally in FIFO
/// order. Only as many ask the store as it can grant. A broken permit keeps its place until its
/// next renewal. Other processes get permits too, but not in proportion to their waiters, and a
/// forked child starts with an empty queue. Unless the store is from [`connect`](crate::connect),
/// an acquire that is first in line and is not polled blocks the others.
///
/// ```
/// # async fn export(_: u32, _: tenure::Token) {}
/// # async fn example(store: tenure::Client) -> Result<(), Box<dyn std::error::Error>> {
/// let exports = tenure::Semaphore::new(store, "exports", 4)?;
/// exports.with(async |permit| export(permit.slot(), permit.token()).await).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Semaphore {
    permit: MultiLock,
    limit: u32,
}

impl Semaphore {
    /// The highest limit.
    pub const MAX_LIMIT: u32 = Access::MAX_LIMIT;

    /// Creates the semaphore `name` in `store` for `limit` holders, with the default settings.
    ///
    /// # Errors
    ///
    /// Those of [`Lock::new`] and of [`from_lock`](Self::from_lock).
    pub fn new(store: impl Store, name: impl AsRef<[u8]>, limit: u32) -> Result<Self, LockError> {
        Self::from_lock(Lock::new(store, name)?, limit)
    }

    /// Creates a semaphore for `limit` holders with the store, the name and the settings of `lock`.
    ///
    /// # Errors
    ///
    /// [`LockError::InvalidLimit`] unless the limit is from 1 to 128, and
    /// [`LockError::NeedsSlotsOnly`] if the store has no shared mode.
    pub fn from_lock(lock: Lock, limit: u32) -> Result<Self, LockError> {
        Self::create(lock, limit, false)
    }

    /// Like [`from_lock`](Self::from_lock), but a permit is only a slot. It works on every store.
    /// Its permits count towards the same limit as others, but they and an
    /// exclusive lock of the same name do **not** exclude each other.
    ///
    /// # Errors
    ///
    /// [`LockError::InvalidLimit`] unless the limit is from 1 to 128.
    pub fn slots_only(lock: Lock, limit: u32) -> Result<Self, LockError> {
        Self::create(lock, limit, true)
    }

    acquire_forms!(
        "a permit",
        Permit,
        begin,
        [acquire, try_acquire, acquire_timeout],
        [with, try_with, with_timeout]
    );

    /// Returns the limit.
    #[must_use]
    pub const fn limit(&self) -> u32 {
        self.limit
    }

    /// Returns the semaphore's name.
    #[must_use]
    pub fn name(&self) -> &LockName {
        self.lock().name()
    }

    /// Returns the plain lock of this name, which has the store and the settings.
    #[must_use]
    pub fn lock(&self) -> &Lock {
        self.permit.members()[0].lock()
    }

    pub(crate) fn begin(
        &self,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<Permit, AcquireError>> + Send + use<> {
        let acquire = self.permit.begin(timeout);
        async move { acquire.await.map(Permit) }
    }

    fn create(lock: Lock, limit: u32, slots_only: bool) -> Result<Self, LockError> {
        Ok(Self { permit: Member::new(lock, Access::Permit { limit, slots_only })?.into(), limit })
    }
}

impl From<Semaphore> for Member {
    fn from(semaphore: Semaphore) -> Self {
        semaphore.permit.members()[0].clone()
    }
}

impl Named for Semaphore {
    fn name_bytes(&self) -> &[u8] {
        self.name().as_bytes()
    }
}
