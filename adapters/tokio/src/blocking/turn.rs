use std::{ops::Deref, time::Duration};

use super::{guard::Guard, lock::Lock, pending};
use crate::{
    period::{Due, Period, TurnError},
    status::Released,
};

/// A held lock whose job is due in the current period: the blocking form of
/// [`tenure::Turn`](crate::Turn). It dereferences to the [`Guard`].
#[derive(Debug)]
#[must_use = "without `done`, the next caller runs the job again"]
pub struct Turn {
    guard: Guard,
    due: Due,
}

impl Lock {
    /// Acquires the lock, and returns a [`Turn`] unless the job is done for the current period. See
    /// [`tenure::Lock::once_per`](crate::Lock::once_per).
    ///
    /// # Errors
    ///
    /// The same as the async method.
    pub fn once_per(&self, period: Period) -> Result<Option<Turn>, TurnError> {
        self.take_turn(period, None)
    }

    /// Like [`once_per`](Self::once_per), but does not wait for another holder.
    ///
    /// # Errors
    ///
    /// The same as [`tenure::Lock::try_once_per`](crate::Lock::try_once_per).
    pub fn try_once_per(&self, period: Period) -> Result<Option<Turn>, TurnError> {
        self.take_turn(period, Some(Duration::ZERO))
    }

    /// Like [`once_per`](Self::once_per), but waits at most `timeout` for the lock.
    ///
    /// # Errors
    ///
    /// The same as [`tenure::Lock::once_per_timeout`](crate::Lock::once_per_timeout).
    pub fn once_per_timeout(
        &self,
        period: Period,
        timeout: Duration,
    ) -> Result<Option<Turn>, TurnError> {
        self.take_turn(period, Some(timeout))
    }

    fn take_turn(
        &self,
        period: Period,
        timeout: Option<Duration>,
    ) -> Result<Option<Turn>, TurnError> {
        let turn = pending::wait(self.as_async().take_turn(period, timeout))??;
        Ok(turn.map(|turn| {
            let (guard, due) = turn.into_parts();
            Turn { guard: Guard::new(guard), due }
        }))
    }
}

impl Turn {
    /// Records that the job has succeeded in this period, and releases the lock.
    ///
    /// # Errors
    ///
    /// The same as [`Due::finish_and_release`], which does not record a job that was told to stop.
    pub fn done(self) -> Result<Released, TurnError> {
        let guard = self.guard.into_async().into();
        pending::wait(self.due.finish_and_release_within(guard, Duration::MAX))?
    }

    /// Releases the lock after a failed run, so that the next caller runs the job.
    pub fn release(self) -> Released {
        self.guard.release()
    }

    /// Returns the period that this turn is for.
    #[must_use]
    pub const fn due(&self) -> &Due {
        &self.due
    }
}

impl Deref for Turn {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}
