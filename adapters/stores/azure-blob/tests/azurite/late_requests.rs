//! Tests an acquire that fails after it has taken the blob's lease. None of its requests may free a
//! later grant of the same nonce, however late they arrive (S47).

use tenure_core::{Failure, Reply};
use tenure_dialects::azure_blob::{Answer, Operation, Step, start};

use crate::{asking::*, container::Container};

/// Sends `operation`, and returns the response's head.
async fn send(container: &Container, operation: Operation) -> String {
    let target = format!("nightly?{}", operation.query());
    let headers = operation.headers();
    let response = container.send(operation.method(), &target, &headers.to_string(), "").await;
    format!("{}\n{}", response.status, response.headers)
}

/// Runs an acquire, and answers 403 to the request that follows the one for the blob's lease.
/// Returns the acquire's failure and the operations that it sent.
async fn denied_acquire(container: &Container) -> (Failure, Vec<Operation>) {
    let (mut conversation, mut step) = start(acquire(1));
    let mut sent = Vec::new();
    loop {
        let operation = match step {
            Step::Send(operation) => operation,
            Step::Done(outcome) => {
                return (conversation.interrupted(outcome.unwrap_err().failure()), sent);
            }
        };
        let is_denied = matches!(sent.last(), Some(Operation::Acquire { .. }));
        let head = if is_denied { "403".to_owned() } else { send(container, operation).await };
        sent.push(operation);
        step = conversation.next(Answer::read(&head));
    }
}

#[tokio::test]
async fn a_failed_acquire_cannot_free_its_retry() {
    let container = Container::new().await;
    let lock = name("nightly");
    let store = container.store().await;
    let (_, sent) = denied_acquire(&container).await;
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));

    // Deliver each request of the failed acquire again. The retry must keep the lock.
    for operation in sent {
        send(&container, operation).await;
        let rival = execute(&store, &lock, acquire(2)).await.unwrap();
        assert!(matches!(rival, Reply::Busy { .. }), "{rival:?} after {operation:?}");
    }
}

#[tokio::test]
async fn a_denial_after_the_lease_is_permanent_once_the_machine_owes_a_release() {
    let container = Container::new().await;
    let permanent = Failure::Refused { permanent: true, retry_after: None };

    // The first failure is reported as unknown, so that the lock's state machine will release the
    // lease. The repeated acquire then reports the denial itself.
    for expected in [Failure::Unknown, permanent] {
        assert_eq!(denied_acquire(&container).await.0, expected);
    }
}
