use std::time::Duration;

use tenure_core::{Drift, LeaseConfig};

/// One tick of the stores' clock, in microseconds: one second, so that one part per million of it is
/// the smallest difference in rate that a machine can see.
pub(crate) const TICK: u64 = 1_000_000;

/// What every client is set to, for a term of so many ticks: spans that fall on few of them.
///
/// One tick of the term for drift makes the deadline of a clock at the bound fall on the instant of
/// the store's expiry, with nothing to spare: so that one part per million more breaks S1.
///
/// With a TTL of three ticks, the drift bound is 25%. The deadline still coincides with the store's
/// expiry.
pub(crate) fn config(term: u32, attempt_timeout: u64) -> LeaseConfig {
    // A short TTL leaves less room for the grace period.
    let grace = if term < 5 { TICK / 4 * 3 } else { TICK };
    LeaseConfig::builder()
        .term(Duration::from_micros(TICK) * term)
        .drift(Drift::from_ppm(1_000_000 / term.max(4)))
        .quantum(Duration::ZERO)
        .margin(Duration::ZERO)
        .attempt_timeout(Duration::from_micros(attempt_timeout))
        .grace(Duration::from_micros(grace))
        .poll_pause(Duration::from_micros(TICK), Duration::from_micros(TICK))
        .build()
        .unwrap_or_else(|error| panic!("{error}"))
}
