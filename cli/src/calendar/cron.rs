//! Cron expressions as in crontab(5). They match local times, and know no time zone.

use croner::parser::CronParser;
use jiff::civil::{DateTime, date};

const EXPECTED: &str = "write five fields (minute, hour, day of month, month, day of week) in \
    quotes, as in '0 3 * * *', or @hourly, @daily, @weekly, @monthly or @yearly";

/// The name and the values of each field.
const FIELDS: [(&str, &str); 5] = [
    ("minute", "0 to 59"),
    ("hour", "0 to 23"),
    ("day of month", "1 to 31"),
    ("month", "1 to 12 or jan to dec"),
    ("day of week", "0 to 7 or sun to sat"),
];

#[derive(Clone, Debug)]
pub(crate) struct Cron {
    matcher: croner::Cron,
    fixed_times: bool,
}

impl Cron {
    /// Reads five fields, or an alias such as `@daily`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.trim_start().starts_with('@') {
            let alias = CronParser::new().parse(text).map_err(|_| EXPECTED)?;
            return Self::of_fields(alias.pattern.as_str());
        }
        Self::of_fields(text)
    }

    /// Returns whether neither the minute nor the hour starts with `*`.
    pub(super) const fn has_fixed_times(&self) -> bool {
        self.fixed_times
    }

    /// Returns the first match after `time`, or at it if `inclusive`.
    pub(super) fn next(&self, time: DateTime, inclusive: bool) -> Option<DateTime> {
        self.matcher.find_next_occurrence(&time, inclusive).ok()
    }

    /// Returns the last match at or before `time`.
    pub(super) fn previous(&self, time: DateTime) -> Option<DateTime> {
        self.matcher.find_previous_occurrence(&time, true).ok()
    }

    fn of_fields(text: &str) -> Result<Self, String> {
        let fields: Vec<&str> = text.split_whitespace().collect();
        let [minute, hour, day, _, weekday] = fields[..] else { return Err(EXPECTED.to_owned()) };
        for (index, (name, values)) in FIELDS.into_iter().enumerate() {
            let mut alone = ["*"; 5];
            alone[index] = fields[index];
            if has_extension(fields[index]) || CronParser::new().parse(&alone.join(" ")).is_err() {
                return Err(format!(
                    "the {name} is invalid: write *, or values from {values}, as a list (1,3), a \
                     rising range (1-5), or a step (*/2 or 1-5/2)"
                ));
            }
        }
        // Vixie cron accepts either day field only if neither starts with `*`, which includes `*/2`.
        let both_days = day.starts_with('*') || weekday.starts_with('*');
        let parser = CronParser::builder().dom_and_dow(both_days).build();
        let cron = Self {
            matcher: parser.parse(text).map_err(|_| EXPECTED)?,
            fixed_times: !minute.starts_with('*') && !hour.starts_with('*'),
        };
        if cron.next(date(2000, 1, 1).at(0, 0, 0, 0), true).is_none() {
            return Err("it never fires, because none of its months has such a day".to_owned());
        }
        Ok(cron)
    }
}

/// Finds what the parser accepts but cron does not, such as `L`, `15W`, `5#2` and `?`.
fn has_extension(field: &str) -> bool {
    let is_name = |word: &str| word.len() == 3 && word.bytes().all(|it| it.is_ascii_alphabetic());
    let is_number = |word: &str| word.bytes().all(|it| it.is_ascii_digit());
    !field.split(['*', ',', '-', '/']).all(|word| is_name(word) || is_number(word))
}
