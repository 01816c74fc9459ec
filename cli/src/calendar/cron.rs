//! Cron expressions as in crontab(5) and Kubernetes. They match local times, and know no time zone.

use std::array;

use croner::parser::CronParser;
use jiff::civil::{DateTime, date};

const EXPECTED: &str = "write five fields (minute, hour, day of month, month, day of week) in \
    quotes, as in '0 3 * * *', or @hourly, @daily, @weekly, @monthly or @yearly";

/// The name and the values of each field, and the value at which `N/STEP` ends.
const FIELDS: [(&str, &str, u8); 5] = [
    ("minute", "0 to 59", 59),
    ("hour", "0 to 23", 23),
    ("day of month", "1 to 31", 31),
    ("month", "1 to 12 or jan to dec", 12),
    ("day of week", "0 to 7 or sun to sat", 6),
];

#[derive(Clone, Debug)]
pub(crate) struct Cron {
    matcher: croner::Cron,
    /// See [`has_fixed_times`](Self::has_fixed_times).
    fixed_times: bool,
    /// If Kubernetes fires this expression on more days, an expression for those days.
    either_day: Option<String>,
}

impl Cron {
    /// Reads five fields, or an alias such as `@daily`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if Self::names_zone(text) {
            return Err("write only the five fields here, and give the zone with --tz".to_owned());
        }
        if text.trim_start().starts_with('@') {
            let alias = CronParser::new().parse(text).map_err(|_| EXPECTED)?;
            return Self::of_fields(alias.pattern.as_str());
        }
        Self::of_fields(text)
    }

    /// Returns whether `text` starts with a zone, as some schedulers allow.
    pub(crate) fn names_zone(text: &str) -> bool {
        ["CRON_TZ=", "TZ="].iter().any(|prefix| text.trim_start().starts_with(prefix))
    }

    /// Returns the expression that fires when Kubernetes does, if Kubernetes fires on more days.
    pub(super) fn as_in_kubernetes(&self) -> Option<&str> {
        self.either_day.as_deref()
    }

    /// Returns the same expression, without the special treatment of fixed times when clocks change.
    pub(super) fn following_the_clock(&self) -> Self {
        Self { fixed_times: false, ..self.clone() }
    }

    /// Returns whether the expression fires at fixed times of day, which cron treats specially when
    /// clocks change. That is so unless the minute or the hour starts with `*` or `?`, or has
    /// `N/STEP`.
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
        let [minute, hour, _, _, _] = fields[..] else { return Err(EXPECTED.to_owned()) };
        let is_fixed = |field: &str| {
            !field.starts_with(['*', '?']) && field.split(',').all(|it| open_step(it).is_none())
        };
        let fixed_times = is_fixed(minute) && is_fixed(hour);

        let fields = array::from_fn(|index| as_in_crontab(fields[index], FIELDS[index].2));
        let [_, _, day, month, weekday] = &fields;
        // Each field is parsed alone, so that an error can name it.
        for (index, (name, values, _)) in FIELDS.into_iter().enumerate() {
            let mut alone = ["*"; 5];
            alone[index] = &fields[index];
            if has_extension(&fields[index]) || CronParser::new().parse(&alone.join(" ")).is_err() {
                return Err(format!(
                    "the {name} is invalid: write *, or values from {values}, as a list (1,3), a \
                     rising range (1-5), or a step (*/2, 1/2 or 1-5/2)"
                ));
            }
        }

        // It is normally enough that a day matches either of the two day fields. But Vixie cron
        // requires both if either starts with `*`, which includes `*/2`.
        let both_days = day.starts_with('*') || weekday.starts_with('*');
        let parser = CronParser::builder().dom_and_dow(both_days).build();
        // Kubernetes requires both only if one has a `*` that leaves out no day.
        let is_every_day = |item: &str| {
            item == "*" || item.strip_prefix("*/").is_some_and(|step| step.parse() == Ok(1_u8))
        };
        let differs = both_days && !day.split(',').chain(weekday.split(',')).any(is_every_day);
        let either_day = differs.then(|| {
            let day = day.replace('*', "1-31");
            let weekday = weekday.replace('*', "0-6");
            format!("{minute} {hour} {day} {month} {weekday}")
        });

        let cron = Self {
            matcher: parser.parse(&fields.join(" ")).map_err(|_| EXPECTED)?,
            fixed_times,
            either_day,
        };
        // Any start date would do for this check.
        if cron.next(date(2000, 1, 1).at(0, 0, 0, 0), true).is_none() {
            return Err("it never fires, because none of its months has such a day".to_owned());
        }
        Ok(cron)
    }
}

/// Rewrites `?` as `*`, and `N/STEP` as a range up to `last`.
fn as_in_crontab(field: &str, last: u8) -> String {
    let rewrite = |item: &str| match open_step(item) {
        Some((first, step)) => format!("{first}-{last}/{step}"),
        None if item == "?" || item.starts_with("?/") => item.replacen('?', "*", 1),
        None => item.to_owned(),
    };
    field.split(',').map(rewrite).collect::<Vec<_>>().join(",")
}

/// Splits an item of the form `N/STEP`.
fn open_step(item: &str) -> Option<(&str, &str)> {
    item.split_once('/').filter(|(first, _)| !first.is_empty() && !first.contains(['*', '?', '-']))
}

/// Finds what the parser accepts but cron does not, such as `L`, `15W` and `5#2`.
fn has_extension(field: &str) -> bool {
    let is_name = |word: &str| word.len() == 3 && word.bytes().all(|it| it.is_ascii_alphabetic());
    let is_number = |word: &str| word.bytes().all(|it| it.is_ascii_digit());
    !field.split(['*', ',', '-', '/']).all(|word| is_name(word) || is_number(word))
}
