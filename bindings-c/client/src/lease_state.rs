//! What a lease handle refers to.

use std::{
    sync::{PoisonError, RwLock},
    time::Duration,
};

use tenure::{
    Due, Released,
    blocking::{Leadership, MultiGuard, Pending},
};

use crate::{
    callbacks::Callbacks,
    causes::Causes,
    error::{Error, Result},
    handles::Object,
    status::tenure_client_status::TENURE_CLIENT_INVALID_HANDLE,
};

pub(crate) enum AnyGuard {
    Locks(MultiGuard),
    Leader(Leadership),
}

/// Evaluates `$body` for either kind of guard, whose methods have the same names.
macro_rules! either {
    ($any:expr, $guard:ident => $body:expr) => {
        match $any {
            $crate::lease_state::AnyGuard::Locks($guard) => $body,
            $crate::lease_state::AnyGuard::Leader($guard) => $body,
        }
    };
}
pub(crate) use either;

pub(crate) struct Lease {
    /// `None` after the release, for calls that looked the handle up before it.
    guard: RwLock<Option<AnyGuard>>,
    pub(crate) due: Option<Due>,
    pub(crate) causes: Causes,
    pub(crate) callbacks: Callbacks,
    pub(crate) attempt_timeout: Duration,
}

impl Object for Lease {
    const NAME: &'static str = "lease";
}

impl Lease {
    pub(crate) fn new(
        guard: AnyGuard,
        due: Option<Due>,
        causes: Causes,
        attempt_timeout: Duration,
    ) -> Self {
        Self {
            guard: RwLock::new(Some(guard)),
            due,
            causes,
            callbacks: Callbacks::default(),
            attempt_timeout,
        }
    }

    /// Calls `access`, unless the lease has been released. A release waits for it.
    pub(crate) fn with<T>(&self, access: impl FnOnce(&AnyGuard) -> T) -> Result<T> {
        let guard = self.guard.read().unwrap_or_else(PoisonError::into_inner);
        guard.as_ref().map(access).ok_or_else(released)
    }

    pub(crate) fn check(&self) -> Result {
        let held = self.with(|any| either!(any, guard => guard.check()))?;
        held.map_err(|lost| self.causes.lost(lost.reason))
    }

    /// Ends the lease and its callbacks. Returns whether it was held until now, and the release.
    pub(crate) fn begin_release(&self) -> Result<(Result, Pending<'static, Released>)> {
        let guard = self.take()?;
        let held = either!(&guard, guard => guard.check());
        let release = match guard {
            AnyGuard::Locks(guard) => guard.begin_release(),
            AnyGuard::Leader(leadership) => leadership.begin_resign(),
        };
        self.callbacks.close();
        Ok((held.map_err(|lost| self.causes.lost(lost.reason)), release))
    }

    /// Takes the guard out, for its release.
    pub(crate) fn take(&self) -> Result<AnyGuard> {
        self.guard.write().unwrap_or_else(PoisonError::into_inner).take().ok_or_else(released)
    }
}

pub(crate) fn released() -> Error {
    Error::new(TENURE_CLIENT_INVALID_HANDLE, "the lease was released by another thread")
}
