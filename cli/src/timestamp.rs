//! Times of day. They appear in reports and select periods, but never time a lease.

use std::time::{Duration, SystemTime};

use jiff::{
    civil::{self, DateTime},
    fmt::temporal::{DateTimePrinter, Pieces},
    tz::Offset,
};

/// Times are counted from this in UTC, because `jiff`'s `Timestamp` ends a day before [`LAST`].
const EPOCH: DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);

/// The last second that RFC 3339 can express.
const LAST: Duration = Duration::from_secs(253_402_300_799);

const EXPECTED: &str = "write a time with its zone, as 2030-01-31T03:00:00Z or \
    2030-01-31T04:00:00+01:00, or in Unix seconds, as @1896058800";

#[expect(clippy::disallowed_methods, reason = "the time of day is meant")]
pub(crate) fn now() -> SystemTime {
    SystemTime::now()
}

/// Reads an RFC 3339 time, or Unix seconds. These need an `@` if they look like a compact date.
pub(crate) fn parse(text: &str) -> Result<SystemTime, String> {
    let text = text.trim();
    let refusal = |cause: &str| Err(format!("{cause}: {EXPECTED}"));
    // YYYYMMDD, YYYYMMDDhhmm and YYYYMMDDhhmmss.
    if matches!(text.len(), 8 | 12 | 14) && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return refusal(&format!("a number of {} digits could be a date", text.len()));
    }
    let time = match text.trim_start_matches('@').parse().map(Duration::from_secs) {
        Ok(seconds) if seconds > LAST => {
            return refusal("this is too large for Unix seconds, and may be milliseconds");
        }
        Ok(seconds) => SystemTime::UNIX_EPOCH.checked_add(seconds),
        Err(_) => with_offset(text),
    };
    time.ok_or_else(|| EXPECTED.to_owned())
}

/// Writes `2030-01-31T03:00:00Z`.
pub(crate) fn in_seconds(time: SystemTime) -> String {
    with_decimals(time, 0)
}

/// Writes `2030-01-31T03:00:00.000Z`.
pub(crate) fn in_millis(time: SystemTime) -> String {
    with_decimals(time, 3)
}

/// Writes `time`, clamped to the years 1970 to 9999. A time from the store can be anything.
fn with_decimals(time: SystemTime, decimals: u8) -> String {
    let elapsed = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let utc = EPOCH.saturating_add(elapsed.min(LAST));
    DateTimePrinter::new().precision(Some(decimals)).datetime_to_string(&utc) + "Z"
}

/// Reads an RFC 3339 time, from 1970 on.
fn with_offset(text: &str) -> Option<SystemTime> {
    let pieces = Pieces::parse(text).ok()?;
    let local = pieces.date().to_datetime(pieces.time()?);
    let offset = pieces.to_numeric_offset()?.duration_since(Offset::UTC);
    let elapsed = local.duration_since(EPOCH) - offset;
    SystemTime::UNIX_EPOCH.checked_add(elapsed.try_into().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_a_time_in_any_zone() {
        for text in [
            "1896058800",
            "@1896058800",
            "2030-01-31T03:00:00Z",
            "2030-01-31t03:00:00.000z",
            "2030-01-31T03:00Z",
            "2030-01-31T03:00:00.000Z",
            "2030-01-31T04:00:00+01:00",
            "2030-01-31 04:00:00+01:00",
            "2030-01-31 08:30:00+0530",
            "2030-01-30T22:00:00-05",
        ] {
            assert_eq!(
                parse(text).map(in_seconds).as_deref(),
                Ok("2030-01-31T03:00:00Z"),
                "{text}"
            );
        }
    }

    #[test]
    fn refuses_a_time_without_a_zone_or_in_milliseconds() {
        for text in ["2030-01-31T03:00:00", "2030-01-31", "03:00", "", "1896058800000", "1-é"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_number_that_looks_like_a_date_needs_an_at_sign() {
        for text in ["20240110", " 20240110\r", "202401100300", "20240110030000"] {
            assert!(parse(text).unwrap_err().contains("could be a date"), "{text}");
        }
        for text in ["@20240110", "@202401100300", "2024011003", "999999999", "0"] {
            let seconds = Duration::from_secs(text.trim_start_matches('@').parse().unwrap());
            assert_eq!(parse(text), Ok(SystemTime::UNIX_EPOCH + seconds), "{text}");
        }
    }

    #[test]
    fn any_time_can_be_printed() {
        let far = SystemTime::UNIX_EPOCH + Duration::from_millis(u64::MAX);
        assert_eq!(in_seconds(far), "9999-12-31T23:59:59Z");
        assert_eq!(parse("9999-12-31T23:59:59Z"), Ok(SystemTime::UNIX_EPOCH + LAST));

        let early = SystemTime::UNIX_EPOCH - Duration::from_secs(1);
        assert_eq!(in_millis(early), "1970-01-01T00:00:00.000Z");
        assert_eq!(parse("1970-01-01T00:00:00Z"), Ok(SystemTime::UNIX_EPOCH));
        assert!(parse("1969-12-31T23:59:59Z").is_err());
    }

    #[test]
    fn decimals_are_cut_and_not_rounded() {
        let time = parse("2030-01-31T02:59:59.9999Z").unwrap();
        assert_eq!(in_seconds(time), "2030-01-31T02:59:59Z");
        assert_eq!(in_millis(time), "2030-01-31T02:59:59.999Z");
    }
}
