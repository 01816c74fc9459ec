//! Tests of holder records, listing, breaking, and the upgrade of the schema.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::{join_all, try_join_all};
use tenure_core::Reply;
use tenure_mysql::{MySqlGetLockStore, init, mysql_async::prelude::Queryable as _};
use tenure_store::{BreakOutcome, ErrorKind, Store as _};

use crate::{asking::*, database::Database};

/// Turns the current schema into that of the first release.
const DOWNGRADE: &str = "DROP TABLE tenure_v1_holder; ALTER TABLE tenure_v1_lease DROP readers;
    ALTER TABLE tenure_v1_fence DROP read_at, DROP read_written";

#[tokio::test]
async fn the_first_releases_schema_keeps_working_and_init_upgrades_it_in_use() {
    let database = Database::new().await;
    let url = database.url();
    database.client().await.query_drop(DOWNGRADE).await.unwrap();
    let upgrade = async || drop(try_join_all([init(&url), init(&url), init(&url)]).await.unwrap());
    sql::works_before_the_upgrade(&database.store().await, upgrade).await;
}

#[tokio::test]
async fn concurrent_upgrades_do_not_deadlock() {
    let database = Database::new().await;
    let url = database.url();
    let mut client = database.client().await;
    for _ in 0..8 {
        client.query_drop(DOWNGRADE).await.unwrap();
        // Each starts a little later, so that some create tables while another alters them.
        let inits = (0..6).map(async |position| {
            tokio::time::sleep(position * Duration::from_millis(5)).await;
            init(&url).await
        });
        for error in join_all(inits).await.into_iter().filter_map(Result::err) {
            // A slow server may need longer than `init` waits.
            assert_eq!(error.code(), None, "{error}");
        }
        init(&url).await.unwrap();
    }
}

#[tokio::test]
async fn holder_records_do_not_pile_up() {
    let database = Database::new().await;
    let count = async || {
        let count = "SELECT COUNT(*) FROM tenure_v1_holder";
        database.client().await.query_first(count).await.unwrap().unwrap()
    };
    sql::records_do_not_pile_up(&database.store().await, count).await;
    let get_lock = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    sql::records_do_not_pile_up(&get_lock, count).await;
}

#[tokio::test]
async fn a_listing_pages_through_100_000_held_locks() {
    let database = Database::new().await;
    let fill = "CREATE TABLE digit (d INT PRIMARY KEY); INSERT INTO digit VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9);
        INSERT INTO tenure_v1_lease (key_hash, name, token, nonce, expires_at)
        SELECT UNHEX(SHA2(CONCAT('job-', n), 256)), CONCAT('job-', n), n, 'nonce', UTC_TIMESTAMP() + INTERVAL 1 DAY
        FROM (SELECT 1 + a.d + 10 * b.d + 100 * c.d + 1000 * e.d + 10000 * f.d AS n
            FROM digit a, digit b, digit c, digit e, digit f) AS numbers ORDER BY 1";
    database.client().await.query_drop(fill).await.unwrap();
    let store = database.store().await;
    execute(&store, &name("other"), acquire(1)).await.unwrap();
    execute(&store, &name("job-free"), acquire(1)).await.unwrap();
    execute(&store, &name("job-free"), release(1)).await.unwrap();
    let jobs = sql::list_all(&store, b"job-").await;
    let tokens: BTreeSet<_> = jobs.iter().map(|job| job.grants[0].token.unwrap().get()).collect();
    assert!(jobs.len() == 100_000 && tokens.into_iter().eq(1..=100_000));
}

#[tokio::test]
async fn a_break_frees_only_the_unexpired_lease_with_that_name_and_token() {
    let database = Database::ahead_of_clock().await;
    let store = database.store().await;
    let [a, b] = ["a", "b"].map(name);
    let break_lock =
        async |number| store.admin().unwrap().break_lock(&a, token(AHEAD + number)).await.unwrap();

    // The first token of `a` has expired. Another lock is held with the same token.
    execute(&store, &a, acquire(1)).await.unwrap();
    let expire = "UPDATE tenure_v1_lease SET expires_at = '2000-01-01'";
    database.client().await.query_drop(expire).await.unwrap();
    execute(&store, &b, acquire(1)).await.unwrap();
    assert_eq!(break_lock(1).await, BreakOutcome::NotHeld);

    // Once `a` is held again, only its new token breaks it.
    assert_eq!(execute(&store, &a, acquire(1)).await.unwrap(), granted(1, AHEAD + 2));
    assert_eq!(break_lock(1).await, BreakOutcome::NotHeld);
    let BreakOutcome::Freed { remaining: Some(left) } = break_lock(2).await else { panic!() };
    assert!(!left.is_zero() && left <= TTL);
    assert_eq!(execute(&store, &a, renew(1)).await.unwrap(), Reply::Gone);
    assert_eq!(execute(&store, &a, acquire(2)).await.unwrap(), granted(2, AHEAD + 3));
}

#[tokio::test]
async fn get_lock_locks_are_listed_by_their_own_names_and_are_not_broken() {
    let database = Database::new().await;
    let store = MySqlGetLockStore::connect(&database.url()).await.unwrap();
    // The server locks the first two under these very names, and the others under a hash.
    let long = "listed".repeat(11);
    let held = ["listed", "listed@[`~", "Listed", "listed é", "tenure:listed", &long].map(name);
    for lock in held.iter().chain([&name("listed-free")]) {
        execute(&store, lock, acquire(1)).await.unwrap();
    }
    execute(&store, &name("listed-free"), release(1)).await.unwrap();
    let listed = sql::list_all(&store, b"").await;
    assert_eq!(listed.iter().map(|it| &it.name).collect::<BTreeSet<_>>(), held.iter().collect());
    let admin = store.admin().unwrap();
    assert_eq!(listed[0], admin.status(&listed[0].name).await.unwrap());

    // A break is refused, and the message names the session to kill instead.
    let error = admin.break_lock(&held[0], token(1)).await.unwrap_err();
    let text = error.to_string();
    let session = listed[0].grants[0].holder.as_ref().unwrap();
    assert_eq!(error.kind(), ErrorKind::Unsupported);
    assert!(text.contains("KILL") && text.contains(session), "{text}");
}
