//! The store under the machine.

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
async fn many_take_turns_each_with_a_higher_token() {
    const TURNS: u64 = 25;
    let server = server(&[]);
    let store = Arc::new(store(server.port()).await);
    let highest = Arc::new(AtomicU64::new(0));
    let held = Arc::new(AtomicBool::new(false));
    let clients: Vec<_> = (0..8)
        .map(|_| {
            let (store, highest, held) =
                (Arc::clone(&store), Arc::clone(&highest), Arc::clone(&held));
            let lock = Lock::builder(store, "nightly").ttl(TERM).build().unwrap();
            tokio::spawn(async move {
                for _ in 0..TURNS {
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
    let turns = async {
        for client in clients {
            client.await.unwrap();
        }
    };
    tokio::time::timeout(GENEROUS, turns).await.unwrap();
    let client = client(server.port()).await;
    assert_eq!(client.list_children("/nightly").await.unwrap(), [""; 0]);
}

#[tokio::test]
async fn a_guard_holds_beyond_its_first_term() {
    let server = server(&[]);
    let store = Arc::new(store(server.port()).await);
    let lock = Lock::builder(store, "nightly").ttl(Duration::from_secs(12)).build().unwrap();
    let guard = lock.acquire().await.unwrap();
    tokio::time::sleep(Duration::from_secs(14)).await;
    assert!(guard.held().is_some());
    guard.release().await;
}
