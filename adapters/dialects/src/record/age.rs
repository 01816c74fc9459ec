//! The time since a record was last written, by the clock of the service that stores it.

use core::{ops::Range, time::Duration};

use super::Service;
use crate::{http::header, json::Json};

/// The margin that is subtracted from a record's age, because one machine of a service stamped the
/// record and another one's clock gives the present time.
pub const AGE_SLACK: Duration = Duration::from_secs(60);

/// Returns the minimum age of the record in a response, in whole seconds, or zero if unknown.
pub(super) fn of(service: Service, headers: &str, body: &[u8]) -> Duration {
    let age = || {
        let body = Json::read(body)?;
        let written = match service {
            Service::Cosmos => body.get("_ts")?.number()?,
            Service::AzureTable => seconds(str::from_utf8(body.get("Timestamp")?.text()?).ok()?)?,
        };
        let age = seconds(header(headers, "date")?)?.checked_sub(written)?;
        Some(Duration::from_secs(age.try_into().ok()?))
    };
    age().unwrap_or_default().saturating_sub(AGE_SLACK)
}

/// Returns the minimum age of a record that a service wrote at `written` and returned at `now`: the
/// difference, less one minute for the service's clocks. Each is an HTTP date, or RFC 3339 in UTC.
/// The age is zero if either is malformed.
#[must_use]
pub fn age_between(written: &str, now: &str) -> Duration {
    let age = || u64::try_from(seconds(now)?.checked_sub(seconds(written)?)?).ok();
    Duration::from_secs(age().unwrap_or(0)).saturating_sub(AGE_SLACK)
}

/// Parses `Sun, 20 Dec 2026 08:00:00 GMT` or `2026-12-20T08:00:00.1234567Z` as Unix time.
#[expect(clippy::arithmetic_side_effects, reason = "no number has more than four digits")]
fn seconds(time: &str) -> Option<i64> {
    const MONTHS: [&str; 12] =
        ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
    /// What the count of days below gives for 1 January 1970.
    const UNIX_EPOCH_DAY: i64 = 719_469;

    let number = |text: &str, range: Range<usize>| text.get(range)?.parse::<i64>().ok();
    // Only an HTTP date names its month.
    let named = MONTHS.iter().zip(1..).find(|(name, _)| time.get(8..11) == Some(**name));
    let (year, month, day, clock) = match named {
        Some((_, month)) => (number(time, 12..16)?, month, number(time, 5..7)?, time.get(17..)?),
        None => (number(time, 0..4)?, number(time, 5..7)?, number(time, 8..10)?, time.get(11..)?),
    };

    // Count years from March, so that a leap day comes last. The months' lengths then repeat every
    // five months, which have 153 days.
    let (year, month) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let leap_days = year / 4 - year / 100 + year / 400;
    let days_before_month = (month * 153 + 2) / 5;
    let days = year * 365 + leap_days + days_before_month + day - UNIX_EPOCH_DAY;

    let hours = days * 24 + number(clock, 0..2)?;
    let minutes = hours * 60 + number(clock, 3..5)?;
    Some(minutes * 60 + number(clock, 6..8)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read() {
        for (time, read) in [
            ("Thu, 01 Jan 1970 00:00:00 GMT", Some(0)),
            ("Sun, 20 Dec 2026 08:00:07 GMT", Some(1_797_753_607)),
            ("2026-12-20T08:00:07.1234567Z", Some(1_797_753_607)),
            ("Thu, 29 Feb 2024 23:59:59 GMT", Some(1_709_251_199)),
            ("2024-03-01T00:00:00Z", Some(1_709_251_200)),
            ("2100-03-01T00:00:00Z", Some(4_107_542_400)),
            ("yesterday", None),
            ("", None),
        ] {
            assert_eq!(seconds(time), read, "{time}");
        }
    }

    #[test]
    fn age_is_the_reported_age_minus_a_minute() {
        let date = "date: Sun, 20 Dec 2026 08:01:40 GMT";
        // The first record is 100 s older than the response. The last column is the age in seconds.
        for (service, headers, body, age) in [
            (Service::Cosmos, date, r#"{"_ts":1797753600}"#, 40),
            (Service::AzureTable, date, r#"{"Timestamp":"2026-12-20T08:00:00.12Z"}"#, 40),
            (Service::Cosmos, date, r#"{"_ts":1797753650}"#, 0),
            (Service::Cosmos, date, r#"{"_ts":1797759999}"#, 0),
            (Service::Cosmos, date, r#"{"_ts":-9223372036854775808}"#, 0),
            (Service::Cosmos, date, "{}", 0),
            (Service::Cosmos, "", r#"{"_ts":1797753600}"#, 0),
        ] {
            assert_eq!(of(service, headers, body.as_bytes()), Duration::from_secs(age), "{body}");
        }
    }
}
