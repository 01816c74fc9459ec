//! Clocks and waits for tests in virtual time.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tenure::{Clock, Instant};

/// Tokio's paused time, plus simulated suspends, which tokio's timers do not see.
#[derive(Clone)]
pub(crate) struct VirtualClock {
    origin: tokio::time::Instant,
    /// The total time spent suspended, in microseconds.
    suspended: Arc<AtomicU64>,
}

impl VirtualClock {
    pub(crate) fn new() -> Self {
        Self { origin: tokio::time::Instant::now(), suspended: Arc::default() }
    }

    /// Moves this clock ahead by `span` without firing any timer, as a suspend of the host does.
    pub(crate) fn suspend(&self, span: Duration) {
        self.suspended.fetch_add(micros(span), Ordering::SeqCst);
    }

    pub(crate) fn elapsed(&self) -> Duration {
        Duration::from_micros(self.now().as_micros())
    }
}

impl Clock for VirtualClock {
    fn now(&self) -> Instant {
        let awake = micros(self.origin.elapsed());
        Instant::from_micros(awake + self.suspended.load(Ordering::SeqCst))
    }
}

/// A clock that injects a fault at one of its readings.
pub(crate) struct FaultyClock {
    clock: VirtualClock,
    /// How many more readings succeed before the fault.
    readings_left: AtomicU64,
    fault: fn(&VirtualClock),
}

impl FaultyClock {
    /// Creates a clock that jumps ahead by an hour after `reading` normal readings.
    pub(crate) fn suspended_at(reading: u64) -> Self {
        Self::new(reading, |clock| clock.suspend(Duration::from_secs(3_600)))
    }

    /// Creates a clock that panics after `reading` normal readings.
    pub(crate) fn panicking_at(reading: u64) -> Self {
        Self::new(reading, |_| panic!("a bug in the clock"))
    }

    fn new(reading: u64, fault: fn(&VirtualClock)) -> Self {
        Self { clock: VirtualClock::new(), readings_left: AtomicU64::new(reading), fault }
    }
}

impl Clock for FaultyClock {
    fn now(&self) -> Instant {
        if self.readings_left.fetch_sub(1, Ordering::SeqCst) == 0 {
            (self.fault)(&self.clock);
        }
        self.clock.now()
    }
}

fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap()
}

/// Returns the output of `future`. Fails the test if that takes more than a virtual hour.
pub(crate) async fn soon<F: Future>(future: F) -> F::Output {
    tokio::time::timeout(Duration::from_secs(3_600), future).await.unwrap()
}

/// Waits until `condition` is true. Fails the test if that takes more than a virtual hour.
pub(crate) async fn eventually(what: &str, condition: impl Fn() -> bool) {
    for _ in 0..3_600_000 {
        if condition() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    panic!("timed out waiting until: {what}");
}

/// Returns whether `actual` is `expected` or up to 5 ms later, because tokio's timers round up.
pub(crate) fn on_time(actual: Duration, expected: Duration) -> bool {
    (expected..expected + Duration::from_millis(5)).contains(&actual)
}
