use std::time::Duration;

use tenure_core::Token;
use tenure_store::{LockName, Store};

use super::{
    forms::acquire_forms,
    member::Member,
    multi_guard::{MultiGuard, ReadGuard},
    multi_lock::MultiLock,
    named::Named,
};
use crate::{
    error::{AcquireError, LockError},
    guard::Guard,
    lock::Lock,
};

/// A lock for many readers or one writer. It is cheap to clone.
///
/// A waiting writer holds off new readers, so readers cannot starve it. A writer holds the plain
/// [`Lock`] of the same name.
///
/// A reader cannot become a writer: release, acquire the write lock, and read again. A task that
/// asks for a second read lock can deadlock behind a waiting writer.
///
/// ```
/// # async fn report(_: tenure::ReadToken) {}
/// # async fn update(_: tenure::Token) {}
/// # async fn example(store: tenure::Client) -> Result<(), Box<dyn std::error::Error>> {
/// let orders = tenure::RwLock::new(store, "orders")?;
/// orders.with_read(async |reader| report(reader.token()).await).await?;
/// orders.with_write(async |writer| update(writer.token()).await).await?;
/// # Ok(())
/// # }
/// ```
#[doc(alias("ReadWriteLock", "shared"))]
#[derive(Clone, Debug)]
pub struct RwLock {
    reader: MultiLock,
    writer: MultiLock,
}

impl RwLock {
    /// Creates the reader-writer lock `name` in `store`, with the default settings.
    ///
    /// # Errors
    ///
    /// Those of [`Lock::new`] and of [`from_lock`](Self::from_lock).
    pub fn new(store: impl Store, name: impl AsRef<[u8]>) -> Result<Self, LockError> {
        Self::from_lock(Lock::new(store, name)?)
    }

    /// Creates a reader-writer lock with the store, the name and the settings of `lock`.
    ///
    /// # Errors
    ///
    /// [`LockError::NoSharedMode`] if the store has no shared mode, as
    /// [`Guarantees::sharing`](crate::Guarantees::sharing) tells.
    pub fn from_lock(lock: Lock) -> Result<Self, LockError> {
        let reader = Member::reader(lock.clone())?.into();
        Ok(Self { reader, writer: Member::writer(lock).into() })
    }

    acquire_forms!(
        "the lock for reading",
        ReadGuard,
        begin_read,
        [read, try_read, read_timeout],
        [with_read, try_with_read, with_read_timeout]
    );

    acquire_forms!(
        "the lock for writing",
        Guard,
        begin_write,
        [write, try_write, write_timeout],
        [with_write, try_with_write, with_write_timeout]
    );

    /// Returns the read lock as a member for a [`MultiLock`].
    #[must_use]
    pub fn reader(&self) -> Member {
        self.reader.members()[0].clone()
    }

    /// Returns the write lock as a member for a [`MultiLock`].
    #[must_use]
    pub fn writer(&self) -> Member {
        self.writer.members()[0].clone()
    }

    /// Records a token that was seen for this lock elsewhere, like [`Lock::remember`].
    pub fn remember(&self, token: Token) {
        self.reader.members()[0].remember(token);
    }

    /// Returns the lock's name.
    #[must_use]
    pub fn name(&self) -> &LockName {
        self.lock().name()
    }

    /// Returns the plain lock of this name, which has the store and the settings.
    #[must_use]
    pub fn lock(&self) -> &Lock {
        self.writer.members()[0].lock()
    }

    pub(crate) fn begin_read(
        &self,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<ReadGuard, AcquireError>> + Send + use<> {
        let acquire = self.reader.begin(timeout);
        async move { acquire.await.map(ReadGuard) }
    }

    pub(crate) fn begin_write(
        &self,
        timeout: Option<Duration>,
    ) -> impl Future<Output = Result<Guard, AcquireError>> + Send + use<> {
        let acquire = self.writer.begin(timeout);
        async move { acquire.await.map(MultiGuard::into_exclusive) }
    }
}

impl Named for RwLock {
    fn name_bytes(&self) -> &[u8] {
        self.name().as_bytes()
    }
}
