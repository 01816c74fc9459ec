//! `--schedule`, `--once-per` and `--at-least`: finds a run's period, and checks the job's record.
//!
//! The *record* is kept in the store, and is the time until which the job is done.

use std::{
    ffi::OsString,
    time::{Duration, SystemTime},
};

use tenure::{Due, ErrorKind, LockName, Period, Request, Skip, StoreError, TurnError};
use tenure_core::PeriodCheck;

use super::report::{REPAIR, Report};
use crate::{
    args,
    calendar::{self, Calendar},
    duration::{MONTH, humanize},
    exit::{self, Failure},
    timestamp, variables,
};

/// The schedule of one run.
pub(super) struct Schedule {
    /// The option that defined the schedule, for messages.
    option: &'static str,
    period: Period,
    calendar: Option<Calendar>,
    /// Whether `--tz` was given.
    zone_is_chosen: bool,
    /// The time that selects the period, unless the schedule is a minimum interval.
    time: Option<SystemTime>,
    /// Whether the run is recorded before it starts, and not after its success.
    pub(super) counts_failures: bool,
}

impl Schedule {
    /// Returns the schedule that `options` define, if any.
    ///
    /// A run belongs to the period in which it was `started`, however long it then waits for the
    /// store and the lock.
    pub(super) fn of(
        options: args::Schedule,
        started: SystemTime,
        report: &Report,
    ) -> Result<Option<Self>, Failure> {
        let time = options.due.unwrap_or(started);
        let zone_is_chosen = options.tz.is_some();
        let calendar = options.schedule.map(|cron| {
            let zone = options.tz.map_or_else(calendar::default_zone, Ok);
            zone.map(|zone| Calendar { cron, zone })
        });
        let calendar = calendar.transpose().map_err(Failure::usage)?;
        let (option, period, length) = if let Some(calendar) = &calendar {
            let bounds = calendar.period(time).ok_or_else(|| {
                Failure::usage(format_args!(
                    "--schedule has no period for {}: its firings must lie in the years 1970 to 5000",
                    timestamp::in_seconds(time)
                ))
            })?;
            let length = bounds.end.duration_since(bounds.start).unwrap_or_default();
            ("--schedule", Period::between(bounds.start, bounds.end), length)
        } else if let Some(length) = options.once_per {
            let offset = whole_seconds("--offset", options.offset.unwrap_or_default())?;
            let length = whole_seconds("--once-per", length)?;
            ("--once-per", Period::of(length).offset(offset).due(time), length)
        } else {
            warn_without_period(options.due, options.at_least, report);
            return Ok(options.at_least.map(|interval| Self {
                option: "--at-least",
                period: Period::at_least(interval),
                calendar: None,
                zone_is_chosen,
                time: None,
                counts_failures: true,
            }));
        };
        warn_about_due(time, started, length, report);
        let period = if options.no_retry { period.no_retry() } else { period };
        Ok(Some(Self {
            option,
            period,
            calendar,
            zone_is_chosen,
            time: Some(time),
            counts_failures: options.no_retry,
        }))
    }

    /// Adds the period to `request`.
    pub(super) fn add_to(&self, request: Request) -> Result<Request, Failure> {
        request.period(self.period).map_err(|error| {
            if error.kind() != ErrorKind::Unsupported {
                return error.into();
            }
            Failure::unsupported(format_args!(
                "this store has no fences, in which {} records a run: use another store, such as a \
                 single Redis server, PostgreSQL or etcd",
                self.option
            ))
        })
    }

    /// Checks the record, and returns the reason to skip the run, if any.
    pub(super) async fn check(&self, due: &Due) -> Result<Option<Skip>, Failure> {
        let skip = match due.check().await {
            Ok(Some(skip)) => skip,
            Ok(None) => return Ok(None),
            Err(TurnError::RecordAhead { name, ahead, .. }) => {
                return Err(record_ahead(&name, ahead));
            }
            Err(TurnError::Store(error)) => return Err(unchecked(&error)),
            Err(error) => return Err(error.into()),
        };
        // The library does not know the calendar, and accepts a record that is up to a year ahead.
        let now = timestamp::now();
        let latest = self.time.map_or(now, |time| time.max(now));
        let horizon = self.calendar.as_ref().and_then(|calendar| calendar.horizon(latest));
        if horizon.is_some_and(|horizon| skip.until > horizon) {
            return Err(record_ahead(
                &skip.name,
                skip.until.duration_since(now).unwrap_or_default(),
            ));
        }
        Ok(Some(skip))
    }

    /// Reports a skipped start. Fails instead if the scheduler may have meant it as a new run,
    /// unless `--tz` has said how to read the schedule.
    pub(super) fn skip(&self, skip: &Skip, due: &Due, report: &Report) -> Result<(), Failure> {
        let mismatch = self.mismatch(skip);
        if let Some(mismatch) = &mismatch
            && !self.zone_is_chosen
        {
            return Err(Failure::unavailable(format_args!(
                "\"{}\" was not started, because it is recorded as done until {}, but this start \
                 may be for a new firing: {mismatch}",
                skip.name.excerpt(),
                timestamp::in_seconds(skip.until)
            )));
        }
        report.skipped(skip, due, mismatch);
        Ok(())
    }

    /// Returns the command's variables. A minimum interval has no period that runs could agree on.
    pub(super) fn variables(&self, due: &Due) -> Vec<(String, OsString)> {
        if self.time.is_none() {
            return Vec::new();
        }
        let bounds = [(variables::PERIOD_START, due.start()), (variables::PERIOD_END, due.end())];
        bounds
            .into_iter()
            .map(|(name, time)| (name.to_owned(), timestamp::in_seconds(time).into()))
            .collect()
    }

    /// Returns the cause and the remedy, if the scheduler may have meant a skipped start as a new run.
    fn mismatch(&self, skip: &Skip) -> Option<String> {
        calendar::explain_skip(self.calendar.as_ref()?, self.zone_is_chosen, self.time?, skip.until)
    }
}

/// Returns the failure for a run whose record could not be read.
pub(super) fn unchecked(error: &StoreError) -> Failure {
    let text = format!("cannot tell whether the job is due, so it was not started: {error}");
    Failure::new(exit::of_kind(error.kind()), text).caused_by(error.kind(), error.code())
}

/// Warns about `--due` and `--at-least` in a run that has neither `--schedule` nor `--once-per`.
fn warn_without_period(due: Option<SystemTime>, at_least: Option<Duration>, report: &Report) {
    if due.is_some() {
        report.hazard(if at_least.is_some() {
            "warning: --due is ignored, because --at-least counts by the clock: use \
             --schedule or --once-per to run once for each scheduled time"
        } else {
            "warning: --due is ignored without --schedule or --once-per"
        });
    }
    if at_least.is_some_and(|it| it.as_secs().is_multiple_of(MONTH.as_secs()) && it.as_secs() > 0) {
        report.advice(
            "warning: --at-least counts a month as 30.44 days, so it skips a monthly job \
             after every shorter month: use --schedule, as in --schedule '0 3 1 * *'",
        );
    }
}

/// Warns if `due` is decades away, or more than a period's `length` ahead.
fn warn_about_due(due: SystemTime, now: SystemTime, length: Duration, report: &Report) {
    let unix = |time: SystemTime| time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let second = tenure_core::Schedule::every(Duration::from_secs(1)).due(unix(due));
    let shown = timestamp::in_seconds(due);
    let text = if due > now {
        format!(
            "warning: --due is in the future: once this run is recorded, the job cannot run for any \
             time before {shown}"
        )
    } else {
        format!("warning: --due is {shown}, so this run or later ones may be skipped")
    };
    if PeriodCheck::new(second, unix(now)).is_ok_and(|check| check.is_distant(unix(now))) {
        report.hazard(&format!(
            "{text}; that is many years away, so check its unit: a number means Unix seconds"
        ));
    } else if due.duration_since(now).is_ok_and(|ahead| ahead > length) {
        report.advice(&text);
    }
}

fn record_ahead(name: &LockName, ahead: Duration) -> Failure {
    let name = name.excerpt();
    Failure::unavailable(format_args!(
        "\"{name}\" is recorded as done for the next {}, which is more than two periods: a machine's \
         clock is wrong, a --due was in the future, or the period was shortened; {REPAIR}",
        humanize(ahead)
    ))
}

fn whole_seconds(option: &str, duration: Duration) -> Result<Duration, Failure> {
    if duration.subsec_nanos() != 0 {
        return Err(Failure::usage(format_args!("{option} must be a whole number of seconds")));
    }
    Ok(duration)
}
