//! Tests of the fence for data in PostgreSQL.

use std::time::Duration;

use tenure_core::Failure;
use tenure_postgres::{fence, init};
use tenure_store::{FenceError, Fences};
use tokio::time::Instant;

use crate::{asking::token, database::Database};

/// Returns the offered token and the fence's highest token. Panics unless the token was stale.
fn stale(result: Result<(), FenceError>) -> (u64, u64) {
    match result {
        Err(FenceError::Stale(stale)) => (stale.offered.get(), stale.highest.get()),
        other => panic!("not stale: {other:?}"),
    }
}

#[tokio::test]
async fn no_older_holder_writes_after_a_newer_was_installed() {
    let database = Database::new().await;
    let mut client = database.client().await;
    client.batch_execute("CREATE TABLE orders (total bigint)").await.unwrap();

    // The holder of token 33 writes. Its token may be admitted more than once.
    let tx = client.transaction().await.unwrap();
    fence::admit(&tx, b"orders", token(33)).await.unwrap();
    fence::admit(&tx, b"orders", token(33)).await.unwrap();
    tx.execute("INSERT INTO orders VALUES (33)", &[]).await.unwrap();
    tx.commit().await.unwrap();

    // The next holder installs token 34.
    let tx = client.transaction().await.unwrap();
    fence::install(&tx, b"orders", token(34)).await.unwrap();
    tx.commit().await.unwrap();

    // Token 33 is now rejected, and the fence of another resource is not affected.
    let tx = client.transaction().await.unwrap();
    assert_eq!(stale(fence::admit(&tx, b"orders", token(33)).await), (33, 34));
    assert_eq!(stale(fence::install(&tx, b"orders", token(33)).await), (33, 34));
    fence::admit(&tx, b"other", token(1)).await.unwrap();
    fence::admit(&tx, b"orders", token(34)).await.unwrap();
}

/// An admitted write blocks the install until it commits, and the new holder then sees it.
#[tokio::test]
async fn an_installer_sees_every_write_that_was_admitted_before() {
    let database = Database::new().await;
    let mut old = database.client().await;
    let mut new = database.client().await;
    old.batch_execute("CREATE TABLE orders (total bigint)").await.unwrap();

    let writing = old.transaction().await.unwrap();
    fence::admit(&writing, b"orders", token(33)).await.unwrap();
    writing.execute("INSERT INTO orders VALUES (33)", &[]).await.unwrap();

    let installing = async {
        let tx = new.transaction().await.unwrap();
        fence::install(&tx, b"orders", token(34)).await.unwrap();
        tx.query_one("SELECT count(*) FROM orders", &[]).await.unwrap().get::<_, i64>(0)
    };
    let committing = async {
        database.waits_for_row().await;
        writing.commit().await.unwrap();
    };
    assert_eq!(tokio::join!(installing, committing).0, 1);
}

/// The opposite order: an uncommitted install blocks the old holder's write, and then rejects it.
#[tokio::test]
async fn a_write_during_an_install_is_refused() {
    let database = Database::new().await;
    let mut old = database.client().await;
    let mut new = database.client().await;
    let store = database.store().await;
    store.admit(b"orders", token(33)).await.unwrap();

    let installing = new.transaction().await.unwrap();
    fence::install(&installing, b"orders", token(34)).await.unwrap();
    let writing = async {
        let tx = old.transaction().await.unwrap();
        stale(fence::admit(&tx, b"orders", token(33)).await)
    };
    let committing = async {
        database.waits_for_row().await;
        installing.commit().await.unwrap();
    };
    assert_eq!(tokio::join!(writing, committing).0, (33, 34));
}

/// The store retries instead of waiting at the server, because other locks share its session.
#[tokio::test]
async fn install_retries_while_an_admitted_write_is_uncommitted() {
    let database = Database::new().await;
    let store = database.store().await;
    let advisory = database.advisory().await;
    let client = database.client().await;
    client.batch_execute("BEGIN; SELECT tenure_admit('orders', 1)").await.unwrap();

    // While that transaction is open, both stores keep trying, and then report a temporary refusal.
    let begun = Instant::now();
    let (one, other) =
        tokio::join!(store.install(b"orders", token(2)), advisory.install(b"orders", token(2)));
    assert!(begun.elapsed() > Duration::from_secs(2), "longer than the server waits");
    for refused in [one, other] {
        let Err(FenceError::Store(error)) = refused else {
            panic!("a write that was admitted is overtaken")
        };
        let temporary = Failure::Refused { permanent: false, retry_after: None };
        assert_eq!(error.failure(), temporary, "{error}");
    }

    // An install succeeds if the transaction commits meanwhile.
    let installing = store.install(b"orders", token(2));
    let (installed, committed) = tokio::join!(installing, client.batch_execute("COMMIT"));
    installed.unwrap();
    committed.unwrap();
}

#[tokio::test]
async fn plain_sql_has_the_same_fence() {
    let database = Database::new().await;
    let client = database.client().await;
    let store = database.store().await;
    client.execute("SELECT tenure_install('größe', 34)", &[]).await.unwrap();
    assert_eq!(stale(store.admit("größe".as_bytes(), token(33)).await), (33, 34));
    store.install("größe".as_bytes(), token(35)).await.unwrap();

    // Both SQL functions reject the older token.
    for function in ["tenure_admit", "tenure_install"] {
        let error =
            client.execute(&format!("SELECT {function}('größe', 34)"), &[]).await.unwrap_err();
        let error = error.as_db_error().unwrap();
        assert_eq!(error.code().code(), tenure_dialects::postgres::STALE);
        assert_eq!(error.message(), "stale token 34: 35 is installed");
    }

    // The current token is admitted, and values that are not tokens are errors.
    client.execute("SELECT tenure_admit('größe', 35)", &[]).await.unwrap();
    for bad in ["0", "-1", "NULL"] {
        let query = format!("SELECT tenure_admit('größe', {bad})");
        assert!(client.execute(&query, &[]).await.is_err(), "{bad}");
    }
}

#[tokio::test]
async fn init_is_repeatable_and_safe_to_run_concurrently() {
    let database = Database::bare().await;
    let url = database.url();
    let many = (0..8).map(|_| init(&url));
    for created in futures_util::future::join_all(many).await {
        created.unwrap();
    }
    database.store().await.install(b"orders", token(34)).await.unwrap();
    init(&url).await.unwrap();
    let kept = database.store().await.admit(b"orders", token(33)).await;
    assert_eq!(stale(kept), (33, 34));
}
