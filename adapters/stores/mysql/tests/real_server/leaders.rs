//! MySQL-specific tests of leader values. The rest are in `tests/behaviour`.

use tenure_core::{Failure, Leader};
use tenure_mysql::{MySqlGetLockStore, MySqlStore, init, mysql_async::prelude::Queryable as _};
use tenure_servers::Proxy;
use tenure_store::Store as _;

use crate::{asking::*, database::Database};

#[tokio::test]
async fn without_the_leader_table_locks_work_and_elections_fail() {
    let database = Database::new().await;
    database.client().await.query_drop("DROP TABLE tenure_v1_leader").await.unwrap();
    let lease = database.store().await;
    let get_lock = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    let lock = name(database.name());
    sql::lease::locks_without_elections(&lease, &lock).await;
    sql::lease::locks_without_elections(&get_lock, &lock).await;
    init(&database.url()).await.unwrap();
    assert_eq!(lease.leaders().unwrap().look(&lock).await.unwrap(), None);
    assert_eq!(get_lock.leaders().unwrap().look(&lock).await.unwrap(), None);
}

#[tokio::test]
async fn a_lease_and_a_get_lock_of_one_name_are_two_elections() {
    let database = Database::new().await;
    let lease = database.store().await;
    let get_lock = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    let lock = name(database.name());
    let first = acquired(&lease, &lock, 1).await;

    // With equal tokens, only the kind tells the two leaders apart.
    let floor = format!(
        "INSERT INTO tenure_v1_counter VALUES (UNHEX(REPEAT('0', 64)), 'tenure:floor', {first}, 0)"
    );
    database.client().await.query_drop(floor).await.unwrap();
    execute(&get_lock, &lock, acquire(2)).await.unwrap();
    sql::lease::elections_are_separate((&lease, &get_lock), &lock, (first, first)).await;
}

#[tokio::test]
async fn an_oversized_value_is_refused_and_keeps_the_connection() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let lock = name(&"x".repeat(4096));
    let leaders = store.leaders().unwrap();
    let token = acquired(&store, &lock, 1).await;
    // This opens the connection that fence checks and leaders' values share.
    store.fences().unwrap().install(b"orders", token).await.unwrap();
    let connections = proxy.connections();
    let leader = Leader { nonce: nonce(1), token, edition: 1 };

    // The value is one byte over the limit. Without that byte it is accepted.
    let value = vec![0xff; 1_000_001];
    let error = leaders.proclaim(&lock, leader, &value).await.unwrap_err();
    assert_eq!(error.failure(), Failure::Refused { permanent: true, retry_after: None });
    assert_eq!(error.kind(), tenure_store::ErrorKind::InvalidArgument);
    assert_eq!(store.profile().max_value_len, Some(value.len() - 1));
    leaders.proclaim(&lock, leader, &value[1..]).await.unwrap();
    assert_eq!(*leaders.look(&lock).await.unwrap().unwrap().value, value[1..]);
    assert_eq!(proxy.connections(), connections);
}
