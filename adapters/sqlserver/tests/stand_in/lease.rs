//! What a lease of the lease table does.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::{Failure, Reply, Token};
use tenure_servers::Proxy;
use tenure_sqlserver::SqlServerStore;
use tenure_store::{Inspection, Store as _};

use crate::{asking::*, leases, server};

#[tokio::test]
async fn only_the_holder_keeps_and_frees() {
    let server = server().await;
    let (store, other, lock) = (leases(&server).await, leases(&server).await, name("a"));
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1), "asked again");
    let Reply::Busy { retry_after: Some(left), holder } =
        ask(&other, &lock, acquire(2)).await.unwrap()
    else {
        panic!("two holders")
    };
    assert!(left <= TERM && holder == Token::new(1), "{left:?} {holder:?}");
    let Inspection::Held { token, remaining: Some(_), .. } = other.inspect(&lock).await.unwrap()
    else {
        panic!("not held")
    };
    assert_eq!(token, Token::new(1));

    assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TERM });
    assert_eq!(ask(&store, &lock, renew(2)).await.unwrap(), Reply::Gone);
    assert_eq!(ask(&store, &lock, release(2)).await.unwrap(), Reply::Gone);
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Gone, "it creates nothing");
    assert_eq!(ask(&other, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

#[tokio::test]
async fn names_are_any_bytes_up_to_4096() {
    let server = server().await;
    let store = leases(&server).await;
    let longest = "x".repeat(4096);
    for text in ["x", "X", "x ", "\0", "größe \u{1f512}", "'; --", "%_[", &longest] {
        assert_eq!(ask(&store, &name(text), acquire(1)).await.unwrap(), granted(1, 1), "{text}");
    }
    let error = ask(&store, &name(&"x".repeat(4097)), acquire(1)).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
}

#[tokio::test]
async fn an_error_says_whether_it_was_executed() {
    let server = server().await;
    let (store, lock) = (leases(&server).await, name("a"));
    let later = Failure::Refused { permanent: false, retry_after: None };
    let never = Failure::Refused { permanent: true, retry_after: None };
    for (number, failure) in [(1222, later), (229, never), (596, Failure::Unknown)] {
        server.model().fail_next(number);
        let error = ask(&store, &lock, acquire(1)).await.unwrap_err();
        assert_eq!(error.failure(), failure, "{number}: {error}");
        assert!(!error.to_string().contains("secrets"), "the server's own words: {error}");
    }
    // After the last one the connection was not used again.
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
}

#[tokio::test]
async fn a_connection_that_was_cut_is_unknown_and_then_made_anew() {
    let server = server().await;
    let proxy = Proxy::before(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    let (store, lock) = (SqlServerStore::connect(&url).await.unwrap(), name("a"));
    proxy.hold(true);
    let (asked, ()) = tokio::join!(ask(&store, &lock, acquire(1)), async {
        soon(proxy.heard()).await;
        proxy.cut();
    });
    assert_eq!(asked.unwrap_err().failure(), Failure::Unknown);
    proxy.hold(false);
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
}

#[tokio::test]
async fn a_server_that_fell_silent_is_left_for_a_new_connection() {
    let server = server().await;
    let proxy = Proxy::before(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    let (store, lock) = (SqlServerStore::connect(&url).await.unwrap(), name("a"));
    proxy.swallow(true);
    let shortly = Duration::from_millis(100);
    let asked = ask_within(&store, &lock, acquire(1), Some(shortly / 2));
    assert!(tokio::time::timeout(shortly, asked).await.is_err(), "the machine gives up first");
    proxy.swallow(false);
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));

    // Where nobody drops the request, the store gives up by itself.
    proxy.swallow(true);
    let unanswered = soon(ask_within(&store, &lock, acquire(1), Some(shortly))).await;
    assert_eq!(unanswered.unwrap_err().failure(), Failure::Unknown);
    proxy.swallow(false);
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
}

/// The server's name may lead to the primary one by now.
#[tokio::test]
async fn a_secondary_replica_is_left_for_a_new_connection() {
    let server = server().await;
    let proxy = Proxy::before(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    let store = SqlServerStore::connect(&url).await.unwrap();
    let connections = proxy.connections();
    soon(async {
        while proxy.connections() == connections {
            server.model().fail_next(3906);
            ask(&store, &name("a"), acquire(1)).await.unwrap_err();
        }
    })
    .await;
}

#[tokio::test]
async fn each_request_is_one_round_trip_and_a_thousand_locks_share_four_connections() {
    let server = server().await;
    let proxy = Proxy::before(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    let store = SqlServerStore::connect(&url).await.unwrap();
    let mut before = proxy.round_trips();
    for request in [acquire(1), acquire(2), renew(1), release(1)] {
        ask(&store, &name("a"), request).await.unwrap();
        assert_eq!(proxy.round_trips() - before, 1, "{request:?}");
        before = proxy.round_trips();
    }
    let locks: Vec<_> = (0..1000).map(|number| name(&number.to_string())).collect();
    for reply in join_all(locks.iter().map(|lock| ask(&store, lock, acquire(1)))).await {
        assert_eq!(reply.unwrap(), granted(1, 1));
    }
    assert!(proxy.connections() <= 4, "{}", proxy.connections());
}
