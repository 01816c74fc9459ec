//! The unit of time in the models, and the configuration of their clients.

use std::time::Duration;

use tenure_core::{Drift, LeaseConfig};

/// One tick of the stores' clock, in microseconds. It is one second, so that a difference in rate
/// of 1 ppm is the smallest that a machine can see.
pub(crate) const TICK: u64 = 1_000_000;

/// Returns the clients' configuration for a TTL of `ttl` ticks. `attempt_timeout` is in
/// microseconds.
///
/// The drift bound is one tick per TTL, and at most 25%. There is no other margin, so the deadline
/// of a client with the slowest permitted clock coincides with the expiry in the store. With a
/// clock that is 1 ppm slower, two clients can hold the lock at once (S1).
pub(crate) fn config(ttl: u32, attempt_timeout: u64) -> LeaseConfig {
    // A short TTL leaves less room for the grace period.
    let grace = if ttl < 5 { TICK / 4 * 3 } else { TICK };
    LeaseConfig::builder()
        .ttl(Duration::from_micros(TICK) * ttl)
        .drift(Drift::from_ppm(1_000_000 / ttl.max(4)))
        .quantum(Duration::ZERO)
        .margin(Duration::ZERO)
        .attempt_timeout(Duration::from_micros(attempt_timeout))
        .grace(Duration::from_micros(grace))
        .poll_pause(Duration::from_micros(TICK), Duration::from_micros(TICK))
        .build()
        .unwrap_or_else(|error| panic!("{error}"))
}
