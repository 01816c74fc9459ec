use std::{sync::Arc, time::Duration};

use tenure_core::{Drift, LeaseConfig, Token, Wait};
use tenure_store::{Clock, Inspection, LockName, Requirements, Store, StoreError};

use super::{
    guard::{Guard, Scope},
    pending::{self, Pending},
};
use crate::{
    context::Contended,
    error::{AcquireError, LockError, Lost, WithError},
    lock,
    process::thread,
};

/// A named lock in a store: the blocking form of [`tenure::Lock`](crate::Lock).
///
/// It is cheap to clone, and many threads can use it at once. It is not re-entrant.
#[doc(alias = "mutex")]
#[derive(Clone, Debug)]
pub struct Lock {
    pub(super) inner: lock::Lock,
}

impl Lock {
    /// Creates the lock `name` in `store`, with the default settings.
    ///
    /// # Errors
    ///
    /// The same as [`LockBuilder::build`].
    pub fn new(store: impl Store, name: impl AsRef<[u8]>) -> Result<Self, LockError> {
        Self::builder(store, name).build()
    }

    /// Returns a builder for the lock `name` in `store`.
    ///
    /// Use a store from [`connect`](super::connect), or one that needs no runtime, such as the file
    /// and memory stores. Any other store works only while the runtime that connected it runs.
    pub fn builder(store: impl Store, name: impl AsRef<[u8]>) -> LockBuilder {
        lock::Lock::builder(store, name).into()
    }

    /// Acquires the lock, runs `work`, releases the lock, and returns the work's output.
    ///
    /// # Errors
    ///
    /// [`WithError::Acquire`] as for [`acquire`](Self::acquire). [`WithError::Lost`], with the
    /// output, if the lease was lost before the work ended.
    pub fn with<T>(&self, work: impl FnOnce(&Guard) -> T) -> Result<T, WithError<T>> {
        run_and_release(self.acquire()?, work)
    }

    /// Like [`with`](Self::with), but does not wait for another holder.
    ///
    /// # Errors
    ///
    /// As for [`with`](Self::with). The kind is [`Busy`](crate::ErrorKind::Busy) if the lock is
    /// held.
    pub fn try_with<T>(&self, work: impl FnOnce(&Guard) -> T) -> Result<T, WithError<T>> {
        run_and_release(self.try_acquire()?, work)
    }

    /// Like [`with`](Self::with), but waits at most `timeout` for the lock.
    ///
    /// # Errors
    ///
    /// As for [`with`](Self::with). The kind is [`Busy`](crate::ErrorKind::Busy) if the lock stays
    /// held.
    pub fn with_timeout<T>(
        &self,
        timeout: Duration,
        work: impl FnOnce(&Guard) -> T,
    ) -> Result<T, WithError<T>> {
        run_and_release(self.acquire_timeout(timeout)?, work)
    }

    /// Acquires the lock, waiting as long as necessary. It also keeps retrying while the store is
    /// unreachable.
    ///
    /// # Errors
    ///
    /// Any [`AcquireError`] except [`Busy`](AcquireError::Busy).
    pub fn acquire(&self) -> Result<Guard, AcquireError> {
        self.acquire_while(Wait::Forever, None)
    }

    /// Acquires the lock if it is free, without waiting for another holder.
    ///
    /// # Errors
    ///
    /// [`AcquireError::Busy`] if the lock is held, or any other [`AcquireError`].
    #[doc(alias = "try_lock")]
    pub fn try_acquire(&self) -> Result<Guard, AcquireError> {
        self.acquire_while(Wait::Once, None)
    }

    /// Acquires the lock, waiting at most `timeout`.
    ///
    /// # Errors
    ///
    /// [`AcquireError::Busy`] if the lock stays held until the timeout, or any other
    /// [`AcquireError`].
    pub fn acquire_timeout(&self, timeout: Duration) -> Result<Guard, AcquireError> {
        self.acquire_while(self.inner.wait(Some(timeout)), None)
    }

    /// Returns an acquire that can be cancelled. It starts with the first wait for it.
    ///
    /// With a `timeout`, counted from this call, it is like
    /// [`acquire_timeout`](Self::acquire_timeout).
    pub fn begin_acquire(
        &self,
        timeout: Option<Duration>,
    ) -> Pending<'static, Result<Guard, AcquireError>> {
        let lock = self.inner.clone();
        let wait = self.inner.wait(timeout);
        Pending::new(async move { lock.acquire_while(wait, None).await.map(Guard::new) })
    }

    /// Reads the lock's state from the store, for diagnostics only.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if the store does not answer, or refuses the request.
    pub fn inspect(&self) -> Result<Inspection, StoreError> {
        let lock = self.inner.clone();
        pending::wait(thread::run(async move { lock.store().inspect(lock.name()).await }))??
    }

    /// Records a token that was seen for this lock elsewhere; see
    /// [`tenure::Lock::remember`](crate::Lock::remember).
    pub fn remember(&self, token: Token) {
        self.inner.remember(token);
    }

    /// Returns the highest token that this `Lock` and its clones have seen.
    #[must_use]
    pub fn highest_token(&self) -> Option<Token> {
        self.inner.highest_token()
    }

    /// Returns the lock's name.
    #[must_use]
    pub fn name(&self) -> &LockName {
        self.inner.name()
    }

    /// Returns the effective settings.
    #[must_use]
    pub fn config(&self) -> &LeaseConfig {
        self.inner.config()
    }

    /// Returns the lock's store, which reports its [`guarantees`](Store::guarantees).
    #[must_use]
    pub fn store(&self) -> &Arc<dyn Store> {
        self.inner.store()
    }

    /// Returns the same lock for async code, on any executor.
    #[must_use]
    pub const fn as_async(&self) -> &lock::Lock {
        &self.inner
    }

    pub(super) fn acquire_while(
        &self,
        wait: Wait,
        value: Option<Arc<[u8]>>,
    ) -> Result<Guard, AcquireError> {
        let acquired = pending::wait(self.inner.acquire_while(wait, value));
        acquired.map_err(AcquireError::Failed)?.map(Guard::new)
    }
}

/// Runs `work` and releases `guard`. Fails if the lease was lost before or during the work.
pub(super) fn run_and_release<G: Scope, T>(
    guard: G,
    work: impl FnOnce(&G) -> T,
) -> Result<T, WithError<T>> {
    if let Err(error) = guard.still_held() {
        return Err(WithError::Lost { error, output: None });
    }

    let output = work(&guard);
    let loss = guard.still_held().err();
    let commits = guard.commits();
    let released = guard.end();
    match loss.or_else(|| Some(Lost::new(released.loss()?, commits))) {
        None => Ok(output),
        Some(error) => Err(WithError::Lost { error, output: Some(output) }),
    }
}

/// A builder for a blocking [`Lock`]. The settings and their defaults are those of
/// [`tenure::LockBuilder`](crate::LockBuilder), which converts into this type.
#[derive(Debug)]
#[must_use = "does nothing until `build`"]
pub struct LockBuilder(lock::LockBuilder);

impl LockBuilder {
    /// Sets the [TTL of the lease](crate::LockBuilder::ttl). The default is 30 s.
    #[doc(alias("expiry", "lease_duration"))]
    pub fn ttl(self, ttl: Duration) -> Self {
        Self(self.0.ttl(ttl))
    }

    /// Sets the [grace period](crate::LockBuilder::grace).
    pub fn grace(self, grace: Duration) -> Self {
        Self(self.0.grace(grace))
    }

    /// [Limits](crate::LockBuilder::at_most) how long each lease is held.
    pub fn at_most(self, limit: Duration) -> Self {
        Self(self.0.at_most(limit))
    }

    /// Sets the [bound on clock drift](crate::LockBuilder::drift).
    pub fn drift(self, drift: Drift) -> Self {
        Self(self.0.drift(drift))
    }

    /// Sets the [timeout for one request](crate::LockBuilder::attempt_timeout).
    pub fn attempt_timeout(self, timeout: Duration) -> Self {
        Self(self.0.attempt_timeout(timeout))
    }

    /// Sets the [interval between a waiter's polls](crate::LockBuilder::poll_pause).
    pub fn poll_pause(self, floor: Duration, ceiling: Duration) -> Self {
        Self(self.0.poll_pause(floor, ceiling))
    }

    /// [Requires a guarantee](crate::LockBuilder::require) of the store.
    pub fn require(self, required: impl Into<Requirements>) -> Self {
        Self(self.0.require(required))
    }

    /// Sets a callback for [finding the lock held](crate::LockBuilder::on_contended). It runs on
    /// Tenure's thread, and must not block.
    pub fn on_contended(self, callback: impl Fn(Contended) + Send + Sync + 'static) -> Self {
        Self(self.0.on_contended(callback))
    }

    /// Sets a callback for [failed requests](crate::LockBuilder::on_failure). It runs on Tenure's
    /// thread, and must not block or use a guard of this lock.
    pub fn on_failure(self, callback: impl Fn(&StoreError) + Send + Sync + 'static) -> Self {
        Self(self.0.on_failure(callback))
    }

    /// Like [`on_failure`](Self::on_failure), for
    /// [failed releases](crate::LockBuilder::on_release_failure).
    pub fn on_release_failure(
        self,
        callback: impl Fn(&StoreError) + Send + Sync + 'static,
    ) -> Self {
        Self(self.0.on_release_failure(callback))
    }

    /// Sets the [clock that times leases](crate::LockBuilder::clock).
    pub fn clock(self, clock: impl Clock) -> Self {
        Self(self.0.clock(clock))
    }

    /// Makes each holder [record who it is](crate::LockBuilder::identify).
    pub fn identify(self, label: Option<&str>) -> Self {
        Self(self.0.identify(label))
    }

    /// [Records nothing](crate::LockBuilder::anonymous) about the holder.
    pub fn anonymous(self) -> Self {
        Self(self.0.anonymous())
    }

    /// Validates the settings and creates the lock. Nothing is sent to the store.
    ///
    /// # Errors
    ///
    /// A [`LockError`] if the name is empty, the settings are inconsistent, or the store does not
    /// meet a requirement.
    pub fn build(self) -> Result<Lock, LockError> {
        Ok(Lock { inner: self.0.build()? })
    }
}

impl From<lock::LockBuilder> for LockBuilder {
    fn from(builder: lock::LockBuilder) -> Self {
        Self(builder.on_background_thread())
    }
}
