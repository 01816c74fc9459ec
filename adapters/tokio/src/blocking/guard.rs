use std::{fmt, pin::pin, time::Duration};

use tenure_core::{Held, LossReason, Token};
use tenure_store::{FenceError, Holder, LockName};
use tenure_support::fenced::CommitCount;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::{
    guard_methods::{call_after, guard_methods},
    pending::{self, Pending, or_panic},
};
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

    /// Returns evidence that the store has lost data, like
    /// [`tenure::Guard::token_went_back`](crate::Guard::token_went_back).
    #[must_use]
    pub fn token_went_back(&self) -> Option<TokenWentBack> {
        self.as_async().token_went_back()
    }

    /// Raises this lock's fence, like
    /// [`tenure::Guard::install_fence`](crate::Guard::install_fence).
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

guard_methods!(Guard);

/// What the scoped methods need from a guard.
pub(super) trait Scope {
    fn still_held(&self) -> Result<(), Lost>;

    fn commits(&self) -> CommitCount;

    fn end(self) -> Released;
}

impl Scope for Guard {
    fn still_held(&self) -> Result<(), Lost> {
        self.check()
    }

    fn commits(&self) -> CommitCount {
        self.as_async().view().commits()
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
