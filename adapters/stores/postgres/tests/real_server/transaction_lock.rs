//! Tests of `lock_transaction`.

use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use tenure_core::Reply;
use tenure_postgres::{
    PostgresAdvisoryStore, TransactionKey, lock_transaction, lock_transaction_shared,
    lock_transaction_shared_timeout, lock_transaction_timeout,
    tokio_postgres::{IsolationLevel, Transaction},
    try_lock_transaction, try_lock_transaction_shared,
};
use tenure_servers::postgres;
use tenure_store::ErrorKind;
use tokio::time::Instant;

use crate::{
    advisory::held,
    asking::*,
    database::{Database, client, url},
};

const OWN_TIMEOUTS: &str = "SET LOCAL lock_timeout = '50ms'; SET LOCAL statement_timeout = '1s'";

async fn assert_has_own_timeouts(transaction: &Transaction<'_>) {
    let both = "SELECT current_setting('lock_timeout'), current_setting('statement_timeout')";
    let row = transaction.query_one(both, &[]).await.unwrap();
    assert_eq!((row.get(0), row.get(1)), ("50ms", "1s"));
}

async fn deposit(url: String) {
    let mut client = client(&url).await;
    let transaction = client.transaction().await.unwrap();
    lock_transaction(&transaction, "account:7").await.unwrap();

    let read = "SELECT total FROM counter, pg_sleep(0.01)";
    let total: i64 = transaction.query_typed_one(read, &[]).await.unwrap().get(0);
    transaction.batch_execute(&format!("UPDATE counter SET total = {}", total + 1)).await.unwrap();
    transaction.commit().await.unwrap();
}

#[tokio::test]
async fn a_free_lock_changes_no_setting() {
    let database = Database::bare().await;
    let mut client = database.client().await;
    let transaction = client.transaction().await.unwrap();
    lock_transaction(&transaction, "account:7").await.unwrap();

    let tried = "SELECT current_setting('tenure.xact_tried', true)";
    let row = transaction.query_one(tried, &[]).await.unwrap();
    assert_eq!(row.get::<_, Option<&str>>(0), None);
}

#[tokio::test]
async fn concurrent_updates_are_all_kept_directly_and_through_pgbouncer() {
    let database = Database::bare().await;
    let pooler = postgres::pool(database.port(), &[("pool_mode", "transaction")]).unwrap();
    database.run("CREATE TABLE counter AS SELECT 0::bigint AS total").await;

    for url in [database.url(), database.url_at(pooler.port())] {
        database.run("UPDATE counter SET total = 0").await;
        let tasks = (0..20).map(|_| tokio::spawn(deposit(url.clone())));
        try_join_all(tasks).await.unwrap();
        assert_eq!(database.number("SELECT total FROM counter").await, 20);
    }
}

#[tokio::test]
async fn a_name_and_the_advisory_store_exclude_each_other() {
    let database = Database::new().await;
    let store = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    let mut client = database.client().await;
    let lock = name("größe");

    let transaction = client.transaction().await.unwrap();
    lock_transaction(&transaction, "größe").await.unwrap();
    assert!(matches!(execute(&store, &lock, acquire(1)).await, Ok(Reply::Busy { .. })));
    transaction.commit().await.unwrap();

    held(2, execute(&store, &lock, acquire(2)).await);
    let transaction = client.transaction().await.unwrap();
    let error = try_lock_transaction(&transaction, &lock).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Busy);
}

#[tokio::test]
async fn numbers_are_the_servers_own_keys() {
    let database = Database::bare().await;
    let holder = database.client().await;
    let mut client = database.client().await;
    let keys: [(TransactionKey, &str); 3] = [
        (7.into(), "7"),
        (i64::MIN.into(), "-9223372036854775808"),
        ((i32::MIN, i32::MAX).into(), "-2147483648, 2147483647"),
    ];

    for (key, arguments) in keys {
        holder.batch_execute(&format!("SELECT pg_advisory_lock({arguments})")).await.unwrap();
        let transaction = client.transaction().await.unwrap();
        let unlock = async {
            database.waits_for("advisory").await;
            holder.batch_execute("SELECT pg_advisory_unlock_all()").await.unwrap();
        };
        let (locked, ()) = tokio::join!(lock_transaction(&transaction, key), unlock);
        locked.unwrap();

        let try_lock = format!("SELECT pg_try_advisory_xact_lock({arguments})::int::bigint");
        assert_eq!(database.number(&try_lock).await, 0);
        transaction.commit().await.unwrap();
    }
}

#[tokio::test]
async fn shared_holders_overlap_and_exclude_an_exclusive_one() {
    let database = Database::bare().await;
    let mut one = database.client().await;
    let mut two = database.client().await;
    let mut three = database.client().await;

    for key in [TransactionKey::from("report"), (7, -1).into()] {
        let writer = one.transaction().await.unwrap();
        let first = two.transaction().await.unwrap();
        let second = three.transaction().await.unwrap();
        lock_transaction(&writer, key.clone()).await.unwrap();
        let short = Duration::from_millis(50);
        let refused = lock_transaction_shared_timeout(&first, key.clone(), short).await;
        assert_eq!(refused.unwrap_err().kind(), ErrorKind::Busy);

        let commit = async {
            database.waits_for("advisory").await;
            writer.commit().await.unwrap();
        };
        let (locked, ()) = tokio::join!(lock_transaction_shared(&first, key.clone()), commit);
        locked.unwrap();

        let refused = try_lock_transaction(&second, key.clone()).await;
        assert_eq!(refused.unwrap_err().kind(), ErrorKind::Busy);
        try_lock_transaction_shared(&second, key).await.unwrap();
    }
}

#[tokio::test]
async fn a_timeout_outlasts_the_sessions_own_and_leaves_them_unchanged() {
    let database = Database::bare().await;
    let holder = database.client().await;
    holder.batch_execute("SELECT pg_advisory_lock(7)").await.unwrap();
    let mut client = database.client().await;
    let transaction = client.transaction().await.unwrap();
    transaction.batch_execute(OWN_TIMEOUTS).await.unwrap();

    let timeout = Duration::from_secs(4);
    let started = Instant::now();
    let error = lock_transaction_timeout(&transaction, 7, timeout).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Busy, "{error}");
    assert!(started.elapsed() >= timeout);
    assert_has_own_timeouts(&transaction).await;
}

#[tokio::test]
async fn a_dropped_wait_leaves_the_transaction_usable() {
    let database = Database::bare().await;
    let holder = database.client().await;
    holder.batch_execute("SELECT pg_advisory_lock(7)").await.unwrap();
    let mut client = database.client().await;
    let transaction = client.transaction().await.unwrap();
    transaction.batch_execute(OWN_TIMEOUTS).await.unwrap();

    tokio::select! {
        result = lock_transaction(&transaction, 7) => panic!("the lock is held: {result:?}"),
        () = database.waits_for("advisory") => {}
    }
    in_time(assert_has_own_timeouts(&transaction)).await;
}

#[tokio::test]
async fn a_deadlock_fails_one_side_with_the_servers_code() {
    let database = Database::bare().await;
    let mut one = database.client().await;
    let mut two = database.client().await;
    let first = one.transaction().await.unwrap();
    let second = two.transaction().await.unwrap();
    lock_transaction(&first, "a").await.unwrap();
    lock_transaction(&second, "b").await.unwrap();

    let both = join_all([lock_transaction(&first, "b"), lock_transaction(&second, "a")]);
    let errors: Vec<_> = in_time(both).await.into_iter().filter_map(Result::err).collect();
    let codes: Vec<_> = errors.iter().map(|error| error.code()).collect();
    assert_eq!(codes, [Some("40P01")], "{errors:?}");
}

#[tokio::test]
async fn an_older_snapshot_and_an_empty_name_are_refused() {
    let database = Database::bare().await;
    let mut client = database.client().await;
    for level in [IsolationLevel::RepeatableRead, IsolationLevel::Serializable] {
        let transaction = client.build_transaction().isolation_level(level).start().await.unwrap();
        let waited = lock_transaction(&transaction, 7).await.unwrap_err();
        let tried = try_lock_transaction(&transaction, 7).await.unwrap_err();
        for error in [waited, tried] {
            assert_eq!(error.kind(), ErrorKind::InvalidArgument);
            assert!(error.to_string().contains("use READ COMMITTED"), "{error}");
        }
        assert_eq!(database.number("SELECT pg_try_advisory_xact_lock(7)::int::bigint").await, 1);
    }

    let transaction = client.transaction().await.unwrap();
    let error = lock_transaction(&transaction, "").await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidArgument);
}

#[tokio::test]
async fn a_transaction_that_a_statement_has_ended_is_refused() {
    let database = Database::bare().await;
    let mut client = database.client().await;
    let transaction = client.transaction().await.unwrap();
    lock_transaction(&transaction, "a").await.unwrap();
    transaction.batch_execute("COMMIT").await.unwrap();

    let error = lock_transaction(&transaction, "a").await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidArgument);
    assert!(error.to_string().contains("no transaction is open"), "{error}");
}

#[tokio::test]
async fn yugabyte_is_refused_before_the_lock_is_tried() {
    let database = Database::bare().await;
    let mut client = database.client().await;
    let transaction = client.transaction().await.unwrap();
    let disguise = "
        CREATE FUNCTION version() RETURNS text LANGUAGE sql
            AS $$ SELECT 'PostgreSQL 15.12-YB-2025.1.0.0-b0 on x86_64-pc-linux-gnu' $$;
        SET LOCAL search_path = public, pg_catalog";
    transaction.batch_execute(disguise).await.unwrap();

    let error = lock_transaction(&transaction, "a").await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::UnsafeSettings);
    assert!(error.to_string().contains("the server is YugabyteDB"), "{error}");
    let held = "SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()";
    assert_eq!(transaction.query(held, &[]).await.unwrap().len(), 0);
}

#[tokio::test]
async fn a_standby_is_refused() {
    let primary = postgres::start(&[]).unwrap();
    let standby = postgres::standby_of(&primary).unwrap();
    let mut client = client(&url(standby.port(), "postgres")).await;
    let transaction = client.transaction().await.unwrap();

    let error = lock_transaction(&transaction, "a").await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::UnsafeSettings);
    assert!(error.to_string().contains("the server is a standby"), "{error}");
}
