//! Durations, as people type and read them.

use std::time::Duration;

use jiff::{
    Span, SpanRelativeTo,
    fmt::friendly::{Spacing, SpanPrinter},
};

/// The average month of 30.44 days.
pub(crate) const MONTH: Duration = Duration::from_secs(2_630_016);
/// The average year of 365.25 days.
const YEAR: Duration = Duration::from_secs(31_557_600);

const EXPECTED: &str = "write a duration as 30s, 500ms, 1m30s or 2h, or as a number of seconds";
const CALENDAR: &str = "months and years have no fixed length, so run a monthly or yearly job with \
    --schedule, as in --schedule '0 3 1 * *'";
const DECIMALS: &str = "only the last unit may have decimals, and only if it is hours or less";
const TOO_LONG: &str = "this duration is too long, or has too many decimals";
/// `jiff` reports a syntax error for more decimals than this, and for a number that overflows.
const MAX_DIGITS: usize = 9;

/// Like [`parse_or_zero`], but refuses zero.
pub(crate) fn parse(text: &str) -> Result<Duration, String> {
    let duration = parse_or_zero(text)?;
    if duration.is_zero() {
        return Err("it must be longer than zero".to_owned());
    }
    Ok(duration)
}

/// Like [`parse`], but refuses months and years, whose average lengths follow no calendar.
pub(crate) fn parse_period(text: &str) -> Result<Duration, String> {
    let lower = text.to_ascii_lowercase();
    let mut units = lower.split(|c: char| !c.is_ascii_alphabetic());
    if units.any(|unit| unit.starts_with("mo") || unit.starts_with('y')) {
        return Err(CALENDAR.to_owned());
    }
    if text.contains(['*', '@']) {
        return Err("give a cron expression with --schedule".to_owned());
    }
    parse(text)
}

/// Reads `30` (seconds), `1.5s`, `1m 30s`, `90 seconds`, `PT1M30S` or `00:01:30`.
pub(crate) fn parse_or_zero(text: &str) -> Result<Duration, String> {
    let text = text.trim();
    if text.starts_with('-') {
        return Err("a duration cannot be negative".to_owned());
    }
    if let Some(seconds) = bare_number(text) {
        return Duration::try_from_secs_f64(seconds).map_err(|_| TOO_LONG.to_owned());
    }
    refuse_ambiguous(text)?;

    let has_long_number = text.split(|c: char| !c.is_ascii_digit()).any(|it| it.len() > MAX_DIGITS);
    match text.to_ascii_lowercase().parse::<Span>() {
        Ok(span) => length(span).ok_or_else(|| EXPECTED.to_owned()),
        Err(error) if error.is_range() || has_long_number => Err(TOO_LONG.to_owned()),
        Err(_) if text.contains('.') => Err(format!("{EXPECTED}; {DECIMALS}")),
        Err(_) => Err(EXPECTED.to_owned()),
    }
}

/// Rounds to the two largest units: `850 ms`, `12 s`, `2 min 5 s`, `3 d 4 h`.
pub(crate) fn humanize(duration: Duration) -> String {
    const MINUTE: u64 = 60;
    const HOUR: u64 = 60 * MINUTE;
    const DAY: u64 = 24 * HOUR;

    let seconds = duration.as_secs();
    let two_units = |unit: u64, name: &str, small_unit: u64, small_name: &str| {
        let whole = seconds / unit;
        match seconds % unit / small_unit {
            0 => format!("{whole} {name}"),
            rest => format!("{whole} {name} {rest} {small_name}"),
        }
    };
    match seconds {
        0 => format!("{} ms", duration.as_millis()),
        1..MINUTE => format!("{seconds} s"),
        MINUTE..HOUR => two_units(MINUTE, "min", 1, "s"),
        HOUR..DAY => two_units(HOUR, "h", MINUTE, "min"),
        _ => two_units(DAY, "d", HOUR, "h"),
    }
}

/// Writes `duration` exactly, in a form that an option accepts.
pub(crate) fn typed(duration: Duration) -> String {
    SpanPrinter::new().spacing(Spacing::None).unsigned_duration_to_string(&duration)
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Reads a number as flock(1) does, which includes what `bc` and `awk` print.
fn bare_number(text: &str) -> Option<f64> {
    // The check for a digit excludes `inf` and `nan`.
    if text.contains(|c: char| c.is_ascii_digit()) { text.parse().ok() } else { None }
}

/// Refuses the spellings that `jiff` could read otherwise than they are meant.
fn refuse_ambiguous(text: &str) -> Result<(), String> {
    let lower = text.to_ascii_lowercase();
    if let Some(iso_8601) = lower.trim_start_matches('+').strip_prefix('p') {
        let (date, _time) = iso_8601.split_once('t').unwrap_or((iso_8601, ""));
        if date.contains(['m', 'y']) {
            return Err(format!(
                "before the T, M is a month and Y a year: write PT1M for a minute; {CALENDAR}"
            ));
        }
    } else if text.split(|c: char| !c.is_alphabetic()).any(|unit| unit == "M") {
        return Err(format!("M is ambiguous: write m for minutes; {CALENDAR}"));
    }

    // The comma in `1,500ms` may separate thousands.
    let digits = |after: &str| after.bytes().take_while(u8::is_ascii_digit).count();
    if !text.starts_with("0,") && text.split(',').skip(1).any(|after| digits(after) == 3) {
        return Err("the comma is ambiguous: leave it out, or write a decimal point".to_owned());
    }
    Ok(())
}

/// Returns the length of `span`, or `None` if it is negative, as in `1h ago`.
fn length(span: Span) -> Option<Duration> {
    let years = YEAR * u32::try_from(span.get_years()).ok()?;
    let months = MONTH * u32::try_from(span.get_months()).ok()?;
    let rest = span.years(0).months(0).to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    Some(years + months + Duration::try_from(rest).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_usual_spellings() {
        for (millis, spellings) in [
            (
                30_000,
                "30|30s|30S|30s\r| 30 |30 Seconds|PT30S|pt30s|00:00:30|0:0:30|0.5m|30.0|30.|+30|3e1",
            ),
            (500, "500ms|500MS|0.5|.5|0,500s|PT0.5S|500 milliseconds|00:00:00.5"),
            (1_500, "1.5s|1,5s|1.5|1.50000000000000000001"),
            (90_000, "1m30s|1m 30s|90sec|90 seconds|PT1M30S|00:01:30|1MIN 30S"),
            (300_000, "5min|5 min|5m|PT5M"),
            (3_600_000, "1h|1H|1 hour|PT1H|01:00:00"),
            (93_600_000, "1d2h|1D 2H|P1DT2H|26:00:00"),
            (604_800_000, "1w|P1W|P7D"),
            (2_630_016_000, "1month"),
            (31_644_000_000, "1y1d"),
        ] {
            for text in spellings.split('|') {
                assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text:?}");
            }
        }
    }

    #[test]
    fn reads_the_spellings_of_the_manual() {
        for (text, millis) in [
            ("30", 30_000),
            ("0.5", 500),
            ("500ms", 500),
            ("90s", 90_000),
            ("1m30s", 90_000),
            ("15m", 900_000),
            ("2h", 7_200_000),
            ("1d", 86_400_000),
            ("1d2h", 93_600_000),
            ("365d", 31_536_000_000),
            ("1w", 604_800_000),
            ("PT30S", 30_000),
            ("PT1M", 60_000),
            ("00:01:30", 90_000),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn a_typed_duration_can_be_read_again() {
        for (micros, text) in [
            (0, "0s"),
            (1_500, "1ms500\u{b5}s"),
            (1_500_000, "1s500ms"),
            (90_000_000, "1m30s"),
            (93_600_000_000, "26h"),
        ] {
            let duration = Duration::from_micros(micros);
            assert_eq!(typed(duration), text);
            assert_eq!(parse_or_zero(text), Ok(duration));
        }
    }

    #[test]
    fn refuses_with_the_cause() {
        for (cause, spellings) in [
            ("ambiguous", "1M|1 M|1h30M|1M30s|1,500ms"),
            ("may have decimals", "1.5d|0.5w|1.5h30m"),
            ("a month", "P1M|P1Y|+p1m"),
            ("negative", "-1|-1s"),
            ("longer than zero", "0|0s|0.0|PT0S|00:00:00"),
            ("too long", "99999y|0.3333333333s|99999999999999999999h|99999999999999999999999"),
            ("30s", "|s|.|3 parsecs|1s;rm|½s|1e9s|inf|P|PT|P30|PT30|1m30|::|1:2:3:4|a:b|1.2.3"),
            // .NET writes one day as `1.00:00:00`, which must not be read as 1.00 hours.
            ("30s", "1:30|1.00:00:00|1.02:03:04|0:1.5:0|1h ago|1 month ago"),
        ] {
            for text in spellings.split('|') {
                let result = parse(text);
                assert!(
                    result.as_ref().is_err_and(|it| it.contains(cause)),
                    "{text:?}: {result:?}"
                );
            }
        }
    }

    #[test]
    fn a_period_is_not_a_calendar_month() {
        assert_eq!(parse_period("1 day"), Ok(Duration::from_secs(86_400)));
        for text in ["1month", "1y", "2 Years", "monthly", "1M", "P1M", "P1Y", "0 3 1 * *"] {
            let advice = parse_period(text).unwrap_err();
            assert!(advice.contains("--schedule") && !advice.contains("30"), "{text}: {advice}");
        }
    }

    #[test]
    fn rounds_for_people() {
        for (millis, text) in [
            (850, "850 ms"),
            (12_900, "12 s"),
            (125_000, "2 min 5 s"),
            (3_600_000, "1 h"),
            (7_260_000, "2 h 1 min"),
            (273_700_000, "3 d 4 h"),
        ] {
            assert_eq!(humanize(Duration::from_millis(millis)), text);
        }
    }
}
