//! Real time, which only the simulator knows.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// Microseconds since the start of the run.
pub(crate) type Micros = u64;

pub(crate) const MILLIS: Micros = 1_000;
pub(crate) const SECONDS: Micros = 1_000_000;

/// tokio's paused clock, counted from the start of the run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RealTime(Instant);

impl RealTime {
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn now(self) -> Micros {
        micros(self.0.elapsed())
    }

    pub(crate) async fn sleep(self, span: Micros) {
        self.sleep_until(self.now() + span).await;
    }

    pub(crate) async fn sleep_until(self, time: Micros) {
        sleep_until(self.0 + Duration::from_micros(time)).await;
    }
}

pub(crate) fn micros(span: Duration) -> Micros {
    Micros::try_from(span.as_micros()).unwrap_or(Micros::MAX)
}
