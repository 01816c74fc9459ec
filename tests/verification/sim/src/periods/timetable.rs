//! The schedules of the simulated job.

use std::time::Duration;

use tenure_core::Schedule;

use crate::{
    clock::{Micros, SECONDS},
    random::Random,
};

/// A reference model of a job's schedule. It shares no arithmetic with the core.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timetable {
    pub(super) kind: Kind,
    /// The length of a period (whole seconds), or the minimum interval.
    pub(super) length: Micros,
    /// How far the boundaries of the periods are shifted.
    pub(super) offset: Micros,
    /// Whether a period is recorded before its job, so that a failed job is not retried.
    pub(super) no_retry: bool,
    /// Whether the scheduler passes the run's intended time.
    pub(super) passes_due: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Periods of equal length.
    Every,
    /// Explicit periods: like `Every`, but two of seven boundaries are left out.
    Weekdays,
    /// A minimum interval between two runs.
    AtLeast,
}

impl Timetable {
    /// Draws a schedule. Each of the two flags is set in a quarter of them.
    pub(super) fn random(random: &mut Random) -> Self {
        let kind = random.pick(&[Kind::Every, Kind::Every, Kind::Weekdays, Kind::AtLeast]);
        let fraction = if kind == Kind::AtLeast { random.pick(&[0, SECONDS / 2]) } else { 0 };
        Self {
            kind,
            length: random.pick(&[20, 40, 60, 120]) * SECONDS + fraction,
            offset: random.pick(&[0, 0, 0, 7, 20, 130]) * SECONDS,
            no_retry: random.chance(250_000),
            passes_due: random.chance(250_000),
        }
    }

    /// Returns whether a run is recorded before its job starts.
    pub(super) fn records_first(self) -> bool {
        self.no_retry || self.kind == Kind::AtLeast
    }

    /// Returns the start and the end of the period that contains `time`.
    pub(super) fn period(self, time: Micros) -> (Micros, Micros) {
        if self.kind == Kind::AtLeast {
            return (time, time + self.length);
        }
        let number = (time - self.offset) / self.length;
        // With `Weekdays`, days 4 to 6 of each week form one period.
        let (first, count) = match number % 7 {
            day @ 4.. if self.kind == Kind::Weekdays => (number - (day - 4), 3),
            _ => (number, 1),
        };
        let start = first * self.length + self.offset;
        (start, start + count * self.length)
    }

    /// Returns the scheduled time of a run that was planned for `intended` and starts at `now`.
    pub(super) fn scheduled(self, intended: Micros, now: Micros) -> Micros {
        match self.kind {
            _ if self.passes_due => intended,
            Kind::Weekdays => self.period(now).0,
            Kind::Every | Kind::AtLeast => now,
        }
    }

    /// Returns the core's equivalent of this schedule, for the run at `scheduled`.
    pub(super) fn schedule(self, scheduled: Micros) -> Schedule {
        let time = Duration::from_micros;
        let (start, end) = self.period(scheduled);
        let schedule = match self.kind {
            Kind::Every => Schedule::every(time(self.length)).offset(time(self.offset)),
            Kind::Weekdays => Schedule::between(time(start), time(end)),
            Kind::AtLeast => Schedule::at_least(time(self.length)),
        };
        let schedule = if self.passes_due { schedule.due(time(scheduled)) } else { schedule };
        if self.no_retry { schedule.no_retry() } else { schedule }
    }
}
