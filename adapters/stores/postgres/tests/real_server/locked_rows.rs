//! Tests of the stores while a transaction keeps a row locked, as a fenced transaction does.

use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::Reply;
use tenure_postgres::{PostgresAdvisoryStore, fence};
use tenure_store::Store;
use tokio::time::timeout;

use crate::{asking::*, database::Database};

/// One after another, so many calls wait for 30 s.
const CALLERS: usize = 60;
const REPLY_TIMEOUT: Duration = Duration::from_secs(15);

const SESSIONS: &str = "SELECT count(*) FROM pg_stat_activity \
                        WHERE datname = current_database() AND backend_type = 'client backend'";

async fn renews_beside_blocked_fence_calls(database: &Database, store: &impl Store) {
    let fences = store.fences().unwrap();
    let held = name("held");
    execute(store, &held, acquire(1)).await.unwrap();
    let mut client = database.client().await;
    let transaction = client.transaction().await.unwrap();
    fence::install(&transaction, b"doc", token(1)).await.unwrap();

    let blocked = join_all((0..CALLERS).map(|_| fences.install(b"doc", token(2))));
    let others = async {
        // On a slow machine, the callers may have given up before one is seen waiting.
        let retrying = async { while fences.install(b"doc", token(2)).await.is_err() {} };
        tokio::select! {
            () = database.waits_for_row() => {}
            () = retrying => panic!("a fence call passed the locked row"),
        }
        let renewed = timeout(REPLY_TIMEOUT, execute(store, &held, renew(1))).await.unwrap();
        assert_eq!(renewed.unwrap(), Reply::Renewed { term: TTL });
        fences.install(b"another", token(1)).await.unwrap();
        assert_eq!(execute(store, &held, release(1)).await.unwrap(), Reply::Released);
    };
    let (refused, ()) = tokio::join!(blocked, others);
    assert!(refused.iter().all(Result::is_err));

    transaction.commit().await.unwrap();
    fences.install(b"doc", token(2)).await.unwrap();
}

#[tokio::test]
async fn fence_calls_that_wait_for_a_row_delay_no_lease() {
    let database = Database::new().await;
    renews_beside_blocked_fence_calls(&database, &database.store().await).await;
}

#[tokio::test]
async fn fence_calls_that_wait_for_a_row_delay_no_advisory_lock() {
    let database = Database::new().await;
    let store = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    renews_beside_blocked_fence_calls(&database, &store).await;
}

#[tokio::test]
async fn a_fence_call_on_a_free_row_opens_no_connection() {
    let database = Database::new().await;
    let store = database.store().await;
    store.fences().unwrap().install(b"doc", token(1)).await.unwrap();

    // The other one counts them. Those that created the tables may still be closing.
    in_time(async { while database.number(SESSIONS).await != 2 {} }).await;
}
