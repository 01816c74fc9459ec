//! Lets a long waiter reserve the next grant of a lock whose store has no queue, so that it does
//! not starve (L20).
//!
//! A release wakes all waiters, and the nearest one would win every time. So each acquire tells the
//! store how long its caller has waited, and the store applies three rules:
//!
//! 1. A free lock is refused if an older waiter has reserved it.
//! 2. A refused acquire that [`reserves`](Seniority::reserves) takes or renews the reservation,
//!    unless an older waiter has it.
//! 3. The reservation ends with its waiter's grant or cancellation, or after [`Seniority::TTL`].
//!
//! A reservation only ever refuses an acquire, so exclusion does not depend on it.

use core::{num::NonZeroU64, time::Duration};

use crate::{Instant, Role, Wait, Waiting};

/// How long a caller waits before it reserves, in ms. Until then waiters race, which keeps the lock
/// busier and writes nothing.
const RESERVE_AFTER: u32 = 400;

/// One wait that respects reservations, and makes one if it gets long. It is separate from the
/// [`Lease`](crate::Lease), so that firmware without wake-ups does not link it.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reserver {
    id: NonZeroU64,
    since: Instant,
}

/// What an acquire tells the store about its waiter.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "bindings build it")]
pub struct Seniority {
    /// Identifies the wait. A nonce cannot, because each refusal replaces it. It is never 0.
    pub id: u64,
    /// How long the caller has waited. It is a duration, so clients' clocks need not agree.
    pub age_ms: u32,
    /// Whether a refusal reserves the next grant. Clear it unless the next release will wake this
    /// waiter, or the lock would stay free until its next poll.
    pub reserves: bool,
}

impl Reserver {
    /// Starts the wait of an [`Input::Acquire`](crate::Input::Acquire) for the exclusive `lock`.
    ///
    /// Returns `None` if the wait ignores reservations. That is so if it tries only once, or if
    /// releases do not wake it. It is also so for a turnstile or a semaphore's slot, because
    /// another lock already orders their waiters.
    #[must_use]
    pub fn new(
        now: Instant,
        lock: &[u8],
        waiting: Waiting,
        entropy: [u8; 16],
        wait: Wait,
    ) -> Option<Self> {
        let (_, role) = Role::split(lock);
        if waiting != Waiting::PollAndWatch || matches!(role, Role::Turnstile | Role::Slot(_)) {
            return None;
        }
        Self::with_wake_ups(now, entropy, wait)
    }

    /// Like [`new`](Self::new), for a plain lock whose releases wake the caller.
    #[must_use]
    pub fn with_wake_ups(now: Instant, entropy: [u8; 16], wait: Wait) -> Option<Self> {
        let can_wait = match wait {
            Wait::Once => false,
            Wait::Until(end) => end > now,
            Wait::Forever => true,
        };

        // The rotation keeps two equal halves from cancelling out.
        let first = u64::from_le_bytes(*entropy.first_chunk()?);
        let last = u64::from_le_bytes(*entropy.last_chunk()?);
        let id = NonZeroU64::new(first ^ last.rotate_left(1)).unwrap_or(NonZeroU64::MAX);

        can_wait.then_some(Self { id, since: now })
    }

    /// Returns what to send with an acquire at `now`.
    #[must_use]
    pub fn seniority(&self, now: Instant) -> Seniority {
        let age_ms = u32::try_from(now.since(self.since).0 / 1_000).unwrap_or(u32::MAX);
        Seniority { id: self.id.get(), age_ms, reserves: age_ms >= RESERVE_AFTER }
    }
}

impl Seniority {
    /// How long a reservation lasts after its waiter's last request: twice the default longest poll
    /// pause. A dead waiter keeps a lock idle for at most this long.
    pub const TTL: Duration = Duration::from_secs(2);

    /// Returns whether the caller has waited long enough to reserve. If not, every reservation is
    /// that of an older waiter.
    #[must_use]
    pub const fn has_waited_long(&self) -> bool {
        self.age_ms >= RESERVE_AFTER
    }

    /// Returns for how many ms a refusal reserves the lock, or 0 if it does not.
    #[must_use]
    pub const fn reservation_ms(&self) -> u64 {
        if self.reserves { Self::TTL.as_secs().saturating_mul(1_000) } else { 0 }
    }
}
