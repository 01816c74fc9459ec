//! The state behind a lease handle: its guard, its callbacks and the cause of its end.

use std::{
    sync::{Arc, OnceLock, PoisonError, RwLock, TryLockError},
    time::Duration,
};

use tenure::{
    Due, Released,
    blocking::{Leadership, MultiGuard, Pending},
};
use tenure_support::fenced::FencedQueue;

use crate::{
    callbacks::Callbacks,
    causes::Causes,
    error::{Error, Result},
    handles::{self, Object},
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
    id: u64,
    /// `None` after the release, for calls that looked the handle up before it.
    guard: RwLock<Option<AnyGuard>>,
    /// For a scheduled job, the period that a successful run completes.
    pub(crate) due: Option<Due>,
    pub(crate) causes: Causes,
    /// The handle table also keeps these under the lease's id, so that a second release can still
    /// wait for them after the first has removed the lease.
    pub(crate) callbacks: Arc<Callbacks>,
    pub(crate) attempt_timeout: Duration,
    pub(crate) ttl: Duration,
    /// The lease's first fenced transaction creates it.
    pub(crate) fenced_queue: OnceLock<FencedQueue>,
}

impl Object for Lease {
    const NAME: &'static str = "lease";
}

impl Drop for Lease {
    fn drop(&mut self) {
        drop(handles::remove::<Callbacks>(self.id));
    }
}

impl Lease {
    /// Returns the id of a new handle for the guard.
    pub(crate) fn insert(
        guard: AnyGuard,
        due: Option<Due>,
        causes: Causes,
        attempt_timeout: Duration,
        ttl: Duration,
    ) -> u64 {
        handles::insert_with(|id| Self {
            id,
            guard: RwLock::new(Some(guard)),
            due,
            causes,
            callbacks: handles::beside(id),
            attempt_timeout,
            ttl,
            fenced_queue: OnceLock::new(),
        })
    }

    /// Invalidates the handle `id`. If a callback or another thread was first, this still waits for
    /// the callbacks, so that the caller can free their data.
    pub(crate) fn remove(id: u64) -> Result<Arc<Self>> {
        handles::remove(id).inspect_err(|_| {
            if let Ok(callbacks) = handles::get::<Callbacks>(id) {
                callbacks.close_again();
            }
        })
    }

    /// Calls `access` with the guard, or fails if the lease's release has begun. A release waits
    /// until `access` returns.
    ///
    /// This never blocks, even while a release is waiting for another call's request to a fence.
    pub(crate) fn with<T>(&self, access: impl FnOnce(&AnyGuard) -> T) -> Result<T> {
        let guard = match self.guard.try_read() {
            Ok(guard) => guard,
            Err(TryLockError::Poisoned(guard)) => guard.into_inner(),
            Err(TryLockError::WouldBlock) => return Err(released()),
        };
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
