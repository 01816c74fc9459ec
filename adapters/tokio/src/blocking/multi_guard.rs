#[cfg(unix)]
use std::os::fd::OwnedFd;
use std::{fmt, ops::Deref, pin::pin, time::Duration};

use tenure_core::{Basis, LossReason, ReadToken, Token};
use tenure_store::{FenceError, Holder, LockName};
use tenure_support::fenced::CommitCount;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::{
    guard::{Guard, Scope},
    guard_methods::{call_after, guard_methods},
    pending::{self, Pending, or_panic},
};
use crate::{
    error::Lost,
    process::thread,
    sharing::{self, Holding, Named},
    status::{Released, Status, Stopping},
};

/// Leases that are valid only together: the blocking form of
/// [`tenure::MultiGuard`](crate::MultiGuard).
///
/// Its methods are those of [`Guard`], for the earliest deadline, the worst status and the first
/// loss. A release frees all leases at once. Every other blocking guard converts into this type.
#[must_use = "a guard that is dropped at once releases its leases"]
pub struct MultiGuard {
    /// `None` only while the guard is being released.
    inner: Option<sharing::MultiGuard>,
}

impl MultiGuard {
    pub(super) const fn new(inner: sharing::MultiGuard) -> Self {
        Self { inner: Some(inner) }
    }

    /// Returns what is held for each member, in the order in which the members were given.
    #[must_use]
    pub fn holdings(&self) -> &[Holding] {
        self.as_async().holdings()
    }

    /// Returns what is held for one member, given as its lock or its name.
    #[must_use]
    pub fn get(&self, member: impl Named) -> Option<&Holding> {
        self.as_async().get(member)
    }

    /// Returns the fencing token of one member.
    ///
    /// # Panics
    ///
    /// Panics if there is no such member, or if it is a reader. [`get`](Self::get) does not panic.
    #[must_use]
    #[track_caller]
    pub fn token(&self, member: impl Named) -> Token {
        self.as_async().token(member)
    }

    /// Reads the clock and returns the validity that ends first, or `None` once a lease is lost.
    #[must_use]
    pub fn held(&self) -> Option<Basis> {
        self.as_async().held()
    }

    /// Installs every member's tokens, like
    /// [`tenure::MultiGuard::install_fence`](crate::MultiGuard::install_fence).
    ///
    /// # Errors
    ///
    /// The same as the async method.
    pub fn install_fence(&self) -> Result<(), FenceError> {
        let _timers = thread::runtime().map(Handle::enter)?;
        pending::wait(self.as_async().install_fence())?
    }

    /// Checks every member's fences, like
    /// [`tenure::MultiGuard::check_fence`](crate::MultiGuard::check_fence).
    ///
    /// # Errors
    ///
    /// The same as the async method.
    pub fn check_fence(&self) -> Result<(), FenceError> {
        let _timers = thread::runtime().map(Handle::enter)?;
        pending::wait(self.as_async().check_fence())?
    }

    /// Duplicates the descriptors of the lock files that are held, like
    /// [`tenure::MultiGuard::lock_descriptors`](crate::MultiGuard::lock_descriptors).
    ///
    /// # Errors
    ///
    /// The same as that method.
    #[cfg(unix)]
    pub fn lock_descriptors(&self) -> Result<Vec<OwnedFd>, tenure_store::StoreError> {
        self.as_async().lock_descriptors()
    }

    /// Returns the same leases for async code, on any executor.
    #[must_use = "the guard is only borrowed"]
    pub fn as_async(&self) -> &sharing::MultiGuard {
        self.inner.as_ref().unwrap_or_else(|| unreachable!("only `self` methods take the leases"))
    }

    /// Converts the guard for async code. Dropping the result does not wait for the release.
    pub fn into_async(mut self) -> sharing::MultiGuard {
        self.inner.take().unwrap_or_else(|| unreachable!("only `self` methods take the leases"))
    }
}

guard_methods!(MultiGuard);

impl Drop for MultiGuard {
    fn drop(&mut self) {
        if let Some(guard) = self.inner.take() {
            let timeout = guard.view().attempt_timeout();
            // If this cannot wait or times out, the release goes on in the background.
            drop(pending::wait_timeout(pin!(guard.clean_up()), timeout));
        }
    }
}

/// For the guard of a [`Request`](crate::Request), whose acquire a thread waits for as a
/// [`Pending`].
impl From<sharing::MultiGuard> for MultiGuard {
    fn from(guard: sharing::MultiGuard) -> Self {
        Self::new(guard)
    }
}

impl From<Guard> for MultiGuard {
    fn from(guard: Guard) -> Self {
        Self::new(guard.into_async().into())
    }
}

impl AsRef<Self> for MultiGuard {
    fn as_ref(&self) -> &Self {
        self
    }
}

impl<G: AsRef<MultiGuard> + Into<MultiGuard>> Scope for G {
    fn still_held(&self) -> Result<(), Lost> {
        self.as_ref().check()
    }

    fn commits(&self) -> CommitCount {
        self.as_ref().as_async().view().commits()
    }

    fn end(self) -> Released {
        self.into().release()
    }
}

impl fmt::Debug for MultiGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_async().fmt(f)
    }
}

/// A shared hold on a [`RwLock`](super::RwLock): the blocking form of
/// [`tenure::ReadGuard`](crate::ReadGuard). It has the methods of [`MultiGuard`].
#[derive(Debug)]
#[must_use = "a guard that is dropped at once releases the lease"]
pub struct ReadGuard {
    guard: MultiGuard,
    token: ReadToken,
}

impl ReadGuard {
    pub(super) fn new(inner: sharing::ReadGuard) -> Self {
        Self { token: inner.token(), guard: MultiGuard::new(inner.into()) }
    }

    /// Returns [this reader's own token](crate::ReadGuard::token).
    #[must_use]
    pub const fn token(&self) -> ReadToken {
        self.token
    }
}

/// One permit of a [`Semaphore`](super::Semaphore): the blocking form of
/// [`tenure::Permit`](crate::Permit). It has the methods of [`MultiGuard`].
#[derive(Debug)]
#[must_use = "a permit that is dropped at once is released"]
pub struct Permit {
    guard: MultiGuard,
    slot: u32,
    slot_name: LockName,
    token: Token,
}

impl Permit {
    pub(super) fn new(inner: sharing::Permit) -> Self {
        let slot = inner.slot();
        let slot_name = inner.lock_name().clone();
        let token = inner.token();
        Self { guard: MultiGuard::new(inner.into()), slot, slot_name, token }
    }

    /// Returns [the permit's slot](crate::Permit::slot).
    #[must_use]
    pub const fn slot(&self) -> u32 {
        self.slot
    }

    /// Returns [the slot's fencing token](crate::Permit::token).
    #[must_use]
    pub const fn token(&self) -> Token {
        self.token
    }

    /// Returns [the token against exclusive holders](crate::Permit::read_token).
    #[must_use]
    pub fn read_token(&self) -> Option<ReadToken> {
        self.guard.holdings()[0].read_token()
    }
}

/// The holder of the slot, whose fence is named `NAME~slot~K`.
impl Holder for Permit {
    fn lock_name(&self) -> &LockName {
        &self.slot_name
    }

    fn token(&self) -> Token {
        self.token
    }
}

/// Implements what the guards with one member have in common.
macro_rules! one_member {
    ($guard:ident) => {
        impl $guard {
            /// Returns the name that is held.
            #[must_use]
            pub fn name(&self) -> &LockName {
                self.guard.holdings()[0].name()
            }

            /// Ends the hold, and waits for the store like [`Guard::release`].
            pub fn release(self) -> Released {
                self.guard.release()
            }

            /// Ends the hold without waiting, like [`Guard::begin_release`].
            pub fn begin_release(self) -> Pending<'static, Released> {
                self.guard.begin_release()
            }
        }

        impl Deref for $guard {
            type Target = MultiGuard;

            fn deref(&self) -> &MultiGuard {
                &self.guard
            }
        }

        impl AsRef<MultiGuard> for $guard {
            fn as_ref(&self) -> &MultiGuard {
                &self.guard
            }
        }

        impl From<$guard> for MultiGuard {
            fn from(guard: $guard) -> Self {
                guard.guard
            }
        }
    };
}

one_member!(ReadGuard);
one_member!(Permit);
