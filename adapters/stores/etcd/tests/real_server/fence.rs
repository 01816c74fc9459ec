//! Fences for data that is stored in etcd.

use tenure_core::Token;
use tenure_store::{FenceError, Store as _};

use crate::asking::*;

fn token(number: u64) -> Token {
    Token::new(number).unwrap()
}

/// Returns the rejected token and the fence's highest one, and panics on any other result.
fn stale(answer: Result<(), FenceError>) -> (u64, u64) {
    let Err(FenceError::Stale(stale)) = answer else { panic!("not refused: {answer:?}") };
    (stale.offered.get(), stale.highest.get())
}

#[tokio::test]
async fn stale_write_is_rejected() {
    let server = server();
    let store = store(&server).await;
    let value = || etcdctl(server.port(), &["get", "--print-value-only", "total"]);

    // A token may be used repeatedly.
    store.write(b"orders", token(33), b"total", b"1").await.unwrap();
    store.write(b"orders", token(33), b"total", b"2").await.unwrap();

    // Once token 34 is installed, lower tokens are stale and change nothing.
    let fences = store.fences().unwrap();
    fences.install(b"orders", token(34)).await.unwrap();
    fences.install(b"orders", token(34)).await.unwrap();
    assert_eq!(stale(store.write(b"orders", token(33), b"total", b"3").await), (33, 34));
    assert_eq!(stale(fences.install(b"orders", token(33)).await), (33, 34));
    assert_eq!(stale(fences.admit(b"orders", token(9)).await), (9, 34));
    assert_eq!(value(), "2\n");

    // The installed token can write, until a higher one is admitted.
    store.write(b"orders", token(34), b"total", b"4").await.unwrap();
    assert_eq!(value(), "4\n");
    fences.admit(b"orders", Token::MAX).await.unwrap();
    assert_eq!(stale(fences.admit(b"orders", token(34)).await), (34, Token::MAX.get()));

    // Another resource has a fence of its own.
    fences.admit(b"orders2", Token::MIN).await.unwrap();
}

#[tokio::test]
async fn concurrent_writes_end_with_highest_token() {
    let server = server();
    let store = store(&server).await;
    let writes = (1..=100).map(|number| {
        let store = store.clone();
        // Shuffle the numbers: 37 and 101 are coprime.
        let number = number * 37 % 101;
        tokio::spawn(async move {
            let value = number.to_string();
            let written = store.write(b"r", token(number), b"last", value.as_bytes()).await;
            if let Err(FenceError::Store(error)) = written {
                panic!("{error}");
            }
        })
    });
    for write in writes.collect::<Vec<_>>() {
        write.await.unwrap();
    }
    assert_eq!(etcdctl(server.port(), &["get", "--print-value-only", "last"]), "100\n");
}

#[tokio::test]
async fn corrupt_fence_rejects_all_tokens() {
    let server = server();
    let store = store(&server).await;
    etcdctl(server.port(), &["put", "orders:fence:1", "x"]);
    let refused = store.fences().unwrap().admit(b"orders", token(34)).await;
    let Err(FenceError::Store(error)) = refused else { panic!("{refused:?}") };
    assert_eq!(error.failure(), REFUSED);
    assert!(error.to_string().contains("holds no token"), "{error}");
}

/// An application can guard its own transaction with `holding_key`. This one uses `etcdctl txn`.
#[tokio::test]
async fn a_transaction_is_applied_only_while_the_lock_is_held() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    let (token, _) = grant(send(&store, &lock, enqueue(1)).await);
    grant(send(&store, &name("nightly/more"), enqueue(3)).await);
    let key = store.holding_key(&lock, token).await.unwrap().unwrap();
    let key = String::from_utf8(key).unwrap();
    assert_eq!(key, "nightly/101010101010101");

    // In `etcdctl txn`, `c(key)` is the key's create revision, which is the token.
    let write = |value: &str| {
        let txn = format!("c(\"{key}\") = \"{token}\"\n\nput total {value}\n\n\n");
        let script = format!(
            "printf '%s' '{txn}' | ETCDCTL_API=3 etcdctl --endpoints=127.0.0.1:{} txn",
            server.port()
        );
        stdout_of(std::process::Command::new("sh").args(["-c", &script]))
    };
    assert!(write("1").starts_with("SUCCESS"));

    // After the release, the same transaction fails.
    send(&store, &lock, enqueue(2)).await.unwrap();
    send(&store, &lock, release(1)).await.unwrap();
    assert!(write("2").starts_with("FAILURE"));
    assert_eq!(store.holding_key(&lock, token).await.unwrap(), None);
    assert_eq!(etcdctl(server.port(), &["get", "--print-value-only", "total"]), "1\n");
}
