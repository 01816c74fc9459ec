use std::{cmp::Ordering, collections::BTreeSet, mem, num::NonZeroU64, sync::Arc, time::Duration};

use tenure_store::{Clock as _, SystemClock};
use tokio::time::Instant;

/// When a timer fires, in microseconds of its [`Timers`]' time.
pub(super) type Tick = NonZeroU64;

/// The timers of all jobs of one scheduler. They cost far less memory than one of tokio's each.
///
/// Their time is tokio's, which tests can pause, plus the time that the machine was suspended.
pub(super) struct Timers<J> {
    entries: BTreeSet<Timer<J>>,
    /// How many timers have been set.
    count: u64,
    origin: Instant,
    suspended: Duration,
    /// tokio's time and the system's, when they were last compared.
    compared: (Instant, tenure_core::Instant),
}

impl<J> Timers<J> {
    pub(super) fn new() -> Self {
        let origin = Instant::now();
        let compared = (origin, SystemClock::default().now());
        Self { entries: BTreeSet::new(), count: 0, origin, suspended: Duration::ZERO, compared }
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

    /// Removes up to `limit` timers that are due, earliest first. Simultaneous ones come in the order
    /// in which they were set, so that a simulation does not depend on addresses.
    pub(super) fn take_due(&mut self, limit: usize) -> Vec<(Tick, Arc<J>)> {
        self.detect_suspend();
        let now = self.after(Duration::ZERO);
        let mut next = || {
            self.entries.first().filter(|first| first.tick <= now)?;
            self.entries.pop_first()
        };
        let mut due: Vec<_> = (0..limit).map_while(|_| next()).collect();
        due.sort_unstable_by_key(|timer| (timer.tick, timer.number));
        due.into_iter().map(|timer| (timer.tick, timer.job)).collect()
    }

    pub(super) fn jobs(&self) -> impl Iterator<Item = &Arc<J>> {
        self.entries.iter().map(|timer| &timer.job)
    }

    pub(super) fn take_all(&mut self) -> Vec<Arc<J>> {
        mem::take(&mut self.entries).into_iter().map(|timer| timer.job).collect()
    }

    fn detect_suspend(&mut self) {
        /// Smaller differences are noise from reading two clocks one after the other.
        const THRESHOLD: Duration = Duration::from_millis(100);
        let now = (Instant::now(), SystemClock::default().now());
        let awake = now.0.saturating_duration_since(self.compared.0);
        let missed = now.1.saturating_since(self.compared.1).saturating_sub(awake);
        self.compared = now;
        if missed > THRESHOLD {
            self.suspended += missed;
        }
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

    /// With paused time, a real sleep looks exactly like a suspend.
    #[tokio::test(start_paused = true)]
    async fn time_that_only_the_system_clock_saw_counts() {
        let mut timers = Timers::new();
        timers.insert(timers.after(Duration::from_millis(120)), &Arc::new(()));
        std::thread::sleep(Duration::from_millis(150));
        assert_eq!(timers.take_due(1).len(), 1);
    }
}
