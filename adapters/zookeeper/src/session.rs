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

/// How many nodes are checked in one transaction, and how long their paths may be together: far below
/// the size of a request that a server takes (`jute.maxbuffer`, 1 MiB).
const BATCH: usize = 256;
const BATCH_BYTES: usize = 128 * 1024;

/// A session that the locks of one TTL share. Dropping it closes the connection, and leaves the
/// session to expire.
#[derive(Debug)]
pub(crate) struct Session {
    connection: Arc<Connection>,
    checks: mpsc::UnboundedSender<Check>,
    /// Ended with the session.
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
        tasks.spawn(check(Arc::clone(&connection), queue));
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
        // If the task is gone then so is the answer's sender.
        let _ = self.checks.send(Check { path: path.as_str().to_owned(), answer });
        Box::pin(async { answered.await.unwrap_or(Err(Error::ClientClosed)) })
    }
}

/// Sends the checks that were queued during the previous transaction as one transaction.
async fn check(connection: Arc<Connection>, mut queue: mpsc::UnboundedReceiver<Check>) {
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
        // Skip those that were cancelled.
        checks.retain(|check| !check.answer.is_closed());
        if checks.is_empty() {
            continue;
        }
        let paths: Vec<&str> = checks.iter().map(|check| &*check.path).collect();
        let together = connection.check(&paths).await;
        let response = checks.iter().map(|check| {
            let response: PendingResponse<'_> = match &together {
                &Ok(Response::Checked { as_of }) => {
                    Box::pin(ready(Ok(Response::Checked { as_of })))
                }
                // One node is missing. Check each in its own transaction, all at once.
                Ok(_) => connection.check(&[&check.path]),
                Err(error) => Box::pin(ready(Err(error.clone()))),
            };
            response
        });
        let response: Vec<_> = response.collect();
        for (check, response) in checks.into_iter().zip(response) {
            let _ = check.answer.send(response.await);
        }
    }
}
