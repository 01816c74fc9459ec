//! Reader-writer locks, semaphores and multi-locks for threads.

use std::time::Duration;

use tenure_core::Token;
use tenure_store::{LockName, Store};

use super::{
    guard::Guard,
    lock::{Lock, run_and_release},
    multi_guard::{MultiGuard, Permit, ReadGuard},
    pending::{self, Pending},
};
use crate::{
    error::{AcquireError, LockError, WithError},
    sharing::{self, Named},
};

/// Defines the seven ways to acquire `$what`, which are those of a plain lock. `$inner` names the
/// async type's method that takes an optional timeout, and returns a future for the guard.
macro_rules! acquire_forms {
    (
        $what:literal, $guard:ident, $inner:ident,
        [$acquire:ident, $try_acquire:ident, $acquire_timeout:ident, $begin:ident],
        [$with:ident, $try_with:ident, $with_timeout:ident]
    ) => {
        #[doc = concat!("Acquires ", $what, ", waiting as long as necessary.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::acquire`].
        pub fn $acquire(&self) -> Result<$guard, AcquireError> {
            wait(self.0.$inner(None)).map($guard::new)
        }

        #[doc = concat!("Acquires ", $what, " without waiting for other holders.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::try_acquire`].
        pub fn $try_acquire(&self) -> Result<$guard, AcquireError> {
            self.$acquire_timeout(Duration::ZERO)
        }

        #[doc = concat!("Acquires ", $what, ", waiting at most `timeout` in total.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::acquire_timeout`].
        pub fn $acquire_timeout(&self, timeout: Duration) -> Result<$guard, AcquireError> {
            wait(self.0.$inner(Some(timeout))).map($guard::new)
        }

        #[doc = concat!("Returns a wait for ", $what, " that can be cancelled, like")]
        /// [`Lock::begin_acquire`].
        pub fn $begin(
            &self,
            timeout: Option<Duration>,
        ) -> Pending<'static, Result<$guard, AcquireError>> {
            let acquire = self.0.$inner(timeout);
            Pending::new(async move { acquire.await.map($guard::new) })
        }

        #[doc = concat!("Acquires ", $what, ", runs `work`, and waits for the release.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::with`].
        pub fn $with<T>(&self, work: impl FnOnce(&$guard) -> T) -> Result<T, WithError<T>> {
            run_and_release(self.$acquire()?, work)
        }

        #[doc = concat!("Like [`Self::", stringify!($with), "`], but does not wait for other holders.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::try_with`].
        pub fn $try_with<T>(&self, work: impl FnOnce(&$guard) -> T) -> Result<T, WithError<T>> {
            run_and_release(self.$try_acquire()?, work)
        }

        #[doc = concat!("Like [`Self::", stringify!($with), "`], but waits at most `timeout`.")]
        ///
        /// # Errors
        ///
        /// The same as [`Lock::with_timeout`].
        pub fn $with_timeout<T>(
            &self,
            timeout: Duration,
            work: impl FnOnce(&$guard) -> T,
        ) -> Result<T, WithError<T>> {
            run_and_release(self.$acquire_timeout(timeout)?, work)
        }
    };
}

/// A lock for many readers or one writer: the blocking form of [`tenure::RwLock`](crate::RwLock).
#[derive(Clone, Debug)]
pub struct RwLock(sharing::RwLock);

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
    /// [`LockError::NoSharedMode`] if the store has no shared mode.
    pub fn from_lock(lock: Lock) -> Result<Self, LockError> {
        sharing::RwLock::from_lock(lock.inner).map(Self)
    }

    acquire_forms!(
        "the lock for reading",
        ReadGuard,
        begin_read,
        [read, try_read, read_timeout, begin_read],
        [with_read, try_with_read, with_read_timeout]
    );

    acquire_forms!(
        "the lock for writing",
        Guard,
        begin_write,
        [write, try_write, write_timeout, begin_write],
        [with_write, try_with_write, with_write_timeout]
    );

    /// Returns the read lock as a member for a [`MultiLock`].
    #[must_use]
    pub fn reader(&self) -> Member {
        Member(self.0.reader())
    }

    /// Returns the write lock as a member for a [`MultiLock`].
    #[must_use]
    pub fn writer(&self) -> Member {
        Member(self.0.writer())
    }

    /// Records a token that was seen for this lock elsewhere, like [`Lock::remember`].
    pub fn remember(&self, token: Token) {
        self.0.remember(token);
    }

    /// Returns the plain lock of this name, which has the store and the settings.
    #[must_use]
    pub fn lock(&self) -> Lock {
        Lock { inner: self.0.lock().clone() }
    }
}

/// A lock with a limited number of holders: the blocking form of
/// [`tenure::Semaphore`](crate::Semaphore).
#[derive(Clone, Debug)]
pub struct Semaphore(sharing::Semaphore);

impl Semaphore {
    /// The highest limit.
    pub const MAX_LIMIT: u32 = sharing::Semaphore::MAX_LIMIT;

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
        sharing::Semaphore::from_lock(lock.inner, limit).map(Self)
    }

    /// Creates a semaphore whose permits are [only slots](crate::Semaphore::slots_only). They and
    /// an exclusive lock of the same name do **not** exclude each other.
    ///
    /// # Errors
    ///
    /// [`LockError::InvalidLimit`] unless the limit is from 1 to 128.
    pub fn slots_only(lock: Lock, limit: u32) -> Result<Self, LockError> {
        sharing::Semaphore::slots_only(lock.inner, limit).map(Self)
    }

    acquire_forms!(
        "a permit",
        Permit,
        begin,
        [acquire, try_acquire, acquire_timeout, begin_acquire],
        [with, try_with, with_timeout]
    );

    /// Returns the limit.
    #[must_use]
    pub const fn limit(&self) -> u32 {
        self.0.limit()
    }

    /// Returns the plain lock of this name, which has the store and the settings.
    #[must_use]
    pub fn lock(&self) -> Lock {
        Lock { inner: self.0.lock().clone() }
    }
}

/// One name of a [`MultiLock`], and its mode: the blocking form of
/// [`tenure::Member`](crate::Member).
#[derive(Clone, Debug)]
pub struct Member(sharing::Member);

impl Member {
    /// Describes a shared hold on `lock`, like [`RwLock::read`].
    ///
    /// # Errors
    ///
    /// [`LockError::NoSharedMode`] if the store has no shared mode.
    pub fn reader(lock: Lock) -> Result<Self, LockError> {
        sharing::Member::reader(lock.inner).map(Self)
    }

    /// Describes an exclusive hold on `lock` that new readers cannot overtake, like
    /// [`RwLock::write`]. On a store without readers it is the plain lock.
    #[must_use]
    pub fn writer(lock: Lock) -> Self {
        Self(sharing::Member::writer(lock.inner))
    }

    /// Like [`writer`](Self::writer), for a lock that may never have readers: the blocking form of
    /// [`tenure::Member::lazy_writer`](crate::Member::lazy_writer).
    #[must_use]
    pub fn lazy_writer(lock: Lock) -> Self {
        Self(sharing::Member::lazy_writer(lock.inner))
    }

    /// Returns the plain lock of this name, which has the member's store and settings.
    #[must_use]
    pub fn lock(&self) -> Lock {
        Lock { inner: self.0.lock().clone() }
    }
}

impl From<Lock> for Member {
    fn from(lock: Lock) -> Self {
        Self(lock.inner.into())
    }
}

impl From<Semaphore> for Member {
    fn from(semaphore: Semaphore) -> Self {
        Self(semaphore.0.into())
    }
}

/// Several locks that are acquired together: the blocking form of
/// [`tenure::MultiLock`](crate::MultiLock).
#[derive(Clone, Debug)]
pub struct MultiLock(sharing::MultiLock);

impl MultiLock {
    /// Creates a multi-lock of [`Lock`]s, [`Semaphore`]s or other [`Member`]s.
    ///
    /// # Errors
    ///
    /// [`LockError::NoMembers`] if there is no member, and [`LockError::DuplicateName`] if two have
    /// the same name, even in different stores.
    pub fn new(members: impl IntoIterator<Item = impl Into<Member>>) -> Result<Self, LockError> {
        sharing::MultiLock::new(members.into_iter().map(|member| member.into().0)).map(Self)
    }

    acquire_forms!(
        "every member",
        MultiGuard,
        begin,
        [acquire, try_acquire, acquire_timeout, begin_acquire],
        [with, try_with, with_timeout]
    );

    /// Returns the same multi-lock for async code, on any executor.
    #[must_use]
    pub const fn as_async(&self) -> &sharing::MultiLock {
        &self.0
    }
}

impl From<Member> for MultiLock {
    fn from(member: Member) -> Self {
        Self(member.0.into())
    }
}

/// Implements what the types with one name have in common.
macro_rules! one_name {
    ($($type:ident),*) => {$(
        impl $type {
            /// Returns the name.
            #[must_use]
            pub fn name(&self) -> &LockName {
                self.0.name()
            }

            /// Returns the same for async code, on any executor.
            #[must_use]
            pub const fn as_async(&self) -> &sharing::$type {
                &self.0
            }
        }

        impl Named for $type {
            fn name_bytes(&self) -> &[u8] {
                self.name().as_bytes()
            }
        }
    )*};
}

one_name!(RwLock, Semaphore, Member);

impl Named for Lock {
    fn name_bytes(&self) -> &[u8] {
        self.name().as_bytes()
    }
}

fn wait<G>(acquire: impl Future<Output = Result<G, AcquireError>>) -> Result<G, AcquireError> {
    pending::wait(acquire).map_err(AcquireError::Failed)?
}
