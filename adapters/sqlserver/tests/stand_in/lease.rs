//! What a lease of the lease table does.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::{Failure, Reply};
use tenure_servers::Proxy;
use tenure_sqlserver::SqlServerStore;

use crate::{asking::*, leases, server};

#[tokio::test]
async fn only_the_holder_keeps_and_frees() {
    let server = server().await;
    sql::lease::is_acquired_renewed_and_released(&leases(&server).await).await;
    sql::lease::obeys_only_the_holder(&leases(&server).await).await;

    let (store, other, lock) = (leases(&server).await, leases(&server).await, name("a"));
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    let busy = ask(&other, &lock, acquire(2)).await.unwrap();
    assert!(matches!(busy, Reply::Busy { holder, .. } if holder == Some(token(1))), "{busy:?}");
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(ask(&other, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

#[tokio::test]
async fn names_are_any_bytes_up_to_4096() {
    let server = server().await;
    sql::lease::accepts_any_name(&leases(&server).await).await;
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
    let proxy = Proxy::start(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    sql::lease::reconnects_after_a_cut(&SqlServerStore::connect(&url).await.unwrap(), &proxy).await;
}

#[tokio::test]
async fn a_server_that_fell_silent_is_left_for_a_new_connection() {
    let server = server().await;
    let proxy = Proxy::start(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    let (store, lock) = (SqlServerStore::connect(&url).await.unwrap(), name("nightly"));
    sql::lease::reconnects_after_silence(&store, &proxy).await;

    // Where nobody drops the request, the store gives up by itself.
    proxy.swallow(true);
    let shortly = Duration::from_millis(100);
    let unanswered = soon(ask_within(&store, &lock, acquire(1), Some(shortly))).await;
    assert_eq!(unanswered.unwrap_err().failure(), Failure::Unknown);
    proxy.swallow(false);
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
}

/// The server's name may lead to the primary one by now.
#[tokio::test]
async fn a_secondary_replica_is_left_for_a_new_connection() {
    let server = server().await;
    let proxy = Proxy::start(server.port()).await.unwrap();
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
    let proxy = Proxy::start(server.port()).await.unwrap();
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
