//! How a session lock's holder stops before the server gives its lock away.
//!
//! A server ends a session after a *limit* of silence. The client pings each session that holds
//! locks, whatever their TTLs, and so notices the silence within a *detection* time. Both count from
//! when the last answered request was sent. For every lock of the session,
//!
//! ```text
//! detection + grace period + margin <= limit
//! ```
//!
//! A store raises the limit if it can. Otherwise the pings and the grace period are shortened.

use std::time::Duration;

use crate::timeouts;

/// The limit of a session whose locks need no higher one.
pub const DEFAULT_LIMIT: Duration = Duration::from_secs(30);

/// The highest limit that the servers accept: `i32::MAX` milliseconds, or 24 days.
const MAX_LIMIT: Duration = Duration::from_secs(2_147_483);

/// Covers late timers, and the time that killing the work takes.
const MARGIN: Duration = Duration::from_secs(4);

/// The longest grace period that a lock has by default.
const DEFAULT_GRACE: Duration = Duration::from_secs(5);

/// The longest detection time with which the default settings fit [`DEFAULT_LIMIT`].
pub const MAX_DETECTION: Duration =
    DEFAULT_LIMIT.saturating_sub(DEFAULT_GRACE).saturating_sub(MARGIN);

/// The idle time after which a connection is pinged. The client libraries notice a closed
/// connection only when they use it, and a server may close an idle one.
pub(super) const PING_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the limit, in whole seconds, for a session whose longest grace period is `grace`.
#[must_use]
pub fn limit(detection: Duration, grace: Duration) -> Duration {
    let needed = grace.saturating_add(detection + MARGIN).clamp(DEFAULT_LIMIT, MAX_LIMIT);
    Duration::from_secs(needed.as_secs() + u64::from(needed.subsec_nanos() > 0))
}

/// Returns how long the client waits, after it has reported a lock's loss, before it unlocks or
/// disconnects. A server that does not answer may still receive either, and would then free the
/// lock while the holder is stopping.
#[must_use]
pub fn linger(grace: Duration) -> Duration {
    grace.saturating_add((grace / 4).min(MARGIN))
}

/// The timing of a session that sends one request at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timing {
    pub(super) ping_interval: Duration,
    /// The timeout of a ping or a statement.
    pub(super) timeout: Duration,
    pub(super) max_grace: Option<Duration>,
}

impl Timing {
    pub(super) const DEFAULT: Self =
        Self { ping_interval: PING_INTERVAL, timeout: timeouts::DEFAULT, max_grace: None };

    /// Returns the timing under a `limit` that cannot be raised. If the defaults do not fit, all
    /// times shrink in proportion.
    pub(super) fn within(limit: Duration) -> Self {
        let needed = Self::DEFAULT.detection() + DEFAULT_GRACE + MARGIN;
        let scale = limit.div_duration_f64(needed).min(1.0);
        let [ping_interval, timeout, margin] =
            [PING_INTERVAL, timeouts::DEFAULT, MARGIN].map(|time| time.mul_f64(scale));
        let timing = Self { ping_interval, timeout, max_grace: None };
        Self { max_grace: Some(limit.saturating_sub(timing.detection() + margin)), ..timing }
    }

    /// Returns how long it can take to notice a silence: the last reply may take almost its whole
    /// timeout, and the next request then times out.
    pub(super) fn detection(self) -> Duration {
        self.timeout + self.ping_interval + self.timeout
    }
}

#[cfg(test)]
mod tests {
    use tenure_core::LeaseConfig;

    use super::*;

    #[test]
    fn only_an_explicit_grace_period_raises_the_limit() {
        let longest = LeaseConfig::builder().ttl(LeaseConfig::MAX_TTL).build().unwrap().grace();
        for detection in [MAX_DETECTION, Timing::DEFAULT.detection()] {
            assert_eq!(limit(detection, longest), DEFAULT_LIMIT);
            assert_eq!(limit(detection, Duration::MAX), MAX_LIMIT);
            for grace in [5_001, 14_001, 30_000, 86_400_000].map(Duration::from_millis) {
                assert!(detection + grace + MARGIN <= limit(detection, grace), "{grace:?}");
            }
        }
    }

    #[test]
    fn the_timing_fits_any_fixed_limit() {
        for limit in (1..100).map(Duration::from_secs) {
            let timing = Timing::within(limit);
            let grace = timing.max_grace.unwrap();
            assert!(grace > limit / 5 && timing.detection() + grace < limit, "{timing:?}");
        }
    }
}
