//! Checks that the configuration builder accepts values at its limits and rejects values beyond
//! them.

use std::time::Duration;

use tenure_core::{Assurance, ConfigError, Drift, LeaseConfig, LeaseConfigBuilder, Waiting};

use crate::{
    clock::{Micros, SECONDS},
    scenario::Deductions,
    violation::{Violation, require},
};

/// Retry pauses grow with the TTL only up to this TTL.
pub(crate) const MAX_BACKOFF_TTL: Micros = 48 * SECONDS;

/// Builds the configuration, and checks variants of it at and beyond each limit.
pub(crate) fn build(
    builder: LeaseConfigBuilder,
    ttl: Micros,
    grace: Micros,
    deductions: Deductions,
) -> Result<LeaseConfig, Violation> {
    let fits = |builder: LeaseConfigBuilder| {
        builder.build().map_err(|error| Violation { invariant: "D7", why: error.to_string() })
    };
    let config = fits(builder)?;

    // Two renewal attempts and one pause must fit between a third of the TTL and the grace period
    // (D7). `room` is what remains for the attempts, so each may take exactly half of it.
    let usable = deductions.usable(Duration::from_micros(ttl));
    let room = usable.saturating_sub(ttl / 3 + ttl.min(MAX_BACKOFF_TTL) / 64 + grace);
    fits(builder.attempt_timeout(Duration::from_micros(room / 2)))?;
    let beyond = builder.attempt_timeout(Duration::from_micros(room / 2 + 1)).build();
    require(matches!(beyond, Err(ConfigError::NoRoomToRenew { .. })), "D7", || {
        format!("an attempt longer than half of {room} must be rejected: {beyond:?}")
    })?;

    // Each of these settings is out of range, and is paired with the invariant that it would break.
    let tick = Duration::from_micros(1);
    let refused = [
        ("S24", builder.ttl(LeaseConfig::MIN_TTL.saturating_sub(tick))),
        ("S24", builder.ttl(LeaseConfig::MAX_TTL.saturating_add(tick))),
        ("S24", builder.drift(Drift::from_ppm(1_000_000))),
        ("C3", builder.attempt_timeout(Duration::ZERO)),
        ("L6", builder.poll_pause(Duration::ZERO, Duration::from_secs(1))),
        ("L6", builder.poll_pause(Duration::from_secs(2), Duration::from_secs(1))),
        // A TTL counts from the send, so it may be used up when a blocking request returns.
        ("D1", builder.waiting(Waiting::Block).assurance(Assurance::Term)),
    ];
    for (invariant, builder) in refused {
        let built = builder.build();
        let what = || format!("a configuration beyond its bounds was accepted: {builder:?}");
        // `NoRoomToRenew` does not count, because it would hide a missing range check.
        let rejected_as_invalid = !matches!(built, Ok(_) | Err(ConfigError::NoRoomToRenew { .. }));
        require(rejected_as_invalid, invariant, what)?;
    }
    Ok(config)
}
