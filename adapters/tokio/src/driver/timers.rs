//! The scheduler's timers, which also count the time that the machine was suspended.

use std::{cmp::Ordering, collections::BTreeSet, mem, num::NonZeroU64, sync::Arc, time::Duration};

use tenure_store::{Clock as _, SystemClock};
use tokio::time::Instant;

/// When a timer fires, in microseconds of its [`Timers`]' time.
pub(super) type Tick = NonZeroU64;

/// The timers of all jobs of one scheduler. They need far less memory than a tokio timer for each
/// job would.
///
/// Their time is tokio's, which tests can pause, plus the time that the machine was suspended.
pub(super) struct Timers<J> {
    entries: BTreeSet<Timer<J>>,
    /// How many timers have been set.
    count: u64,
    origin: Instant,
    suspended: Duration,
    /// The clocks at the last check for a suspend.
    last_readings: ClockReadings,
}

impl<J> Timers<J> {
    pub(super) fn new() -> Self {
        Self {
            entries: BTreeSet::new(),
            count: 0,
            origin: Instant::now(),
            suspended: Duration::ZERO,
            last_readings: ClockReadings::now(),
        }
    }

    /// Returns the tick that is `delay` from now.
    pub(super) fn after(&self, delay: Duration) -> Tick {
        let time = (self.origin.elapsed() + self.suspended).saturating_add(delay);
        Tick::MIN.saturating_add(u64::try_from(time.as_micros()).unwrap_or(u64::MAX))
    }

    pub(super) fn insert(&mut self, tick: Tick, job: &Arc<J>) {
        self.count += 1;
        self.entries.insert(Timer { tick, number: self.count, job: Arc::clone(job) });
    }

    pub(super) fn remove(&mut self, tick: Tick, job: &Arc<J>) {
        self.entries.remove(&Timer { tick, number: 0, job: Arc::clone(job) });
    }

    /// Returns the time until the first timer.
    pub(super) fn until_first(&self) -> Option<Duration> {
        let first = self.entries.first()?.tick.get();
        Some(Duration::from_micros(first.saturating_sub(self.after(Duration::ZERO).get())))
    }

    /// Removes up to `limit` timers that are due, earliest first. Simultaneous ones come in the
    /// order in which they were set, so that a simulation does not depend on addresses.
    pub(super) fn take_due(&mut self, limit: usize) -> Vec<(Tick, Arc<J>)> {
        self.detect_suspend();
        let now = self.after(Duration::ZERO);

        let mut due = Vec::new();
        while due.len() < limit && self.entries.first().is_some_and(|first| first.tick <= now) {
            due.extend(self.entries.pop_first());
        }

        due.sort_unstable_by_key(|timer| (timer.tick, timer.number));
        due.into_iter().map(|timer| (timer.tick, timer.job)).collect()
    }

    pub(super) fn jobs(&self) -> impl Iterator<Item = &Arc<J>> {
        self.entries.iter().map(|timer| &timer.job)
    }

    pub(super) fn take_all(&mut self) -> Vec<Arc<J>> {
        mem::take(&mut self.entries).into_iter().map(|timer| timer.job).collect()
    }

    /// Adds the time that the system clock has counted since the last call, and tokio's has missed.
    fn detect_suspend(&mut self) {
        /// A smaller difference between the clocks is noise.
        const THRESHOLD: Duration = Duration::from_millis(100);

        let earlier = mem::replace(&mut self.last_readings, ClockReadings::now());
        let awake = self.last_readings.after.saturating_duration_since(earlier.before);
        let elapsed = self.last_readings.system.saturating_since(earlier.system);
        let missed = elapsed.saturating_sub(awake);
        if missed > THRESHOLD {
            self.suspended += missed;
        }
    }
}

/// A reading of the system clock, which counts a suspend. It is taken between two readings of the
/// standard monotonic clock, which tokio's timers use and which does not count one.
///
/// `before` and `after` keep running when a test pauses tokio's time, and they enclose any delay
/// between the readings. So a thread that merely waits for the processor never looks suspended, and
/// simulations stay repeatable.
struct ClockReadings {
    before: std::time::Instant,
    system: tenure_core::Instant,
    after: std::time::Instant,
}

impl ClockReadings {
    #[expect(clippy::disallowed_methods, reason = "a suspend shows as the time that it misses")]
    fn now() -> Self {
        let before = std::time::Instant::now();
        let system = SystemClock::default().now();
        let after = std::time::Instant::now();
        Self { before, system, after }
    }
}

struct Timer<J> {
    tick: Tick,
    /// Its position among all timers that were set. It is no part of the timer's identity.
    number: u64,
    job: Arc<J>,
}

/// By time, and then by the job's address, which tells simultaneous timers apart.
impl<J> Ord for Timer<J> {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.tick, Arc::as_ptr(&self.job)).cmp(&(other.tick, Arc::as_ptr(&other.job)))
    }
}

impl<J> PartialOrd for Timer<J> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<J> PartialEq for Timer<J> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl<J> Eq for Timer<J> {}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn due_timers_come_in_order_and_in_bounded_numbers() {
        let mut timers = Timers::new();
        let jobs = [30, 10, 20, 10, 9_000].map(Arc::new);
        for job in &jobs {
            timers.insert(timers.after(SECOND * **job), job);
        }
        timers.remove(timers.after(SECOND * 20), &jobs[2]);
        tokio::time::advance(SECOND * 30).await;
        let mut take = || timers.take_due(2).iter().map(|(_, job)| **job).collect::<Vec<_>>();
        assert_eq!([take(), take(), take()], [vec![10, 10], vec![30], vec![]]);
    }

    #[tokio::test(start_paused = true)]
    async fn time_that_only_the_system_clock_saw_counts() {
        let mut timers = Timers::new();
        timers.insert(timers.after(Duration::from_millis(120)), &Arc::new(()));
        std::thread::sleep(Duration::from_millis(150));
        // As if the other clock had stood still during the sleep.
        timers.last_readings.before += Duration::from_secs(3_600);
        assert_eq!(timers.take_due(1).len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_thread_does_not_advance_paused_time() {
        let mut timers = Timers::new();
        timers.insert(timers.after(Duration::from_millis(120)), &Arc::new(()));
        std::thread::sleep(Duration::from_millis(150));
        assert!(timers.take_due(1).is_empty());
    }
}
