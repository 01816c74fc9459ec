//! Tests of the lease store.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use tenure_core::{Failure, Input, Promise, Reply, RequestKind};
use tenure_postgres::PostgresStore;
use tenure_servers::Proxy;
use tenure_store::{Renewal, Store as _};
use tokio::time::timeout;

use crate::{asking::*, database::Database};

#[tokio::test]
async fn a_lease_is_taken_kept_and_freed() {
    let database = Database::new().await;
    let last = sql::lease::is_acquired_renewed_and_released(&database.store().await).await;
    let client = database.client().await;
    let row = client.query_one("SELECT name, token FROM tenure_v1_lease", &[]).await.unwrap();
    assert_eq!(row.get::<_, &str>(0), "nightly", "the row stays");
    assert_eq!(row.get::<_, i64>(1), last.get().cast_signed());
}

#[tokio::test]
async fn a_repeated_acquire_returns_the_same_grant_without_extending_it() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");
    let request = |term| RequestKind::Acquire { nonce: nonce(1), term, block: false };
    let token = acquired(&store, &lock, 1).await;
    let grant = |term| Reply::Granted { nonce: nonce(1), token, promise: Promise::Term(term) };
    let client = database.client().await;
    let record = async || {
        let row =
            client.query_one("SELECT expires_at::text, token, nonce FROM tenure_v1_lease", &[]);
        let row = row.await.unwrap();
        (row.get::<_, String>(0), row.get::<_, i64>(1), row.get::<_, Vec<u8>>(2))
    };
    let before = record().await;
    assert_eq!(execute(&store, &lock, request(TTL * 100)).await.unwrap(), grant(TTL * 100));
    assert_eq!(record().await, before);
}

/// The second request starts before the first, with the same nonce, has committed. It must wait for
/// the first and return the same grant.
#[tokio::test]
async fn concurrent_copies_of_an_acquire_get_one_grant() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");

    // An earlier grant and its release create the lock's row.
    execute(&store, &lock, acquire(9)).await.unwrap();
    execute(&store, &lock, release(9)).await.unwrap();

    // An open transaction plays the first copy of the acquire.
    let mut client = database.client().await;
    let tx = client.transaction().await.unwrap();
    let nonce_1 = nonce(1).to_bytes();
    tx.execute(
        "UPDATE tenure_v1_lease SET token = 2, nonce = $1, expires_at = clock_timestamp() + interval '1h'",
        &[&nonce_1.as_slice()],
    )
    .await
    .unwrap();
    let second = execute(&store, &lock, acquire(1));
    let (second, ()) = tokio::join!(second, async {
        database.waits_for_row().await;
        tx.commit().await.unwrap();
    });
    assert_eq!(second.unwrap(), granted(1, 2));
}

#[tokio::test]
async fn a_race_that_is_lost_is_busy() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");

    // An earlier grant and its release create the lock's row.
    execute(&store, &lock, acquire(9)).await.unwrap();
    execute(&store, &lock, release(9)).await.unwrap();

    // A rival takes the lock in a transaction that commits while the acquire waits for the row.
    let mut client = database.client().await;
    let tx = client.transaction().await.unwrap();
    tx.execute(
        "UPDATE tenure_v1_lease SET token = 2, nonce = '\\x01', expires_at = clock_timestamp() + interval '1h'",
        &[],
    )
    .await
    .unwrap();
    let (second, ()) = tokio::join!(execute(&store, &lock, acquire(1)), async {
        database.waits_for_row().await;
        tx.commit().await.unwrap();
    });
    assert_eq!(second.unwrap(), Reply::Busy { retry_after: None, holder: None });
}

#[tokio::test]
async fn only_holder_can_renew_and_release() {
    let database = Database::new().await;
    sql::lease::obeys_only_the_holder(&database.store().await).await;
}

#[tokio::test]
async fn a_lease_expires_and_a_renewal_never_shortens_it() {
    let database = Database::new().await;
    sql::lease::expires_and_is_never_shortened(&database.store().await).await;
}

#[tokio::test]
async fn names_are_any_bytes_up_to_4096() {
    let database = Database::new().await;
    sql::lease::accepts_any_name(&database.store().await).await;
}

#[tokio::test]
async fn a_locked_row_causes_a_refusal_instead_of_a_hang() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");
    execute(&store, &lock, acquire(1)).await.unwrap();
    let mut client = database.client().await;
    let tx = client.transaction().await.unwrap();
    tx.execute("SELECT FROM tenure_v1_lease FOR UPDATE", &[]).await.unwrap();
    for request in [renew(1), release(1)] {
        let pending = execute_within(&store, &lock, request, Some(Duration::from_millis(100)));
        let error = pending.await.unwrap_err();
        let temporary = Failure::Refused { permanent: false, retry_after: None };
        assert_eq!(error.failure(), temporary, "{error}");
        assert!(error.to_string().contains("pg_stat_activity"), "{error}");
    }

    // The release succeeds once the row is unlocked.
    tx.commit().await.unwrap();
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn acquire_and_release_are_one_round_trip_each() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("nightly");
    let before = proxy.round_trips();
    execute(&store, &lock, acquire(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 1);
    execute(&store, &lock, renew(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 2);
    execute(&store, &lock, release(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 3);
}

#[tokio::test]
async fn a_thousand_locks_share_one_connection() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let connections = proxy.connections();
    let locks: Vec<_> = (0..1000).map(|number| name(&format!("lock {number}"))).collect();
    for request in [acquire(1), renew(1), release(1)] {
        let pending = locks.iter().map(|lock| execute(&store, lock, request));
        for reply in join_all(pending).await {
            assert!(!matches!(reply.unwrap(), Reply::Busy { .. } | Reply::Gone));
        }
    }
    assert_eq!(proxy.connections(), connections);
}

#[tokio::test]
async fn renewals_that_are_due_together_share_commits_and_are_answered_each() {
    let database = Database::new().await;
    let store = database.store().await;
    let mut client = database.client().await;
    let locks: Vec<_> = (0..1000).map(|number| name(&number.to_string())).collect();
    join_all(locks.iter().map(|lock| execute(&store, lock, acquire(1)))).await;
    let renewals = store.renewals().unwrap();
    let pending: Vec<_> =
        locks.iter().map(|lock| Renewal { lock, nonce: nonce(1), term: TTL * 2 }).collect();
    let renewed = Reply::Renewed { term: TTL * 2 };
    for reply in renewals.renew(&pending, TIME_LEFT).await {
        assert_eq!(reply.unwrap(), renewed);
    }
    let commits = "SELECT count(DISTINCT xmin::text) FROM tenure_v1_lease \
                   WHERE expires_at > clock_timestamp() + interval '31s'";
    // The size of a batch follows the server's measured speed, but is at least 32.
    let commits: i64 = client.query_one(commits, &[]).await.unwrap().get(0);
    assert!((1..=32).contains(&commits), "{commits} commits");

    execute(&store, &locks[1], release(1)).await.unwrap();
    let tx = client.transaction().await.unwrap();
    let stuck = "SELECT FROM tenure_v1_lease WHERE name::int BETWEEN 2 AND 21 FOR UPDATE";
    tx.execute(stuck, &[]).await.unwrap();
    // The batch waits for 20 locked rows one after another, and still answers the others in time.
    let time_left = Duration::from_secs(8);
    let answers = timeout(time_left, renewals.renew(&pending, time_left)).await.unwrap();
    for (index, answer) in answers.into_iter().enumerate() {
        match index {
            1 => assert_eq!(answer.unwrap(), Reply::Gone),
            2..=21 => assert!(answer.unwrap_err().to_string().contains("pg_stat_activity")),
            _ => assert_eq!(answer.unwrap(), renewed),
        }
    }
}

#[tokio::test]
async fn a_release_wakes_only_the_watchers_of_its_lock() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("nightly");
    let other = name("other");
    let holder = database.store().await;
    execute(&holder, &lock, acquire(1)).await.unwrap();
    execute(&holder, &other, acquire(2)).await.unwrap();
    let (notices, mut received) = notices();
    let watch = |number| RequestKind::Watch { nonce: nonce(number) };
    let unwatch = |number| RequestKind::Unwatch { nonce: nonce(number) };
    let watching =
        execute_with_notices(&store, &lock, watch(3), Some(TIME_LEFT), &notices).await.unwrap();
    assert_eq!(watching, Reply::Watching);
    execute(&holder, &other, release(2)).await.unwrap();
    execute(&holder, &lock, release(1)).await.unwrap();
    assert_eq!(in_time(received.recv()).await, Some(Input::Hint));

    // Other payloads on the channel are ignored.
    let client = database.client().await;
    for junk in ["", "junk", &"0".repeat(64)] {
        client.execute("SELECT pg_notify('tenure_v1', $1)", &[&junk]).await.unwrap();
    }
    execute_with_notices(&store, &lock, unwatch(3), None, &notices).await.unwrap();
    execute(&holder, &lock, acquire(4)).await.unwrap();
    execute(&holder, &lock, release(4)).await.unwrap();
    execute(&store, &lock, acquire(5)).await.unwrap();
    assert!(received.try_recv().is_err());
}

#[tokio::test]
async fn a_cut_connection_fails_as_unknown_and_reconnects() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("nightly");
    let (watched, mut received) = notices();
    let watch = RequestKind::Watch { nonce: nonce(9) };
    execute_with_notices(&store, &lock, watch, Some(TIME_LEFT), &watched).await.unwrap();
    sql::lease::reconnects_after_a_cut(&store, &proxy).await;
    assert_eq!(in_time(received.recv()).await, Some(Input::Hint), "a wake-up may have been missed");
    execute(&store, &lock, release(1)).await.unwrap();
    assert_eq!(in_time(received.recv()).await, Some(Input::Hint), "it listens again");
}

#[tokio::test]
async fn reconnects_when_the_server_falls_silent() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresStore::connect(&database.url_at(proxy.port())).await.unwrap();
    sql::lease::reconnects_after_silence(&store, &proxy).await;
}

#[tokio::test]
async fn an_impossible_row_ends_the_use_of_its_connection() {
    /// A `DataRow` without columns.
    const EMPTY_ROW: &[u8] = b"D\0\0\0\x06\0\0";

    let database = Database::new().await;
    let proxy = Proxy::start_as_nat(database.port()).await.unwrap();
    let mut taps = proxy.tap();
    let adds_row = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&adds_row);
    tokio::spawn(async move {
        while let Some(mut tap) = taps.recv().await {
            let adds_row = Arc::clone(&flag);
            tokio::spawn(async move {
                while let Some(mut reply) = tap.from_server.recv().await {
                    // A prepared statement's rows follow `BindComplete`.
                    let bound = b"2\0\0\0\x04";
                    if reply.starts_with(bound) && adds_row.swap(false, Ordering::SeqCst) {
                        reply.splice(bound.len()..bound.len(), EMPTY_ROW.iter().copied());
                    }
                    drop(tap.to_client.send(reply));
                }
            });
        }
    });
    let store = PostgresStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("nightly");
    let grant = execute(&store, &lock, acquire(1)).await.unwrap();
    let connections = proxy.connections();

    adds_row.store(true, Ordering::SeqCst);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap_err().failure(), Failure::Unknown);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), grant);
    assert!(proxy.connections() > connections);
}
