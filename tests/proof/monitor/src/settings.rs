//! The model's constants, and a deadline formula that shares no code with the core's.

use std::time::Duration;

use tenure_core::{Drift, Instant};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    pub(crate) nodes: usize,
    pub(crate) ttl: Duration,
    pub(crate) drift: Drift,
    /// The configured quantum plus the configured margin.
    pub(crate) margin: Duration,
}

impl Settings {
    /// Returns `start + usable` (D1).
    pub(crate) fn deadline(&self, start: Instant, ttl: Duration) -> Instant {
        let drift = (ttl.as_micros() * u128::from(self.drift.ppm())).div_ceil(1_000_000);
        let usable = ttl.as_micros().saturating_sub(drift + self.margin.as_nanos().div_ceil(1_000));
        let deadline = u128::from(start.as_micros()) + usable;
        Instant::from_micros(deadline.try_into().unwrap_or(u64::MAX))
    }
}
