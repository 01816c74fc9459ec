//! A session that many locks share. A renewal *checks* that its node still exists, and the session
//! batches these checks into transactions.

use std::{
    future::ready,
    sync::{Arc, Mutex},
};

use tenure_dialects::zookeeper::Operation;
use tenure_support::locked;
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinSet,
};
use zookeeper_client::Error;

use crate::connection::{Connection, PendingResponse, Response};

/// The most nodes that one transaction checks.
const BATCH: usize = 256;
/// The limit on the total length of their paths. It is far below a server's limit on the size of a
/// request (`jute.maxbuffer`, 1 MiB).
const BATCH_BYTES: usize = 128 * 1024;

/// A session that the locks of one TTL share. Dropping it closes the connection, and leaves the
/// session to expire.
#[derive(Debug)]
pub(crate) struct Session {
    connection: Arc<Connection>,
    checks: mpsc::UnboundedSender<Check>,
    /// Background tasks, which are aborted when the session is dropped.
    tasks: Mutex<JoinSet<()>>,
}

/// A request to check that a node exists.
#[derive(Debug)]
struct Check {
    path: String,
    answer: oneshot::Sender<Result<Response, Error>>,
}

impl Session {
    pub(crate) fn new(connection: Connection) -> Self {
        let connection = Arc::new(connection);
        let (checks, queue) = mpsc::unbounded_channel();
        let mut tasks = JoinSet::new();
        tasks.spawn(send_checks(Arc::clone(&connection), queue));
        Self { connection, checks, tasks: Mutex::new(tasks) }
    }

    /// Runs `task` until the session is dropped.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        locked(&self.tasks).spawn(task);
    }

    pub(crate) const fn connection(&self) -> &Arc<Connection> {
        &self.connection
    }

    /// Like [`Connection::send`], but batches checks.
    pub(crate) fn send<'a>(&'a self, operation: &'a Operation) -> PendingResponse<'a> {
        let Operation::Check(path) = operation else { return self.connection.send(operation) };
        let (answer, answered) = oneshot::channel();
        // If the task has ended, the sender is dropped, and the future below returns an error.
        let _ = self.checks.send(Check { path: path.as_str().to_owned(), answer });
        Box::pin(async { answered.await.unwrap_or(Err(Error::ClientClosed)) })
    }
}

/// Sends the checks that were queued during the previous transaction as one transaction.
async fn send_checks(connection: Arc<Connection>, mut queue: mpsc::UnboundedReceiver<Check>) {
    while let Some(first) = queue.recv().await {
        let mut bytes = first.path.len();
        let mut checks = vec![first];
        while checks.len() < BATCH
            && bytes < BATCH_BYTES
            && let Ok(next) = queue.try_recv()
        {
            bytes += next.path.len();
            checks.push(next);
        }

        // Skip the checks whose callers have stopped waiting.
        checks.retain(|check| !check.answer.is_closed());
        if checks.is_empty() {
            continue;
        }

        let paths: Vec<&str> = checks.iter().map(|check| &*check.path).collect();
        let batch_result = connection.check(&paths).await;
        let mut responses: Vec<PendingResponse<'_>> = Vec::new();
        for check in &checks {
            responses.push(match &batch_result {
                &Ok(Response::Checked { as_of }) => {
                    Box::pin(ready(Ok(Response::Checked { as_of })))
                }
                // One node is missing. Check each in its own transaction, all at once.
                Ok(_) => connection.check(&[&check.path]),
                Err(error) => Box::pin(ready(Err(error.clone()))),
            });
        }

        for (check, response) in checks.into_iter().zip(responses) {
            let _ = check.answer.send(response.await);
        }
    }
}
