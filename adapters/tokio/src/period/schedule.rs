use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use tenure_core::{PeriodCheck, Schedule, Wait};
use tenure_store::{LockName, Store};

use super::{
    due::Due,
    error::TurnError,
    record::{Record, since_epoch, time_of_day},
};
use crate::lock::Lock;

/// How often a job may run, for [`Lock::once_per`] and [`Request::period`](crate::Request::period).
///
/// The store keeps one record for each job, which says until when the job is done. A run is due if
/// its scheduled time is not before the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct Period {
    schedule: Schedule,
    /// Kept apart, because a `const fn` cannot convert a `SystemTime`.
    due: Option<SystemTime>,
}

impl Period {
    /// Returns periods of this length, counted from the Unix epoch: a day begins at midnight UTC.
    /// The length must be a whole number of seconds, and at least one.
    pub const fn of(length: Duration) -> Self {
        Self { schedule: Schedule::every(length), due: None }
    }

    /// Returns one period of your own calendar, such as a month or a local day. The run is
    /// scheduled for `start`, and `end` should be the start of the next period. Fractions of a
    /// second are dropped.
    #[doc(alias("calendar", "cron"))]
    pub fn between(start: SystemTime, end: SystemTime) -> Self {
        Self { schedule: Schedule::between(since_epoch(start), since_epoch(end)), due: None }
    }

    /// Returns a minimum time between the starts of two runs, for a schedule without a fixed
    /// period. A run that fails counts too. The record has whole seconds, so the next run may be
    /// held off for up to a second longer.
    #[doc(alias = "lockAtLeastFor")]
    pub const fn at_least(interval: Duration) -> Self {
        Self { schedule: Schedule::at_least(interval), due: None }
    }

    /// Moves the boundaries between periods later by `offset`, a whole number of seconds. Use it if
    /// the job is scheduled close to a boundary.
    pub const fn offset(self, offset: Duration) -> Self {
        Self { schedule: self.schedule.offset(offset), ..self }
    }

    /// Selects the period by the time for which the job was scheduled instead of by the clock. Use
    /// it if a start can be delayed past a boundary.
    pub const fn due(self, time: SystemTime) -> Self {
        Self { due: Some(time), ..self }
    }

    /// Records the period before the run instead of after its success. The job then runs *at most*
    /// once in a period, and a run that fails is not retried.
    pub const fn no_retry(self) -> Self {
        Self { schedule: self.schedule.no_retry(), ..self }
    }

    /// Reads the clock and returns the current period of the job `name`, for a caller that acquires
    /// the lock by itself. Call it *before* waiting for the lock, so that a long wait does not move
    /// the caller into the next period.
    ///
    /// # Errors
    ///
    /// The period or the name is invalid, or the store has no fences.
    pub fn current(self, store: impl Store, name: impl AsRef<[u8]>) -> Result<Due, TurnError> {
        let name = LockName::new(name).map_err(TurnError::Name)?;
        let background = store.uses_background_thread();
        let check = self.check()?;
        Ok(Due::new(check, Record::new(Arc::new(store), name, background)?, Wait::Forever))
    }

    fn check(self) -> Result<PeriodCheck, TurnError> {
        let schedule = self.due.map_or(self.schedule, |time| self.schedule.due(since_epoch(time)));
        Ok(PeriodCheck::new(schedule, time_of_day())?)
    }
}

/// A valid period and the lock of its job.
#[derive(Clone, Debug)]
pub(crate) struct Job {
    period: Period,
    lock: Lock,
    record: Record,
}

impl Job {
    pub(crate) fn new(period: Period, lock: &Lock) -> Result<Self, TurnError> {
        period.check()?;
        Ok(Self { period, lock: lock.clone(), record: Record::of_lock(lock.context())? })
    }

    /// Like [`Period::current`], for a run that waits at most `timeout`.
    pub(crate) fn due(&self, timeout: Option<Duration>) -> Due {
        let check = self.period.check().unwrap_or_else(|_| unreachable!("the period is valid"));
        let once = timeout == Some(Duration::ZERO);
        let wait = if once { Wait::Once } else { self.lock.wait(timeout) };
        Due::new(check, self.record.clone(), wait)
    }
}
