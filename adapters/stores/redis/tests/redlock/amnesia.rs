//! Servers that lost their data.
//!
//! Each server of a quorum has the membership key `__tenure:1:quorum`, which also holds its token
//! counters. A server without that key does not vote until it is *readmitted*. Readmission sets its
//! *floor*, a lower bound for all its counters.

use std::time::Duration;

use tenure::AcquireError;
use tenure_redis::Redlock;
use tenure_store::ConnectError;
use tokio::time::timeout;

use crate::servers::{Servers, lock, slot};

const SHORT_TTL: Duration = Duration::from_millis(50);

#[tokio::test]
async fn a_server_that_lost_its_data_does_not_vote_until_it_is_readmitted() {
    let servers = Servers::start(5);
    let store = servers.store().await;
    let flushed = &servers[1];
    let ours = lock(store.clone()).build().unwrap();
    let other = servers.lock().await;
    let mut last = ours.acquire().await.unwrap().token();
    servers.until_no_keys_are_left().await;

    // The flushed server takes part in no grant, whether the client is old or new.
    flushed.raw::<()>(&["FLUSHALL"]).await;
    for client in [&ours, &other, &servers.lock().await] {
        let guard = client.acquire().await.unwrap();
        assert!(guard.token() > last);
        last = guard.token();
        assert!(!flushed.raw::<bool>(&["EXISTS", "nightly"]).await, "it voted");
        guard.release().await;
        servers.until_no_keys_are_left().await;
    }

    // Readmission sets its floor above the last token, and it votes again.
    store.readmit(&flushed.url(), SHORT_TTL).await.unwrap();
    let floor: u64 = flushed.raw(&["HGET", "__tenure:1:quorum", "floor"]).await;
    assert!(floor > last.get());
    for client in [&ours, &other, &servers.lock().await] {
        let guard = client.acquire().await.unwrap();
        assert!(guard.token() > last);
        last = guard.token();
        crate::servers::eventually("it votes", async || {
            flushed.raw::<bool>(&["EXISTS", "nightly"]).await
        })
        .await;
        guard.release().await;
        servers.until_no_keys_are_left().await;
    }
}

/// Only the first two of three servers know the token. Without the membership key, the flushed
/// server and the one that missed the grant would form a majority that has never seen it.
#[tokio::test]
async fn majority_without_latest_token_grants_nothing() {
    let servers = Servers::start(3);
    let ours = servers.lock().await;
    let other = servers.lock().await;
    let last = ours.acquire().await.unwrap().token();
    servers.until_no_keys_are_left().await;
    // Make the third server forget the token, as if it had missed the grant.
    servers[2].raw::<()>(&["HDEL", "__tenure:1:quorum", &slot()]).await;

    servers[1].raw::<()>(&["FLUSHALL"]).await;
    servers[0].freeze();
    let refused = other.try_acquire().await;
    assert!(matches!(refused, Err(AcquireError::Failed(_))), "{refused:?}");
    servers[0].thaw();
    assert!(other.acquire().await.unwrap().token() > last);
}

/// No server remembers the old quorum, so they look like new servers.
#[tokio::test]
async fn after_total_data_loss_new_quorum_forms_and_old_clients_must_reconnect() {
    let servers = Servers::start(3);
    let ours = servers.lock().await;
    for server in &*servers {
        server.raw::<()>(&["FLUSHALL"]).await;
    }

    let refused = async || match timeout(Duration::from_secs(60), ours.acquire()).await.unwrap() {
        Err(AcquireError::Failed(error)) => error.to_string(),
        other => panic!("{other:?}"),
    };
    let text = refused().await;
    assert!(text.contains("does not vote") && text.contains("connect again"), "{text}");

    // A new client forms a new quorum, which the old client still refuses.
    servers.store().await;
    let text = refused().await;
    assert!(text.contains("another quorum: connect again"), "{text}");
}

#[tokio::test]
async fn readmit_raises_counters_of_restored_server() {
    let servers = Servers::start(3);
    let store = servers.store().await;
    let ours = lock(store.clone()).build().unwrap();
    for _ in 0..5 {
        ours.acquire().await.unwrap().release().await;
        servers.until_no_keys_are_left().await;
    }

    // Set one counter back from 5 to 2, as a restore from a backup would.
    servers[0].raw::<()>(&["HSET", "__tenure:1:quorum", &slot(), "2"]).await;
    store.readmit(&servers[0].url(), SHORT_TTL).await.unwrap();
    assert_eq!(servers[0].raw::<u64>(&["HGET", "__tenure:1:quorum", "floor"]).await, 6);
    let other = servers.lock().await;
    assert!(other.acquire().await.unwrap().token().get() >= 6);
}

#[tokio::test]
async fn readmit_requires_majority_of_other_servers() {
    let servers = Servers::start(3);
    let store = servers.store().await;
    servers[0].raw::<()>(&["FLUSHALL"]).await;
    servers[1].raw::<()>(&["FLUSHALL"]).await;
    for refused in [
        store.readmit(&servers[0].url(), SHORT_TTL).await,
        store.readmit(&servers[1].url(), SHORT_TTL).await,
        Redlock::connect(servers.urls()).await.map(drop),
    ] {
        let Err(ConnectError::Unsafe(text)) = refused else { panic!("{refused:?}") };
        assert!(text.contains("to start again"), "{text}");
    }

    // A server that is not in the quorum cannot be readmitted.
    let refused = store.readmit("redis://127.0.0.1:1", SHORT_TTL).await;
    assert!(matches!(refused, Err(ConnectError::Invalid(_))), "{refused:?}");
}
