//! PostgreSQL-specific tests of leader values. The rest are in `tests/behaviour`.

use tenure_postgres::{PostgresAdvisoryStore, init};
use tenure_store::Store as _;

use crate::{advisory::held, asking::*, database::Database};

#[tokio::test]
async fn without_the_leader_table_locks_work_and_elections_fail() {
    let database = Database::new().await;
    database.client().await.batch_execute("DROP TABLE tenure_v1_leader").await.unwrap();
    let lease = database.store().await;
    let advisory = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    let lock = name("a");
    sql::lease::locks_without_elections(&lease, &lock).await;
    sql::lease::locks_without_elections(&advisory, &lock).await;
    init(&database.url()).await.unwrap();
    assert_eq!(lease.leaders().unwrap().look(&lock).await.unwrap(), None);
    assert_eq!(advisory.leaders().unwrap().look(&lock).await.unwrap(), None);
}

#[tokio::test]
async fn a_lease_and_an_advisory_lock_of_one_name_are_two_elections() {
    let database = Database::new().await;
    let lease = database.store().await;
    let advisory = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    let lock = name("a");
    let first = acquired(&lease, &lock, 1).await;
    let drawn = held(2, execute(&advisory, &lock, acquire(2)).await);
    sql::lease::elections_are_separate((&lease, &advisory), &lock, (first, drawn)).await;
}
