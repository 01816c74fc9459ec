//! Tests that a lease's token is at least the server's time in microseconds.

use std::time::SystemTime;

use tenure_core::Reply;
use tenure_mysql::{MySqlStore, init, mysql_async::prelude::Queryable as _};
use tenure_store::Store;

use super::{server, use_once};
use crate::{
    asking::*,
    database::{Database, url},
};

/// Returns the time in microseconds since 1970. The server runs on this machine.
fn clock() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_micros().try_into().unwrap()
}

/// Acquires and releases `lock`, and checks that its token is the time of the grant.
async fn assert_clock_token(store: &impl Store, lock: &str) {
    let before = clock();
    let token = use_once(store, lock).await.unwrap();
    let during = before..=clock();
    assert!(during.contains(&token), "{lock}: {token} is outside {during:?}");
}

#[tokio::test]
async fn a_token_is_the_time_of_its_grant_in_any_time_zone() {
    let (server, _) = server(&["--default-time-zone=+09:00"]).await;
    let url = url(server.port(), "one");
    init(&url).await.unwrap();
    let store = MySqlStore::connect(&url).await.unwrap();

    // The first grant creates the row, and the second updates it.
    for _ in 0..2 {
        assert_clock_token(&store, "writer").await;
        assert_clock_token(&store.shared().unwrap(), "reader").await;
    }
}

/// Such a reader replaces the whole list, in a statement of its own.
#[tokio::test]
async fn a_reader_that_drops_an_expired_entry_gets_the_time_too() {
    let database = Database::new().await;
    let readers = database.store().await.shared().unwrap();
    acquired(&readers, &name("a"), 2).await;
    let expired =
        format!("UPDATE tenure_v1_lease SET readers = CONCAT(readers, ' {}:1:1')", nonce(3));
    database.client().await.query_drop(expired).await.unwrap();

    assert_clock_token(&readers, "a").await;
}

#[tokio::test]
async fn a_readers_entry_has_the_token_that_it_was_granted() {
    let database = Database::new().await;
    let store = database.store().await;
    let readers = store.shared().unwrap();
    let lock = name("a");
    let first = acquired(&readers, &lock, 1).await;
    let second = acquired(&readers, &lock, 2).await;

    let status = store.admin().unwrap().status(&lock).await.unwrap();
    let listed: Vec<_> = status.grants.iter().map(|grant| grant.token).collect();
    assert_eq!(listed, [Some(first), Some(second)]);
    let busy = execute(&store, &lock, acquire(3)).await.unwrap();
    assert!(matches!(busy, Reply::Busy { holder, .. } if holder == Some(second)), "{busy:?}");
}

#[tokio::test]
async fn a_token_that_is_ahead_of_the_clock_raises_only_its_own_name() {
    let database = Database::new().await;
    let store = database.store().await;
    use_once(&store, "a").await.unwrap();
    let raise = format!("UPDATE tenure_v1_lease SET token = {AHEAD}");
    database.client().await.query_drop(raise).await.unwrap();

    assert_eq!(use_once(&store, "a").await.unwrap(), AHEAD + 1);
    assert_eq!(use_once(&store.shared().unwrap(), "a").await.unwrap(), AHEAD + 2);
    assert_clock_token(&store, "b").await;
}

#[tokio::test]
async fn tokens_keep_rising_after_a_backup_is_restored() {
    async fn check(store: &impl Store, database: &Database, lock: &str) {
        let mut admin = database.client().await;

        // The first backup lacks the lock's row, and the second has an old one.
        for _ in 0..2 {
            admin.query_drop("CREATE TABLE backup AS SELECT * FROM tenure_v1_lease").await.unwrap();
            use_once(store, lock).await.unwrap();
            let lost = use_once(store, lock).await.unwrap();
            let restore = "DELETE FROM tenure_v1_lease;
                           INSERT INTO tenure_v1_lease SELECT * FROM backup; DROP TABLE backup";
            admin.query_drop(restore).await.unwrap();

            let next = use_once(store, lock).await.unwrap();
            assert!(next > lost, "{lock}: {next} after {lost}");
        }
    }
    let database = Database::new().await;
    let store = database.store().await;

    // A permit consists of a reader and the exclusive lease of a slot.
    check(&store, &database, "writer").await;
    check(&store.shared().unwrap(), &database, "reader").await;
}
