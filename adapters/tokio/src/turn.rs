//! Running a job once per period.

use std::{ops::Deref, time::Duration};

use crate::{
    guard::Guard,
    lock::Lock,
    lock_request::{Outcome, Request},
    period::{Due, Period, TurnError},
    status::Released,
};

/// A held lock whose job is due in the current period. It dereferences to the [`Guard`].
///
/// Call [`done`](Self::done) when the job has succeeded. Otherwise the next caller runs it again.
#[derive(Debug)]
#[must_use = "without `done`, the next caller runs the job again"]
pub struct Turn {
    guard: Guard,
    due: Due,
}

impl Lock {
    /// Acquires the lock, and returns a [`Turn`] unless the job is done for the current period.
    ///
    /// Any number of machines can call this for the same schedule, however their clocks differ. One
    /// runs the job while the others wait. They take over if it fails or dies, and get `None` once
    /// it has succeeded. A holder that dies between the job's end and [`Turn::done`] causes a
    /// second run; [`Period::no_retry`] rules that out, at the price of the retries.
    ///
    /// If the record does not show that this period has run, for example after the schedule was
    /// changed, `None` comes with a warning in the log. [`Request`] returns that reason.
    ///
    /// ```
    /// # async fn backup(_: tenure::Token) -> std::io::Result<()> { Ok(()) }
    /// # async fn example(lock: tenure::Lock) -> Result<(), Box<dyn std::error::Error>> {
    /// let day = std::time::Duration::from_secs(86_400);
    /// if let Some(turn) = lock.once_per(tenure::Period::of(day)).await? {
    ///     turn.run(backup(turn.token())).await??;
    ///     turn.done().await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// [`TurnError::Acquire`] as for [`acquire`](Self::acquire), and the errors of
    /// [`Period::current`] and [`Due::check`].
    #[doc(alias("cron", "at_least"))]
    pub async fn once_per(&self, period: Period) -> Result<Option<Turn>, TurnError> {
        self.take_turn(period, None).await
    }

    /// Like [`once_per`](Self::once_per), but does not wait for another holder.
    ///
    /// # Errors
    ///
    /// As for [`once_per`](Self::once_per). The kind is [`Busy`](crate::ErrorKind::Busy) if the
    /// lock is held.
    pub async fn try_once_per(&self, period: Period) -> Result<Option<Turn>, TurnError> {
        self.take_turn(period, Some(Duration::ZERO)).await
    }

    /// Like [`once_per`](Self::once_per), but waits at most `timeout` for the lock and the record.
    ///
    /// # Errors
    ///
    /// As for [`once_per`](Self::once_per). The kind is [`Busy`](crate::ErrorKind::Busy) if the
    /// lock stays held.
    pub async fn once_per_timeout(
        &self,
        period: Period,
        timeout: Duration,
    ) -> Result<Option<Turn>, TurnError> {
        self.take_turn(period, Some(timeout)).await
    }

    pub(crate) async fn take_turn(
        &self,
        period: Period,
        timeout: Option<Duration>,
    ) -> Result<Option<Turn>, TurnError> {
        let request = Request::plain(self.clone()).period(period)?;
        match request.acquire(timeout).await? {
            Outcome::Granted(guard, due) => {
                Ok(due.map(|due| Turn { guard: guard.into_exclusive(), due }))
            }
            Outcome::Skipped(_) => Ok(None),
        }
    }
}

impl Turn {
    /// Records that the job has succeeded in this period, and releases the lock. Both go on if the
    /// future is dropped after its first poll.
    ///
    /// # Errors
    ///
    /// The same as [`Due::finish_and_release`], which does not record a job that was told to stop.
    pub async fn done(self) -> Result<Released, TurnError> {
        self.due.finish_and_release_within(self.guard.into(), Duration::MAX).await
    }

    /// Releases the lock after a failed run, so that the next caller runs the job.
    pub async fn release(self) -> Released {
        self.guard.clean_up().await
    }

    /// Returns the period that this turn is for.
    #[must_use]
    pub const fn due(&self) -> &Due {
        &self.due
    }

    /// Splits the turn into the lock's guard and the period.
    #[must_use = "dropping the guard releases the lock"]
    pub fn into_parts(self) -> (Guard, Due) {
        (self.guard, self.due)
    }
}

impl Deref for Turn {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}
