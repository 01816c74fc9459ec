//! Tests of the store that uses application locks (`sp_getapplock`), which end with their session.

use std::{collections::HashSet, time::Duration};

use futures_util::future::join_all;
use tenure_core::{Failure, Input, Promise, Reply, RequestKind, Token};
use tenure_mock_sqlserver::{MockServer, url};
use tenure_servers::Proxy;
use tenure_sqlserver::SqlServerAppLockStore;
use tenure_store::{Inspection, Store as _};

use crate::{applocks, asking::*, server};

/// Returns the reply that grants attempt `number` a session lock with this token.
fn held(number: u8, token_number: u64) -> Reply {
    Reply::Granted { nonce: nonce(number), token: token(token_number), promise: Promise::Session }
}

/// Returns the refusal of a lock that is held with the token `holder`. 0 means an unknown token.
fn busy(holder: u64) -> Reply {
    Reply::Busy { retry_after: None, holder: Token::new(holder) }
}

fn disconnect(number: u8) -> RequestKind {
    RequestKind::Disconnect { nonce: nonce(number) }
}

async fn becomes_free(server: &MockServer, lock: &str) {
    becomes(server, lock, false).await;
}

async fn becomes_locked(server: &MockServer, lock: &str) {
    becomes(server, lock, true).await;
}

/// Waits until the server's lock is in the state `locked`.
async fn becomes(server: &MockServer, lock: &str, locked: bool) {
    in_time(async {
        while server.model().is_locked(lock) != locked {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    })
    .await;
}

/// Connects a store through a proxy, and returns both.
async fn proxied(server: &MockServer) -> (SqlServerAppLockStore, Proxy) {
    let proxy = Proxy::start(server.port()).await.unwrap();
    let url = url("sqlserver+applock", proxy.port());
    (SqlServerAppLockStore::connect(&url).await.unwrap(), proxy)
}

#[tokio::test]
async fn a_lock_is_taken_kept_and_freed() {
    let server = server().await;
    let store = applocks(&server).await;
    let other = applocks(&server).await;
    let lock = name("a");
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), held(1, 1));
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), held(1, 1), "asked again");
    assert_eq!(execute(&other, &lock, acquire(2)).await.unwrap(), busy(1));
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), busy(1), "in the same session");
    let Inspection::Held { token, remaining: None, .. } = store.inspect(&lock).await.unwrap()
    else {
        panic!("not held")
    };
    assert_eq!(token, Token::new(1));

    // Only the holder's attempt renews and releases the lock. The next grant has the next token.
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&other, &lock, acquire(2)).await.unwrap(), held(2, 2));
}

#[tokio::test]
async fn excludes_a_plain_client_that_locks_the_same_name() {
    let server = server().await;
    let store = applocks(&server).await;
    let hashed = "tenure:fc9d10309bf5e8294c9994114a7f8c5fcba2939390c40c932d36b11b";

    // Each pair is a lock's name in Tenure and on the server. Reserved names are hashed.
    for (text, lock) in [("Nightly", "Nightly"), ("tenure:a", hashed)] {
        server.model().set_locked(lock, true);
        assert_eq!(execute(&store, &name(text), acquire(1)).await.unwrap(), busy(0));
        server.model().set_locked(lock, false);
        assert_eq!(execute(&store, &name(text), acquire(1)).await.unwrap(), held(1, 1));
        assert!(server.model().is_locked(lock));
    }
}

#[tokio::test]
async fn an_acquire_dropped_at_any_point_leaves_no_lock() {
    let server = server().await;
    let store = applocks(&server).await;
    let lock = name("a");

    // Each round polls the acquire once more before dropping it.
    for polls in 0..40 {
        let mut acquiring = Box::pin(execute(&store, &lock, acquire(1)));
        for _ in 0..polls {
            if futures_util::poll!(&mut acquiring).is_ready() {
                break;
            }
            tokio::task::yield_now().await;
        }
        drop(acquiring);
        assert_eq!(execute(&store, &lock, disconnect(1)).await.unwrap(), Reply::Released);
        becomes_free(&server, "a").await;
    }
}

/// The caller drops the acquire while the grant is in flight, and sends no release.
#[tokio::test]
async fn an_abandoned_grant_is_released() {
    let server = server().await;
    let (store, proxy) = proxied(&server).await;
    let lock = name("a");
    proxy.hold(true);
    tokio::select! {
        biased;
        () = in_time(proxy.heard()) => {}
        _ = execute(&store, &lock, acquire(1)) => panic!("answers are held"),
    }
    becomes_locked(&server, "a").await;
    proxy.hold(false);
    becomes_free(&server, "a").await;
}

#[tokio::test]
async fn a_lost_session_notifies_all_of_its_holders() {
    let server = server().await;
    let (store, proxy) = proxied(&server).await;
    let (notices, mut received) = notices();
    let locks = [(1, "a"), (2, "b")];
    for (number, lock) in locks {
        execute_with_notices(&store, &name(lock), acquire(number), Some(TIME_LEFT), &notices)
            .await
            .unwrap();
    }

    // Cutting the connection notifies both holders.
    proxy.cut();
    let lost: HashSet<_> =
        [in_time(received.recv()).await.unwrap(), in_time(received.recv()).await.unwrap()].into();
    assert_eq!(lost, [1, 2].map(|number| Input::SessionLost { nonce: nonce(number) }).into());

    // Both leases are gone, and each lock can be acquired again with token 2.
    for (number, lock) in locks {
        becomes_free(&server, lock).await;
        let lock = name(lock);
        assert_eq!(execute(&store, &lock, renew(number)).await.unwrap(), Reply::Gone);
        assert_eq!(execute(&store, &lock, disconnect(number)).await.unwrap(), Reply::Released);
        assert_eq!(execute(&store, &lock, acquire(number)).await.unwrap(), held(number, 2));
    }
}

#[tokio::test]
async fn an_unresponsive_session_is_closed() {
    let server = server().await;
    let (store, proxy) = proxied(&server).await;
    let (notices, mut received) = notices();
    execute(&store, &name("a"), acquire(1)).await.unwrap();
    execute_with_notices(&store, &name("b"), acquire(2), Some(TIME_LEFT), &notices).await.unwrap();
    #[cfg(unix)]
    let _child = IdleChild::with_connections_to(proxy.port());
    proxy.swallow(true);
    let short_timeout = Some(Duration::from_millis(50));
    let closed = execute_within(&store, &name("a"), disconnect(1), short_timeout).await;
    assert_eq!(closed.unwrap(), Reply::Released);
    assert_eq!(in_time(received.recv()).await, Some(Input::SessionLost { nonce: nonce(2) }));
    becomes_free(&server, "a").await;
}

#[tokio::test]
async fn a_slow_connect_outlives_its_request_and_serves_the_next() {
    let server = server().await;
    let (store, proxy) = proxied(&server).await;
    let lock = name("a");
    let connections = proxy.connections();
    proxy.hold(true);
    proxy.cut();
    let short_timeout = Some(Duration::from_millis(50));
    in_time(async {
        while proxy.connections() == connections {
            execute_within(&store, &lock, acquire(1), short_timeout).await.unwrap_err();
        }
    })
    .await;
    proxy.hold(false);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), held(1, 1));
    assert_eq!(proxy.connections(), connections + 1);
}

/// The lock may have been granted, and no other session can find out.
#[tokio::test]
async fn an_unknown_outcome_ends_the_session() {
    let server = server().await;
    let store = applocks(&server).await;
    let (notices, mut received) = notices();
    execute_with_notices(&store, &name("a"), acquire(1), Some(TIME_LEFT), &notices).await.unwrap();
    server.model().fail_next(596);
    let error = execute(&store, &name("b"), acquire(2)).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Unknown);
    assert_eq!(in_time(received.recv()).await, Some(Input::SessionLost { nonce: nonce(1) }));
    becomes_free(&server, "a").await;
}

#[tokio::test]
async fn each_request_is_one_round_trip_and_a_thousand_locks_are_held_by_one_session() {
    let server = server().await;
    let (store, proxy) = proxied(&server).await;
    let mut before = proxy.round_trips();
    let connections = proxy.connections();
    for request in [acquire(1), acquire(2), renew(1), release(1)] {
        execute(&store, &name("a"), request).await.unwrap();
        assert_eq!(proxy.round_trips() - before, 1, "{request:?}");
        before = proxy.round_trips();
    }
    let locks: Vec<_> = (0..1000).map(|number| name(&number.to_string())).collect();
    let held = name("held");
    execute(&store, &held, acquire(2)).await.unwrap();
    for request in [acquire(1), renew(1), release(1)] {
        let mut crowd = join_all(locks.iter().map(|lock| execute(&store, lock, request)));
        if request == acquire(1) {
            tokio::select! {
                biased;
                _ = &mut crowd => panic!("a renewal waited behind all the acquires"),
                kept = async {
                    becomes_locked(&server, "0").await;
                    execute(&store, &held, renew(2)).await
                } => assert_eq!(kept.unwrap(), Reply::Renewed { term: TTL }),
            }
        }
        for reply in crowd.await {
            assert!(!matches!(reply.unwrap(), Reply::Busy { .. } | Reply::Gone));
        }
    }
    assert_eq!(proxy.connections(), connections);
}

#[tokio::test]
async fn a_release_cancels_a_pending_acquire() {
    let server = server().await;
    let store = applocks(&server).await;
    let lock = name("a");
    let acquiring = execute(&store, &lock, acquire(1));
    let releasing = execute(&store, &lock, release(1));
    let (given_up, released) = tokio::join!(acquiring, releasing);
    assert_eq!(given_up.unwrap_err().failure(), Failure::NotSent);
    assert_eq!(released.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), held(2, 1));
}

#[tokio::test]
async fn a_session_that_a_proxy_has_reset_is_granted_no_lock() {
    let server = server().await;
    let store = applocks(&server).await;
    server.model().reset_sessions();
    let error = execute(&store, &name("a"), acquire(1)).await.unwrap_err();
    assert!(error.to_string().contains("proxy"), "{error}");
    assert!(!server.model().is_locked("a"));
}
