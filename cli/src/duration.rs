//! Durations, as people type and read them.

use std::time::Duration;

const EXPECTED: &str = "write a duration as 30s, 500ms, 1m30s or 2h, or as a number of seconds";
const CALENDAR: &str = "months and years have no fixed length, so run a monthly or yearly job with \
    --schedule, as in --schedule '0 3 1 * *'";
const TOO_LONG: &str = "this duration is too long, or has too many decimals";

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
    let spelled = if let Some(rest) = text.strip_prefix(['P', 'p']) {
        from_iso_8601(&rest.to_ascii_lowercase())?
    } else if text.contains(':') {
        from_clock(text)?
    } else if text.split(|c: char| !c.is_alphabetic()).any(|unit| unit == "M") {
        return Err(format!("M is ambiguous: write m for minutes; {CALENDAR}"));
    } else {
        text.to_ascii_lowercase()
    };
    let mut spelled = with_decimal_points(&spelled)?;
    if !spelled.is_empty() && spelled.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        spelled.push('s');
    }
    let spelled = spelled.replace("milliseconds", "ms").replace("millisecond", "ms");
    humantime::parse_duration(&spelled).map_err(|error| {
        if error == humantime::DurationError::NumberOverflow {
            TOO_LONG.to_owned()
        } else {
            EXPECTED.to_owned()
        }
    })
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
    humantime::format_duration(duration).to_string().replace(' ', "")
}

pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Reads a number as flock(1) does, which includes what `bc` and `awk` print.
fn bare_number(text: &str) -> Option<f64> {
    // The check for a digit excludes `inf` and `nan`.
    if text.contains(|c: char| c.is_ascii_digit()) { text.parse().ok() } else { None }
}

/// Converts what follows the `P` of an ISO 8601 duration, in lower case.
fn from_iso_8601(text: &str) -> Result<String, String> {
    let (date, time) = text.split_once('t').unwrap_or((text, ""));
    if date.contains(['m', 'y']) {
        return Err(format!(
            "before the T, M is a month and Y a year: write PT1M for a minute; {CALENDAR}"
        ));
    }
    let is_part = |part: &str, units: &[char]| part.is_empty() || part.ends_with(units);
    if is_part(date, &['w', 'd']) && is_part(time, &['h', 'm', 's']) {
        Ok(format!("{date}{time}"))
    } else {
        Err(EXPECTED.to_owned())
    }
}

fn from_clock(text: &str) -> Result<String, String> {
    let is_number = |part: &&str| part.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let parts: Vec<&str> = text.split(':').collect();
    match parts[..] {
        _ if !parts.iter().all(is_number) => Err(EXPECTED.to_owned()),
        // .NET writes one day as `1.00:00:00`, which must not be read as 1.00 hours.
        [hours, minutes, _] if hours.contains('.') || minutes.contains('.') => {
            Err("in HH:MM:SS only the seconds may have decimals: write days as in 1d2h".to_owned())
        }
        [hours, minutes, seconds] => Ok(format!("{hours}h{minutes}m{seconds}s")),
        [first, second] => Err(format!(
            "this is ambiguous: write {first}m{second}s or {first}h{second}m, or HH:MM:SS"
        )),
        _ => Err(EXPECTED.to_owned()),
    }
}

/// Rewrites `1,5` as `1.5`, and a leading `.5` as `0.5`.
fn with_decimal_points(text: &str) -> Result<String, String> {
    let digits = |after: &str| after.bytes().take_while(u8::is_ascii_digit).count();
    if !text.starts_with("0,") && text.split(',').skip(1).any(|after| digits(after) == 3) {
        return Err("the comma is ambiguous: leave it out, or write a decimal point".to_owned());
    }
    let text = text.replace(',', ".");
    Ok(if text.starts_with('.') { format!("0{text}") } else { text })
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
            (500, "500ms|500MS|0.5|.5|.5s|0,5|0,500s|PT0.5S|500 milliseconds|00:00:00.5"),
            (1_500, "1.5s|1,5s|1.5|1.50000000000000000001"),
            (90_000, "1m30s|1m 30s|90sec|90 seconds|PT1M30S|00:01:30|1MIN 30S"),
            (300_000, "5min|5 min|5m|PT5M"),
            (3_600_000, "1h|1H|1 hour|PT1H|01:00:00"),
            (93_600_000, "1d2h|1D 2H|P1DT2H|26:00:00"),
            (604_800_000, "1w|P1W|P7D"),
            (2_630_016_000, "1month"),
        ] {
            for text in spellings.split('|') {
                assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text:?}");
            }
        }
    }

    #[test]
    fn refuses_with_the_cause() {
        for (cause, spellings) in [
            ("ambiguous", "1M|1 M|1h30M|1M30s|1:30|1,500ms"),
            ("only the seconds", "1.00:00:00|1.02:03:04|0:1.5:0"),
            ("a month", "P1M|P1Y"),
            ("negative", "-1|-1s"),
            ("longer than zero", "0|0s|0.0|PT0S|00:00:00"),
            ("too long", "99999999999999999999h|99999999999999999999999"),
            ("30s", "|s|.|3 parsecs|1s;rm|½s|1e9s|inf|P|PT|P30|PT30|1m30|::|1:2:3:4|a:b|1.2.3"),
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
