//! Servers that evict keys with a TTL, and so held locks.

use std::time::Duration;

use tenure_core::Reply;
use tenure_redis::RedisStore;
use tenure_store::{Call, ErrorKind, Store, StoreError};
use tokio::time::{sleep, timeout};

use crate::{asking::*, support::Server};

const EVICTS: &[&str] = &["--maxmemory", "64mb", "--maxmemory-policy", "volatile-lru"];

fn assert_refused(error: &StoreError) {
    assert_eq!((error.kind(), error.failure()), (ErrorKind::UnsafeSettings, REFUSED), "{error}");
    let advice = ["separate server", "noeviction", "refuses writes", "allow_eviction=true"];
    for word in advice.into_iter().chain(["volatile-lru"]) {
        assert!(error.to_string().contains(word), "{error}");
    }
}

#[tokio::test]
async fn every_kind_of_acquire_is_refused() {
    let server = Server::start(EVICTS);
    let lock = name("nightly");
    let plain = connect(server.url()).await;
    let fair = connect(format!("{}?queue=fair", server.url())).await;
    let readers = plain.shared().unwrap();

    let notices = ignore_notices();
    let stores: [(&dyn Store, _); 3] =
        [(&plain, acquire(1)), (&fair, enqueue(1)), (&*readers, acquire(1))];
    for (store, request) in stores {
        let call = Call { lock: &lock, request, time_left: Some(TTL), notices: &notices };
        assert_refused(&store.execute(call).await.unwrap_err());
    }
    assert_eq!(server.raw::<Vec<String>>(&["KEYS", "*"]).await, ["__tenure:1:run"]);
    assert!(plain.guarantees().findings.iter().any(|finding| finding.refuses_acquires));
}

#[tokio::test]
async fn a_lease_is_still_renewed_and_released() {
    let server = Server::start(&[]);
    let lock = name("nightly");
    send(&connect(server.url()).await, &lock, acquire(1)).await.unwrap();
    run(&server, "CONFIG SET maxmemory 64mb").await;
    run(&server, "CONFIG SET maxmemory-policy volatile-lru").await;

    let store = connect(server.url()).await;
    assert_eq!(send(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(send(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_refused(&send(&store, &lock, acquire(2)).await.unwrap_err());
}

#[tokio::test]
async fn a_running_client_notices_that_the_policy_was_corrected() {
    let server = Server::start(EVICTS);
    let store = connect(server.url()).await;
    let lock = name("nightly");
    assert_refused(&send(&store, &lock, acquire(1)).await.unwrap_err());

    run(&server, "CONFIG SET maxmemory-policy noeviction").await;
    let granted = async {
        while send(&store, &lock, acquire(2)).await.is_err() {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(Duration::from_secs(60), granted).await.unwrap();
}

#[tokio::test]
async fn a_server_without_a_memory_limit_is_accepted() {
    let server = Server::start(&["--maxmemory-policy", "volatile-lru"]);
    assert!(next_token(&connect(server.url()).await, &name("nightly")).await > 0);
}

#[tokio::test]
async fn the_option_accepts_only_a_volatile_policy() {
    let server = Server::start(EVICTS);
    let url = format!("{}?allow_eviction=true", server.url());
    assert!(next_token(&connect(&url).await, &name("nightly")).await > 0);

    run(&server, "CONFIG SET maxmemory-policy allkeys-lru").await;
    assert_eq!(RedisStore::connect(&url).await.unwrap_err().kind(), ErrorKind::UnsafeSettings);
}
