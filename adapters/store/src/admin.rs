use std::time::Duration;

use tenure_core::{Nonce, Token};

use crate::{AdminFuture, DefaultRecords, HolderInfo, JobAttempts, LockName, LockStatus};

/// What operators need from a store: who holds a lock, which locks are held, and a way to free one.
///
/// A store that lacks one of these returns
/// [`StoreError::unsupported`](crate::StoreError::unsupported), with the reason and what to do
/// instead.
pub trait Admin: Send + Sync {
    /// Records who holds the grant with this nonce and token, which may be exclusive or shared.
    ///
    /// The record changes nothing for clients that do not know about it. It is reported only while
    /// the grant lasts, and the records of one lock do not pile up.
    fn record_holder<'a>(
        &'a self,
        lock: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()>;

    /// Returns the holders of `lock`, with what they recorded.
    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus>;

    /// Returns one page of the held locks whose names start with `prefix`, in no particular order.
    /// `cursor` is `None` for the first page, and then the previous page's [`Page::next`].
    ///
    /// The work and the memory for one page are bounded. A lock that is held during the whole
    /// listing appears at least once.
    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page>;

    /// Frees the grant of `lock` that has this token, and no other, in one atomic step. It keeps the
    /// token counter and wakes waiters. It never deletes what no lock client wrote.
    ///
    /// This is an exception to the time guarantee: the holder relies on its lease until its next
    /// renewal fails. Fences still reject it once a later holder has installed its token.
    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome>;

    /// Returns where long leases record their holders by default, if they do so in this store.
    #[doc(hidden)]
    fn default_records(&self) -> Option<&dyn DefaultRecords> {
        None
    }

    /// Returns where scheduled jobs keep their last attempts, if they do so in this store.
    #[doc(hidden)]
    fn job_attempts(&self) -> Option<&dyn JobAttempts> {
        None
    }
}

/// One page of [`Admin::list`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Page {
    /// The held locks. It can be empty although more pages follow.
    pub locks: Vec<LockStatus>,
    /// The cursor of the next page, or `None` after the last.
    pub next: Option<Vec<u8>>,
}

impl Page {
    /// Creates a page.
    #[must_use]
    pub const fn new(locks: Vec<LockStatus>, next: Option<Vec<u8>>) -> Self {
        Self { locks, next }
    }
}

/// The result of [`Admin::break_lock`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use]
pub enum BreakOutcome {
    /// The grant was freed.
    Freed {
        /// The longest time for which its holder may still rely on the lease, if the store knows.
        remaining: Option<Duration>,
    },
    /// No current grant has this token, and nothing was changed.
    NotHeld,
}
