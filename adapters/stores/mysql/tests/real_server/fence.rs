//! Tests of the fence for data in MySQL.

use std::fmt::Debug;

use tenure_core::Reply;
use tenure_mysql::{
    MySqlStore, fence, init,
    mysql_async::{TxOpts, prelude::Queryable as _},
};
use tenure_servers::Proxy;
use tenure_store::{FenceError, Store as _};
use tokio::task::JoinSet;

use crate::{asking::*, database::Database};

/// Returns the offered token and the fence's highest token. Panics unless the token was stale.
fn stale(result: Result<impl Debug, FenceError>) -> (u64, u64) {
    match result {
        Err(FenceError::Stale(stale)) => (stale.offered.get(), stale.highest.get()),
        other => panic!("not stale: {other:?}"),
    }
}

const ORDERS: &str = "CREATE TABLE orders (total BIGINT) ENGINE = InnoDB";

#[tokio::test]
async fn no_older_holder_writes_after_a_newer_was_installed() {
    let database = Database::new().await;
    let mut client = database.client().await;
    client.query_drop(ORDERS).await.unwrap();

    // The holder of token 33 writes. Its token may be admitted more than once.
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    fence::admit(&mut tx, b"orders", token(33)).await.unwrap();
    fence::admit(&mut tx, b"orders", token(33)).await.unwrap();
    tx.query_drop("INSERT INTO orders VALUES (33)").await.unwrap();
    tx.commit().await.unwrap();

    // The next holder installs token 34.
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    fence::install(&mut tx, b"orders", token(34)).await.unwrap();
    tx.commit().await.unwrap();

    // Token 33 is now rejected, and the fence of another resource is not affected.
    let mut tx = client.start_transaction(TxOpts::default()).await.unwrap();
    assert_eq!(stale(fence::admit(&mut tx, b"orders", token(33)).await), (33, 34));
    assert_eq!(stale(fence::install(&mut tx, b"orders", token(33)).await), (33, 34));
    fence::admit(&mut tx, b"other", token(1)).await.unwrap();
    fence::admit(&mut tx, b"orders", token(34)).await.unwrap();
    tx.rollback().await.unwrap();
}

/// An admitted write blocks the install until it commits, and the new holder then sees it.
#[tokio::test]
async fn an_installer_sees_every_write_that_was_admitted_before() {
    let database = Database::new().await;
    let mut old = database.client().await;
    let mut new = database.client().await;
    old.query_drop(ORDERS).await.unwrap();
    database.store().await.fences().unwrap().admit(b"orders", token(33)).await.unwrap();

    let mut writing = old.start_transaction(TxOpts::default()).await.unwrap();
    fence::admit(&mut writing, b"orders", token(33)).await.unwrap();
    writing.query_drop("INSERT INTO orders VALUES (33)").await.unwrap();

    let installing = async {
        let mut tx = new.start_transaction(TxOpts::default()).await.unwrap();
        fence::install(&mut tx, b"orders", token(34)).await.unwrap();
        let seen: Option<i64> = tx.query_first("SELECT COUNT(*) FROM orders").await.unwrap();
        tx.commit().await.unwrap();
        seen
    };
    let committing = async {
        database.waits_for_row().await;
        writing.commit().await.unwrap();
    };
    assert_eq!(tokio::join!(installing, committing).0, Some(1));
}

/// The opposite order: an uncommitted install blocks the old holder's write, and then rejects it.
#[tokio::test]
async fn a_write_during_an_install_is_refused() {
    let database = Database::new().await;
    let mut old = database.client().await;
    let mut new = database.client().await;
    database.store().await.fences().unwrap().admit(b"orders", token(33)).await.unwrap();

    let mut installing = new.start_transaction(TxOpts::default()).await.unwrap();
    fence::install(&mut installing, b"orders", token(34)).await.unwrap();
    let writing = async {
        let mut tx = old.start_transaction(TxOpts::default()).await.unwrap();
        let verdict = stale(fence::admit(&mut tx, b"orders", token(33)).await);
        tx.rollback().await.unwrap();
        verdict
    };
    let committing = async {
        database.waits_for_row().await;
        installing.commit().await.unwrap();
    };
    assert_eq!(tokio::join!(writing, committing).0, (33, 34));
}

/// The store retries instead of waiting at the server, because renewals share its connection.
#[tokio::test]
async fn install_retries_while_an_admitted_write_is_uncommitted() {
    let database = Database::new().await;
    let proxy = Proxy::start(database.port()).await.unwrap();
    let store = MySqlStore::connect(&database.url_at(proxy.port())).await.unwrap();
    let mut old = database.client().await;
    let mut writing = old.start_transaction(TxOpts::default()).await.unwrap();
    fence::admit(&mut writing, b"orders", token(33)).await.unwrap();
    let (installed, ()) =
        tokio::join!(store.fences().unwrap().install(b"orders", token(34)), async {
            // The first reply prepares the statement, and the second is a lock wait timeout.
            in_time(proxy.answered()).await;
            in_time(proxy.answered()).await;
            writing.commit().await.unwrap();
        });
    installed.unwrap();
}

#[tokio::test]
async fn plain_sql_has_the_same_fence() {
    let database = Database::new().await;
    let mut client = database.client().await;
    let store = database.store().await;

    // Admits a token in plain SQL, and returns whether it was accepted.
    let mut admit = async |offered: u32| {
        let raise = format!(
            "INSERT INTO tenure_v1_fence (key_hash, name, token)
            VALUES (UNHEX(SHA2('größe', 256)), 'größe', LAST_INSERT_ID({offered}))
            ON DUPLICATE KEY UPDATE token = LAST_INSERT_ID(GREATEST(token, {offered}))"
        );
        client.query_drop(raise).await.unwrap();
        let verdict = format!("SELECT LAST_INSERT_ID() = {offered}");
        client.query_first::<bool, _>(verdict).await.unwrap().unwrap()
    };

    // Plain SQL and the store each see the token that the other has installed.
    assert!(admit(34).await);
    assert_eq!(stale(store.fences().unwrap().admit("größe".as_bytes(), token(33)).await), (33, 34));
    store.fences().unwrap().install("größe".as_bytes(), token(35)).await.unwrap();
    assert!(!admit(34).await);
    assert!(admit(35).await);
}

#[tokio::test]
async fn init_is_repeatable_and_safe_to_run_concurrently() {
    let database = Database::bare().await;
    let url = database.url();
    for created in futures_util::future::join_all((0..8).map(|_| init(&url))).await {
        created.unwrap();
    }
    database.store().await.fences().unwrap().install(b"orders", token(34)).await.unwrap();
    init(&url).await.unwrap();
    let kept = database.store().await.fences().unwrap().admit(b"orders", token(33)).await;
    assert_eq!(stale(kept), (33, 34));
}

#[tokio::test]
async fn fence_calls_that_wait_for_a_row_delay_no_lease() {
    /// On four connections, so many calls wait for longer than any request may.
    const CALLERS: usize = 60;

    let database = Database::new().await;
    let store = database.store().await;
    let held = name("held");
    acquired(&store, &held, 1).await;
    let mut client = database.client().await;
    let mut transaction = client.start_transaction(TxOpts::default()).await.unwrap();
    fence::install(&mut transaction, b"doc", token(1)).await.unwrap();

    let mut blocked = JoinSet::new();
    for _ in 0..CALLERS {
        let store = store.clone();
        blocked.spawn(async move { store.fences().unwrap().install(b"doc", token(2)).await });
    }
    database.waits_for_row().await;

    assert_eq!(execute(&store, &held, renew(1)).await.unwrap(), Reply::Renewed { term: TTL });
    assert_eq!(execute(&store, &held, release(1)).await.unwrap(), Reply::Released);
    acquired(&store, &name("free"), 2).await;
    assert!(blocked.join_all().await.iter().all(Result::is_err));
}
