use core::time::Duration;

use tenure_core::LeaseConfig;

use super::DialectError;

/// Converts a TTL to the microseconds that statements take, and checks its range.
pub(crate) fn micros(term: Duration) -> Result<i64, DialectError> {
    if term > LeaseConfig::MAX_TTL {
        return Err(DialectError::TermOutOfRange);
    }
    match i64::try_from(term.as_micros()) {
        Ok(micros @ 1..) => Ok(micros),
        Ok(_) | Err(_) => Err(DialectError::TermOutOfRange),
    }
}

/// Rounds `term` down to the whole microseconds that the server was asked for.
pub(crate) const fn whole_micros(term: Duration) -> Duration {
    Duration::new(term.as_secs(), term.subsec_micros().saturating_mul(1_000))
}
