//! Tests of batches: concurrent requests of one kind that share a statement and a commit.
//!
//! In `acquire(n)` and `granted(n, token)`, `n` identifies an attempt and determines its nonce.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::{Input, Reply, RequestKind};
use tenure_postgres::{PostgresStore, init};
use tenure_servers::postgres;
use tenure_store::{Call, Inspection, LockName, Notices, Renewal, Store as _, StoreError};

use crate::{
    asking::*,
    database::{Database, client, url},
};

const EXPIRE: &str = "UPDATE tenure_v1_lease SET expires_at = now() - interval '1s' WHERE name";

/// Sends `requests`, which must be of one kind, in one batch, and returns their replies.
///
/// A store sends its first few concurrent acquires alone, so four filler acquires go first.
pub(crate) async fn together(
    store: &PostgresStore,
    requests: &[(&str, RequestKind)],
) -> Vec<Result<Reply, StoreError>> {
    let fillers = ["f1", "f2", "f3", "f4"].map(|lock| (lock, acquire(99)));
    let all: Vec<_> =
        fillers.iter().chain(requests).map(|&(lock, one)| (name(lock), one)).collect();
    let notices = &Notices::new(|_| {});
    let time_left = Some(TIME_LEFT);
    let call = |(lock, request)| store.execute(Call { lock, request, time_left, notices });
    let answers = in_time(join_all(all.iter().map(|(lock, request)| call((lock, *request))))).await;
    answers.into_iter().skip(fillers.len()).map(|answer| Ok(answer?.reply)).collect()
}

pub(crate) async fn replies(store: &PostgresStore, requests: &[(&str, RequestKind)]) -> Vec<Reply> {
    together(store, requests).await.into_iter().map(Result::unwrap).collect()
}

#[track_caller]
fn assert_busy(reply: Reply, holder_token: u64) {
    let Reply::Busy { retry_after: Some(left), holder } = reply else { panic!("{reply:?}") };
    assert!(holder == Some(token(holder_token)) && left <= TTL && !left.is_zero(), "{reply:?}");
}

async fn remaining(store: &PostgresStore, lock: &str) -> Duration {
    let state = store.inspect(&name(lock)).await.unwrap();
    let Inspection::Held { remaining: Some(left), .. } = state else { panic!("{state:?}") };
    left
}

#[tokio::test]
async fn each_acquire_of_a_batch_gets_its_own_reply() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;

    // Attempt 1 takes five locks. One is then released, and two expire.
    for lock in ["held", "mine", "expired", "mine expired", "released"] {
        execute(&store, &name(lock), acquire(1)).await.unwrap();
    }
    execute(&store, &name("released"), release(1)).await.unwrap();
    database.run(&format!("{EXPIRE} LIKE '%expired'")).await;
    let untouched = "SELECT count(*) FROM tenure_v1_lease WHERE name = 'held' AND xmax = 0";
    let requests = [
        ("größe", acquire(2)),
        ("mine", acquire(1)),
        ("expired", acquire(2)),
        ("mine expired", acquire(1)),
        ("released", acquire(2)),
        ("größe", acquire(2)),
        ("größe", acquire(3)),
        ("held", acquire(2)),
    ];

    // The first six requests are granted. The last two find their lock held with its first token.
    let got = replies(&store, &requests).await;
    let grants = [(2, 1), (1, 1), (2, 2), (1, 2), (2, 2), (2, 1)];
    assert_eq!(got[..6], grants.map(|(nonce, token)| granted(nonce, AHEAD + token)));
    assert_busy(got[6], AHEAD + 1);
    assert_busy(got[7], AHEAD + 1);

    // The batch wrote only the granted rows, in one transaction (`xmin`).
    assert_eq!(database.number(untouched).await, 1, "another holder's row is not locked");
    for lock in ["größe", "expired", "mine expired", "released"] {
        assert!(remaining(&store, lock).await <= TTL);
    }
    let commits = format!(
        "SELECT count(DISTINCT xmin::text) FROM tenure_v1_lease \
         WHERE token = {AHEAD} + 2 OR name = encode('größe', 'escape') AND key = sha256('größe')"
    );
    assert_eq!(database.number(&commits).await, 1);

    // All ten rows, including the four fillers, have the key that belongs to their name.
    let named = "SELECT count(*) FROM tenure_v1_lease WHERE key = sha256(decode(name, 'escape'))";
    assert_eq!(database.number(named).await, 10);
    let holder = "SELECT get_byte(nonce, 0)::bigint FROM tenure_v1_lease WHERE name = 'expired'";
    assert_eq!(database.number(holder).await, 2);
}

#[tokio::test]
async fn a_batch_sees_grants_that_commit_while_it_runs() {
    let database = Database::new().await;
    let store = database.store().await;
    let other = database.client().await;

    // An open transaction grants both locks to attempt 1 with token 7, and commits during the
    // batch.
    let grant = "BEGIN; INSERT INTO tenure_v1_lease \
                 SELECT sha256(name::bytea), name, 7, decode(repeat('01', 16), 'hex'), \
                 now() + interval '1h' FROM unnest('{mine,theirs}'::text[]) AS name";
    other.batch_execute(grant).await.unwrap();
    let requests = [("mine", acquire(1)), ("theirs", acquire(2))];
    let (got, ()) = tokio::join!(replies(&store, &requests), async {
        database.waits_for_row().await;
        other.batch_execute("COMMIT").await.unwrap();
    });
    assert_eq!(got[0], granted(1, 7));
    assert!(matches!(got[1], Reply::Busy { .. }), "{got:?}");
    assert!(remaining(&store, "mine").await > TTL, "a repeated acquire changes no expiry");
}

#[tokio::test]
async fn each_release_of_a_batch_gets_its_own_reply_and_wakes_a_waiter() {
    let database = Database::new().await;
    let store = database.store().await;
    for lock in ["a", "b", "theirs", "other"] {
        execute(&store, &name(lock), acquire(1)).await.unwrap();
    }
    let (notices, mut received) = notices();
    execute_with_notices(
        &store,
        &name("b"),
        RequestKind::Watch { nonce: nonce(5) },
        None,
        &notices,
    )
    .await
    .unwrap();
    let requests =
        [("a", release(1)), ("theirs", release(2)), ("b", release(1)), ("none", release(1))];
    let expected = [Reply::Released, Reply::Gone, Reply::Released, Reply::Gone];
    assert_eq!(replies(&store, &requests).await, expected);
    assert_eq!(in_time(received.recv()).await, Some(Input::Hint));

    // Exactly two rows were freed, in one transaction (`xmin`).
    let free = "FROM tenure_v1_lease WHERE nonce IS NULL AND expires_at < now()";
    assert_eq!(database.number(&format!("SELECT count(*) {free}")).await, 2);
    assert_eq!(database.number(&format!("SELECT count(DISTINCT xmin::text) {free}")).await, 1);
}

#[tokio::test]
async fn a_batch_renews_only_live_leases_of_their_holders() {
    let database = Database::new().await;
    let store = database.store().await;
    let locks = ["longer", "shorter", "theirs", "expired", "other", "none"].map(name);
    for lock in &locks[..5] {
        execute(&store, lock, acquire(1)).await.unwrap();
    }
    database.run(&format!("{EXPIRE} = 'expired'")).await;
    let long = TTL * 100;
    let short = Duration::from_micros(1);
    // Each row is an index into `locks`, the holder's nonce and the TTL.
    let renewals = [(0, 1, long), (1, 1, short), (2, 2, long), (3, 1, long), (5, 1, long)]
        .map(|(lock, holder, term)| Renewal { lock: &locks[lock], nonce: nonce(holder), term });
    let got = store.renewals().unwrap().renew(&renewals, TIME_LEFT).await;
    let [renewed_long, renewed_short] = [long, short].map(|term| Reply::Renewed { term });
    let expected = [renewed_long, renewed_short, Reply::Gone, Reply::Gone, Reply::Gone];
    assert_eq!(got.into_iter().map(Result::unwrap).collect::<Vec<_>>(), expected);
    assert!(remaining(&store, "longer").await > TTL);
    for lock in ["shorter", "theirs", "other"] {
        assert!(remaining(&store, lock).await <= TTL, "{lock}");
    }
    assert_eq!(store.inspect(&locks[3]).await.unwrap(), Inspection::Free);
}

#[tokio::test]
async fn a_locked_row_or_an_invalid_request_fails_alone() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let other = database.client().await;
    for lock in ["held", "free", "full"] {
        execute(&store, &name(lock), acquire(1)).await.unwrap();
    }
    database.run(&format!("{EXPIRE} <> 'held'")).await;
    database
        .run("UPDATE tenure_v1_lease SET token = 9223372036854775807 WHERE name = 'full'")
        .await;
    let lock_rows = "BEGIN; SELECT FROM tenure_v1_lease WHERE name IN ('held', 'free') FOR UPDATE";
    other.batch_execute(lock_rows).await.unwrap();
    let too_long = "x".repeat(4097);
    for (good, bad, reply, code) in [
        (("a", acquire(2)), ("free", acquire(2)), granted(2, AHEAD + 1), Some("55P03")),
        (("b", acquire(2)), ("full", acquire(2)), granted(2, AHEAD + 1), Some("22003")),
        (("c", acquire(2)), (&too_long, acquire(2)), granted(2, AHEAD + 1), None),
        (("a", release(2)), ("held", release(1)), Reply::Released, Some("55P03")),
    ] {
        let got = together(&store, &[bad, good]).await;
        assert_eq!(got[0].as_ref().unwrap_err().code(), code);
        assert_eq!(*got[1].as_ref().unwrap(), reply);
    }
}

/// Otherwise it could deadlock with a batch that has the same names in another order.
#[tokio::test]
async fn a_batch_locks_rows_in_the_order_of_their_keys() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    assert_eq!(
        replies(&store, &[("a", acquire(1)), ("b", acquire(1))]).await,
        [granted(1, AHEAD + 1); 2]
    );
    // The key of `b` is the lower one.
    let first =
        "SELECT ascii(name)::bigint FROM tenure_v1_lease WHERE name < 'c' ORDER BY ctid LIMIT 1";
    assert_eq!(database.number(first).await, i64::from(b'b'));
}

#[tokio::test]
async fn clients_that_want_the_same_locks_get_each_once_also_behind_a_pooler() {
    let database = Database::new().await;
    let pool = postgres::pool(database.port(), &[("pool_mode", "transaction")]).unwrap();
    let pooled = PostgresStore::connect(&database.url_at(pool.port())).await.unwrap();
    let stores = [database.store().await, database.store().await, pooled];
    let locks: Vec<LockName> = (0..600).map(|number| name(&number.to_string())).collect();
    let granted = join_all(stores.iter().zip(1..).map(async |(store, client)| {
        let mut locks: Vec<_> = locks.iter().collect();
        if client != 1 {
            locks.reverse();
        }
        let take = async |lock| loop {
            match execute(store, lock, acquire(client)).await {
                Ok(reply) => return usize::from(matches!(reply, Reply::Granted { .. })),
                // Another client's commit may be slow.
                Err(error) => assert_eq!(error.code(), Some("55P03"), "{error}"),
            }
        };
        join_all(locks.into_iter().map(take)).await.into_iter().sum::<usize>()
    }));
    assert_eq!(granted.await.into_iter().sum::<usize>(), locks.len());
    let commits = "SELECT count(DISTINCT xmin::text) FROM tenure_v1_lease";
    assert!(database.number(commits).await < 300);
}

#[tokio::test]
async fn a_batch_starts_new_names_at_the_floor() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    for request in [acquire(1), release(1)] {
        execute(&store, &name("a"), request).await.unwrap();
    }
    assert_eq!(store.pruner().unwrap().prune().await.unwrap(), 1);
    assert_eq!(
        replies(&store, &[("a", acquire(1)), ("b", acquire(1))]).await,
        [granted(1, AHEAD + 2); 2]
    );
}

#[tokio::test]
async fn releases_go_alone_if_the_lock_table_has_no_room_for_their_buckets() {
    let server = postgres::start(&[]).unwrap();
    let url = url(server.port(), "postgres");
    init(&url).await.unwrap();
    let store = PostgresStore::connect(&url).await.unwrap();
    let locks: Vec<_> = (0..100).map(|number| number.to_string()).collect();
    let all = |request| Vec::from_iter(locks.iter().map(|lock| (lock.as_str(), request)));
    replies(&store, &all(acquire(1))).await;

    // A session keeps the advisory locks of a statement that has failed.
    let application = client(&url).await;
    let fill = "SELECT count(pg_advisory_lock(key)) FROM generate_series(1, 1000000) AS key";
    application.batch_execute(fill).await.unwrap_err();
    let make_room = (1..=10).map(|key| format!("SELECT pg_advisory_unlock({key});"));
    application.batch_execute(&make_room.collect::<String>()).await.unwrap();

    assert_eq!(replies(&store, &all(release(1))).await, [Reply::Released; 100]);
}
