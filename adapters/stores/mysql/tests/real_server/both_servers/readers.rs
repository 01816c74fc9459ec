//! Tests of shared leases, and of fences for readers.
//!
//! A reader's request takes two statements: it reads the lock's row with its list of readers, and
//! then writes the row on condition that its decision still holds.

use tenure_core::{ReadToken, Reply, RequestKind, Token};
use tenure_dialects::{
    mysql::shared::{Buffer, Operation},
    sql::Cell,
};
use tenure_mysql::{
    fence,
    mysql_async::{Row, TxOpts, Value, prelude::Queryable as _},
};
use tenure_store::{FenceError, Store as _};

use crate::{
    asking::{sql::StoredRow, *},
    database::{Database, parameters},
};

#[tokio::test]
async fn the_reader_list_follows_its_test_vectors() {
    let database = Database::new().await;
    let write = async |name: &str, row: &StoredRow| {
        let insert = "INSERT INTO tenure_v1_lease VALUES (UNHEX(SHA2(?, 256)), ?, ?, \
            'tenure:1:readers', TIMESTAMP '1970-01-01 00:00:00' + INTERVAL ? MICROSECOND, ?)";
        let values = (name, name, row.token, row.expires_at, &row.readers);
        database.client().await.exec_drop(insert, values).await.unwrap();
    };
    let read = async |name: &str| {
        let select = "SELECT token, readers, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', expires_at) \
                      FROM tenure_v1_lease WHERE name = ? AND nonce IS NOT NULL";
        let row = database.client().await.exec_first(select, (name,)).await.unwrap();
        row.map(|(token, readers, expires_at)| StoredRow { token, readers, expires_at })
    };
    sql::follows_the_vectors(&database.store().await, write, read).await;
}

#[tokio::test]
async fn concurrent_readers_are_never_busy_and_lose_no_lease() {
    let database = Database::new().await;
    let mut stores = Vec::new();
    for _ in 0..4 {
        stores.push(database.store().await);
    }
    sql::concurrent_readers_all_succeed(&stores).await;
}

/// Executes one round of a reader's request, and runs `meanwhile` between its read and its write.
/// Returns `None` if the write changed nothing.
async fn delayed(
    database: &Database,
    lock: &str,
    request: RequestKind,
    meanwhile: impl AsyncFnOnce(),
) -> Option<Reply> {
    let mut client = database.client().await;
    let mut buffer = Box::<Buffer>::default();
    let operation = Operation::new(lock.as_bytes(), request).unwrap();
    let read = operation.read();
    let row: Row = client.exec_first(read.text(), parameters(&read)).await.unwrap().unwrap();
    let values = row.unwrap();
    let cells = values.iter().map(|value| match value {
        Value::Int(number) => Cell::Integer(*number),
        Value::Bytes(bytes) => Cell::Text(bytes),
        Value::NULL
        | Value::UInt(_)
        | Value::Float(_)
        | Value::Double(_)
        | Value::Date(..)
        | Value::Time(..) => Cell::Null,
    });
    let decision = operation.decide(&cells.collect::<Vec<_>>(), &mut buffer).unwrap();
    meanwhile().await;
    let write = decision.write.as_ref().unwrap();
    client.exec_drop(write.text(), parameters(write)).await.unwrap();
    decision.reply(client.last_insert_id().and_then(Token::new))
}

#[tokio::test]
async fn a_slow_reader_is_not_starved_by_others_that_change_the_list() {
    let database = Database::ahead_of_clock().await;
    let readers = database.store().await.shared().unwrap();
    let lock = name("a");
    let joins = async |number| {
        execute(&readers, &lock, acquire(number)).await.unwrap();
    };

    // Another reader joins during each of the acquire, renewal and release of the slow attempt 9.
    joins(1).await;
    assert_eq!(
        delayed(&database, "a", acquire(9), async || joins(2).await).await,
        Some(granted(9, AHEAD + 3))
    );
    let renewed = delayed(&database, "a", renew(9), async || joins(3).await).await;
    assert_eq!(renewed, Some(Reply::Renewed { term: TTL }));
    let released = delayed(&database, "a", release(9), async || joins(4).await).await;
    assert_eq!(released, Some(Reply::Released));

    // Only the slow reader, which had the third token, has left.
    let status = readers.admin().unwrap().status(&lock).await.unwrap();
    let tokens: Vec<_> = status.grants.iter().map(|grant| grant.token.unwrap().get()).collect();
    assert_eq!(tokens, [1, 2, 4, 5].map(|count| AHEAD + count));
}

#[tokio::test]
async fn a_write_that_was_overtaken_changes_nothing() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let readers = store.shared().unwrap();
    let read = async |lock, request| {
        execute(&readers, &name(lock), request).await.unwrap();
    };
    let writer_reclaims = async |lock| {
        let expire = "UPDATE tenure_v1_lease SET expires_at = '2000-01-01' WHERE name = ?";
        database.client().await.exec_drop(expire, (lock,)).await.unwrap();
        let reply = execute(&store, &name(lock), acquire(9)).await;
        assert!(matches!(reply, Ok(Reply::Granted { .. })), "{reply:?}");
    };
    // A writer reclaims the lock between the read and the write of each kind of request. The old
    // list of readers stays in the row, and must not count.
    assert_eq!(
        delayed(&database, "create", acquire(1), async || writer_reclaims("create").await).await,
        None
    );
    for (lock, request) in
        [("join", acquire(3)), ("renew", renew(1)), ("leave", release(1)), ("replace", release(2))]
    {
        read(lock, acquire(1)).await;
        read(lock, acquire(2)).await;
        assert_eq!(
            delayed(&database, lock, request, async || writer_reclaims(lock).await).await,
            None,
            "{lock}"
        );
        assert_eq!(execute(&readers, &name(lock), renew(1)).await.unwrap(), Reply::Gone);
    }

    // Other readers change the list between the read and the write.
    read("a", acquire(1)).await;
    let twice = delayed(&database, "a", acquire(2), async || read("a", acquire(2)).await).await;
    assert_eq!(twice, None, "a nonce has one entry");
    let last = delayed(&database, "a", release(1), async || read("a", release(2)).await).await;
    assert_eq!(last, None, "it has become the last reader, and must free the row");
    let gone = delayed(&database, "a", renew(1), async || {
        read("a", acquire(3)).await;
        read("a", release(1)).await;
    });
    assert_eq!(gone.await, None, "a renewal creates no entry");
    read("a", acquire(4)).await;
    let stale = delayed(&database, "a", release(4), async || read("a", renew(3)).await).await;
    assert_eq!(stale, None, "it would undo the other's renewal");

    // The lock is used and pruned between the read and the write.
    let pruned = delayed(&database, "b", acquire(1), async || {
        read("b", acquire(2)).await;
        read("b", release(2)).await;
        assert_eq!(store.pruner().unwrap().prune().await.unwrap(), 1);
    });
    assert_eq!(pruned.await, None, "its token is below the new floor");
    assert_eq!(execute(&readers, &name("b"), acquire(1)).await.unwrap(), granted(1, AHEAD + 2));
}

#[tokio::test]
async fn the_fence_for_readers_gives_the_verdicts_of_the_core() {
    let database = Database::new().await;
    sql::follows_the_shared_fence(database.store().await.fences().unwrap()).await;
}

#[tokio::test]
async fn a_reader_is_fenced_in_its_own_transaction_and_locks_nothing() {
    let database = Database::new().await;
    let store = database.store().await;
    let mut client = database.client().await;
    let fences = store.fences().unwrap();
    let reader = ReadToken::new(6).unwrap();
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    fence::install_read(&mut tx, b"a", reader).await.unwrap();
    tx.commit().await.unwrap();
    assert!(matches!(fences.admit(b"a", token(5)).await, Err(FenceError::Stale(_))));
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    fence::admit_read(&mut tx, b"a", reader).await.unwrap();
    fences.admit(b"a", token(7)).await.unwrap();
    tx.commit().await.unwrap();
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    let verdict = fence::admit_read(&mut tx, b"a", reader).await;
    assert!(matches!(verdict, Err(FenceError::Stale(stale)) if stale.highest == token(7)));
}
