//! Which configurations a machine accepts: just those that leave room for what it promises.

use std::time::Duration;

use tenure_core::{Assurance, ConfigError, Drift, LeaseConfig, LeaseConfigBuilder, Waiting};

use crate::{
    clock::{Micros, SECONDS},
    scenario::Deductions,
    violation::{Violation, require},
};

/// The longest term by which pauses after a failure are reckoned.
pub(crate) const MAX_BACKOFF_TTL: Micros = 48 * SECONDS;

/// Builds it, and others like it that are at the very bounds and beyond them.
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
    // D7: two attempts and the pause between them, from a third of the term to the warning.
    let usable = deductions.usable(Duration::from_micros(ttl));
    let room = usable.saturating_sub(ttl / 3 + ttl.min(MAX_BACKOFF_TTL) / 64 + grace);
    fits(builder.attempt_timeout(Duration::from_micros(room / 2)))?;
    let beyond = builder.attempt_timeout(Duration::from_micros(room / 2 + 1)).build();
    require(matches!(beyond, Err(ConfigError::NoRoomToRenew { .. })), "D7", || {
        format!("an attempt longer than half of {room} leaves room for no second one: {beyond:?}")
    })?;
    let (short, long) = (LeaseConfig::MIN_TERM, LeaseConfig::MAX_TERM);
    let tick = Duration::from_micros(1);
    let refused = [
        ("S24", builder.ttl(short.saturating_sub(tick))),
        ("S24", builder.ttl(long.saturating_add(tick))),
        ("S24", builder.drift(Drift::from_ppm(1_000_000))),
        ("C3", builder.attempt_timeout(Duration::ZERO)),
        ("L6", builder.poll_pause(Duration::ZERO, Duration::from_secs(1))),
        ("L6", builder.poll_pause(Duration::from_secs(2), Duration::from_secs(1))),
        // A term counts from the send, and the answer to a blocking request comes late.
        ("D1", builder.waiting(Waiting::Block).assurance(Assurance::Term)),
    ];
    for (invariant, builder) in refused {
        let built = builder.build();
        let what = || format!("a configuration beyond its bounds was accepted: {builder:?}");
        // Not for want of room alone, which a term or a drift without bounds leaves none of.
        let rejected_as_invalid = !matches!(built, Ok(_) | Err(ConfigError::NoRoomToRenew { .. }));
        require(rejected_as_invalid, invariant, what)?;
    }
    Ok(config)
}
