//! Why a store with reservations has refused an acquire, and the two rules that follow from that.
//!
//! 1. A wait with a timeout, all of whose refusals were of a free lock, ends with a *last try*: one
//!    acquire that ignores reservations (L23). See [`Refusals`].
//! 2. The waiter that has reserved a lock behind a foreign holder polls often (L24). See
//!    [`Refusal::Foreign`].

#[cfg(target_has_atomic = "ptr")]
use core::sync::atomic::{AtomicUsize, Ordering};
use core::time::Duration;

/// The cause of a [`Reply::Busy`](crate::Reply::Busy).
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must handle every cause")]
pub enum Refusal {
    /// The lock is held, or the store does not say.
    #[default]
    Held,
    /// The lock is free, but another waiter has reserved it.
    Reserved,
    /// Another library's client holds the lock, and this waiter has reserved the next grant.
    ///
    /// That client's release wakes nobody, and Tenure's other waiters all yield to this one. So it
    /// calls [`Lease::poll_soon`](crate::Lease::poll_soon), if [`FastPollers`] admits it.
    Foreign,
}

/// The refusals of one lock, by the time `T` of their requests. A single wait needs no times, and
/// uses `()`.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
pub struct Refusals<T = ()> {
    held_at: Option<T>,
    reserved_at: Option<T>,
}

/// Limits how many waits of a process poll often, so that many locks cannot flood the server.
#[cfg(target_has_atomic = "ptr")]
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct FastPollers(AtomicUsize);

/// A wait's place among the [`FastPollers`]. Dropping it frees the place.
#[cfg(target_has_atomic = "ptr")]
#[doc(hidden)]
#[derive(Debug)]
pub struct FastPoller<'a>(&'a FastPollers);

impl Refusal {
    /// How long a last try waits for its reply, and so by how much it can prolong a wait.
    pub const LAST_TRY_TIMEOUT: Duration = Duration::from_secs(1);

    /// How many waits of a process may poll often at the same time.
    pub const MAX_FAST_POLLERS: usize = 16;
}

impl<T: Copy + Ord> Refusals<T> {
    /// Records the refusal of a request that was sent `at` that time.
    pub fn record(&mut self, at: T, refusal: Refusal) {
        let latest = match refusal {
            Refusal::Reserved => &mut self.reserved_at,
            Refusal::Held | Refusal::Foreign => &mut self.held_at,
        };
        *latest = (*latest).max(Some(at));
    }

    /// Returns whether a wait that began at `since`, and has timed out as busy, makes a last try.
    ///
    /// The waiter that reserved the lock has then left it free for a whole wait, so it is probably
    /// dead. Looking only at the last refusal would let callers with short timeouts take the lock
    /// while a live waiter's request is on its way, and starve that waiter.
    #[must_use]
    pub fn call_for_last_try(&self, since: T) -> bool {
        self.reserved_at >= Some(since) && self.held_at < Some(since)
    }
}

#[cfg(target_has_atomic = "ptr")]
impl FastPollers {
    /// Creates the limit, with every place free.
    #[must_use]
    pub const fn new() -> Self {
        Self(AtomicUsize::new(0))
    }

    /// Returns the place of a wait after its `refusal`, if it is to poll often. It keeps the
    /// `place` that it had for as long as it needs one.
    pub fn admit<'a>(
        &'a self,
        place: Option<FastPoller<'a>>,
        refusal: Refusal,
    ) -> Option<FastPoller<'a>> {
        if refusal != Refusal::Foreign {
            return None;
        }
        if place.is_some() {
            return place;
        }

        let one_more =
            |count: usize| count.checked_add(1).filter(|it| *it <= Refusal::MAX_FAST_POLLERS);
        self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more).ok()?;
        Some(FastPoller(self))
    }
}

#[cfg(target_has_atomic = "ptr")]
impl Drop for FastPoller<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}
