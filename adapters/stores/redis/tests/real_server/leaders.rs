//! The value that a leader publishes next to its lock.
//!
//! `proclaim` publishes a value, and `look` reads it. The *edition* numbers the values that one
//! leader publishes.

use tenure_core::{Leader, Reply, Token};
use tenure_store::{LeaderRecord, Leaders as _, Store as _};

use crate::{asking::*, support::Server};

fn leader(attempt: u8, token: u64, edition: u32) -> Leader {
    Leader { nonce: nonce(attempt), token: Token::new(token).unwrap(), edition }
}

#[tokio::test]
async fn only_holder_publishes_and_editions_never_decrease() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("scheduler");
    let published = async || {
        let published = store.look(&lock).await.unwrap();
        published.map(|LeaderRecord { leader, remaining, value }| {
            assert!(remaining.is_some_and(|left| left <= TTL && left > TTL / 2));
            (leader, value)
        })
    };

    send(&store, &lock, acquire(1)).await.unwrap();
    assert_eq!(published().await, None, "nothing is published yet");

    // The holder publishes edition 2, and may repeat that.
    let value = b"one 1\r\n\0".to_vec();
    store.proclaim(&lock, leader(1, 1, 2), &value).await.unwrap();
    assert_eq!(published().await, Some((leader(1, 1, 2), value.clone())));
    store.proclaim(&lock, leader(1, 1, 2), &value).await.unwrap();

    // An older edition is refused, and a newer one replaces the value.
    let older = store.proclaim(&lock, leader(1, 1, 1), b"older").await.unwrap_err();
    assert!(matches!(older.failure(), tenure_core::Failure::Refused { .. }));
    store.proclaim(&lock, leader(1, 1, 10), b"").await.unwrap();
    assert_eq!(published().await, Some((leader(1, 1, 10), Vec::new())));

    // Neither a rival nor a former holder can publish.
    assert!(store.proclaim(&lock, leader(2, 2, 1), b"usurper").await.is_err());
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(published().await, None, "a resigned leader has no value");
    assert!(store.proclaim(&lock, leader(1, 1, 11), b"late").await.is_err());

    // The next holder starts without a value.
    send(&store, &lock, acquire(2)).await.unwrap();
    assert_eq!(published().await, None, "the old value must not pass for the successor's");
    store.proclaim(&lock, leader(2, 2, 1), b"two").await.unwrap();
    assert_eq!(published().await, Some((leader(2, 2, 1), b"two".to_vec())));
}

#[tokio::test]
async fn foreign_lock_has_no_leader() {
    let server = Server::start(&[]);
    let store = server.store().await;
    let lock = name("scheduler");
    server.raw::<()>(&["SET", "scheduler", "mine", "NX", "PX", "30000"]).await;
    assert_eq!(store.look(&lock).await.unwrap(), None);
    assert!(store.leaders().is_some());
}
