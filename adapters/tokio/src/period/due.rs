//! Checks whether a job is due in a period, and records its success.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures_util::future::Either;
use tenure_core::{PeriodCheck, PeriodStep, Wait};
use tenure_store::{JobState, StoreError};
use tokio::time::timeout;

use super::{
    error::TurnError,
    record::{Record, system_time, time_of_day},
    skip::Skip,
};
use crate::{
    engine::Usage,
    job_run::JobRun,
    process::{delay_close::DelayClose, thread},
    sharing::MultiGuard,
    status::Released,
};

const SECONDS_PER_YEAR: u64 = 365 * 86_400;

/// One period of one job, from [`Period::current`](crate::Period::current) or a
/// [`Request`](crate::Request).
#[derive(Clone, Debug)]
pub struct Due {
    check: PeriodCheck,
    record: Record,
    /// The caller's wait for the lock, which also limits the check before the job.
    wait: Wait,
    /// Set once a request has the job's lock.
    run: Option<Arc<JobRun>>,
}

/// The result of [`Due::begin`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "the caller either runs the job or does not")]
#[must_use]
pub enum Begin {
    /// The job has to run.
    Run,
    /// The period is done, or a later one has begun.
    Done {
        /// The earliest time for which the job can run again.
        until: SystemTime,
    },
}

impl Due {
    pub(super) fn new(check: PeriodCheck, record: Record, wait: Wait) -> Self {
        let now = time_of_day();
        if check.is_distant(now) {
            let years = check.start().abs_diff(now.as_secs()) / SECONDS_PER_YEAR;
            let side = if check.start() < now.as_secs() { "past" } else { "future" };
            tracing::warn!(
                lock = %record.name,
                "the run is scheduled {years} years in the {side}, so this run or later ones may be \
                 skipped: check the unit of `due`, or of the period's start and end"
            );
        }
        Self { check, record, wait, run: None }
    }

    /// Ties this period to the locks of its request, of which the job's is the first.
    pub(crate) fn under(self, guard: &MultiGuard) -> Self {
        let run = guard.holdings()[0].exclusive().map(|lease| {
            guard.view().begin_job_run(Arc::clone(lease.view().context()), lease.token())
        });
        Self { run, ..self }
    }

    /// Returns the start of the period.
    #[must_use]
    pub fn start(&self) -> SystemTime {
        system_time(self.check.start())
    }

    /// Returns the end of the period, which is the start of the next.
    #[must_use]
    pub fn end(&self) -> SystemTime {
        system_time(self.check.end())
    }

    /// Reads the job's record, and returns the reason to skip the job, or `None` if it has to run.
    /// Call it while holding the lock, and after `None` check that the lease is still held.
    ///
    /// A failed request is retried for the longer of 30 s and one TTL. If the lock was requested
    /// with a timeout, the check ends with that timeout, but gets at least a second. With a timeout
    /// of zero it gets half the TTL, like the acquire.
    ///
    /// # Errors
    ///
    /// [`TurnError::Store`] if the store refuses, or does not answer in time.
    /// [`TurnError::RecordAhead`] if the record is more than two periods ahead of the clock.
    pub fn check(&self) -> impl Future<Output = Result<Option<Skip>, TurnError>> + Send + use<> {
        let due = self.clone();
        async move {
            let Self { check, record, wait, run } = due.clone();
            let decide = async move {
                let step = record.drive(check, wait).await?;
                match (run, step) {
                    (Some(run), PeriodStep::Run) => run.start().await,
                    (Some(run), PeriodStep::Done { .. } | PeriodStep::OtherRecord { .. }) => {
                        run.skip();
                    }
                    _ => {}
                }
                Ok::<_, StoreError>(step)
            };
            // The check needs tokio's timers, which only Tenure's thread is sure to have.
            let step =
                if due.record.background { thread::run(decide).await? } else { decide.await };
            due.reason_to_skip(step?)
        }
    }

    /// Like [`check`](Self::check), but does not say whether a skip is unexpected.
    ///
    /// # Errors
    ///
    /// The same as [`check`](Self::check).
    pub fn begin(&self) -> impl Future<Output = Result<Begin, TurnError>> + Send + use<> {
        let check = self.check();
        async move {
            match check.await? {
                Some(skip) => Ok(Begin::Done { until: skip.until }),
                None => Ok(Begin::Run),
            }
        }
    }

    /// Records that the job has succeeded in this period. Call it before releasing the lock, and
    /// not for a job that was told to stop. Call it even if the run was recorded before it began, or
    /// its [attempt](crate::admin::last_attempt) counts as failed.
    ///
    /// A failed request is retried for the longer of 30 s and one TTL, even if the lease is lost,
    /// or if the future is dropped after its first poll. Each failure is logged, and passed to the
    /// lock's [`on_failure`](crate::LockBuilder::on_failure).
    ///
    /// # Errors
    ///
    /// [`TurnError::Store`] if the store refuses, or does not answer in that time. A refused login
    /// or a missing permission is retried too. The job may then run again in this period.
    pub fn finish(&self) -> impl Future<Output = Result<(), TurnError>> + Send + use<> {
        let due = self.clone();
        let record = self.record_success();
        async move {
            let background = due.record.background;
            due.note_ending(JobState::Succeeded);
            let both = async move {
                let recorded = record.await;
                due.write_ending().await;
                recorded
            };
            Ok(detached(background, both).await??)
        }
    }

    /// Records for operators that the job has failed or was stopped, for a caller that knows better
    /// than its guard. Call it before releasing the lock. It waits at most one request's timeout.
    #[doc(hidden)]
    pub async fn abandon(&self, ending: JobState) {
        self.note_ending(ending);
        self.write_ending().await;
    }

    /// Like [`finish`](Self::finish), and then releases `guard`. Both begin with this call, and go
    /// on whether or not the result is awaited, so the lock is never freed before the record is
    /// tried. It waits at most one attempt's timeout for the release, which then goes on in the
    /// background.
    ///
    /// # Errors
    ///
    /// The same as [`finish`](Self::finish). If the grace period began or the lease was lost before
    /// the job ended, the error is [`TurnError::Stopped`], and nothing is recorded. The lock is
    /// released in any case.
    ///
    /// The job normally ends when its last [`run`](MultiGuard::run) returns. It ends with this call
    /// instead if it does not use `run`, or if it has since called `should_stop` or
    /// `cancellation_token` before any stop signal.
    ///
    /// # Panics
    ///
    /// Panics outside a tokio runtime, unless the store is from [`connect`](crate::connect).
    pub fn finish_and_release(
        &self,
        guard: MultiGuard,
    ) -> impl Future<Output = Result<Released, TurnError>> + Send + use<> {
        let limit = guard.view().attempt_timeout();
        self.finish_and_release_within(guard, limit)
    }

    /// Like [`finish_and_release`](Self::finish_and_release), with a `limit` for the release.
    pub(crate) fn finish_and_release_within(
        &self,
        guard: MultiGuard,
        limit: Duration,
    ) -> impl Future<Output = Result<Released, TurnError>> + Send + use<> {
        let was_told_to_stop = guard.watch().end_job();
        let is_stopped = was_told_to_stop && self.records_success();
        let record = self.record_success();
        drop(guard.view().set_usage(Usage::Recording));
        self.note_ending(if was_told_to_stop { JobState::Stopped } else { JobState::Succeeded });

        let due = self.clone();
        let both = detached(self.record.background, async move {
            let recorded =
                if is_stopped { Err(TurnError::Stopped) } else { record.await.map_err(Into::into) };
            due.write_ending().await;
            let released = timeout(limit, guard.clean_up()).await.unwrap_or(Released::UNCONFIRMED);
            recorded.map(|()| released)
        });
        async move { both.await? }
    }

    /// Releases the locks of a job that does not run, and waits for that within the caller's
    /// timeout.
    pub(crate) async fn decline(&self, guard: MultiGuard) {
        let limit = self.record.time_for_release(self.wait);
        let release = guard.clean_up();
        // After the timeout, the release goes on in the background.
        let release = async move { timeout(limit, release).await };
        let _ = detached(self.record.background, release).await;
    }

    fn note_ending(&self, ending: JobState) {
        if let Some(run) = &self.run {
            run.note_ending(ending);
        }
    }

    /// Writes the end of the attempt while the lock is held, so that it is never shown as interrupted.
    async fn write_ending(&self) {
        if let Some(run) = &self.run {
            run.end();
            run.written().await;
        }
    }

    /// Returns whether the record is written after the job, and not before.
    fn records_success(&self) -> bool {
        let mut check = self.check;
        check.succeeded();
        check.poll() != PeriodStep::Recorded
    }

    fn record_success(&self) -> impl Future<Output = Result<(), StoreError>> + Send + use<> {
        let Self { mut check, record, .. } = self.clone();
        check.succeeded();
        let unfinished = DelayClose::of(&record.store);
        async move {
            let _unfinished = unfinished;
            record.drive(check, Wait::Forever).await.map(drop).inspect_err(|error| {
                let lock = &record.name;
                tracing::warn!(%lock, %error, "the period was not recorded, so the job may run again");
            })
        }
    }

    fn reason_to_skip(&self, step: PeriodStep) -> Result<Option<Skip>, TurnError> {
        let name = self.record.name.clone();
        let (until, unexpected) = match step {
            PeriodStep::Done { until } => (until, false),
            PeriodStep::OtherRecord { until } => (until, true),
            PeriodStep::RecordAhead { until } => {
                let ahead = Duration::from_secs(until.saturating_sub(time_of_day().as_secs()));
                return Err(TurnError::RecordAhead { name, ahead });
            }
            PeriodStep::Run => return Ok(None),
            PeriodStep::Raise { .. } | PeriodStep::Recorded | _ => {
                unreachable!("the check before a job ends with a decision about it")
            }
        };
        let skip = Skip { name, until: system_time(until), end: self.end(), unexpected };
        if unexpected {
            tracing::warn!(lock = %skip.name, "{skip}");
        }
        Ok(Some(skip))
    }
}

/// Starts `work` on the runtime that drives the store's leases. Dropping the result does not stop
/// it.
fn detached<T: Send + 'static>(
    background: bool,
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = Result<T, StoreError>> + Send {
    if background {
        return Either::Left(thread::run_to_end(work));
    }
    let task = tokio::spawn(work);
    Either::Right(async move { thread::joined(task.await) })
}
