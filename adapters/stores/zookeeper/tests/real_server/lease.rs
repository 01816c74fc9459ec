//! Acquiring, renewing and releasing leases.

use tenure_core::{Promise, Reply};
use tenure_store::{Inspection, Store as _};
use zookeeper_client::CreateMode;

use crate::asking::*;

#[tokio::test]
async fn acquire_renew_release_leaves_no_entries() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("jobs/nightly");

    // Attempt 1 gets the lock, and attempt 2 waits. Both can renew.
    let reply = send(&store, &lock, enqueue(1)).await.unwrap();
    let Reply::Granted { token: first, promise, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(promise, Promise::Term(TTL));
    assert_eq!(send(&store, &lock, enqueue(2)).await.unwrap(), enqueued(2));
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), Reply::NotYet { retry_after: None });
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), RENEWED);
    assert_eq!(send(&store, &lock, renew(2)).await.unwrap(), RENEWED);

    // Each has a node that is named after its nonce.
    let client = client(server.port()).await;
    let mut entries = client.list_children("/jobs/nightly").await.unwrap();
    entries.sort();
    assert_eq!(
        entries,
        [
            "_c_01010101-0101-0101-0101-010101010101-lock-0000000000",
            "_c_02020202-0202-0202-0202-020202020202-lock-0000000001",
        ]
    );

    // The token is the transaction that created the node, whose data ends with the process ID.
    let (data, stat) = client.get_data(&format!("/jobs/nightly/{}", entries[0])).await.unwrap();
    assert_eq!(u64::try_from(stat.czxid), Ok(first.get()));
    let seen = store.inspect(&lock).await.unwrap();
    let holder = Some(String::from_utf8(data).unwrap());
    assert!(holder.as_ref().unwrap().ends_with(&format!(":{}", std::process::id())));
    assert_eq!(seen, Inspection::Held { token: Some(first), remaining: None, holder });

    // After the release, attempt 2 claims the lock. `Promise::Place` means that its lease lasts as
    // long as its queue entry.
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    let reply = send(&store, &lock, claim(2)).await.unwrap();
    let Reply::Granted { token: second, promise, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(promise, Promise::Place);
    assert!(second > first);
    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Released);
    assert_eq!(client.list_children("/jobs/nightly").await.unwrap(), [""; 0]);
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
}

#[tokio::test]
async fn only_holder_can_renew_and_release() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let token = token(send(&store, &lock, enqueue(1)).await.unwrap());

    assert_eq!(send(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
    let again = send(&store, &lock, enqueue(1)).await.unwrap();
    let promise = Promise::Term(TTL);
    assert_eq!(again, Reply::Granted { nonce: nonce(1), token, promise });

    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
}

#[tokio::test]
async fn deleted_node_is_reported_gone() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    for attempt in [1, 2, 3] {
        send(&store, &lock, enqueue(attempt)).await.unwrap();
    }
    for entry in client.list_children("/nightly").await.unwrap() {
        client.delete(&format!("/nightly/{entry}"), None).await.unwrap();
    }

    // Renewals are batched, and a failed one must not fail the others.
    send(&store, &lock, enqueue(4)).await.unwrap();
    let (one, four) = tokio::join!(send(&store, &lock, renew(1)), send(&store, &lock, renew(4)));
    assert_eq!((one.unwrap(), four.unwrap()), (Reply::Gone, RENEWED));
    assert_eq!(send(&store, &lock, claim(2)).await.unwrap(), Reply::Gone);
    assert_eq!(send(&store, &lock, release(3)).await.unwrap(), Reply::Gone);
}

#[tokio::test]
async fn tokens_increase_when_sequence_numbers_restart() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let lock = name("nightly");
    let client = client(server.port()).await;
    let mut last = None;
    for _ in 0..3 {
        let token = token(send(&store, &lock, enqueue(1)).await.unwrap());
        assert!(last.is_none_or(|last| token > last));
        last = Some(token);
        assert_eq!(
            client.list_children("/nightly").await.unwrap(),
            ["_c_01010101-0101-0101-0101-010101010101-lock-0000000000"]
        );
        send(&store, &lock, release(1)).await.unwrap();
        // Deleting the lock's node restarts its sequence numbers.
        client.delete("/nightly", None).await.unwrap();
    }
}

#[tokio::test]
async fn arbitrary_names_can_be_locked() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let long = vec![0xfe; 4096];
    let names =
        [&b"a"[..], b"A", b"a/b", b"/", b"..", b"zookeeper", b"\0", "größe/🔒".as_bytes(), &long];
    for lock in names.map(name) {
        token(send(&store, &lock, enqueue(1)).await.unwrap());
        assert_eq!(send(&store, &lock, enqueue(2)).await.unwrap(), enqueued(2));
        assert_eq!(send(&store, &lock, release(2)).await.unwrap(), Reply::Released);
        assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    }
}

#[tokio::test]
async fn nested_lock_is_independent_of_its_parent() {
    let server = server(&[]);
    let store = store(server.port()).await;
    let client = client(server.port()).await;
    let above = name("a");
    // The nested lock's node is named like an entry in its parent's queue.
    let below = name("a/_c_x-lock-0000000000");
    create(&client, "/a", CreateMode::Persistent).await;
    token(send(&store, &below, enqueue(1)).await.unwrap());
    token(send(&store, &above, enqueue(2)).await.unwrap());
}
