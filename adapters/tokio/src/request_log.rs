//! Logs one event when a request ends, with its outcome and how long it waited and held.

use std::sync::{Arc, Mutex};

use tenure_core::Instant;
use tenure_support::locked;
use tracing::Level;

use crate::{context::LockContext, error::AcquireError, process::fork::Generation};

/// The target of the event, by which an application can select it.
const TARGET: &str = "tenure::request";

/// A request for one or more locks. Its caller has it until the grant, and then its leases. The
/// event is logged when the last of them drops it.
pub(crate) struct RequestLog {
    /// The first lock, which names the request and times it.
    lock: Arc<LockContext>,
    began: Instant,
    generation: Generation,
    state: Mutex<State>,
}

/// How a request has ended. If its leases end in different ways, the later variant counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ending {
    Cancelled,
    Busy,
    Released,
    Detached,
    Failed,
    Lost,
}

/// How the job of a request with a period has ended.
#[derive(Clone, Copy)]
pub(crate) enum JobEnding {
    Done,
    Failed,
    NotDue,
}

struct State {
    ending: Ending,
    job: Option<JobEnding>,
    granted: Option<Instant>,
    /// When the first lease stopped being held.
    stopped: Option<Instant>,
}

impl RequestLog {
    /// Begins a request whose first lock is `lock`. Returns `None` if no subscriber wants the event.
    pub(crate) fn begin(lock: &Arc<LockContext>) -> Option<Arc<Self>> {
        if !tracing::event_enabled!(target: TARGET, Level::DEBUG) {
            return None;
        }

        Some(Arc::new(Self {
            began: lock.now(),
            lock: Arc::clone(lock),
            generation: Generation::current(),
            state: Mutex::new(State {
                ending: Ending::Cancelled,
                job: None,
                granted: None,
                stopped: None,
            }),
        }))
    }

    /// Notes the result of the acquire.
    pub(crate) fn decided<T>(&self, result: &Result<T, AcquireError>) {
        match result {
            Ok(_) => {
                let mut state = locked(&self.state);
                state.granted = Some(self.lock.now());
                state.ending = Ending::Released;
            }
            Err(AcquireError::Busy(_)) => self.end(Ending::Busy),
            Err(_) => self.end(Ending::Failed),
        }
    }

    /// Notes that the request, or one of its leases, has ended.
    pub(crate) fn end(&self, ending: Ending) {
        let now = self.lock.now();
        let mut state = locked(&self.state);
        state.stopped.get_or_insert(now);
        state.ending = state.ending.max(ending);
    }

    /// Notes how the request's job has ended.
    pub(crate) fn end_job(&self, ending: JobEnding) {
        locked(&self.state).job = Some(ending);
    }
}

impl Drop for RequestLog {
    fn drop(&mut self) {
        // The request of a forked child's parent ends in the parent.
        if self.generation.is_inherited() {
            return;
        }

        let State { ending, job, granted, stopped } = *locked(&self.state);
        let stopped = stopped.unwrap_or_else(|| self.lock.now());
        let granted = granted.unwrap_or(stopped);
        tracing::debug!(
            target: TARGET,
            lock = %self.lock.name,
            outcome = ending.as_str(),
            waited_ms = millis_between(self.began, granted),
            held_ms = millis_between(granted, stopped),
            job = job.map(JobEnding::as_str),
            "request ended"
        );
    }
}

impl Ending {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Cancelled => "cancelled",
            Self::Busy => "busy",
            Self::Released => "released",
            Self::Detached => "detached",
            Self::Failed => "failed",
            Self::Lost => "lost",
        }
    }
}

impl JobEnding {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Failed => "failed",
            Self::NotDue => "not_due",
        }
    }
}

const fn millis_between(start: Instant, end: Instant) -> u64 {
    end.as_micros().saturating_sub(start.as_micros()) / 1_000
}
