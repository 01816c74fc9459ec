//! The request event of a transaction's lock, and the warning about its long wait.
//!
//! A process logs only ten warnings in a minute, so these tests must stay below that together.

use std::{cell::Cell, sync::Mutex, time::Duration};

use futures_util::future::{join, join_all};
use tenure_dialects::{postgres::transaction_lock::LONG_WAIT, sql::Key};
use tenure_postgres::{
    lock_transaction, lock_transaction_shared, lock_transaction_timeout, tokio_postgres::Client,
    try_lock_transaction,
};
use tenure_support::{
    events::{self, REQUEST, Record},
    long_waits::TARGET as WARNING,
};
use tokio::time;

use crate::{
    asking::in_time,
    database::{Database, client},
};

static RECORDS: Mutex<Vec<Record>> = Mutex::new(Vec::new());

thread_local! {
    /// The long waits of other tests must not use up the limit.
    static IS_LOGGED: Cell<bool> = const { Cell::new(false) };
}

async fn database_with_log() -> Database {
    IS_LOGGED.set(true);
    let wanted = |_, target: &str| IS_LOGGED.get() && [REQUEST, WARNING].contains(&target);
    events::forward(wanted, |record| RECORDS.lock().unwrap().push(record));
    Database::bare().await
}

/// Returns the field `name` of each event about `lock`.
fn logged(target: &str, lock: &str, name: &str) -> Vec<String> {
    let field = |record: &Record, name| {
        record.fields.iter().find(|(key, _)| *key == name).map(|(_, value)| value.clone())
    };
    let records = RECORDS.lock().unwrap();
    let of_target = records.iter().filter(|record| record.target == target);
    let of_lock = of_target.filter(|record| field(record, "lock").as_deref() == Some(lock));
    of_lock.map(|record| field(record, name).unwrap()).collect()
}

/// Returns a client whose transaction has called `function` for `name`, and its backend's ID.
async fn holder(database: &Database, function: &str, name: &str) -> (Client, i32) {
    let client = database.client().await;
    let number = Key::of(name.as_bytes()).number();
    let script =
        format!("SET application_name = 'bill\n\"ing'; BEGIN; SELECT {function}({number})");
    client.batch_execute(&script).await.unwrap();
    let pid = client.query_one("SELECT pg_backend_pid() AS secret", &[]).await.unwrap().get(0);
    (client, pid)
}

async fn skip_to_warning(database: &Database, name: &str) {
    database.waits_for("advisory").await;
    time::pause();
    time::advance(LONG_WAIT).await;
    time::resume();

    in_time(async {
        while logged(WARNING, name, "holder").is_empty() {
            time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

/// Returns the holder in the warning of a waiter at `url`, which must then get the lock.
async fn holder_seen_from(database: &Database, url: &str, name: &str, holder: &Client) -> String {
    let mut waiter = client(url).await;
    let transaction = waiter.transaction().await.unwrap();
    let release = async {
        skip_to_warning(database, name).await;
        holder.batch_execute("COMMIT").await.unwrap();
    };
    let (locked, ()) = join(lock_transaction(&transaction, name), release).await;
    locked.unwrap();

    logged(WARNING, name, "holder").concat()
}

#[tokio::test]
async fn each_call_ends_with_one_event() {
    let database = database_with_log().await;
    let (holder, _) = holder(&database, "pg_advisory_xact_lock", "ends").await;
    let mut client = database.client().await;
    let transaction = client.transaction().await.unwrap();

    lock_transaction_timeout(&transaction, "ends", Duration::from_millis(200)).await.unwrap_err();
    try_lock_transaction(&transaction, "ends").await.unwrap_err();
    tokio::select! {
        result = lock_transaction(&transaction, "ends") => panic!("the lock is held: {result:?}"),
        () = database.waits_for("advisory") => {}
    }
    holder.batch_execute("COMMIT").await.unwrap();
    lock_transaction(&transaction, "ends").await.unwrap();
    lock_transaction(&transaction, (815, -1)).await.unwrap();
    transaction.batch_execute("COMMIT").await.unwrap();
    lock_transaction(&transaction, "ends").await.unwrap_err();

    let outcomes = logged(REQUEST, "ends", "outcome");
    assert_eq!(outcomes, ["busy", "busy", "cancelled", "granted", "failed"]);
    assert_eq!(logged(REQUEST, "ends", "held_ms"), ["0"; 5]);
    assert!(logged(REQUEST, "ends", "waited_ms")[0].parse::<u64>().unwrap() >= 200);
    assert_eq!(logged(REQUEST, "pair:815,-1", "outcome"), ["granted"]);
}

#[tokio::test]
async fn a_crowd_warns_once_and_names_the_holder_and_no_bystander() {
    let database = database_with_log().await;
    let elsewhere = Database::bare().await;
    let _in_another_database = holder(&elsewhere, "pg_advisory_xact_lock", "crowd").await;
    let _of_another_name = holder(&database, "pg_advisory_xact_lock", "another lock").await;
    let (_holder, pid) = holder(&database, "pg_advisory_xact_lock", "crowd").await;

    let mut clients = join_all((0..3).map(|_| database.client())).await;
    let transactions = join_all(clients.iter_mut().map(Client::transaction)).await;
    let waits = transactions
        .iter()
        .map(|transaction| lock_transaction_shared(transaction.as_ref().unwrap(), "crowd"));
    let observe = async {
        skip_to_warning(&database, "crowd").await;
        // Only a waiter that is past the time of its warning has a slice that lasts this long.
        let in_long_slices = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'advisory'
            AND datname = current_database() AND query_start < now() - interval '500 ms'";
        in_time(async {
            while database.number(in_long_slices).await < 3 {
                time::sleep(Duration::from_millis(50)).await;
            }
        })
        .await;
    };
    tokio::select! {
        results = join_all(waits) => panic!("the lock is held: {results:?}"),
        () = observe => {}
    }

    let warnings = logged(WARNING, "crowd", "holder");
    let [warning] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(warning.starts_with(&format!("backend {pid}, application \"bill")), "{warning}");
    let details = r#"\"ing", client 127.0.0.1, idle in transaction, transaction open for "#;
    assert!(warning.contains(details) && warning.ends_with(" s"), "{warning}");
    assert!(!warning.contains("secret") && !warning.contains('\n'), "{warning}");
}

#[tokio::test]
async fn the_warning_names_the_oldest_shared_holder_and_counts_the_others() {
    let database = database_with_log().await;
    let younger = database.client().await;
    let (oldest, pid) = holder(&database, "pg_advisory_xact_lock_shared", "readers").await;
    let number = Key::of(b"readers").number();
    let share = format!("BEGIN; SELECT pg_advisory_xact_lock_shared({number})");
    younger.batch_execute(&share).await.unwrap();

    let url = database.url();
    let release_younger = async {
        while logged(WARNING, "readers", "holder").is_empty() {
            time::sleep(Duration::from_millis(10)).await;
        }
        younger.batch_execute("COMMIT").await.unwrap();
    };
    let (seen, ()) =
        join(holder_seen_from(&database, &url, "readers", &oldest), release_younger).await;
    assert!(seen.starts_with(&format!("backend {pid}, ")), "{seen}");
    assert!(seen.ends_with(" s, and 1 more"), "{seen}");
}

#[tokio::test]
async fn a_role_that_may_see_less_gets_a_shorter_warning_and_keeps_its_transaction() {
    let database = database_with_log().await;
    let url = database.url_of_role("waiter", "").await;
    let seen_of = async |name| {
        let (holder, pid) = holder(&database, "pg_advisory_xact_lock", name).await;
        let seen = holder_seen_from(&database, &url, name, &holder).await;
        seen.replace(&format!("backend {pid}"), "backend PID")
    };

    let seen = seen_of("another role").await;
    assert!(seen.starts_with("backend PID, application ") && seen.ends_with("ing\""), "{seen}");

    database.run("REVOKE SELECT ON pg_stat_activity FROM PUBLIC").await;
    assert_eq!(seen_of("no activity").await, "backend PID");

    database.run("REVOKE SELECT ON pg_locks FROM PUBLIC").await;
    let unknown = "unknown, because reading pg_locks failed with SQLSTATE 42501";
    assert_eq!(seen_of("no locks").await, unknown);
}
