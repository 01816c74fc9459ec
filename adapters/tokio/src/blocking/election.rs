use std::{ops::Deref, pin::pin, sync::Arc, time::Duration};

use tenure_core::{Token, Wait};
use tenure_store::{Holder, LockName, StoreError};

use super::{
    guard::Guard,
    lock::Lock,
    pending::{self, Pending, or_panic},
};
use crate::{
    election,
    error::{AcquireError, LockError},
    observer::{self, Leader},
    process::thread,
    status::Released,
};

/// A leader election: the blocking form of [`tenure::Election`](crate::Election).
#[derive(Clone, Debug)]
pub struct Election {
    lock: Lock,
    inner: election::Election,
}

impl Election {
    /// Creates an election that is decided by `lock`.
    ///
    /// # Errors
    ///
    /// [`LockError::NoElections`] if the store cannot keep a leader's value.
    pub fn new(lock: Lock) -> Result<Self, LockError> {
        Ok(Self { inner: election::Election::new(lock.as_async().clone())?, lock })
    }

    /// Waits until this candidate is elected, and then publishes `value`.
    ///
    /// # Errors
    ///
    /// The same as [`Lock::acquire`].
    #[doc(alias = "elect")]
    pub fn campaign(&self, value: impl AsRef<[u8]>) -> Result<Leadership, AcquireError> {
        let guard = self.lock.acquire_while(Wait::Forever, Some(Arc::from(value.as_ref())))?;
        Ok(Leadership { guard })
    }

    /// Returns a campaign that can be cancelled, and that ends with [`AcquireError::Busy`] after
    /// `timeout` if there is one. It starts with the first wait for it.
    pub fn begin_campaign(
        &self,
        value: impl AsRef<[u8]>,
        timeout: Option<Duration>,
    ) -> Pending<'static, Result<Leadership, AcquireError>> {
        let lock = self.lock.as_async().clone();
        let wait = lock.wait(timeout);
        let value = Arc::from(value.as_ref());
        Pending::new(async move {
            let guard = lock.acquire_while(wait, Some(value)).await?;
            Ok(Leadership { guard: Guard::new(guard) })
        })
    }

    /// Follows the changes of leader, without campaigning.
    #[doc(alias = "watch")]
    #[must_use]
    pub fn observe(&self) -> Observer {
        Observer(self.inner.observe())
    }

    /// Reads the current leader from the store once. Returns `None` if there is no leader.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if the store does not answer, or refuses the request.
    pub fn leader(&self) -> Result<Option<Leader>, StoreError> {
        let election = self.inner.clone();
        pending::wait(thread::run(async move { election.leader().await }))??
    }

    /// Returns the lock that decides the election.
    #[must_use]
    pub const fn lock(&self) -> &Lock {
        &self.lock
    }

    /// Returns the same election for async code, on any executor.
    #[must_use]
    pub const fn as_async(&self) -> &election::Election {
        &self.inner
    }
}

/// The leader's [`Guard`], which can also publish a new value. Dropping it resigns.
#[derive(Debug)]
#[must_use = "a leadership that is dropped at once is resigned"]
pub struct Leadership {
    guard: Guard,
}

impl Leadership {
    /// Publishes a new value. This method returns immediately, and the value is written as soon as
    /// the store is reachable.
    #[doc(alias = "publish")]
    pub fn proclaim(&self, value: impl AsRef<[u8]>) {
        self.guard.as_async().proclaim(Arc::from(value.as_ref()));
    }

    /// Gives up the leadership and releases the lock, like [`Guard::release`].
    #[doc(alias = "step_down")]
    pub fn resign(self) -> Released {
        self.guard.release()
    }

    /// Gives up the leadership without waiting, like [`Guard::begin_release`].
    pub fn begin_resign(self) -> Pending<'static, Released> {
        self.guard.begin_release()
    }
}

impl Deref for Leadership {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}

impl Holder for Leadership {
    fn lock_name(&self) -> &LockName {
        self.guard.name()
    }

    fn token(&self) -> Token {
        self.guard.token()
    }
}

/// The changes of an election's leader: the blocking form of [`tenure::Observer`](crate::Observer).
///
/// It reads the store only while a thread waits for it. The waits panic on Tenure's own thread.
#[derive(Debug)]
pub struct Observer(observer::Observer);

impl Observer {
    /// Waits for a new leader or a new value. Returns `None` when no leader is known.
    pub fn changed(&mut self) -> Option<Leader> {
        or_panic(pending::wait(self.0.changed()))
    }

    /// Like [`changed`](Self::changed), but the outer option is `None` if nothing changes within
    /// `timeout`.
    pub fn changed_timeout(&mut self, timeout: Duration) -> Option<Option<Leader>> {
        or_panic(pending::wait_timeout(pin!(self.0.changed()), timeout))
    }

    /// Returns a wait for the next change that can be cancelled. Cancelling it loses no change.
    pub fn begin_changed(&mut self) -> Pending<'_, Option<Leader>> {
        Pending::new(self.0.changed())
    }
}
