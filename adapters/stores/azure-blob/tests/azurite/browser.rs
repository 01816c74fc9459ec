//! Tests the Blob Storage protocol as a browser runs it when a CORS rule hides the metadata
//! headers. The lock's token counter is in those headers.

use tenure_core::{Reply, RequestKind};
use tenure_dialects::azure_blob::{Answer, DialectError, Step, start};

use crate::{asking::*, container::Container};

/// Runs `request` for the lock `nightly`, and removes the metadata headers from every response.
async fn without_metadata(
    container: &Container,
    request: RequestKind,
) -> Result<Reply, DialectError> {
    let (mut conversation, mut step) = start(request);
    loop {
        let operation = match step {
            Step::Send(operation) => operation,
            Step::Done(outcome) => return outcome,
        };
        let target = format!("nightly?{}", operation.query());
        let headers = operation.headers();
        let answer = container.send(operation.method(), &target, &headers.to_string(), "").await;
        let visible = answer.headers.lines().filter(|line| !line.starts_with("x-ms-meta-"));
        let visible = visible.collect::<Vec<_>>().join("\n");
        step = conversation.next(Answer::new(answer.status, &visible));
    }
}

#[tokio::test]
async fn hidden_metadata_is_refused_and_the_counter_survives() {
    let container = Container::new().await;
    let lock = name("nightly");
    let store = container.store().await;

    // In each round the browser's acquire fails, and a normal client still gets the next token.
    for number in 1..=3 {
        assert_eq!(without_metadata(&container, acquire(9)).await, Err(DialectError::NoToken));
        let reply = execute(&store, &lock, acquire(number)).await.unwrap();
        assert_eq!(reply, granted(number, number.into()));
        execute(&store, &lock, release(number)).await.unwrap();
    }
}

#[tokio::test]
async fn empty_blob_without_metadata_starts_at_token_one() {
    let container = Container::new().await;
    container.send("PUT", "nightly", "x-ms-blob-type: BlockBlob", "").await;
    let store = container.store().await;
    assert_eq!(execute(&store, &name("nightly"), acquire(1)).await.unwrap(), granted(1, 1));
}
