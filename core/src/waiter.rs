//! Timing rules for waiters: timeouts near the wait's deadline, the TTL of queue entries, and
//! pauses that let other processes acquire a lock.

use core::time::Duration;

use crate::{
    Assurance, Failure, Instant, LeaseConfig, LeaseConfigBuilder, PermitLease, Waiting,
    micros::Micros,
};

/// The grace period of a waiter's entry, which protects no work.
const GRACE: Duration = Duration::from_millis(100);

const SECOND: Micros = Micros(1_000_000);

/// Helper methods for Tenure's own drivers. Where a method has a `shortest` parameter, it is the
/// shortest TTL that the store grants.
impl LeaseConfig {
    /// Returns whether a request timed out only because the wait's deadline, `until`, shortened its
    /// timeout (C5).
    ///
    /// A store or a quorum may give up before `respond_by`, so `NotSent` or `Unknown` counts as a
    /// timeout once half of the time from `sent` to `respond_by` has passed.
    #[doc(hidden)]
    #[must_use]
    pub fn is_cut_short(
        &self,
        failure: Failure,
        (sent, respond_by): (Instant, Instant),
        until: Instant,
        now: Instant,
    ) -> bool {
        matches!(failure, Failure::NotSent | Failure::Unknown)
            && until < sent.timer_after(self.timing().attempt_timeout)
            && now.since(sent) >= respond_by.since(sent).divided_by(2)
    }

    /// Returns the settings for a lock that only orders waiters. Its TTL is short, so that a dead
    /// waiter does not keep it for long.
    ///
    /// The TTL is the smallest whole number of seconds that leaves room for two renewal attempts
    /// with the current attempt timeout. It is never less than `shortest` or
    /// [`PermitLease::QUEUE_TTL`]. The settings are unchanged for a session lock, or if no shorter
    /// TTL qualifies.
    #[doc(hidden)]
    #[must_use]
    pub fn for_waiter(&self, shortest: Duration) -> Self {
        if self.assurance() == Assurance::Session {
            return *self;
        }
        let shortest = shortest.max(PermitLease::QUEUE_TTL);

        // A binary search over whole seconds, for the shortest TTL that makes valid settings.
        let mut best = *self;
        let mut low = 0;
        let mut high = self.ttl().as_secs();
        while low < high {
            let middle = low.midpoint(high);
            let ttl = SECOND.times(middle).get();
            match self.with_timing(ttl, self.attempt_timeout()) {
                Some(config) if ttl >= shortest => {
                    best = config;
                    high = middle;
                }
                Some(_) | None => low = middle.saturating_add(1),
            }
        }
        best
    }

    /// Returns the settings to try first when a caller that uses a [`PermitLease`] acquires the
    /// semaphore's [`Role::Queue`](crate::Role::Queue) lock.
    ///
    /// The TTL is the longer of [`PermitLease::QUEUE_TTL`] and `shortest`. It falls back to
    /// [`for_waiter`](Self::for_waiter) if that TTL is invalid or no shorter than the configured
    /// one. It also falls back if the attempt timeout is above the default, which indicates a slow
    /// store.
    ///
    /// After a failed request, switch to `for_waiter`, because the store may be too slow for this
    /// TTL.
    #[doc(hidden)]
    #[must_use]
    pub fn for_permit_queue(&self, shortest: Duration) -> Self {
        let ttl = shortest.max(PermitLease::QUEUE_TTL);
        let is_slow = self.attempt_timeout() > Self::default().attempt_timeout();
        let attempt_timeout = Micros::of(ttl).divided_by(6).get();
        match self.with_timing(ttl, attempt_timeout) {
            Some(config) if ttl < self.ttl() && !is_slow => config,
            Some(_) | None => self.for_waiter(shortest),
        }
    }

    /// Returns settings with a short TTL for queueing at a semaphore's slots, or `None` to use
    /// these ones.
    ///
    /// A dead waiter's queue entry blocks its slot for a whole TTL, and that TTL cannot be changed
    /// later. A waiter therefore queues with a short TTL. When it gets a slot, it releases it and
    /// acquires it again with the full TTL. New callers must [inspect the
    /// queue](crate::Arrival::InspectQueue), so that they do not take the slot in between.
    ///
    /// This costs extra requests, so it is used only if it at least halves the TTL.
    #[doc(hidden)]
    #[must_use]
    pub fn for_slot_wait(&self, shortest: Duration) -> Option<Self> {
        if self.waiting() != Waiting::Queue {
            return None;
        }
        let short = self.for_waiter(shortest);
        let halves_ttl = short.timing().ttl <= self.timing().ttl.divided_by(2);
        halves_ttl.then_some(short)
    }

    /// Returns how long to leave a lock free so that other processes can acquire it, or `None` if
    /// no pause is due (L13). `elapsed` is how long this process has passed the lock between its
    /// own waiters.
    ///
    /// The pause is short with [`Waiting::PollAndWatch`], where a release wakes the other
    /// processes. Every other mode gets a longer pause, so that a process that polls can find the
    /// lock free.
    #[doc(hidden)]
    #[must_use]
    pub fn pause_for_others(&self, elapsed: Duration) -> Option<Duration> {
        let timing = self.timing();
        let elapsed = Micros::of(elapsed);
        if elapsed < timing.poll_ceiling {
            return None;
        }

        let pause = if self.waiting() == Waiting::PollAndWatch {
            elapsed.divided_by(10).min(timing.poll_floor.times(5))
        } else {
            elapsed.divided_by(4)
        };
        Some(pause.min(timing.poll_ceiling).get())
    }

    /// Returns these settings with another TTL and attempt timeout, and a waiter's grace period, or
    /// `None` if they are invalid.
    fn with_timing(&self, ttl: Duration, attempt_timeout: Duration) -> Option<Self> {
        let builder = LeaseConfigBuilder::from(*self).ttl(ttl).grace(GRACE);
        builder.attempt_timeout(attempt_timeout).build().ok()
    }
}
