//! The timing of a wait: which failures its deadline causes, the TTL of its entries in the store, and its
//! pauses behind other callers of its process.

use core::time::Duration;

use crate::{
    Assurance, Failure, Instant, LeaseConfig, LeaseConfigBuilder, PermitLease, Waiting,
    micros::Micros,
};

/// The grace period of a waiter's entry, which protects no work.
const GRACE: Duration = Duration::from_millis(100);

const SECOND: Micros = Micros(1_000_000);

/// These are for Tenure's own drivers. `shortest` is the shortest TTL that the store grants.
impl LeaseConfig {
    /// Returns whether a request that failed at `now` only ran out of time because its wait ends at
    /// `until` (C5). A store or a quorum gives up before `respond_by`, but not before half the time.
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

    /// Returns the settings for a lock that only orders waiters. Its TTL is the shortest, in whole
    /// seconds, that fits the attempt timeout, so that a dead waiter does not keep it for long.
    #[doc(hidden)]
    #[must_use]
    pub fn for_waiter(&self, shortest: Duration) -> Self {
        if self.assurance() == Assurance::Session {
            return *self;
        }
        let shortest = shortest.max(PermitLease::QUEUE_TTL);
        let (mut best, mut low, mut high) = (*self, 0, self.term().as_secs());
        while low < high {
            let middle = low.midpoint(high);
            let ttl = SECOND.times(middle).get();
            match self.with_timing(ttl, self.attempt_timeout()) {
                Some(config) if ttl >= shortest => (best, high) = (config, middle),
                Some(_) | None => low = middle.saturating_add(1),
            }
        }
        best
    }

    /// Returns the settings with which a waiter first asks for the queue of a [`PermitLease`]: a TTL of
    /// [`PermitLease::QUEUE_TTL`], unless the caller allows for a slow store. After a failed request it
    /// uses [`for_waiter`](Self::for_waiter), because the store may be too slow for that TTL.
    #[doc(hidden)]
    #[must_use]
    pub fn for_permit_queue(&self, shortest: Duration) -> Self {
        let ttl = shortest.max(PermitLease::QUEUE_TTL);
        let is_slow = self.attempt_timeout() > Self::default().attempt_timeout();
        self.with_timing(ttl, Micros::of(ttl).divided_by(6).get())
            .filter(|_| ttl < self.term() && !is_slow)
            .unwrap_or_else(|| self.for_waiter(shortest))
    }

    /// Returns the settings with which to wait for a semaphore's slots, if they are not the permit's.
    ///
    /// A store's queue grants each slot to a dead waiter's entry, whose TTL cannot be changed. So the
    /// waiter uses short entries, releases the first that is granted, and then acquires that slot with
    /// the full TTL. Newcomers must [inspect the queue](crate::Arrival::InspectQueue), or they would get
    /// in between. The extra requests are made only if they at least halve the TTL.
    #[doc(hidden)]
    #[must_use]
    pub fn for_slot_wait(&self, shortest: Duration) -> Option<Self> {
        (self.waiting() == Waiting::Queue)
            .then(|| self.for_waiter(shortest))
            .filter(|short| short.timing().ttl <= self.timing().ttl.divided_by(2))
    }

    /// Returns how long a process leaves a lock free after passing it among its own waiters for `elapsed`,
    /// if it is time for that (L13). A waiter elsewhere that is woken needs a round trip. One that polls
    /// must happen to ask during a pause, so those are longer.
    #[doc(hidden)]
    #[must_use]
    pub fn pause_for_others(&self, elapsed: Duration) -> Option<Duration> {
        let (timing, elapsed) = (self.timing(), Micros::of(elapsed));
        let pause = if self.waiting() == Waiting::PollAndWatch {
            elapsed.divided_by(10).min(timing.poll_floor.times(5))
        } else {
            elapsed.divided_by(4)
        };
        (elapsed >= timing.poll_ceiling).then(|| pause.min(timing.poll_ceiling).get())
    }

    fn with_timing(&self, ttl: Duration, attempt_timeout: Duration) -> Option<Self> {
        let builder = LeaseConfigBuilder::from(*self).term(ttl).grace(GRACE);
        builder.attempt_timeout(attempt_timeout).build().ok()
    }
}
