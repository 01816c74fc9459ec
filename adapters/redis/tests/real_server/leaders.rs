//! The value that a leader shows beside its lock.

use tenure_core::{Leader, Reply, Token};
use tenure_store::{LeaderRecord, Leaders as _, Store as _};

use crate::{asking::*, support::Server};

fn leader(byte: u8, token: u64, edition: u32) -> Leader {
    Leader { nonce: nonce(byte), token: Token::new(token).unwrap(), edition }
}

#[tokio::test]
async fn only_who_has_the_lock_shows_a_value_and_never_an_older_one() {
    let server = Server::start(&[]);
    let (store, lock) = (server.store().await, name("scheduler"));
    let shown = async || {
        let shown = store.look(&lock).await.unwrap();
        shown.map(|LeaderRecord { leader, remaining, value }| {
            assert!(remaining.is_some_and(|left| left <= TERM && left > TERM / 2));
            (leader, value)
        })
    };

    ask(&store, &lock, acquire(1)).await.unwrap();
    assert_eq!(shown().await, None, "nothing was shown yet");
    let value = b"one 1\r\n\0".to_vec();
    store.proclaim(&lock, leader(1, 1, 2), &value).await.unwrap();
    assert_eq!(shown().await, Some((leader(1, 1, 2), value.clone())));
    store.proclaim(&lock, leader(1, 1, 2), &value).await.unwrap();
    let older = store.proclaim(&lock, leader(1, 1, 1), b"older").await.unwrap_err();
    assert!(matches!(older.failure(), tenure_core::Failure::Refused { .. }));
    store.proclaim(&lock, leader(1, 1, 10), b"").await.unwrap();
    assert_eq!(shown().await, Some((leader(1, 1, 10), Vec::new())));

    assert!(store.proclaim(&lock, leader(2, 2, 1), b"usurper").await.is_err());
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(shown().await, None, "whoever resigned is not shown");
    assert!(store.proclaim(&lock, leader(1, 1, 11), b"late").await.is_err());

    ask(&store, &lock, acquire(2)).await.unwrap();
    assert_eq!(shown().await, None, "nor in the name of its successor");
    store.proclaim(&lock, leader(2, 2, 1), b"two").await.unwrap();
    assert_eq!(shown().await, Some((leader(2, 2, 1), b"two".to_vec())));
}

#[tokio::test]
async fn a_plain_client_leads_nobody() {
    let server = Server::start(&[]);
    let (store, lock) = (server.store().await, name("scheduler"));
    server.raw::<()>(&["SET", "scheduler", "mine", "NX", "PX", "30000"]).await;
    assert_eq!(store.look(&lock).await.unwrap(), None);
    assert!(store.leaders().is_some());
}
