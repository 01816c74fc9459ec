//! What a lease of the table does.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::future::join_all;
use tenure_core::{Failure, Input, Promise, Reply, RequestKind, Token};
use tenure_postgres::PostgresStore;
use tenure_servers::Proxy;
use tenure_store::{Renewal, Store as _};
use tokio::time::timeout;

use crate::{asking::*, database::Database};

#[tokio::test]
async fn a_lease_is_taken_kept_and_freed() {
    let database = Database::new().await;
    sql::lease::is_acquired_renewed_and_released(&database.store().await).await;
    let client = database.client().await;
    let row = client.query_one("SELECT name, token FROM tenure_v1_lease", &[]).await.unwrap();
    assert_eq!((row.get::<_, &str>(0), row.get::<_, i64>(1)), ("nightly", 2), "the row stays");
}

#[tokio::test]
async fn asked_again_the_same_attempt_gets_the_same_grant_and_no_longer_term() {
    let database = Database::new().await;
    let (store, lock) = (database.store().await, name("nightly"));
    let asked = |term| RequestKind::Acquire { nonce: nonce(1), term, block: false };
    let grant =
        |term| Reply::Granted { nonce: nonce(1), token: Token::MIN, promise: Promise::Term(term) };
    assert_eq!(ask(&store, &lock, asked(TERM)).await.unwrap(), grant(TERM));
    let client = database.client().await;
    let record = async || {
        let row =
            client.query_one("SELECT expires_at::text, token, nonce FROM tenure_v1_lease", &[]);
        let row = row.await.unwrap();
        (row.get::<_, String>(0), row.get::<_, i64>(1), row.get::<_, Vec<u8>>(2))
    };
    let before = record().await;
    assert_eq!(ask(&store, &lock, asked(TERM * 100)).await.unwrap(), grant(TERM * 100));
    assert_eq!(record().await, before);
}

/// The second one starts while the first, of the same nonce, is not committed: it must wait for it, and
/// say the same.
#[tokio::test]
async fn two_copies_of_one_request_that_meet_get_one_grant() {
    let database = Database::new().await;
    let (store, lock) = (database.store().await, name("nightly"));
    ask(&store, &lock, acquire(9)).await.unwrap();
    ask(&store, &lock, release(9)).await.unwrap();
    let mut client = database.client().await;
    let tx = client.transaction().await.unwrap();
    let nonce_1 = nonce(1).to_bytes();
    tx.execute(
        "UPDATE tenure_v1_lease SET token = 2, nonce = $1, expires_at = clock_timestamp() + interval '1h'",
        &[&nonce_1.as_slice()],
    )
    .await
    .unwrap();
    let second = ask(&store, &lock, acquire(1));
    let (second, ()) = tokio::join!(second, async {
        database.waits_for_row().await;
        tx.commit().await.unwrap();
    });
    assert_eq!(second.unwrap(), granted(1, 2));
}

#[tokio::test]
async fn a_race_that_is_lost_is_busy() {
    let database = Database::new().await;
    let (store, lock) = (database.store().await, name("nightly"));
    ask(&store, &lock, acquire(9)).await.unwrap();
    ask(&store, &lock, release(9)).await.unwrap();
    let mut client = database.client().await;
    let tx = client.transaction().await.unwrap();
    tx.execute(
        "UPDATE tenure_v1_lease SET token = 2, nonce = '\\x01', expires_at = clock_timestamp() + interval '1h'",
        &[],
    )
    .await
    .unwrap();
    let (second, ()) = tokio::join!(ask(&store, &lock, acquire(1)), async {
        database.waits_for_row().await;
        tx.commit().await.unwrap();
    });
    assert_eq!(second.unwrap(), Reply::Busy { retry_after: None, holder: None });
}

#[tokio::test]
async fn only_the_holder_keeps_and_frees() {
    let database = Database::new().await;
    sql::lease::obeys_only_the_holder(&database.store().await).await;
}

#[tokio::test]
async fn a_term_ends_by_itself_and_a_renewal_never_shortens_it() {
    let database = Database::new().await;
    sql::lease::expires_and_is_never_shortened(&database.store().await).await;
}

#[tokio::test]
async fn names_are_any_bytes_up_to_4096() {
    let database = Database::new().await;
    sql::lease::accepts_any_name(&database.store().await).await;
}

#[tokio::test]
async fn a_peer_that_is_stuck_halfway_is_a_refusal_and_not_silence() {
    let database = Database::new().await;
    let (store, lock) = (database.store().await, name("nightly"));
    ask(&store, &lock, acquire(1)).await.unwrap();
    let mut client = database.client().await;
    let tx = client.transaction().await.unwrap();
    tx.execute("SELECT FROM tenure_v1_lease FOR UPDATE", &[]).await.unwrap();
    for request in [renew(1), release(1)] {
        let asked = ask_within(&store, &lock, request, Some(Duration::from_millis(100)));
        let error = asked.await.unwrap_err();
        let later = Failure::Refused { permanent: false, retry_after: None };
        assert_eq!(error.failure(), later, "{error}");
        assert!(error.to_string().contains("pg_stat_activity"), "{error}");
    }
    // Nothing is left in the session of how long it waits.
    tx.commit().await.unwrap();
    assert_eq!(ask(&store, &lock, release(1)).await.unwrap(), Reply::Released);
}

#[tokio::test]
async fn acquire_and_release_are_one_round_trip_each() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("nightly");
    let before = proxy.round_trips();
    ask(&store, &lock, acquire(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 1);
    ask(&store, &lock, renew(1)).await.unwrap();
    assert_eq!(proxy.round_trips() - before, 2);
    ask(&store, &lock, release(1)).await.unwrap();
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
        let asked = locks.iter().map(|lock| ask(&store, lock, request));
        for reply in join_all(asked).await {
            assert!(!matches!(reply.unwrap(), Reply::Busy { .. } | Reply::Gone));
        }
    }
    assert_eq!(proxy.connections(), connections);
}

#[tokio::test]
async fn renewals_that_are_due_together_share_commits_and_are_answered_each() {
    let database = Database::new().await;
    let (store, mut client) = (database.store().await, database.client().await);
    let locks: Vec<_> = (0..1000).map(|number| name(&number.to_string())).collect();
    join_all(locks.iter().map(|lock| ask(&store, lock, acquire(1)))).await;
    let renewals = store.renewals().unwrap();
    let asked: Vec<_> =
        locks.iter().map(|lock| Renewal { lock, nonce: nonce(1), term: TERM * 2 }).collect();
    let renewed = Reply::Renewed { term: TERM * 2 };
    for reply in renewals.renew(&asked, TIME_LEFT).await {
        assert_eq!(reply.unwrap(), renewed);
    }
    let commits = "SELECT count(DISTINCT xmin::text) FROM tenure_v1_lease \
                   WHERE expires_at > clock_timestamp() + interval '31s'";
    // The size of a batch follows the server's measured speed, but is at least 32.
    let commits: i64 = client.query_one(commits, &[]).await.unwrap().get(0);
    assert!((1..=32).contains(&commits), "{commits} commits");

    ask(&store, &locks[1], release(1)).await.unwrap();
    let tx = client.transaction().await.unwrap();
    let stuck = "SELECT FROM tenure_v1_lease WHERE name::int BETWEEN 2 AND 21 FOR UPDATE";
    tx.execute(stuck, &[]).await.unwrap();
    // Whoever waits for 20 rows in turn still tells all others in time.
    let time_left = Duration::from_secs(8);
    let answers = timeout(time_left, renewals.renew(&asked, time_left)).await.unwrap();
    for (place, answer) in answers.into_iter().enumerate() {
        match place {
            1 => assert_eq!(answer.unwrap(), Reply::Gone),
            2..=21 => assert!(answer.unwrap_err().to_string().contains("pg_stat_activity")),
            _ => assert_eq!(answer.unwrap(), renewed),
        }
    }
}

#[tokio::test]
async fn a_release_wakes_who_watches_and_nobody_else() {
    let database = Database::new().await;
    let (store, lock, other) = (database.store().await, name("nightly"), name("other"));
    let (holder, _) = (database.store().await, ());
    ask(&holder, &lock, acquire(1)).await.unwrap();
    ask(&holder, &other, acquire(2)).await.unwrap();
    let (notices, mut arrive) = notices();
    let watch = |number| RequestKind::Watch { nonce: nonce(number) };
    let unwatch = |number| RequestKind::Unwatch { nonce: nonce(number) };
    let watching = tell(&store, &lock, watch(3), Some(TIME_LEFT), &notices).await.unwrap();
    assert_eq!(watching, Reply::Watching);
    ask(&holder, &other, release(2)).await.unwrap();
    ask(&holder, &lock, release(1)).await.unwrap();
    assert_eq!(soon(arrive.recv()).await, Some(Input::Hint));

    // Anything else on the channel is not understood, and does no harm.
    let client = database.client().await;
    for junk in ["", "junk", &"0".repeat(64)] {
        client.execute("SELECT pg_notify('tenure_v1', $1)", &[&junk]).await.unwrap();
    }
    tell(&store, &lock, unwatch(3), None, &notices).await.unwrap();
    ask(&holder, &lock, acquire(4)).await.unwrap();
    ask(&holder, &lock, release(4)).await.unwrap();
    ask(&store, &lock, acquire(5)).await.unwrap();
    assert!(arrive.try_recv().is_err());
}

#[tokio::test]
async fn a_connection_that_was_cut_is_unknown_and_then_made_anew() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = PostgresStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name("nightly");
    let (watched, mut arrive) = notices();
    let watch = RequestKind::Watch { nonce: nonce(9) };
    tell(&store, &lock, watch, Some(TIME_LEFT), &watched).await.unwrap();
    sql::lease::reconnects_after_a_cut(&store, &proxy).await;
    assert_eq!(soon(arrive.recv()).await, Some(Input::Hint), "a wake-up may have been missed");
    ask(&store, &lock, release(1)).await.unwrap();
    assert_eq!(soon(arrive.recv()).await, Some(Input::Hint), "it listens again");
}

#[tokio::test]
async fn a_server_that_fell_silent_is_left_for_a_new_connection() {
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
    let proxy = Proxy::start(database.port()).await.unwrap();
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
    let grant = ask(&store, &lock, acquire(1)).await.unwrap();
    let connections = proxy.connections();

    adds_row.store(true, Ordering::SeqCst);
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap_err().failure(), Failure::Unknown);
    assert_eq!(ask(&store, &lock, acquire(1)).await.unwrap(), grant);
    assert!(proxy.connections() > connections);
}
