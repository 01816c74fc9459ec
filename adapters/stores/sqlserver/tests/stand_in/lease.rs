//! Tests of the lease store.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::{Failure, Reply};
use tenure_servers::Proxy;
use tenure_sqlserver::SqlServerStore;

use crate::{asking::*, leases, server};

#[tokio::test]
async fn only_holder_can_renew_and_release() {
    let server = server().await;
    sql::lease::is_acquired_renewed_and_released(&leases(&server).await).await;
    sql::lease::obeys_only_the_holder(&leases(&server).await).await;

    let store = leases(&server).await;
    let other = leases(&server).await;
    let lock = name("a");
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
    let busy = execute(&other, &lock, acquire(2)).await.unwrap();
    assert!(matches!(busy, Reply::Busy { holder, .. } if holder == Some(token(1))), "{busy:?}");
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(execute(&other, &lock, acquire(2)).await.unwrap(), granted(2, 2));
}

#[tokio::test]
async fn names_are_any_bytes_up_to_4096() {
    let server = server().await;
    sql::lease::accepts_any_name(&leases(&server).await).await;
}

#[tokio::test]
async fn an_error_says_whether_it_was_executed() {
    let server = server().await;
    let store = leases(&server).await;
    let lock = name("a");
    let temporary = Failure::Refused { permanent: false, retry_after: None };
    let permanent = Failure::Refused { permanent: true, retry_after: None };

    // The errors are: lock timeout, permission denied, and session killed.
    for (number, failure) in [(1222, temporary), (229, permanent), (596, Failure::Unknown)] {
        server.model().fail_next(number);
        let error = execute(&store, &lock, acquire(1)).await.unwrap_err();
        assert_eq!(error.failure(), failure, "{number}: {error}");
        assert!(!error.to_string().contains("secrets"), "the server's own words: {error}");
    }
    // The last error closed the connection, so this request opens a new one.
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
}

#[tokio::test]
async fn a_cut_connection_fails_as_unknown_and_reconnects() {
    let server = server().await;
    let proxy = Proxy::start(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    sql::lease::reconnects_after_a_cut(&SqlServerStore::connect(&url).await.unwrap(), &proxy).await;
}

#[tokio::test]
async fn reconnects_when_the_server_falls_silent() {
    let server = server().await;
    let proxy = Proxy::start(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    let store = SqlServerStore::connect(&url).await.unwrap();
    let lock = name("nightly");
    sql::lease::reconnects_after_silence(&store, &proxy).await;

    // If the caller does not drop the request, the store times out by itself.
    proxy.swallow(true);
    let short_timeout = Duration::from_millis(100);
    let unanswered = in_time(execute_within(&store, &lock, acquire(1), Some(short_timeout))).await;
    assert_eq!(unanswered.unwrap_err().failure(), Failure::Unknown);
    proxy.swallow(false);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, 1));
}

/// The store must open a new connection, because the host name may resolve to the primary by now.
#[tokio::test]
async fn reconnects_after_reaching_a_secondary_replica() {
    let server = server().await;
    let proxy = Proxy::start(server.port()).await.unwrap();
    let url = tenure_mock_sqlserver::url("sqlserver", proxy.port());
    let store = SqlServerStore::connect(&url).await.unwrap();
    let connections = proxy.connections();
    in_time(async {
        while proxy.connections() == connections {
            // Error 3906 means that the database is read-only.
            server.model().fail_next(3906);
            execute(&store, &name("a"), acquire(1)).await.unwrap_err();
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
        execute(&store, &name("a"), request).await.unwrap();
        assert_eq!(proxy.round_trips() - before, 1, "{request:?}");
        before = proxy.round_trips();
    }
    let locks: Vec<_> = (0..1000).map(|number| name(&number.to_string())).collect();
    for reply in join_all(locks.iter().map(|lock| execute(&store, lock, acquire(1)))).await {
        assert_eq!(reply.unwrap(), granted(1, 1));
    }
    assert!(proxy.connections() <= 4, "{}", proxy.connections());
}
