//! Tests of locks that belong to the caller's transaction.

use tenure_postgres::{PgRowLock, PgXactLock};

use crate::{asking::*, database::Database};

#[tokio::test]
async fn an_advisory_lock_ends_with_its_transaction() {
    let database = Database::new().await;
    let mut one = database.client().await;
    let mut two = database.client().await;
    let store = database.store().await;
    let lock = name("a");
    let first = one.transaction().await.unwrap();
    let held = PgXactLock::try_acquire(&first, &lock).await.unwrap().unwrap();
    let before = held.token(&store).await.unwrap();

    let second = two.transaction().await.unwrap();
    assert!(PgXactLock::try_acquire(&second, &lock).await.unwrap().is_none());
    first.rollback().await.unwrap();
    let held = PgXactLock::try_acquire(&second, &lock).await.unwrap().unwrap();
    assert!(held.token(&store).await.unwrap() > before, "tokens are not rolled back");
}

#[tokio::test]
async fn a_terminated_transaction_gets_no_token() {
    let database = Database::new().await;
    let mut one = database.client().await;
    let store = database.store().await;
    let lock = name("a");
    let tx = one.transaction().await.unwrap();
    let held = PgXactLock::try_acquire(&tx, &lock).await.unwrap().unwrap();
    database.end_holders().await;
    held.token(&store).await.unwrap_err();
}

#[tokio::test]
async fn a_row_lock_is_exclusive() {
    let database = Database::new().await;
    let mut one = database.client().await;
    let mut two = database.client().await;
    let store = database.store().await;
    one.batch_execute(
        "CREATE TABLE orders (id bigint, total bigint); INSERT INTO orders VALUES (7, 42)",
    )
    .await
    .unwrap();
    let select = "SELECT total FROM orders WHERE id = $1 FOR UPDATE SKIP LOCKED";
    let first = one.transaction().await.unwrap();
    let (held, row) = PgRowLock::try_acquire(&first, select, &[&7_i64]).await.unwrap().unwrap();
    assert_eq!(row.get::<_, i64>(0), 42);
    let before = held.token(&store).await.unwrap();

    // A second transaction gets the row only after the first has ended, and with a higher token.
    let second = two.transaction().await.unwrap();
    let taken = PgRowLock::try_acquire(&second, select, &[&7_i64]).await.unwrap();
    assert!(taken.is_none());
    first.commit().await.unwrap();
    let (held, _) = PgRowLock::try_acquire(&second, select, &[&7_i64]).await.unwrap().unwrap();
    assert!(held.token(&store).await.unwrap() > before);

    // A query that locks no row is an error.
    let no_lock = "SELECT total FROM orders";
    PgRowLock::try_acquire(&second, no_lock, &[]).await.unwrap_err();
}

#[tokio::test]
async fn each_transaction_locks_a_different_row() {
    let database = Database::new().await;
    let mut one = database.client().await;
    let mut two = database.client().await;
    let jobs = "CREATE TABLE jobs (id bigint); INSERT INTO jobs VALUES (1), (2), (3)";
    one.batch_execute(jobs).await.unwrap();
    let select = "SELECT id FROM jobs ORDER BY id FOR UPDATE SKIP LOCKED";
    let first = one.transaction().await.unwrap();
    let second = two.transaction().await.unwrap();
    for (tx, id) in [(&first, 1), (&second, 2)] {
        let (_, row) = PgRowLock::try_acquire(tx, select, &[]).await.unwrap().unwrap();
        assert_eq!(row.get::<_, i64>(0), id);
    }
}
