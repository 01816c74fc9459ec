//! Tests of the stores while another session has locked a whole table, as `VACUUM FULL` does. A
//! backend that waits for such a lock does not notice that its client has gone.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::{Failure, Reply};
use tenure_postgres::{PostgresStore, tokio_postgres::Client};
use tenure_servers::{Server, postgres};
use tenure_store::{Fences as _, Store, StoreError};
use tokio::time::{sleep, timeout};

use crate::{
    asking::*,
    database::{Database, client},
};

/// A request's timeout that is shorter than a pinned session's `lock_timeout`.
const HASTY: Duration = Duration::from_millis(200);

/// The first blocks everything. The second, which `CREATE INDEX` takes, blocks only writes.
const MODES: [&str; 2] = ["ACCESS EXCLUSIVE", "SHARE"];

/// Returns a session that keeps `table` locked until it is dropped.
async fn lock_table(database: &Database, table: &str, mode: &str) -> Client {
    let session = database.client().await;
    session.batch_execute(&format!("BEGIN; LOCK {table} IN {mode} MODE")).await.unwrap();
    session
}

fn transaction_pooler(database: &Database, size: &str) -> Server {
    let settings = [("pool_mode", "transaction"), ("default_pool_size", size)];
    postgres::pool(database.port(), &settings).unwrap()
}

/// Waits until at most `limit` backends of the database wait for a lock.
async fn blocked_backends_fall_to(database: &Database, limit: i64) {
    let blocked = "SELECT count(*) FROM pg_stat_activity \
                   WHERE wait_event_type = 'Lock' AND datname = current_database()";
    in_time(async {
        while database.number(blocked).await > limit {
            sleep(Duration::from_millis(50)).await;
        }
    })
    .await;
}

/// Sends an acquire, and drops it at its timeout as a driver does.
async fn hasty_acquire(store: &impl Store, lock: &str) {
    let lock = name(lock);
    let outcome = timeout(HASTY, execute_within(store, &lock, acquire(9), Some(HASTY))).await;
    assert!(!matches!(outcome, Ok(Ok(_))), "{outcome:?}");
}

#[track_caller]
fn assert_names_the_lease_table(error: &StoreError) {
    assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    assert!(error.to_string().contains("the table tenure_v1_lease is locked"), "{error}");
}

#[tokio::test]
async fn requests_that_time_out_leave_at_most_one_backend() {
    for mode in MODES {
        for is_pooled in [false, true] {
            let database = Database::new().await;
            let pooler = transaction_pooler(&database, "20");
            let port = if is_pooled { pooler.port() } else { database.port() };
            let store = PostgresStore::connect(&database.url_at(port)).await.unwrap();
            let held = name("held");
            acquired(&store, &held, 1).await;

            let administrator = lock_table(&database, "tenure_v1_lease", mode).await;
            for _ in 0..8 {
                // The third is sent in a batch.
                join_all(["a", "b", "c", "d"].map(|lock| hasty_acquire(&store, lock))).await;
            }
            assert_names_the_lease_table(&execute(&store, &held, renew(1)).await.unwrap_err());
            // Behind a pooler, the first statement waits for as long as the lock lasts.
            blocked_backends_fall_to(&database, is_pooled.into()).await;

            administrator.batch_execute("ROLLBACK").await.unwrap();
            acquired(&store, &name("free"), 2).await;
        }
    }
}

#[tokio::test]
async fn a_pinned_session_gives_up_and_then_names_the_table() {
    let database = Database::new().await;
    let store = database.store().await;
    let lock = name("a");
    execute(&store, &lock, acquire(1)).await.unwrap();

    let administrator = lock_table(&database, "tenure_v1_lease", "ACCESS EXCLUSIVE").await;
    let first = execute(&store, &lock, renew(1)).await.unwrap_err();
    assert!(first.to_string().contains("table, such as tenure_v1_lease"), "{first}");
    assert_names_the_lease_table(&execute(&store, &lock, renew(1)).await.unwrap_err());

    administrator.batch_execute("ROLLBACK").await.unwrap();
    assert_eq!(execute(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
}

#[tokio::test]
async fn a_new_client_connects_names_the_table_and_leaves_no_backend() {
    for mode in MODES {
        let database = Database::new().await;
        let pooler = transaction_pooler(&database, "20");
        let lock = name("a");

        for port in [database.port(), pooler.port()] {
            let administrator = lock_table(&database, "tenure_v1_lease", mode).await;
            let store = PostgresStore::connect(&database.url_at(port)).await.unwrap();
            let readers = store.shared().unwrap();
            assert_names_the_lease_table(&execute(&store, &lock, acquire(1)).await.unwrap_err());
            assert_names_the_lease_table(&execute(&readers, &lock, acquire(1)).await.unwrap_err());
            blocked_backends_fall_to(&database, 0).await;

            administrator.batch_execute("ROLLBACK").await.unwrap();
            execute(&store, &lock, acquire(1)).await.unwrap();
            assert_eq!(execute(&store, &lock, release(1)).await.unwrap(), Reply::Released);
        }
    }
}

#[tokio::test]
async fn a_locked_fence_table_does_not_hold_back_leases() {
    let database = Database::new().await;
    let pooler = transaction_pooler(&database, "20");
    let _administrator = lock_table(&database, "tenure_v1_fence", "ACCESS EXCLUSIVE").await;

    for (port, lock) in [(database.port(), "direct"), (pooler.port(), "pooled")] {
        let store = PostgresStore::connect(&database.url_at(port)).await.unwrap();
        let refused = in_time(store.install(b"orders", token(1))).await.unwrap_err();
        assert!(refused.to_string().contains("tenure_v1_fence is locked"), "{refused}");
        acquired(&store, &name(lock), 1).await;
        blocked_backends_fall_to(&database, 0).await;
    }
}

#[tokio::test]
async fn a_pooler_passes_no_timeout_on_to_other_clients() {
    let database = Database::new().await;
    let pooler = transaction_pooler(&database, "1");
    let url = database.url_at(pooler.port());
    let store = PostgresStore::connect(&url).await.unwrap();
    execute(&store, &name("a"), acquire(1)).await.unwrap();

    let other = client(&url).await;
    let setting = other.query_typed_one("SHOW lock_timeout", &[]).await.unwrap();
    assert_eq!(setting.get::<_, &str>(0), "0");
}
