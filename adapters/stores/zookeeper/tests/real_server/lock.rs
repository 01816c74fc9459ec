//! The store used through `tenure::Lock`.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use tenure::Lock;

use crate::asking::*;

#[tokio::test]
async fn contending_clients_get_increasing_tokens() {
    const ROUNDS: u64 = 25;
    let server = server(&[]);
    let store = Arc::new(store(server.port()).await);
    let highest = Arc::new(AtomicU64::new(0));
    let held = Arc::new(AtomicBool::new(false));

    let clients: Vec<_> = (0..8)
        .map(|_| {
            let store = Arc::clone(&store);
            let highest = Arc::clone(&highest);
            let held = Arc::clone(&held);
            let lock = Lock::builder(store, "nightly").ttl(TTL).build().unwrap();
            tokio::spawn(async move {
                for _ in 0..ROUNDS {
                    let guard = lock.acquire().await.unwrap();
                    assert!(!held.swap(true, Ordering::SeqCst), "two hold it");
                    let token = guard.token().get();
                    let before = highest.swap(token, Ordering::SeqCst);
                    assert!(before < token, "{before} was before {token}");
                    tokio::task::yield_now().await;
                    held.store(false, Ordering::SeqCst);
                    guard.release().await;
                }
            })
        })
        .collect();

    let finished = async {
        for client in clients {
            client.await.unwrap();
        }
    };
    tokio::time::timeout(LONG_TIMEOUT, finished).await.unwrap();
    let client = client(server.port()).await;
    assert_eq!(client.list_children("/nightly").await.unwrap(), [""; 0]);
}

#[tokio::test]
async fn guard_is_renewed_beyond_first_ttl() {
    let server = server(&[]);
    let store = Arc::new(store(server.port()).await);
    let lock = Lock::builder(store, "nightly").ttl(Duration::from_secs(12)).build().unwrap();
    let guard = lock.acquire().await.unwrap();
    tokio::time::sleep(Duration::from_secs(14)).await;
    assert!(guard.held().is_some());
    guard.release().await;
}
