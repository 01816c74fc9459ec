use std::{fmt, pin::pin, time::Duration};

use tenure_core::{Held, LossReason, Token};
use tenure_store::{FenceError, Holder, LockName};
use tokio::{runtime::Handle, task::spawn_blocking};
use tokio_util::sync::CancellationToken;

use super::pending::{self, Pending, or_panic};
use crate::{
    error::Lost,
    guard,
    process::thread,
    status::{Released, Status, Stopping, TokenWentBack},
};

/// An acquired lease, which Tenure's thread renews until it is released, dropped or lost: the
/// blocking form of [`tenure::Guard`](crate::Guard).
///
/// Dropping the guard releases the lease, and waits for the store for at most the lock's
/// [`attempt_timeout`](super::LockBuilder::attempt_timeout).
#[doc(alias = "lease")]
#[must_use = "a guard that is dropped at once releases the lease"]
pub struct Guard {
    /// `None` only while the guard is being released.
    inner: Option<guard::Guard>,
}

impl Guard {
    pub(super) const fn new(inner: guard::Guard) -> Self {
        Self { inner: Some(inner) }
    }

    /// Returns the name of the lock.
    #[must_use]
    pub fn name(&self) -> &LockName {
        self.as_async().name()
    }

    /// Returns the fencing token. Send it with every write.
    #[must_use]
    pub fn token(&self) -> Token {
        self.as_async().token()
    }

    /// Reads the clock and returns the lease's current validity, or `None` once it is lost.
    #[must_use]
    pub fn held(&self) -> Option<Held> {
        self.as_async().held()
    }

    /// Checks that the lease is still held, for use with `?` between the steps of some work.
    ///
    /// # Errors
    ///
    /// [`Lost`] if [`held`](Self::held) would return `None`.
    pub fn check(&self) -> Result<(), Lost> {
        self.as_async().check()
    }

    /// Returns the time until the deadline, like [`tenure::Guard::remaining`](crate::Guard::remaining).
    #[must_use]
    pub fn remaining(&self) -> Option<Duration> {
        self.as_async().remaining()
    }

    /// Returns whether the work should stop, because the grace period has begun or the lease is lost.
    #[must_use]
    pub fn should_stop(&self) -> bool {
        self.as_async().view().stopping().is_some()
    }

    /// Returns the lease's status, as last seen by Tenure's thread.
    #[must_use]
    pub fn status(&self) -> Status {
        self.as_async().view().status()
    }

    /// Returns a token for other threads that is cancelled when the work should stop, and when the
    /// guard is released or dropped.
    #[must_use]
    pub fn cancellation_token(&self) -> CancellationToken {
        self.as_async().cancellation_token()
    }

    /// Returns evidence that the store has lost data, like
    /// [`tenure::Guard::token_went_back`](crate::Guard::token_went_back).
    #[must_use]
    pub fn token_went_back(&self) -> Option<TokenWentBack> {
        self.as_async().token_went_back()
    }

    /// Waits until the lease is lost, and returns the reason.
    ///
    /// # Panics
    ///
    /// This and the other waits panic on Tenure's own thread.
    pub fn wait_lost(&self) -> LossReason {
        or_panic(pending::wait(self.as_async().lost()))
    }

    /// Waits at most `timeout` for the lease to be lost.
    pub fn wait_lost_timeout(&self, timeout: Duration) -> Option<LossReason> {
        or_panic(pending::wait_timeout(pin!(self.as_async().lost()), timeout))
    }

    /// Waits until the work should stop: when the grace period begins, or the lease is lost.
    pub fn wait_stopping(&self) -> Stopping {
        or_panic(pending::wait(self.as_async().stopping()))
    }

    /// Waits at most `timeout` for the work to have to stop. Use it as the sleep of a loop.
    pub fn wait_stopping_timeout(&self, timeout: Duration) -> Option<Stopping> {
        or_panic(pending::wait_timeout(pin!(self.as_async().stopping()), timeout))
    }

    /// Returns a wait for the loss that another thread can own. It yields `None` if the guard is
    /// released or dropped first.
    pub fn begin_wait_lost(&self) -> Pending<'static, Option<LossReason>> {
        let view = self.as_async().view().clone();
        Pending::new(async move { view.wait_lost().await })
    }

    /// Returns a wait for the grace period or the loss that another thread can own. It yields `None`
    /// if the guard is released or dropped first.
    pub fn begin_wait_stopping(&self) -> Pending<'static, Option<Stopping>> {
        let view = self.as_async().view().clone();
        Pending::new(async move { view.wait_stopping().await })
    }

    /// Calls `callback` once when the lease is lost, or soon if it is lost already. It is dropped
    /// without a call if the guard is released or dropped first.
    ///
    /// The callback runs on a thread of its own. It may block and use this API, and it may still be
    /// running when the guard is dropped.
    pub fn on_lost(&self, callback: impl FnOnce(LossReason) + Send + 'static) {
        let view = self.as_async().view().clone();
        call_after(async move { view.wait_lost().await }, callback);
    }

    /// Calls `callback` once when the grace period begins, or when the lease is lost without one.
    /// Otherwise it is like [`on_lost`](Self::on_lost).
    pub fn on_stopping(&self, callback: impl FnOnce(Stopping) + Send + 'static) {
        let view = self.as_async().view().clone();
        call_after(async move { view.wait_stopping().await }, callback);
    }

    /// Raises this lock's fence, like [`tenure::Guard::install_fence`](crate::Guard::install_fence).
    ///
    /// # Errors
    ///
    /// The same as the async method.
    pub fn install_fence(&self) -> Result<(), FenceError> {
        let _timers = thread::runtime().map(Handle::enter)?;
        pending::wait(self.as_async().install_fence())?
    }

    /// Checks this lock's fence, like [`tenure::Guard::check_fence`](crate::Guard::check_fence).
    ///
    /// # Errors
    ///
    /// The same as the async method.
    pub fn check_fence(&self) -> Result<(), FenceError> {
        let _timers = thread::runtime().map(Handle::enter)?;
        pending::wait(self.as_async().check_fence())?
    }

    /// Releases the lease, and waits until the store acknowledges the release or the lease expires.
    /// It does not wait for a store whose failures have already cost the lease.
    #[doc(alias = "unlock")]
    pub fn release(self) -> Released {
        pending::wait(self.into_async().clean_up()).unwrap_or(Released::UNCONFIRMED)
    }

    /// Releases the lease without waiting. The release goes on even if the result is dropped.
    pub fn begin_release(self) -> Pending<'static, Released> {
        Pending::new(self.into_async().clean_up())
    }

    /// Returns the same lease for async code, on any executor.
    #[must_use = "the guard is only borrowed"]
    pub fn as_async(&self) -> &guard::Guard {
        self.inner.as_ref().unwrap_or_else(|| unreachable!("only `self` methods take the lease"))
    }

    /// Converts the guard for async code. Dropping the result does not wait for the release.
    pub fn into_async(mut self) -> guard::Guard {
        self.inner.take().unwrap_or_else(|| unreachable!("only `self` methods take the lease"))
    }
}

/// What the scoped methods need from a guard.
pub(super) trait Scope {
    fn still_held(&self) -> Result<(), Lost>;

    fn end(self) -> Released;
}

impl Scope for Guard {
    fn still_held(&self) -> Result<(), Lost> {
        self.check()
    }

    fn end(self) -> Released {
        self.release()
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        if let Some(guard) = self.inner.take() {
            let timeout = guard.view().context().config.attempt_timeout();
            // If this cannot wait or times out, the release goes on in the background.
            drop(pending::wait_timeout(pin!(guard.clean_up()), timeout));
        }
    }
}

impl Holder for Guard {
    fn lock_name(&self) -> &LockName {
        self.name()
    }

    fn token(&self) -> Token {
        Self::token(self)
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_async().fmt(f)
    }
}

/// Passes the result of `event`, if it has one, to `callback`. The callback is called or dropped on
/// another thread than Tenure's, because either may block.
pub(super) fn call_after<T: Send + 'static>(
    event: impl Future<Output = Option<T>> + Send + 'static,
    callback: impl FnOnce(T) + Send + 'static,
) {
    match thread::runtime() {
        Ok(runtime) => drop(runtime.spawn(async move {
            let event = event.await;
            spawn_blocking(move || event.map(callback));
        })),
        // The thread of a guard runs, so this is a forked child, where the lease is lost already.
        Err(_) => drop(pending::wait(event).ok().flatten().map(callback)),
    }
}
