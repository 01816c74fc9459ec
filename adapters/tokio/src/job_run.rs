//! Tells operators how one request for a scheduled job has ended: in the request's event, and if the
//! job was due, in the store's record of its last attempt.

use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure_core::Token;
use tenure_store::{Admin, JobAttempt, JobState};
use tenure_support::locked;
use tokio::{
    runtime::Handle,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::{
    context::LockContext,
    host,
    process::{delay_close::DelayClose, fork::Generation, thread},
    request_log::{JobEnding, RequestLog},
    store_call::is_permanent,
};

/// The longest time for which a job waits for the record of its start.
const LONGEST_DELAY: Duration = Duration::from_millis(500);

/// That wait is also limited to the TTL divided by this.
const DELAYS_PER_TTL: u32 = 50;

/// The pause before the one retry of a write, which may have met a short lock on the table.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// A request for a job that has been granted its locks. Its leases end it when they are given up.
pub(crate) struct JobRun {
    lock: Arc<LockContext>,
    token: Token,
    generation: Generation,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Keeps the request's event back until the job has ended, even if its lease is lost.
    request: Option<Arc<RequestLog>>,
    /// Set from the start of a job that is due, until its end is being written.
    due: Option<DueRun>,
    was_told_to_stop: bool,
    /// Cancelled when the latest write is over. It is set from the job's start on.
    last_write: Option<CancellationToken>,
}

struct DueRun {
    attempt: JobAttempt,
    /// The runtime for the writes. The job's guard may be dropped outside it.
    runtime: Handle,
}

impl JobRun {
    pub(crate) fn new(
        lock: Arc<LockContext>,
        token: Token,
        request: Option<Arc<RequestLog>>,
    ) -> Arc<Self> {
        let state = Mutex::new(State { request, ..State::default() });
        Arc::new(Self { lock, token, generation: Generation::current(), state })
    }

    /// Notes that the job is not due.
    pub(crate) fn skip(&self) {
        if let Some(request) = self.with_state(|state| state.request.clone()).flatten() {
            request.end_job(JobEnding::NotDue);
        }
    }

    /// Notes that the job is due, and waits briefly for the record, so that an early crash leaves one.
    pub(crate) async fn start(&self) {
        let label = self.lock.identity().and_then(|identity| identity.label.clone());
        let attempt = JobAttempt::new(self.token, host::this_process(label, host::wall_clock()));
        let run = DueRun { attempt, runtime: Handle::current() };
        let written = self.with_state(|state| {
            if state.last_write.is_none() {
                state.last_write = Some(self.write(&run, None));
                state.due = Some(run);
            }
            state.last_write.clone()
        });

        if let Some(written) = written.flatten() {
            let limit = LONGEST_DELAY.min(self.lock.config.ttl() / DELAYS_PER_TTL);
            let _ = timeout(limit, written.cancelled()).await;
        }
    }

    /// Notes a stop signal. A run whose end nobody reports then counts as stopped, and not as failed.
    pub(crate) fn note_stop_signal(&self) {
        self.with_state(|state| state.was_told_to_stop = true);
    }

    /// Notes that the job has just ended as `ending`, unless it ended earlier.
    pub(crate) fn note_ending(&self, ending: JobState) {
        self.with_state(|state| state.note_ending(ending));
    }

    /// Begins to write the end of the run, and lets the request log its event.
    pub(crate) fn end(&self) {
        let request = self.with_state(|state| {
            let ending = if state.was_told_to_stop { JobState::Stopped } else { JobState::Failed };
            state.note_ending(ending);
            if let Some(run) = state.due.take() {
                state.last_write = Some(self.write(&run, state.last_write.take()));
            }
            state.request.take()
        });
        // The event may be logged here, so this is outside the mutex.
        drop(request);
    }

    /// Waits for the write that [`end`](Self::end) has begun, for at most one request's timeout.
    pub(crate) async fn written(&self) {
        if let Some(written) = self.with_state(|state| state.last_write.clone()).flatten() {
            written.cancelled().await;
        }
    }

    /// Begins to store the attempt after the `earlier` write, which could otherwise overtake it on
    /// another connection. The result is cancelled when that is over, in any way.
    fn write(&self, run: &DueRun, earlier: Option<CancellationToken>) -> CancellationToken {
        let written = CancellationToken::new();
        let on_drop = written.clone().drop_guard();
        let has_records = self.lock.store.admin().and_then(Admin::job_attempts).is_some();
        if !has_records || self.lock.is_anonymous() {
            return written;
        }

        let lock = Arc::clone(&self.lock);
        let attempt = run.attempt.clone();
        let unfinished = DelayClose::of(&lock.store);
        let write = async move {
            let _until_the_end = (on_drop, unfinished);
            let in_order = async {
                if let Some(earlier) = earlier {
                    earlier.cancelled().await;
                }
                store(&lock, &attempt).await;
            };
            if timeout(lock.config.attempt_timeout(), in_order).await.is_err() {
                tracing::debug!(lock = %lock.name, "the job's attempt was not recorded in time");
            }
        };

        if self.lock.background {
            drop(thread::run_to_end(write));
        } else {
            drop(run.runtime.spawn(write));
        }
        written
    }

    /// Calls `access`, unless this is a forked child. The run then ends in the parent.
    fn with_state<T>(&self, access: impl FnOnce(&mut State) -> T) -> Option<T> {
        (!self.generation.is_inherited()).then(|| access(&mut locked(&self.state)))
    }
}

impl fmt::Debug for JobRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JobRun").field("token", &self.token).finish_non_exhaustive()
    }
}

impl State {
    fn note_ending(&mut self, ending: JobState) {
        let Some(DueRun { attempt, .. }) = &mut self.due else { return };
        if attempt.ended.is_some() {
            return;
        }

        attempt.ended = Some(host::wall_clock());
        attempt.state = ending;
        if let Some(request) = &self.request {
            let is_done = ending == JobState::Succeeded;
            request.end_job(if is_done { JobEnding::Done } else { JobEnding::Failed });
        }
    }
}

/// Stores `attempt`. A failure is only logged.
async fn store(lock: &LockContext, attempt: &JobAttempt) {
    let Some(records) = lock.store.admin().and_then(Admin::job_attempts) else { return };

    let mut result = records.write(&lock.name, attempt).await;
    if result.as_ref().is_err_and(|error| !is_permanent(error)) {
        sleep(RETRY_PAUSE).await;
        result = records.write(&lock.name, attempt).await;
    }
    if let Err(error) = result {
        tracing::debug!(lock = %lock.name, %error, "the job's attempt was not recorded");
    }
}
