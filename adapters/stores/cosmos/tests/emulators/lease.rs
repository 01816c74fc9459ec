//! Tests of leases, most of which run on both Cosmos DB and Table Storage.
//!
//! In `acquire(n)` and `granted(n, token)`, `n` identifies an attempt and determines its nonce.

use std::{pin::pin, time::Duration};

use futures_lite::future::poll_once;
use tenure_core::{Nonce, Reply, RequestKind, Token};
use tenure_cosmos::serde_json::{Map, Value};
use tenure_servers::Proxy;
use tenure_store::{Inspection, Store as _};

use crate::{asking::*, service::TestCollection};

#[tokio::test]
async fn a_lease_is_taken_kept_and_freed() {
    for collection in TestCollection::in_each().await {
        let store = collection.store().await;
        let other = collection.store().await;
        let lock = name("nightly build");
        assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
        assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));

        // Both clients see that the lock is held with token 1.
        for store in [&store, &other] {
            let busy = execute(store, &lock, acquire(2)).await.unwrap();
            let Reply::Busy { retry_after: Some(left), holder } = busy else { panic!("{busy:?}") };
            assert!(left > TTL / 2 && holder == Token::new(1), "{busy:?}");
        }
        let inspection = other.inspect(&lock).await.unwrap();
        assert!(
            matches!(inspection, Inspection::Held { token, .. } if token == Token::new(1)),
            "{inspection:?}"
        );

        // The holder's nonce works from either client, and another nonce does not.
        assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
        assert_eq!(execute(&other, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
        assert_eq!(execute(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
        assert_eq!(execute(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
        assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1), "asked again");

        // After the release, the next grant has the next token.
        assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
        assert_eq!(other.inspect(&lock).await.unwrap(), Inspection::Free);
        assert_eq!(execute(&other, &lock, acquire(2)).await.unwrap(), granted(2, 2));
        assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    }
}

/// Checks that a waiter waits out the TTL in the holder's record, not its own TTL (D6).
#[tokio::test]
async fn a_dead_holders_lock_is_reclaimed_after_its_recorded_ttl() {
    for collection in TestCollection::in_each().await {
        let store = collection.store().await;
        let other = collection.store().await;
        let lock = name("nightly");
        let short = Duration::from_millis(300);
        let nonce = Nonce::from_bytes([1; 16]);
        let request = RequestKind::Acquire { nonce, term: short, block: false };
        assert!(matches!(execute(&store, &lock, request).await.unwrap(), Reply::Granted { .. }));
        let began = tokio::time::Instant::now();
        let mut reply = execute(&other, &lock, acquire(2)).await.unwrap();
        while let Reply::Busy { retry_after: Some(left), .. } = reply {
            tokio::time::sleep(left).await;
            reply = execute(&other, &lock, acquire(2)).await.unwrap();
        }
        assert_eq!(reply, granted(2, 2));
        assert!(began.elapsed() >= short, "{:?}", began.elapsed());
        assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    }
}

/// The server executes the acquire, but its response is lost.
#[tokio::test]
async fn a_grant_with_a_lost_reply_can_be_repeated_or_released() {
    for collection in TestCollection::in_each().await {
        let proxy = Proxy::start(collection.port()).await.unwrap();
        let url = collection.url_at(proxy.port());
        let store = tenure_cosmos::RecordStore::connect(&url).await.unwrap();
        for (lock, next) in [("found", acquire(1)), ("given back", release(1))] {
            let lock = name(lock);
            execute(&store, &lock, acquire(9)).await.unwrap();
            execute(&store, &lock, release(9)).await.unwrap();

            // The connection is cut once the server has answered the acquire.
            proxy.hold(true);
            let answered = proxy.answered();
            tokio::select! {
                reply = execute(&store, &lock, acquire(1)) => panic!("{reply:?}"),
                () = answered => proxy.cut(),
            }
            proxy.hold(false);
            let reply = execute(&store, &lock, next).await.unwrap();
            assert!(reply == granted(1, 2) || reply == Reply::Released, "{reply:?}");
        }
    }
}

#[tokio::test]
async fn an_acquire_cancelled_between_two_requests_stops() {
    for collection in TestCollection::in_each().await {
        let store = collection.store().await;
        let lock = name("given up");
        let mut acquiring = pin!(execute(&store, &lock, acquire(1)));
        assert!(poll_once(&mut acquiring).await.is_none());
        assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
        acquiring.await.unwrap_err();
        assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    }
}

#[tokio::test]
async fn an_applications_item_with_a_token_field_is_not_replaced() {
    let collection = TestCollection::in_cosmos().await;
    let store = collection.store().await;
    let add_token_field = |user: &mut Map<String, Value>| {
        user.insert("token".into(), 5.into());
    };
    store.change("user", token(1), add_token_field).await.unwrap();
    let error = execute(&store, &name("user"), acquire(1)).await.unwrap_err().to_string();
    assert!(error.contains("record user") && error.contains("another name"), "{error}");
    store.change("user", token(1), |user| assert_eq!(user["token"], 5)).await.unwrap();
}
