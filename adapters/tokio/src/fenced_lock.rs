//! A lock and one fenced transaction in PostgreSQL, as one call.
//!
//! The *block* is the caller's closure that runs inside the transaction.

use std::{
    fmt,
    future::pending,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use futures_util::future::BoxFuture;
use tenure_core::LossReason;
use tenure_postgres::{
    Fenced, FencedError,
    tokio_postgres::{Client, IsolationLevel, Transaction},
};
use tokio::time::{sleep, timeout};

use crate::{
    driver::GroupView,
    error::AcquireError,
    fenced::time_to_limit,
    guard::Guard,
    lock::Lock,
    sharing::{MultiGuard, MultiLock, Permit, RwLock, Semaphore},
    sleep::capped,
    status::Released,
    watch::Watch,
};

impl Lock {
    /// Acquires the lock, runs `block` in a [fenced transaction](Guard::fenced), commits, and
    /// releases the lock. It returns `Ok` if and only if it knows that it has committed: a loss or a
    /// failed release after that is only logged.
    ///
    /// ```
    /// # use tenure::{Lock, postgres::{FencedError, tokio_postgres::Client}};
    /// # async fn pay(lock: &Lock, client: &mut Client) -> Result<(), FencedError> {
    /// lock.fenced(client, async |transaction, _guard| {
    ///     transaction.execute("UPDATE orders SET paid = due WHERE id = 7", &[]).await?;
    ///     Ok(())
    /// })
    /// .await
    /// # }
    /// ```
    ///
    /// [`FencedLock::run`] has the details, and [`build_fenced`](Self::build_fenced) the options.
    ///
    /// # Errors
    ///
    /// The block's own error, after a rollback, or a [`FencedError`]. Only with
    /// [`CommitUnknown`](FencedError::CommitUnknown) may the transaction have committed.
    pub async fn fenced<T, E: From<FencedError>>(
        &self,
        client: &mut Client,
        block: impl AsyncFnOnce(&mut Transaction<'_>, &Guard) -> Result<T, E>,
    ) -> Result<T, E> {
        self.build_fenced().run(client, block).await
    }

    /// Prepares a [lock and its fenced transaction](Self::fenced) that have options, or use a pool.
    pub fn build_fenced(&self) -> FencedLock<'_, Guard> {
        FencedLock::new(Guard::build_fenced, Guard::watch, move |timeout| match timeout {
            Duration::ZERO => Box::pin(self.try_acquire()),
            timeout => Box::pin(self.acquire_timeout(timeout)),
        })
    }
}

/// Adds `fenced` and `build_fenced` to a lock that is made of several leases.
macro_rules! fenced_forms {
    ($lock:ident, $what:literal, $guard:ident, $acquire_timeout:ident) => {
        impl $lock {
            #[doc = concat!("Like [`Lock::fenced`], with ", $what, ".")]
            ///
            /// # Errors
            ///
            /// The same as [`Lock::fenced`].
            pub async fn fenced<T, E: From<FencedError>>(
                &self,
                client: &mut Client,
                block: impl AsyncFnOnce(&mut Transaction<'_>, &$guard) -> Result<T, E>,
            ) -> Result<T, E> {
                self.build_fenced().run(client, block).await
            }

            #[doc = concat!("Like [`Lock::build_fenced`], with ", $what, ".")]
            pub fn build_fenced(&self) -> FencedLock<'_, $guard> {
                FencedLock::new(
                    |guard: &$guard| guard.build_fenced(),
                    |guard| guard.watch(),
                    move |timeout| Box::pin(self.$acquire_timeout(timeout)),
                )
            }
        }
    };
}

fenced_forms!(
    MultiLock,
    "every member, of which none may be a reader",
    MultiGuard,
    acquire_timeout
);
fenced_forms!(RwLock, "the lock for writing", Guard, write_timeout);
fenced_forms!(Semaphore, "a permit and the fence of its slot", Permit, acquire_timeout);

/// Acquires a lock within a timeout.
type Acquire<'a, G> = dyn Fn(Duration) -> BoxFuture<'a, Result<G, AcquireError>> + Send + Sync + 'a;

/// A lock whose guard is a `G`, and one fenced transaction under it. A lock's `build_fenced` creates
/// it.
#[must_use = "nothing happens before `run`"]
pub struct FencedLock<'a, G> {
    acquire: Box<Acquire<'a, G>>,
    build_fenced: fn(&G) -> Fenced<'_>,
    watch: fn(&G) -> Watch,
    options: Options,
    guard: Option<G>,
}

#[derive(Debug, Default)]
struct Options {
    acquire_timeout: Option<Duration>,
    isolation: Option<IsolationLevel>,
    timeout: Option<Duration>,
    idle_timeout: Option<Duration>,
}

impl<'a, G: Into<MultiGuard>> FencedLock<'a, G> {
    fn new(
        build_fenced: fn(&G) -> Fenced<'_>,
        watch: fn(&G) -> Watch,
        acquire: impl Fn(Duration) -> BoxFuture<'a, Result<G, AcquireError>> + Send + Sync + 'a,
    ) -> Self {
        let acquire = Box::new(acquire);
        Self { acquire, build_fenced, watch, options: Options::default(), guard: None }
    }

    /// Sets how long the call waits for the lock. With zero, it tries once. The default is no limit.
    pub const fn acquire_timeout(mut self, timeout: Duration) -> Self {
        self.options.acquire_timeout = Some(timeout);
        self
    }

    /// See [`Fenced::isolation_level`].
    pub const fn isolation_level(mut self, level: IsolationLevel) -> Self {
        self.options.isolation = Some(level);
        self
    }

    /// Sets how long the call waits for the fence, behind a former holder's transaction. See
    /// [`Fenced::timeout`].
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.options.timeout = Some(timeout);
        self
    }

    /// See [`Fenced::idle_timeout`].
    pub const fn idle_timeout(mut self, timeout: Duration) -> Self {
        self.options.idle_timeout = Some(timeout);
        self
    }

    /// Acquires the lock, which [`run`](Self::run) would otherwise do. Call it after the setters and
    /// before you take a client from a pool, so that waiters do not exhaust the pool.
    ///
    /// # Errors
    ///
    /// [`FencedError::Acquire`].
    pub async fn wait_for_turn(mut self) -> Result<Self, FencedError> {
        self.guard = Some(self.take_guard().await?);
        Ok(self)
    }

    /// Acquires the lock, runs `block` as [`Fenced::run`] does, and releases the lock. After one
    /// [attempt timeout](crate::LockBuilder::attempt_timeout), the release goes on in the background.
    ///
    /// A loss during the block does not drop it, because the transaction keeps the successor out.
    /// Watch the guard for work outside the database. The lock's
    /// [`at_most`](crate::LockBuilder::at_most) does drop the block, but never a commit.
    ///
    /// # Errors
    ///
    /// The same as [`Lock::fenced`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future rolls the transaction back, unless it has sent the commit, and releases
    /// the lock in the background. A future that is dropped during the release has committed.
    pub async fn run<T, E: From<FencedError>>(
        mut self,
        client: &mut Client,
        block: impl AsyncFnOnce(&mut Transaction<'_>, &G) -> Result<T, E>,
    ) -> Result<T, E> {
        let guard = self.take_guard().await?;
        let result = self.transact(&guard, client, block).await;

        let guard: MultiGuard = guard.into();
        let lock = guard.holdings()[0].name().clone();
        let loss = guard.view().loss();

        // A caller who gave up during a long wait would not learn of the commit.
        let release = timeout(guard.view().attempt_timeout(), guard.clean_up());
        let released = release.await.unwrap_or(Released::UNCONFIRMED);

        if result.is_ok() {
            if let Some(reason) = loss.or_else(|| released.loss()) {
                tracing::warn!(%lock, ?reason, "fenced transaction committed, but its lease was lost");
            } else if !released.confirmed {
                tracing::warn!(%lock, "fenced transaction committed, but its release failed");
            }
        }
        result
    }

    async fn take_guard(&mut self) -> Result<G, FencedError> {
        if let Some(guard) = self.guard.take() {
            return Ok(guard);
        }

        let acquired = (self.acquire)(self.options.acquire_timeout.unwrap_or(Duration::MAX)).await;
        acquired.map_err(|error| FencedError::Acquire { kind: error.kind(), error: error.into() })
    }

    async fn transact<T, E: From<FencedError>>(
        &self,
        guard: &G,
        client: &mut Client,
        block: impl AsyncFnOnce(&mut Transaction<'_>, &G) -> Result<T, E>,
    ) -> Result<T, E> {
        let Watch(leases) = (self.watch)(guard);
        let has_begun = AtomicBool::new(false);

        let limited_block = async |transaction: &mut Transaction<'_>| {
            has_begun.store(true, Ordering::Relaxed);
            tokio::select! {
                biased;
                () = time_limit(&leases) => Err(FencedError::TimeLimit.into()),
                result = block(transaction, guard) => result,
            }
        };

        // Before the block, a statement may be waiting for a server that does not answer.
        let loss_before_block = async {
            let reason = leases.wait_lost().await.unwrap_or(LossReason::Expired);
            if has_begun.load(Ordering::Relaxed) { pending().await } else { reason }
        };

        let fenced = self.options.apply((self.build_fenced)(guard)).stopping_block();
        tokio::select! {
            biased;
            result = fenced.run(client, limited_block) => result,
            reason = loss_before_block => Err(FencedError::Lost(reason).into()),
        }
    }
}

impl Options {
    fn apply<'a>(&self, mut fenced: Fenced<'a>) -> Fenced<'a> {
        if let Some(level) = self.isolation {
            fenced = fenced.isolation_level(level);
        }
        if let Some(timeout) = self.timeout {
            fenced = fenced.timeout(timeout);
        }
        if let Some(timeout) = self.idle_timeout {
            fenced = fenced.idle_timeout(timeout);
        }
        fenced
    }
}

/// Waits for the first time limit of `leases`, even if they are lost before it. Never returns if
/// none has a limit.
async fn time_limit(leases: &GroupView) {
    while let Some(left) = time_to_limit(&leases.0) {
        if left.is_zero() {
            return;
        }
        sleep(capped(left, None)).await;
    }
    pending().await
}

impl<G> fmt::Debug for FencedLock<'_, G> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FencedLock").field("options", &self.options).finish_non_exhaustive()
    }
}
