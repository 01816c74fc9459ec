//! Tests of holder records, listing, breaking, and the upgrade of the schema.

use std::collections::BTreeSet;

use tenure_core::Reply;
use tenure_postgres::{PostgresAdvisoryStore, PostgresStore, init};
use tenure_store::{BreakOutcome, ErrorKind, Store as _};

use crate::{advisory::held, asking::*, database::Database};

/// Turns the current schema into that of the first release.
const DOWNGRADE: &str = "
    DROP TABLE tenure_v1_holder; DROP FUNCTION tenure_v1_share, tenure_install_read, tenure_admit_read;
    ALTER TABLE tenure_v1_lease DROP readers; ALTER TABLE tenure_v1_fence DROP read_at, DROP read_written";

#[tokio::test]
async fn the_first_releases_schema_keeps_working_and_init_upgrades_it_in_use() {
    let database = Database::new().await;
    database.run(DOWNGRADE).await;
    let upgrade = async || init(&database.url()).await.unwrap();
    sql::works_before_the_upgrade(&database.store().await, upgrade).await;
}

#[tokio::test]
async fn the_upgrade_does_not_queue_behind_a_long_transaction_and_is_done_once() {
    let database = Database::new().await;
    let backup = database.client().await;
    let read = "BEGIN; SELECT FROM tenure_v1_lease, tenure_v1_fence";

    // On a current schema, `init` alters no table, so an open transaction does not block it.
    backup.batch_execute(read).await.unwrap();
    init(&database.url()).await.unwrap();

    // On an old schema, `init` gives up its wait for the tables (55P03, `lock_not_available`).
    backup.batch_execute(&format!("COMMIT; {DOWNGRADE}; COMMIT; {read}")).await.unwrap();
    assert_eq!(init(&database.url()).await.unwrap_err().code(), Some("55P03"));
}

#[tokio::test]
async fn a_user_without_access_to_the_holder_table_has_readers_and_a_status() {
    let database = Database::new().await;
    let url = database
        .url_of_role("old", "GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease TO ROLE")
        .await;
    let store = PostgresStore::connect(&url).await.unwrap();
    let lock = name("a");
    let reader = acquired(&store.shared().unwrap(), &lock, 1).await;
    let admin = store.admin().unwrap();
    assert!(admin.status(&lock).await.unwrap().shared);
    let error = admin.record_holder(&lock, nonce(1), reader, &sql::holder("a")).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Permission, "{error}");
}

#[tokio::test]
async fn holder_records_do_not_pile_up() {
    let database = Database::new().await;
    let count = async || database.number("SELECT count(*) FROM tenure_v1_holder").await;
    sql::records_do_not_pile_up(&database.store().await, count).await;
    let advisory = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    sql::records_do_not_pile_up(&advisory, count).await;
}

#[tokio::test]
async fn a_listing_pages_through_100_000_held_locks() {
    let database = Database::new().await;
    database
        .run(
            "INSERT INTO tenure_v1_lease
            SELECT sha256(convert_to('job-' || n, 'UTF8')), 'job-' || n, n, 'nonce',
                CASE WHEN n <= 100000 THEN now() + interval '1 day' ELSE '-infinity' END
            FROM generate_series(1, 101000) AS n",
        )
        .await;
    let store = database.store().await;
    let awkward = b"\\%\xff\0_";
    let lock = tenure_store::LockName::new(awkward).unwrap();
    execute(&store.shared().unwrap(), &lock, acquire(1)).await.unwrap();

    // The 1,000 expired leases are not listed.
    let jobs = sql::list_all(&store, b"job-").await;
    let tokens: BTreeSet<_> = jobs.iter().map(|job| job.grants[0].token.unwrap().get()).collect();
    assert!(jobs.len() == 100_000 && tokens.into_iter().eq(1..=100_000));

    // A prefix is matched as bytes, even if it has characters that are special in SQL.
    let found = sql::list_all(&store, &awkward[..3]).await;
    assert!(matches!(&found[..], [only] if only.name == lock && only.shared), "{found:?}");
    let error = store.admin().unwrap().list(b"", Some(b"junk")).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::InvalidArgument);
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
    database.run("UPDATE tenure_v1_lease SET expires_at = now()").await;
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
async fn the_refusal_to_break_an_advisory_lock_names_its_session() {
    let database = Database::new().await;
    let store = PostgresAdvisoryStore::connect(&database.url()).await.unwrap();
    let lock = name("a");
    let token = held(1, execute(&store, &lock, acquire(1)).await);
    let error = store.admin().unwrap().break_lock(&lock, token).await.unwrap_err();
    let holder = "SELECT max(pid)::bigint FROM pg_locks JOIN pg_database ON oid = database \
                  WHERE locktype = 'advisory' AND datname = current_database()";
    let session = format!("backend {};", database.number(holder).await);
    assert_eq!(error.kind(), ErrorKind::Unsupported);
    let text = error.to_string();
    assert!(text.contains("pg_terminate_backend") && text.contains(&session), "{text}");
}
