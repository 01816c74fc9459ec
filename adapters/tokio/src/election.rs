use std::{fmt, ops::Deref, sync::Arc, time::Duration};

use tenure_core::{Token, Wait};
use tenure_store::{Holder, LockName, StoreError};

use crate::{
    arguments::check_name,
    error::{AcquireError, LockError},
    guard::Guard,
    lock::Lock,
    observer::{Leader, Observer},
    status::Released,
};

/// A leader election. The holder of a lock is the leader, and publishes a value such as its
/// address.
///
/// ```
/// # #[cfg(feature = "memory")]
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
/// use tenure::{Election, Lock, memory::MemoryStore};
///
/// let election = Election::new(Lock::new(MemoryStore::new(), "scheduler")?)?;
/// let mut leaders = election.observe();
///
/// let leadership = election.campaign("10.0.0.7:8080").await?;
/// let leader = leaders.changed().await.ok_or("there is no leader")?;
/// assert_eq!((leader.token, &*leader.value), (leadership.token(), &b"10.0.0.7:8080"[..]));
/// leadership.run(async { /* what only the leader does */ }).await?;
/// leadership.resign().await;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Election {
    lock: Lock,
}

impl Election {
    /// Creates an election that is decided by `lock`.
    ///
    /// # Errors
    ///
    /// [`LockError::NoElections`] if the store cannot keep a leader's value.
    pub fn new(lock: Lock) -> Result<Self, LockError> {
        match lock.store().leaders() {
            Some(_) => Ok(Self { lock }),
            None => Err(LockError::NoElections),
        }
    }

    /// Waits until this candidate is elected, and then publishes `value`.
    ///
    /// This method is cancel-safe, like [`Lock::acquire`].
    ///
    /// # Errors
    ///
    /// The same as [`Lock::acquire`].
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime with time enabled, unless the store is from
    /// [`connect`](crate::connect).
    #[doc(alias = "elect")]
    pub async fn campaign(&self, value: impl AsRef<[u8]>) -> Result<Leadership, AcquireError> {
        let value = Arc::from(value.as_ref());
        let guard = self.lock.acquire_while(Wait::Forever, Some(value)).await?;
        Ok(Leadership { guard })
    }

    /// Like [`campaign`](Self::campaign), but waits at most `timeout`.
    ///
    /// # Errors
    ///
    /// The same as [`Lock::acquire_timeout`].
    pub async fn campaign_timeout(
        &self,
        value: impl AsRef<[u8]>,
        timeout: Duration,
    ) -> Result<Leadership, AcquireError> {
        let wait = self.lock.wait(Some(timeout));
        let value = Arc::from(value.as_ref());
        let guard = self.lock.acquire_while(wait, Some(value)).await?;
        Ok(Leadership { guard })
    }

    /// Returns a stream of leader changes, without campaigning.
    #[doc(alias = "watch")]
    #[must_use]
    pub fn observe(&self) -> Observer {
        Observer::new(self.lock.context())
    }

    /// Reads the current leader from the store once. Returns `None` if there is no leader.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if the store does not answer, or refuses the request.
    pub async fn leader(&self) -> Result<Option<Leader>, StoreError> {
        check_name(&*self.lock.context().store, self.lock.name())?;
        let Some(leaders) = self.lock.store().leaders() else { return Ok(None) };
        let record = leaders.look(self.lock.name()).await?;
        Ok(record.map(|record| Leader { token: record.leader.token, value: record.value }))
    }

    /// Returns the lock that decides the election.
    #[must_use]
    pub const fn lock(&self) -> &Lock {
        &self.lock
    }
}

/// The leader's [`Guard`], which can also [publish a new value](Self::proclaim).
///
/// [`token`](Guard::token) identifies this leadership. Use [`run`](Guard::run),
/// [`stopping`](Guard::stopping) or [`lost`](Guard::lost) to stop the leader's work when it ends.
/// Dropping a `Leadership` resigns in the background.
#[must_use = "a leadership that is dropped at once is resigned"]
pub struct Leadership {
    guard: Guard,
}

impl Leadership {
    /// Publishes a new value. This method returns immediately, and the value is written as soon as
    /// the store is reachable.
    #[doc(alias = "publish")]
    pub fn proclaim(&self, value: impl AsRef<[u8]>) {
        self.guard.proclaim(Arc::from(value.as_ref()));
    }

    /// Gives up the leadership and releases the lock, like [`Guard::release`]. The leadership ends
    /// as soon as this method is called.
    #[doc(alias = "step_down")]
    pub fn resign(self) -> impl Future<Output = Released> + Send {
        self.guard.release()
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

impl fmt::Debug for Leadership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Leadership").field(&self.guard).finish()
    }
}
