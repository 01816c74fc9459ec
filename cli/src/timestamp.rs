//! Times of day. They appear in reports and select periods, but never time a lease.

use std::time::{Duration, SystemTime};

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
    let text = text.trim().to_ascii_uppercase();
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
        Err(_) => with_zone(&text),
    };
    time.ok_or_else(|| EXPECTED.to_owned())
}

/// Writes `2030-01-31T03:00:00Z`.
pub(crate) fn in_seconds(time: SystemTime) -> String {
    humantime::format_rfc3339_seconds(printable(time)).to_string()
}

/// Writes `2030-01-31T03:00:00.000Z`.
pub(crate) fn in_millis(time: SystemTime) -> String {
    humantime::format_rfc3339_millis(printable(time)).to_string()
}

/// Clamps `time` to the range that can be formatted without a panic. A time from the store can be
/// anything.
fn printable(time: SystemTime) -> SystemTime {
    time.clamp(SystemTime::UNIX_EPOCH, SystemTime::UNIX_EPOCH + LAST)
}

/// Reads an RFC 3339 time whose zone is `Z`, `UTC` or an offset.
fn with_zone(text: &str) -> Option<SystemTime> {
    let as_utc = |local: &str| {
        let local = local.trim_end();
        let seconds = if local.len() == "2030-01-31T03:00".len() { ":00" } else { "" };
        humantime::parse_rfc3339_weak(&format!("{local}{seconds}")).ok()
    };
    if let Some(local) = text.strip_suffix('Z').or_else(|| text.strip_suffix("UTC")) {
        return as_utc(local);
    }

    let (local, zone) = text.split_at(text.rfind(['+', '-'])?);
    let digits = zone.get(1..)?.replace(':', "");
    let (hours, minutes) = digits.split_at_checked(2)?;
    let hours: u64 = hours.parse().ok().filter(|&hours| hours < 24)?;
    let minutes: u64 = if minutes.is_empty() { 0 } else { minutes.parse().ok()? };
    if minutes >= 60 {
        return None;
    }
    let offset = Duration::from_secs(hours * 3600 + minutes * 60);
    let local = as_utc(local)?;
    if zone.starts_with('+') { local.checked_sub(offset) } else { local.checked_add(offset) }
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
            "2030-01-31 03:00:00 UTC",
            "2030-01-31 04:00:00+01:00",
            "2030-01-31 08:30:00 +0530",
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
    }
}
