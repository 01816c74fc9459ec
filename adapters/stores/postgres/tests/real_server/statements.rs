//! Tests of the conditions in single SQL statements that no other test exercises.
//!
//! In `acquire(n)` and `granted(n, token)`, `n` identifies an attempt and determines its nonce.

use std::time::Duration;

use tenure_core::{Leader, Reply};
use tenure_dialects::sql::Key;
use tenure_postgres::{PostgresAdvisoryStore, init, schema};
use tenure_store::{Inspection, Leaders as _, Store as _};

use crate::{advisory::held, asking::*, database::Database};

const EXPIRE: &str =
    "UPDATE tenure_v1_lease SET expires_at = now() - interval '1s' WHERE name = 'a'";

#[tokio::test]
async fn the_schema_as_text_serves_both_stores() {
    let database = Database::bare().await;

    // The script can be run again, and can add advisory locks to an existing schema.
    for advisory in [false, true, true] {
        database.run(&format!("BEGIN; {} COMMIT", schema(advisory))).await;
        acquired(&database.store().await, &name("a"), 1).await;
    }
    // The schema is marked for advisory locks, so another one gets no counter.
    database.run("CREATE SCHEMA other").await;
    init(&format!("{}?options=-csearch_path%3Dother", database.url())).await.unwrap();
    held(1, execute(&database.advisory().await, &name("a"), acquire(1)).await);
}

#[tokio::test]
async fn an_expired_lease_is_gone_even_for_its_holder() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let lock = name("a");
    let other = name("other");
    for lock in [&lock, &other] {
        assert_eq!(execute(&store, lock, acquire(1)).await.unwrap(), granted(1, AHEAD + 1));
    }
    database.run(EXPIRE).await;
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, acquire(1)).await.unwrap(), granted(1, AHEAD + 2));
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
    assert_eq!(execute(&store, &other, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, AHEAD + 3));
}

#[tokio::test]
async fn an_acquire_waits_for_no_held_row_and_extends_no_lease() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("a");
    let other = database.client().await;

    // An open transaction grants the lock to attempt 1 for an hour, with token 7.
    let grant = "BEGIN; INSERT INTO tenure_v1_lease VALUES \
                 (sha256('a'), 'a', 7, decode(repeat('01', 16), 'hex'), now() + interval '1h')";
    other.batch_execute(grant).await.unwrap();
    let (reply, ()) = tokio::join!(execute(&store, &lock, acquire(1)), async {
        database.waits_for_row().await;
        other.batch_execute("COMMIT").await.unwrap();
    });
    assert_eq!(reply.unwrap(), granted(1, 7));

    // Another attempt is refused without waiting for the locked row, and the expiry is unchanged.
    other.batch_execute("BEGIN; SELECT FROM tenure_v1_lease FOR UPDATE").await.unwrap();
    let reply = execute(&store, &lock, acquire(2)).await.unwrap();
    let about_an_hour = Duration::from_secs(3000)..;
    assert!(
        matches!(reply, Reply::Busy { retry_after: Some(left), .. } if about_an_hour.contains(&left))
    );
}

#[tokio::test]
async fn only_the_latest_value_of_the_holder_is_published() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let lock = name("a");
    let leader =
        |number, edition| Leader { nonce: nonce(1), token: token(AHEAD + number), edition };
    execute(&store, &lock, acquire(1)).await.unwrap();

    // A wrong token and an earlier edition are refused. The same edition may be repeated.
    store.proclaim(&lock, leader(2, 1), b"not the holder").await.unwrap_err();
    for _ in 0..2 {
        store.proclaim(&lock, leader(1, 2), b"new").await.unwrap();
    }
    store.proclaim(&lock, leader(1, 1), b"old").await.unwrap_err();
    assert_eq!(*store.look(&lock).await.unwrap().unwrap().value, *b"new");

    // The value of an advisory lock's leader is not shown for the lease of the same name.
    execute(&store, &name("other"), acquire(1)).await.unwrap();
    database
        .run("INSERT INTO tenure_v1_leader SELECT sha256('other'), 'advisory', 'other', token, nonce, 1, '' FROM tenure_v1_leader")
        .await;
    assert_eq!(store.look(&name("other")).await.unwrap(), None);

    // The next holder does not inherit the value, and starts again at edition 1.
    database.run(EXPIRE).await;
    execute(&store, &lock, acquire(2)).await.unwrap();
    assert_eq!(store.look(&lock).await.unwrap(), None);
    store.proclaim(&lock, leader(2, 1), b"next").await.unwrap();
}

#[tokio::test]
async fn similar_advisory_locks_are_not_mistaken_for_the_lock() {
    let database = Database::new().await;
    let elsewhere = Database::new().await;
    let store = database.advisory().await;
    let lock = name("a");
    // A holder publishes its token in further advisory locks, its marks. With the counter this
    // high, any lock that was mistaken for a mark would yield a valid token.
    database.run("SELECT setval('tenure_v1_token', 1::bigint << 42)").await;
    let number = Key::of(b"a").number();
    let high = number >> 32;
    let low = number as i32;
    let near = database.client().await;
    let far = elsewhere.client().await;

    // Neither keys that differ in one bit, nor the two-key form, nor another database's lock count.
    let similar = format!(
        "SELECT pg_advisory_lock(({number}) # 1), pg_advisory_lock(({number}) # (1::bigint << 32)), \
         pg_advisory_lock({high}, {low})"
    );
    near.batch_execute(&similar).await.unwrap();
    far.execute("SELECT pg_advisory_lock($1)", &[&number]).await.unwrap();
    assert_eq!(store.inspect(&lock).await.unwrap(), Inspection::Free);

    // None of these is the mark of a token: another session's, a two-key lock, another family's.
    let mark = format!("SELECT pg_advisory_lock_shared(({number}) # 2)");
    let other_session = database.client().await;
    other_session.batch_execute(&mark).await.unwrap();
    let others = format!(
        "SELECT pg_advisory_lock({number}), pg_advisory_lock_shared({high}, 5), \
         pg_advisory_lock_shared(5)"
    );
    near.batch_execute(&others).await.unwrap();
    assert!(matches!(store.inspect(&lock).await.unwrap(), Inspection::Held { token: None, .. }));

    // A client that holds the lock in shared mode has no token either.
    let shared = format!("SELECT pg_advisory_unlock_all(), pg_advisory_lock_shared({number})");
    near.batch_execute(&shared).await.unwrap();
    let Inspection::Shared { readers } = store.inspect(&lock).await.unwrap() else { panic!() };
    assert_eq!(readers.iter().map(|reader| reader.token).collect::<Vec<_>>(), [None]);
}

/// `tenure_v1_reserve` holds a durable bound on the tokens, which moves in steps of 10,000. A crash
/// empties `tenure_v1_intact`, and the sequence may then have gone back, so tokens continue above
/// that bound. The test simulates a crash by emptying the table.
#[tokio::test]
async fn the_sequence_is_moved_past_the_reserve_only_after_a_crash() {
    let database = Database::new().await;
    let next = "SELECT tenure_next_token()";
    assert_eq!([database.number(next).await, database.number(next).await], [1, 2]);
    database.run("DELETE FROM tenure_v1_intact").await;
    let store = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    assert_eq!(held(1, execute(&store, &name("a"), acquire(1)).await), token(10_001));
    database.run("DELETE FROM tenure_v1_intact; SELECT setval('tenure_v1_token', 50000)").await;
    assert_eq!(database.number(next).await, 50_001);
    assert_eq!(database.number("SELECT token FROM tenure_v1_reserve").await, 60_000);
}

/// A wait takes several statements once it is longer than 500 ms.
#[tokio::test]
async fn a_long_wait_ends_without_the_lock() {
    let database = Database::new().await;
    let store = database.advisory().await;
    let holder = database.advisory().await;
    let lock = name("a");
    let token = held(1, execute(&holder, &lock, acquire(1)).await);
    let waited =
        in_time(execute_within(&store, &lock, wait(2), Some(Duration::from_millis(1500)))).await;
    assert_eq!(waited.unwrap(), Reply::Busy { retry_after: None, holder: Some(token) });
}
