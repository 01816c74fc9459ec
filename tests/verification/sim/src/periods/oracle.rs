//! Keeps the true history of a scheduled job, and checks each run against it.
//!
//! A *run* is one start of the program. The shared *record* is a time before which all runs are
//! done. A job must not start if its scheduled time is before the record (S40), must start
//! otherwise (S42), and may be skipped without a warning only in the cases that
//! `reason_for_silence` lists (S43). In some of them the job has not run.

use std::collections::BTreeMap;

use tenure_core::{PeriodStep, RecordFailure};

use super::{
    seen,
    timetable::{Kind, Timetable},
};
use crate::{
    clock::{Micros, SECONDS},
    tally::Tally,
    violation::{Violation, require},
};

/// The value that a run sends to read the record. It is too low to change a real one.
const READ_ONLY: u64 = 1;

/// The state of a run's job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Job {
    NotStarted,
    Running,
    /// It was told to stop. It may still exit with success.
    Stopped,
    Failed,
    Succeeded,
}

/// One start of the program on one machine. Times are those of that machine's clock.
#[derive(Debug)]
struct Run {
    timetable: Timetable,
    scheduled: Micros,
    /// The start and the end of the period that contains `scheduled`.
    period: (Micros, Micros),
    job: Job,
    /// The record when the lock was granted.
    at_grant: Micros,
    /// The record in the first reply.
    at_first: Option<Micros>,
    /// The record in the latest reply.
    at_last: Micros,
    /// Once this run is recorded, runs scheduled before this time must be skipped.
    until: Micros,
    /// The documented reason, if any, for which its job may run again after a success.
    repeat_reason: Option<&'static str>,
}

/// The history of all runs, and of the record that they share.
pub(super) struct Oracle<'t> {
    runs: Vec<Run>,
    /// The stored record: runs scheduled before this time are done.
    record: Micros,
    /// The runs whose requests raised the record to each value, or confirmed it.
    writers: BTreeMap<Micros, Vec<usize>>,
    /// Whether to check only which jobs run and which skips are silent, not each request and reply.
    outcomes_only: bool,
    pub(super) tally: &'t mut Tally,
}

impl<'t> Oracle<'t> {
    pub(super) const fn new(outcomes_only: bool, tally: &'t mut Tally) -> Self {
        Self { runs: Vec::new(), record: 0, writers: BTreeMap::new(), outcomes_only, tally }
    }

    /// Records a new run. Runs are numbered in the order of these calls.
    pub(super) fn launched(&mut self, timetable: Timetable, scheduled: Micros) {
        let period = timetable.period(scheduled);
        self.runs.push(Run {
            timetable,
            scheduled,
            period,
            job: Job::NotStarted,
            at_grant: 0,
            at_first: None,
            at_last: 0,
            until: period.1,
            repeat_reason: None,
        });
    }

    pub(super) fn job(&self, run: usize) -> Job {
        self.runs[run].job
    }

    /// Records that a run has been granted the lock.
    pub(super) fn granted(&mut self, run: usize) {
        self.runs[run].at_grant = self.record;
    }

    /// Checks the value that a run sends to the record (S42). Before the job, it may raise the
    /// record only for `no_retry` and `at_least`, and only if it is due. Otherwise it must only
    /// read.
    pub(super) fn sends(&self, run: usize, seconds: u64) -> Result<(), Violation> {
        let run = &self.runs[run];
        let is_due = run.at_first.is_some_and(|record| record <= run.scheduled);
        let records =
            if run.timetable.records_first() { is_due } else { run.job == Job::Succeeded };
        let expected = if records { run.until.div_ceil(SECONDS) } else { READ_ONLY };
        let right = self.outcomes_only || seconds == expected;
        require(right, "S42", || format!("sends {seconds} instead of {expected}: {run:?}"))
    }

    /// Applies a request to the record, and returns the record's previous value. `abandoned` is
    /// whether its sender has stopped waiting for it.
    pub(super) fn executed(&mut self, run: usize, seconds: u64, abandoned: bool) -> Micros {
        let before = self.record;
        let value = seconds * SECONDS;
        if value >= before {
            self.record = value;
            self.writers.entry(value).or_default().push(run);
            self.tally
                .count_if(abandoned && value > before && seconds > READ_ONLY, seen::RECORD_LATE);
        }
        before
    }

    /// Records that a run has received `record` in a reply.
    pub(super) fn answered(&mut self, run: usize, record: Micros, now: Micros) {
        let run = &mut self.runs[run];
        let Timetable { kind, length, passes_due, .. } = run.timetable;
        // Without an intended time, the minimum interval counts from the first reply.
        if run.at_first.is_none() && kind == Kind::AtLeast && !passes_due {
            run.until = now + length;
        }
        run.at_first.get_or_insert(record);
        run.at_last = record;
    }

    /// Allows the job to be repeated, because this run could not record it.
    pub(super) fn allow_repeat(&mut self, run: usize, why: &'static str) {
        self.runs[run].repeat_reason.get_or_insert(why);
    }

    /// Records that a run has given up on the record. That allows a repeat only after the
    /// documented time, or after a permanent refusal.
    pub(super) fn gave_up(&mut self, run: usize, why: RecordFailure, after: Micros, ttl: Micros) {
        if why == RecordFailure::Permanent {
            self.allow_repeat(run, seen::TWICE_REFUSED);
        } else if after >= 30 * SECONDS && after >= ttl {
            self.allow_repeat(run, seen::TWICE_OUTAGE);
        }
    }

    /// Checks that no job starts for a time that is recorded, or covered by an earlier job (S40).
    pub(super) fn job_starts(&mut self, number: usize) -> Result<(), Violation> {
        let run = &self.runs[number];
        require(run.at_grant <= run.scheduled, "S40", || format!("runs although done: {run:?}"))?;
        let record = run.at_first.unwrap_or(Micros::MAX);
        // A run that records its period first must not have seen another raise the record further.
        let claim_stands = run.at_last <= run.until.next_multiple_of(SECONDS);
        let due = self.outcomes_only || (record <= run.scheduled && claim_stands);
        require(due, "S42", || format!("runs although not due: {run:?}"))?;

        let earlier = self.runs.iter().filter(|other| other.job != Job::NotStarted);
        for other in earlier.filter(|other| run.scheduled < other.until) {
            let repeats = || format!("{run:?}\nrepeats {other:?}");
            require(!other.timetable.records_first(), "S40", repeats)?;
            require(other.job != Job::Succeeded || other.repeat_reason.is_some(), "S40", repeats)?;
            match (other.job, other.repeat_reason) {
                _ if other.period != run.period => {}
                (Job::Succeeded, Some(repeat_reason)) => self.tally.count(repeat_reason),
                (Job::Failed, _) => self.tally.count(seen::RUN_AFTER_FAILURE),
                (Job::Stopped, _) => self.tally.count(seen::RUN_AFTER_STOP),
                _ => {}
            }
        }

        let kind = run.timetable.kind;
        self.tally.count_if(kind == Kind::Weekdays, seen::RUN_EXPLICIT);
        self.tally.count_if(run.period.0 < record, seen::RUN_INSIDE_RECORD);
        self.tally.count_if(run.scheduled / SECONDS == record / SECONDS, seen::RUN_AT_RECORD);
        self.runs[number].job = Job::Running;
        Ok(())
    }

    /// Only the first end counts: a job that was told to stop stays stopped.
    pub(super) fn job_ends(&mut self, run: usize, end: Job) {
        if self.runs[run].job == Job::Running {
            self.runs[run].job = end;
        }
    }

    /// S42: a due run is not skipped. S43: a skip is silent only for one of the listed reasons.
    pub(super) fn skips(
        &mut self,
        run: usize,
        step: PeriodStep,
        now: Micros,
    ) -> Result<(), Violation> {
        let run = &self.runs[run];
        let record = run.at_last;
        let what = || format!("{step:?} at {now}: {run:?}");
        require(run.scheduled < record, "S42", || format!("a due run is skipped: {}", what()))?;
        self.tally.count_if(run.at_first <= Some(run.scheduled), seen::CLAIM_REJECTED);

        let reason = self.reason_for_silence(run, now);
        let two_periods = match run.timetable.kind {
            Kind::Weekdays => 366 * 86_400 * SECONDS,
            Kind::Every | Kind::AtLeast => 2 * run.timetable.length,
        };
        let until = record / SECONDS;
        let (expected, situation) = match reason {
            Some(reason) => (PeriodStep::Done { until }, reason),
            None if record < now + two_periods + SECONDS => {
                (PeriodStep::OtherRecord { until }, seen::WARNED)
            }
            None => (PeriodStep::RecordAhead { until }, seen::AHEAD),
        };
        let silent = matches!(step, PeriodStep::Done { .. });
        require(!silent || reason.is_some(), "S43", || format!("a silent skip: {}", what()))?;
        let right = self.outcomes_only || step == expected;
        require(right, "S43", || format!("{expected:?} was expected, not {}", what()))?;
        self.tally.count(situation);
        Ok(())
    }

    /// Returns why a skip may come without a warning. This is the complete list of such reasons.
    fn reason_for_silence(&self, run: &Run, now: Micros) -> Option<&'static str> {
        let record = run.at_last;
        let writers = || self.writers.get(&record).into_iter().flatten().map(|it| &self.runs[*it]);
        if run.timetable.kind == Kind::AtLeast {
            let own = writers().any(|it| it.timetable.kind == Kind::AtLeast);
            // Clocks may differ by 5 s, and the record is rounded up to a second.
            let near = record < now + run.timetable.length + 6 * SECONDS;
            return near.then_some(if own {
                seen::QUIET_AT_LEAST
            } else {
                seen::QUIET_IN_INTERVAL
            });
        }
        let end = run.period.1;
        writers().find_map(|writer| {
            let succeeded = writer.job == Job::Succeeded;
            let same = writer.period == run.period;
            match writer.timetable.kind {
                _ if record != end => None,
                Kind::AtLeast if writer.until.next_multiple_of(SECONDS) == end => {
                    Some(seen::QUIET_AT_LEAST)
                }
                _ if writer.period.1 != end => None,
                _ if same && writer.timetable.no_retry => Some(seen::QUIET_NO_RETRY),
                _ if same && succeeded => Some(seen::QUIET_SUCCEEDED),
                _ if succeeded || writer.timetable.no_retry => Some(seen::QUIET_SAME_END),
                _ => None,
            }
        })
    }
}
