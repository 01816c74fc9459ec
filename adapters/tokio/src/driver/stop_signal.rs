//! A lease's cancellation tokens, and whether its job was told to stop.
//!
//! A scheduled job is not recorded as done if it was told to stop before it ended. So the guards
//! report to each lease when its job starts, continues and ends.

use std::{mem, slice, sync::Arc};

use tenure_core::{JobInput, Token};
use tenure_store::JobState;
use tokio_util::sync::CancellationToken;

use super::{group::GroupView, view::LeaseView};
use crate::{context::LockContext, job_run::JobRun, process::thread};

impl LeaseView {
    pub(crate) fn cancellation_token(&self) -> CancellationToken {
        self.prepare_cancellation();
        self.with_engine(|engine| engine.publisher().cancellation_token()).unwrap_or_else(|| {
            let token = CancellationToken::new();
            token.cancel();
            token
        })
    }

    /// Arranges for `token` to be cancelled together with this lease's own cancellation token.
    pub(crate) fn also_cancel(&self, token: &CancellationToken) {
        self.prepare_cancellation();
        self.with_engine(|engine| engine.publisher().also_cancel(token));
    }

    /// Makes Tenure's thread wait for the warning too, because the work can block or drop the
    /// runtime that renews its lease. A custom clock may be virtual, and is left to its own
    /// runtime.
    fn prepare_cancellation(&self) {
        let context = self.context();
        if self.should_stop()
            || context.background
            || context.custom_clock().is_some()
            || self.with_engine(|engine| engine.publisher().has_token()) != Some(false)
        {
            return;
        }

        let lease = self.clone();
        match thread::runtime() {
            Ok(runtime) => drop(runtime.spawn(async move { lease.wait_stopping().await })),
            Err(error) => {
                let lock = &context.name;
                tracing::warn!(%lock, %error, "a blocked runtime will delay the cancellation token");
            }
        }
    }

    /// See [`should_stop`].
    pub(crate) fn should_stop(&self) -> bool {
        should_stop(slice::from_ref(self))
    }

    /// Reports `input` after any stop signal that is due, and returns whether the job was told to
    /// stop.
    fn report_job(&self, input: JobInput) -> bool {
        self.with_engine(|engine| {
            engine.signal_stop_if_due();
            let job = &mut engine.publisher().job;
            job.handle(input);
            job.was_told_to_stop()
        })
        .unwrap_or(true)
    }
}

impl GroupView {
    /// See [`should_stop`].
    pub(crate) fn should_stop(&self) -> bool {
        should_stop(&self.0)
    }

    /// Makes these the leases of a scheduled job, whose own lock is `lock` and has `token`.
    pub(crate) fn begin_job_run(&self, lock: Arc<LockContext>, token: Token) -> Arc<JobRun> {
        let request_of = |lease: &LeaseView| lease.with_engine(|it| it.publisher().request())?;
        let run = JobRun::new(lock, token, self.0.iter().find_map(request_of));
        for lease in &self.0 {
            lease.with_engine(|engine| engine.publisher().set_job_run(Arc::clone(&run)));
        }
        run
    }

    /// Notes how the scheduled job has ended, if there is one. A stop signal rules out a success.
    pub(crate) fn note_job_ending(&self, ending: JobState) {
        if let Some(run) = self.0.first().and_then(LeaseView::job_run) {
            run.note_ending(if self.end_job() { JobState::Stopped } else { ending });
        }
    }

    /// Reports the job's end, and returns whether it was told to stop.
    pub(crate) fn end_job(&self) -> bool {
        report(&self.0, JobInput::Ended)
    }
}

/// A part of the job that runs under some leases. If it is dropped unfinished, the job continues.
pub(crate) struct JobPart<'a>(&'a [LeaseView]);

impl<'a> JobPart<'a> {
    pub(crate) fn start(leases: &'a [LeaseView]) -> Self {
        report(leases, JobInput::Started);
        Self(leases)
    }

    pub(crate) fn finish(mut self) {
        report(mem::take(&mut self.0), JobInput::Ended);
    }
}

impl Drop for JobPart<'_> {
    fn drop(&mut self) {
        report(self.0, JobInput::Ended);
        report(self.0, JobInput::Continued);
    }
}

/// Returns whether a warning or a loss is due. If not, it records that the job continues, because
/// the caller will act on that answer.
fn should_stop(leases: &[LeaseView]) -> bool {
    let is_due = leases.iter().any(|lease| lease.stopping().is_some());
    if !is_due {
        report(leases, JobInput::Continued);
    }
    is_due
}

/// Reports `input` to every lease, and returns whether any has told the job to stop.
fn report(leases: &[LeaseView], input: JobInput) -> bool {
    let mut was_told_to_stop = false;
    for lease in leases {
        if lease.report_job(input) {
            was_told_to_stop = true;
        }
    }
    was_told_to_stop
}
