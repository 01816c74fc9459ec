//! The model's constants, and a deadline formula that shares no code with the core's.

use std::time::Duration;

use tenure_core::Instant;

/// What the machine was configured with. Pass the numbers that went into the builder, not those
/// that it returns, so that the monitor also finds a mistake in the builder.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "a test must give every number")]
pub struct Settings {
    /// The requested TTL.
    pub ttl: Duration,
    /// The grace period.
    pub grace: Duration,
    /// The drift bound, in parts per million.
    pub drift_ppm: u32,
    /// The resolution of the store's clock (the quantum), plus the safety margin.
    pub margin: Duration,
}

impl Settings {
    /// Returns the deadline of a TTL that counts from `start`, less drift and margin (D1).
    pub(crate) fn deadline(&self, start: Instant, ttl: Duration) -> Instant {
        let drift = (ttl.as_micros() * u128::from(self.drift_ppm)).div_ceil(1_000_000);
        let usable = ttl.as_micros().saturating_sub(drift + self.margin.as_nanos().div_ceil(1_000));
        let deadline = u128::from(start.as_micros()) + usable;
        Instant::from_micros(deadline.try_into().unwrap_or(u64::MAX))
    }

    /// Returns when the grace period before `deadline` begins.
    pub(crate) fn grace_start(&self, deadline: Instant) -> Instant {
        let grace = self.grace.as_nanos().div_ceil(1_000).try_into().unwrap_or(u64::MAX);
        Instant::from_micros(deadline.as_micros().saturating_sub(grace))
    }
}
