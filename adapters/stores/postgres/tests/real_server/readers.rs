//! Tests of shared locks, and of fences for readers.

use tenure_core::{Input, ReadToken, Reply, RequestKind};
use tenure_dialects::sql::Key;
use tenure_postgres::{PostgresAdvisoryStore, fence, tokio_postgres::error::DbError};
use tenure_store::{FenceError, Inspection, Store as _};

use crate::{
    advisory::held,
    asking::{sql::StoredRow, *},
    database::Database,
};

#[tokio::test]
async fn the_reader_list_follows_its_test_vectors() {
    let database = Database::new().await;
    let client = database.client().await;
    let write = async |name: &str, row: &StoredRow| {
        let insert = "INSERT INTO tenure_v1_lease VALUES (sha256(convert_to($1, 'UTF8')), $1, $2, \
            'tenure:1:readers', timestamptz 'epoch' + $3::bigint * interval '1 microsecond', $4)";
        client.execute(insert, &[&name, &row.token, &row.expires_at, &row.readers]).await.unwrap();
    };
    let read = async |name: &str| {
        let select = "SELECT token, readers, (extract(epoch FROM expires_at) * 1000000)::bigint \
                      FROM tenure_v1_lease WHERE name = $1 AND nonce IS NOT NULL";
        let row = client.query_opt(select, &[&name]).await.unwrap()?;
        Some(StoredRow { token: row.get(0), readers: row.get(1), expires_at: row.get(2) })
    };
    sql::follows_the_vectors(&database.store().await, write, read).await;
}

#[tokio::test]
async fn concurrent_readers_are_never_busy_and_lose_no_lease() {
    let database = Database::new().await;
    let mut stores = Vec::new();
    for _ in 0..8 {
        stores.push(database.store().await);
    }
    sql::concurrent_readers_all_succeed(&stores).await;
}

#[tokio::test]
async fn a_list_that_a_writer_left_behind_does_not_count_and_pruning_keeps_tokens_rising() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let lock = name("a");
    let readers = store.shared().unwrap();

    // A reader's lease expires. A writer then takes the row, which still has the old reader list.
    assert_eq!(execute(&readers, &lock, acquire(1)).await.unwrap(), granted(1, AHEAD + 1));
    database.run("UPDATE tenure_v1_lease SET expires_at = now()").await;
    assert_eq!(execute(&readers, &lock, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &lock, acquire(2)).await.unwrap(), granted(2, AHEAD + 2));

    // The reader in that list can neither renew, release nor acquire.
    for request in [renew(1), release(1)] {
        assert_eq!(execute(&readers, &lock, request).await.unwrap(), Reply::Gone);
    }
    let busy = execute(&readers, &lock, acquire(1)).await.unwrap();
    assert!(
        matches!(busy, Reply::Busy { holder, .. } if holder == Some(token(AHEAD + 2))),
        "{busy:?}"
    );

    // After the row is pruned, the tokens continue where they stopped.
    assert_eq!(execute(&store, &lock, release(2)).await.unwrap(), Reply::Released);
    assert_eq!(store.pruner().unwrap().prune().await.unwrap(), 1);
    assert_eq!(execute(&readers, &lock, acquire(1)).await.unwrap(), granted(1, AHEAD + 3));
}

#[tokio::test]
async fn a_release_or_a_break_wakes_all_readers_and_a_writer() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("a");
    let readers = store.shared().unwrap();
    let admin = store.admin().unwrap();

    // Attempts 10 and 11 wait as readers, and attempt 12 as a writer.
    let mut receivers = Vec::new();
    for number in 10..13 {
        let (notices, received) = notices();
        let watch = RequestKind::Watch { nonce: nonce(number) };
        let watching = if number == 12 {
            execute_with_notices(&store, &lock, watch, None, &notices).await
        } else {
            execute_with_notices(&readers, &lock, watch, None, &notices).await
        };
        assert_eq!(watching.unwrap(), Reply::Watching);
        receivers.push(received);
    }
    let mut all_wake = async || {
        for received in &mut receivers {
            assert_eq!(in_time(received.recv()).await, Some(Input::Hint));
        }
    };
    let writer = acquired(&store, &lock, 1).await;
    let _ = admin.break_lock(&lock, writer).await.unwrap();
    all_wake().await;
    execute(&readers, &lock, acquire(2)).await.unwrap();
    execute(&readers, &lock, release(2)).await.unwrap();
    all_wake().await;
}

#[tokio::test]
async fn advisory_readers_and_plain_clients_exclude_each_other() {
    let database = Database::new().await;
    let store = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    let readers = store.shared().unwrap();
    let lock = name("a");
    let plain = database.client().await;
    let call = async |function: &str| -> bool {
        let call = format!("SELECT pg_{function}($1)");
        plain.query_one(&call, &[&Key::of(b"a").number()]).await.unwrap().get(0)
    };

    // Two readers keep out a plain exclusive client, but not a plain reader, which has no token.
    let first = held(1, execute(&readers, &lock, acquire(1)).await);
    let second = held(2, execute(&readers, &lock, wait(2)).await);
    assert!(!call("try_advisory_lock").await);
    assert!(call("try_advisory_lock_shared").await);
    let Inspection::Shared { readers: seen } = store.inspect(&lock).await.unwrap() else {
        panic!()
    };
    let tokens: Vec<_> = seen.iter().map(|reader| reader.token).collect();
    assert_eq!(tokens, [None, Some(first), Some(second)]);

    // The exclusive client gets the lock only when all readers have left, and then keeps readers
    // out.
    assert!(call("advisory_unlock_shared").await);
    assert_eq!(execute(&readers, &lock, release(1)).await.unwrap(), Reply::Released);
    assert!(!call("try_advisory_lock").await);
    execute(&readers, &lock, RequestKind::Disconnect { nonce: nonce(2) }).await.unwrap();
    assert!(call("try_advisory_lock").await);
    assert!(matches!(execute(&readers, &lock, acquire(3)).await, Ok(Reply::Busy { .. })));

    // The reader waits for longer than one statement.
    let unlock = async {
        let waits = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'advisory' \
                     AND query LIKE 'DO%' AND datname = current_database()";
        while database.number(waits).await == 0 {}
        assert!(call("advisory_unlock").await);
    };
    let (third, ()) =
        in_time(async { tokio::join!(execute(&readers, &lock, wait(3)), unlock) }).await;
    assert!(held(3, third) > second);
    assert!(call("try_advisory_lock_shared").await && call("advisory_unlock_shared").await);
    assert_eq!(execute(&readers, &lock, release(3)).await.unwrap(), Reply::Released);
    let left = "SELECT count(*) FROM pg_locks JOIN pg_database ON oid = database \
                WHERE locktype = 'advisory' AND datname = current_database()";
    assert_eq!(database.number(left).await, 0);
}

#[tokio::test]
async fn the_fence_for_readers_gives_the_verdicts_of_the_core() {
    let database = Database::new().await;
    sql::follows_the_shared_fence(&database.store().await).await;
}

#[tokio::test]
async fn readers_are_fenced_in_plain_sql_and_in_their_own_transactions() {
    let database = Database::new().await;
    let plain = database.client().await;
    let mut client = database.client().await;

    // Each step is an SQL function without its prefix, a token, and whether the fence accepts it.
    for (function, token, accepted) in [
        ("install", 2, true),
        ("install_read", 1, false),
        ("install_read", 4, true),
        ("install_read", 3, true),
        ("admit", 2, false),
        ("admit", 3, false),
        ("admit_read", 3, true),
        ("admit_read", 1, false),
        ("admit", 5, true),
        ("admit_read", 4, false),
        ("install_read", 4, false),
    ] {
        let result =
            plain.batch_execute(&format!("SELECT tenure_{function}('größe', {token})")).await;
        let state = result.as_ref().err().and_then(|error| error.as_db_error()).map(DbError::code);
        assert_eq!(
            state.map(|state| state.code()),
            (!accepted).then_some("TN001"),
            "{function} {token}"
        );
    }
    plain.batch_execute("SELECT tenure_admit_read('größe', NULL)").await.unwrap_err();

    let resource = "größe".as_bytes();
    let reader = ReadToken::new(6).unwrap();
    let tx = client.transaction().await.unwrap();
    fence::install_read(&tx, resource, reader).await.unwrap();
    tx.commit().await.unwrap();
    let tx = client.transaction().await.unwrap();
    fence::admit_read(&tx, resource, reader).await.unwrap();
    // The check has locked nothing.
    in_time(plain.batch_execute("SELECT tenure_admit('größe', 7)")).await.unwrap();
    let verdict = fence::admit_read(&tx, resource, reader).await;
    assert!(matches!(verdict, Err(FenceError::Stale(stale)) if stale.highest == token(7)));
}
