//! Sends the acquires and releases that are ready at the same time as one script.
//!
//! A request that finds no other in progress is sent by its caller. The others go to a task, which
//! sends whatever has arrived each time it runs. It waits neither for more requests nor for earlier
//! replies.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    task::{Poll, ready},
};

use futures_util::{StreamExt as _, stream};
use redis::{Cmd, Value, cmd};
use tenure_core::{Failure, RequestKind, Seniority};
use tenure_dialects::redis::{
    Ask as _, Script,
    batch::{self, MOST, Outcome},
    reservation::InTurn,
};
use tenure_store::{Answer, Call, LockName, StoreError};
use tokio::{
    runtime::Handle,
    sync::{mpsc, oneshot},
    task::JoinSet,
};

use crate::{
    answer::answer,
    failure::{error_in, server_error},
    key_options::KeyOptions,
    session::Session,
};

/// The batches of one connection.
pub(crate) struct Batches {
    shared: Arc<Shared>,
    /// The connection's runtime, on which the task runs. A caller's runtime may stop while other
    /// callers have requests in a batch.
    runtime: Handle,
    task: OnceLock<(mpsc::UnboundedSender<Entry>, JoinSet<()>)>,
}

struct Shared {
    session: Arc<Session>,
    in_progress: AtomicUsize,
    is_disabled: AtomicBool,
}

/// A request that waits to be sent in a batch.
struct Entry {
    lock: LockName,
    request: RequestKind,
    seniority: Option<Seniority>,
    /// Receives the result, or `None` if the request must be sent alone.
    reply: oneshot::Sender<Option<Result<Answer, StoreError>>>,
    /// Counts the request even after its caller gives up, so that a release cannot overtake it.
    counted: InProgress,
}

/// Counts as one request in progress until it is dropped.
struct InProgress(Arc<Shared>);

impl Batches {
    pub(crate) fn new(session: Arc<Session>) -> Self {
        let shared = Shared { session, in_progress: 0.into(), is_disabled: false.into() };
        Self { shared: Arc::new(shared), runtime: Handle::current(), task: OnceLock::new() }
    }

    /// Executes `call` in a batch, or else through `alone`.
    pub(crate) async fn execute<F: Future<Output = Result<Answer, StoreError>>>(
        &self,
        keys: &KeyOptions,
        call: Call<'_>,
        alone: impl FnOnce() -> F,
    ) -> Result<Answer, StoreError> {
        let Shared { session, in_progress, is_disabled } = &*self.shared;
        let is_first = in_progress.fetch_add(1, Ordering::AcqRel) == 0;
        let counted = InProgress(Arc::clone(&self.shared));
        if !is_first && !is_disabled.load(Ordering::Relaxed) {
            let (reply, replied) = oneshot::channel();
            let entry = Entry {
                lock: call.lock.clone(),
                request: call.request,
                seniority: call.notices.seniority(),
                reply,
                counted,
            };
            let (queue, _) = self.task.get_or_init(|| self.start(keys.clone()));
            drop(queue.send(entry));

            let unanswered = session.timeout_guard(call.time_left);
            let replied = replied.await;
            unanswered.over();
            let ended = |_| {
                let address = session.address();
                StoreError::unknown(format!("{address}: the connection ended before the reply"))
            };
            if let Some(result) = replied.map_err(ended)? {
                return session.check_replies().and(result);
            }
        }
        alone().await
    }

    /// Starts the task that sends batches, and returns its queue.
    fn start(&self, keys: KeyOptions) -> (mpsc::UnboundedSender<Entry>, JoinSet<()>) {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let batches = stream::poll_fn(move |cx| {
            let mut entries = Vec::new();
            let count = ready!(receiver.poll_recv_many(cx, &mut entries, MOST));
            Poll::Ready((count > 0).then_some(entries))
        });

        let shared = Arc::clone(&self.shared);
        let mut task = JoinSet::new();
        let send_all = async move {
            batches.for_each_concurrent(None, |entries| shared.send(&keys, entries)).await;
        };
        task.spawn_on(send_all, &self.runtime);
        (sender, task)
    }
}

impl Shared {
    /// Sends one batch, and passes each entry its result.
    async fn send(&self, keys: &KeyOptions, entries: Vec<Entry>) {
        let address = self.session.address();
        let mut line = String::new();
        let Some(command) = pack(keys, &entries) else { return finish(entries, |_| None) };
        let value = match self.session.send(&command, None).await {
            Ok(value) => value,
            Err(error) => return finish(entries, |_| Some(Err(error.clone()))),
        };

        let garbled = || self.session.close_as_garbled();
        let outcome = batch::read(answer(&value, &mut line), entries.len());
        // Stop batching after an abort too, because its cause may recur and would fail every retry.
        self.disable_if(matches!(outcome, Outcome::Unsupported | Outcome::Unknown));
        match outcome {
            Outcome::Ran(text) => {
                let mut replies = batch::replies(text);
                finish(entries, |request| {
                    let read = InTurn(request).read(replies.next()??).ok_or_else(garbled);
                    Some(read.map(|(reply, refusal)| Answer::explained(reply, refusal)))
                });
            }
            Outcome::Unknown => {
                let error = error_in(&value).map_or_else(garbled, |it| server_error(address, &it));
                finish(entries, |_| Some(Err(error.clone().with_failure(Failure::Unknown))));
            }
            Outcome::Refused | Outcome::Unsupported => finish(entries, |_| None),
            Outcome::NotLoaded => {
                finish(entries, |_| None);
                // An empty batch loads the script, also for a user who may not run `SCRIPT`.
                let empty =
                    self.session.send(cmd("EVAL").arg(Script::BATCH.source).arg(0), None).await;
                self.disable_if(!matches!(empty, Ok(Value::BulkString(_))));
            }
        }
    }

    fn disable_if(&self, condition: bool) {
        self.is_disabled.fetch_or(condition, Ordering::Relaxed);
    }
}

impl Drop for InProgress {
    fn drop(&mut self) {
        self.0.in_progress.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Builds the command for a batch.
fn pack(keys: &KeyOptions, entries: &[Entry]) -> Option<Cmd> {
    let mut command = Cmd::new();
    let mut joined = Vec::new();
    let requests = entries.iter().map(|entry| (entry.lock.as_bytes(), entry.request));
    batch::write(&keys.namespace().ok()?, requests, |parts| {
        joined.clear();
        for part in parts {
            joined.extend_from_slice(part.as_bytes());
        }
        command.arg(joined.as_slice());
    });
    for entry in entries {
        command.arg(batch::seniority_arg(entry.seniority).as_bytes());
    }
    Some(command)
}

/// Passes each entry its result. `None` tells the caller to send its request alone.
fn finish(
    entries: Vec<Entry>,
    mut result: impl FnMut(RequestKind) -> Option<Result<Answer, StoreError>>,
) {
    for Entry { request, reply, counted, .. } in entries {
        // Uncount it first, so that the caller's next request does not find this one in progress.
        drop(counted);
        drop(reply.send(result(request)));
    }
}
