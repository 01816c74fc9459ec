//! The check that runs a job once per period.
//!
//! A job's *record* is a fence whose token is the time until which the job is done. To *raise* it
//! is to offer that fence a token.
//!
//! Times are in milliseconds, as JavaScript's dates are, because a period can be too long for a
//! number of microseconds to be exact.

use core::time::Duration;

use tenure_core::{
    JobInput, JobProgress, LeaseConfig, PeriodCheck, PeriodStep, RecordFailure, Schedule,
};
use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

use crate::js::{
    convert::{FromJs, ToJs as _},
    declare::{js_enum, js_strings, js_struct, typescript},
    host::{self, Key},
};

/// A [`PeriodCheck`] and its job in the module's memory. `js/manager/period.ts` drives them.
#[wasm_bindgen]
pub(crate) struct RawPeriod {
    check: PeriodCheck,
    job: JobProgress,
}

/// Selects the period of a run that starts at `now`. Returns `undefined` if the `Scheduled` is
/// invalid.
#[wasm_bindgen]
pub fn new_period(scheduled: &JsValue, now: f64) -> Result<Option<RawPeriod>, JsValue> {
    let Scheduled { periods, due, no_retry } = Scheduled::from_js(scheduled)?;
    let mut schedule = match periods {
        Periods::Every { length, offset } => Schedule::every(length.0).offset(offset.0),
        Periods::AtLeast { interval } => Schedule::at_least(interval.0),
        Periods::Between { start, end } => Schedule::between(start.0, end.0),
    };
    if let Some(due) = due {
        schedule = schedule.due(due.0);
    }
    if no_retry {
        schedule = schedule.no_retry();
    }

    let check = PeriodCheck::new(schedule, duration(now)).ok();
    Ok(check.map(|check| RawPeriod { check, job: JobProgress::default() }))
}

#[wasm_bindgen]
impl RawPeriod {
    /// Returns the period's `Bounds`.
    pub fn bounds(&self) -> JsValue {
        Bounds { start: self.check.start(), end: self.check.end() }.to_js()
    }

    /// Returns the next `PeriodStep`.
    pub fn poll(&self) -> JsValue {
        self.check.poll().to_js()
    }

    /// Takes the result of a raise. `higher` is the record if it is higher than the offered token.
    pub fn handle(&mut self, now: f64, higher: &JsValue) -> Result<(), JsValue> {
        let higher = Option::from_js(higher)?;
        self.check.handle(duration(now), higher);
        Ok(())
    }

    pub fn is_distant(&self, now: f64) -> bool {
        self.check.is_distant(duration(now))
    }

    /// Reports the job's end, and whether its signal had aborted. Returns whether it was told to
    /// stop.
    pub fn end_job(&mut self, aborted: bool) -> bool {
        if aborted {
            self.job.handle(JobInput::Stop);
        }
        self.job.handle(JobInput::Ended);
        self.job.was_told_to_stop()
    }

    pub fn succeeded(&mut self) {
        self.check.succeeded();
    }

    /// Takes a `FailedRaise`. Returns the pause before the retry in microseconds, or `undefined`.
    pub fn retry(&self, failed: &JsValue) -> Result<JsValue, JsValue> {
        let FailedRaise { failure, elapsed, ttl } = FailedRaise::from_js(failed)?;
        let ttl = ttl.map_or_else(|| LeaseConfig::default().ttl(), |ttl| ttl.0);
        Ok(self.check.retry(failure, elapsed.0, ttl).to_js())
    }
}

pub(crate) struct Millis(Duration);

typescript!(
    "/** A duration, or a time since 1970, in milliseconds. */\nexport type Millis = number;"
);

impl FromJs for Millis {
    fn read(key: Key) -> Self {
        // Despite its name, `micros` reads any non-negative number.
        Self(duration(host::micros(key)))
    }
}

/// Converts milliseconds. A positive number never becomes zero, and a huge one is capped at a whole
/// number of seconds.
#[inline(never)]
fn duration(millis: f64) -> Duration {
    let millis = if millis < 1e19 { millis } else { 1e19 };
    let whole = millis as u64;
    let nanos = ((millis - whole as f64) * 1e6) as u64;
    let least = Duration::from_nanos((millis > 0.0).into());
    Duration::from_millis(whole).saturating_add(Duration::from_nanos(nanos)).max(least)
}

js_enum! {
    /// How often a job may run.
    enum Periods: FromJs {
        Every { length: Millis, offset: Millis },
        AtLeast { interval: Millis },
        Between { start: Millis, end: Millis },
    }
}

js_struct! {
    /// The schedule of one run.
    struct Scheduled: FromJs { periods: Periods, due: Option<Millis>, no_retry: bool }
}

js_struct! {
    /// A period, in Unix seconds.
    struct Bounds: ToJs { start: u64, end: u64 }
}

js_enum! {
    /// What the driver of a period's check does next. Times are in Unix seconds.
    PeriodStep: ToJs {
        Raise { seconds: u64 },
        Run,
        Done { until: u64 },
        OtherRecord { until: u64 },
        RecordAhead { until: u64 },
        Recorded,
    }
}

js_strings! {
    /// How a request for the record failed.
    RecordFailure { Temporary, Denied, Permanent }
}

js_struct! {
    /// A failed request for the record, the time since its first attempt, and the TTL of the lock.
    struct FailedRaise: FromJs { failure: RecordFailure, elapsed: Millis, ttl: Option<Millis> }
}
