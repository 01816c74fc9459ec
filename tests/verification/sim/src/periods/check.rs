//! One interface to the core's period check and to that of an old client.
//!
//! A *period check* decides whether a scheduled job is due, and records its success. The *record*
//! is a fence whose token is a Unix time in seconds: runs scheduled before it are done. An *old
//! client* is an earlier release of Tenure that shares the record.

use std::time::Duration;

use tenure_core::{PeriodCheck, PeriodStep, RecordFailure};

use super::timetable::{Kind, Timetable};
use crate::clock::{Micros, SECONDS};

/// The period check of one process.
#[derive(Debug)]
pub(super) enum Check {
    New(PeriodCheck),
    Old(OldCheck),
}

impl Check {
    pub(super) fn poll(&self) -> PeriodStep {
        match self {
            Self::New(check) => check.poll(),
            Self::Old(check) => check.step,
        }
    }

    /// Handles the fence's reply. `higher` is its token, if it refused the request.
    pub(super) fn handle(&mut self, now: Micros, higher: Option<u64>) {
        match self {
            Self::New(check) => check.handle(Duration::from_micros(now), higher),
            Self::Old(check) => check.handle(now, higher),
        }
    }

    pub(super) fn succeeded(&mut self) {
        match self {
            Self::New(check) => check.succeeded(),
            Self::Old(check) => check.finish(),
        }
    }

    /// Returns the pause before a failed request is retried, or `None` to give up.
    pub(super) fn retry(
        &self,
        failure: RecordFailure,
        elapsed: Micros,
        ttl: Micros,
    ) -> Option<Micros> {
        match self {
            Self::New(check) => check
                .retry(failure, Duration::from_micros(elapsed), Duration::from_micros(ttl))
                .map(|pause| pause.as_micros() as Micros),
            Self::Old(_) => (failure == RecordFailure::Temporary && elapsed < 30 * SECONDS)
                .then_some(SECONDS / 4),
        }
    }
}

/// The period check of an old client: `Due::begin` and `Due::finish` of release 026fe1e. It raises
/// the record to the period's start before the job, and skips silently unless the record is more
/// than two periods ahead.
#[derive(Debug)]
pub(super) struct OldCheck {
    timetable: Timetable,
    time: Micros,
    step: PeriodStep,
    /// What follows if the fence admits the token. `None` for the first request.
    then: Option<PeriodStep>,
}

impl OldCheck {
    pub(super) fn new(timetable: Timetable, time: Micros) -> Self {
        let seconds = timetable.period(time).0 / SECONDS;
        Self { timetable, time, step: PeriodStep::Raise { seconds }, then: None }
    }

    /// Handles the fence's reply. `higher` is its token, if it refused the request.
    fn handle(&mut self, now: Micros, higher: Option<u64>) {
        let Timetable { kind, length, passes_due, .. } = self.timetable;
        let now = now.max(self.time);
        // `until` is the record, if it is higher than the value that was sent.
        self.step = match (self.then, higher) {
            (Some(PeriodStep::Recorded), _) => PeriodStep::Recorded,
            (_, Some(until)) if until > (now + 2 * length).div_ceil(SECONDS) => {
                PeriodStep::RecordAhead { until }
            }
            (_, Some(until)) => PeriodStep::Done { until },
            (None, None) if self.timetable.records_first() => {
                self.then = Some(PeriodStep::Run);
                let from_now = kind == Kind::AtLeast && !passes_due;
                self.raise_to_end(if from_now { now } else { self.time })
            }
            (_, None) => PeriodStep::Run,
        };
    }

    /// Handles the job's success. Its period is recorded now, unless that was done before the job.
    fn finish(&mut self) {
        self.then = Some(PeriodStep::Recorded);
        let recorded = self.timetable.records_first();
        self.step = if recorded { PeriodStep::Recorded } else { self.raise_to_end(self.time) };
    }

    /// Returns the step that raises the record to the end of the period that contains `time`.
    fn raise_to_end(&self, time: Micros) -> PeriodStep {
        PeriodStep::Raise { seconds: self.timetable.period(time).1.div_ceil(SECONDS) }
    }
}
