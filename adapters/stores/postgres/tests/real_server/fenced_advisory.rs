//! A fenced transaction also takes the advisory lock of each name, which a transaction's lock takes.

use std::{cell::Cell, time::Duration};

use futures_util::future::{join, join_all};
use tenure_dialects::{postgres::advisory::family, sql::Key};
use tenure_postgres::{
    FencedError, fenced, lock_transaction,
    tokio_postgres::{Client, IsolationLevel, Transaction},
    try_lock_transaction,
};
use tenure_servers::postgres;
use tenure_store::ErrorKind;

use crate::{
    asking::{in_time, token},
    database::{self, Database},
    fenced::{Lease, SHORT, TOTAL, increment, never, orders},
};

/// Counts the advisory locks that are held in the database.
const HELD: &str = "SELECT count(*) FROM pg_locks JOIN pg_database ON oid = database
    WHERE locktype = 'advisory' AND granted AND datname = current_database()";

fn number_of(name: &str) -> i64 {
    Key::of(name.as_bytes()).number()
}

/// Returns a client that has run `script`, and the process ID of its backend.
async fn session(database: &Database, script: &str) -> (Client, i32) {
    let client = database.client().await;
    client.batch_execute(script).await.unwrap();
    let pid = client.query_one("SELECT pg_backend_pid()", &[]).await.unwrap().get(0);
    (client, pid)
}

async fn open_transaction_with_lock(database: &Database, name: &str) -> (Client, i32) {
    session(database, &format!("BEGIN; SELECT pg_advisory_xact_lock({})", number_of(name))).await
}

/// Returns the statement with which the advisory store shows that it has granted `name` with `token`.
fn publish(name: &str, token: i64) -> String {
    let mark = (family(Key::of(name.as_bytes())) << 40) | token;
    format!("SELECT pg_advisory_lock_shared({mark})")
}

async fn advisory_lease(database: &Database, name: &str, token: i64) -> (Client, i32) {
    let script = format!("SELECT pg_advisory_lock({}); {}", number_of(name), publish(name, token));
    session(database, &script).await
}

async fn assert_blocked_by(lease: &Lease, client: &mut Client, pid: i32) {
    let error = in_time(lease.fenced().timeout(SHORT).run(client, never)).await.unwrap_err();
    let FencedError::Timeout(text) = error else { panic!("{error}") };
    assert!(text.contains("advisory lock") && text.contains(&format!("backend {pid} ")), "{text}");
}

async fn slow_increment(transaction: &mut Transaction<'_>) -> Result<(), FencedError> {
    let read = format!("{TOTAL}, pg_sleep(0.01)");
    let total: i64 = transaction.query_typed_one(&read, &[]).await?.get(0);
    Ok(transaction.batch_execute(&format!("UPDATE orders SET total = {}", total + 1)).await?)
}

#[tokio::test]
async fn no_update_is_lost_beside_a_transactions_lock_directly_and_through_pgbouncer() {
    let (database, _) = orders().await;
    let pooler = postgres::pool(database.port(), &[("pool_mode", "transaction")]).unwrap();
    let lease = Lease::of(&["größe"], 34);

    for url in [database.url(), database.url_at(pooler.port())] {
        database.run("UPDATE orders SET total = 0").await;
        let with_fence = async |_| {
            let mut client = database::client(&url).await;
            lease.fenced().run(&mut client, slow_increment).await.unwrap();
        };
        let with_lock = async |_| {
            let mut client = database::client(&url).await;
            let mut transaction = client.transaction().await.unwrap();
            lock_transaction(&transaction, "größe").await.unwrap();
            slow_increment(&mut transaction).await.unwrap();
            transaction.commit().await.unwrap();
        };

        join(join_all((0..10).map(with_fence)), join_all((0..10).map(with_lock))).await;
        assert_eq!(database.number(TOTAL).await, 20);
    }
}

#[tokio::test]
async fn the_block_has_the_locks_of_all_its_names_and_can_take_them_again() {
    let (database, mut client) = orders().await;
    let mut other = database.client().await;
    let rival = other.transaction().await.unwrap();
    let waiter = database.client().await;

    let lease = Lease::of(&["orders", "stock"], 34);
    let call = lease.fenced().run(&mut client, async |tx| {
        let wait = format!("SELECT pg_advisory_xact_lock({})", number_of("orders"));
        let _sent = waiter.simple_query_raw(&wait).await?;
        database.waits_for("advisory").await;

        for name in ["orders", "stock"] {
            let refused = try_lock_transaction(&rival, name).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::Busy);
            try_lock_transaction(tx, name).await.unwrap();
        }
        increment(tx).await
    });
    call.await.unwrap();
    try_lock_transaction(&rival, "stock").await.unwrap();
}

#[tokio::test]
async fn a_timeout_names_the_holder_of_the_advisory_lock_and_no_bystander() {
    let (database, mut client) = orders().await;
    let (elsewhere, _) = orders().await;
    let _in_another_database = open_transaction_with_lock(&elsewhere, "stock").await;
    let _fenced = session(&database, "BEGIN; SELECT tenure_admit('another lock', 1)").await;
    let _of_another_name = open_transaction_with_lock(&database, "another lock").await;
    let (_holder, pid) = open_transaction_with_lock(&database, "stock").await;

    assert_blocked_by(&Lease::of(&["stock"], 34), &mut client, pid).await;
    assert_blocked_by(&Lease::of(&["orders", "stock"], 35), &mut client, pid).await;
}

#[tokio::test]
async fn a_call_gets_through_a_queue_that_outlasts_its_first_wait() {
    let (database, mut client) = orders().await;
    let is_done = Cell::new(false);
    let turn = format!("SELECT pg_advisory_xact_lock({}), pg_sleep(0.4)", number_of("orders"));

    // Each takes the lock again at once, so four turns are always before a new waiter.
    let rival = async |_| {
        let rival = database.client().await;
        while !is_done.get() {
            rival.batch_execute(&turn).await.unwrap();
        }
    };
    let call = async {
        let waiting = HELD.replace("granted", "NOT granted");
        while database.number(&waiting).await < 4 {}

        let outcome = Lease::new(34).fenced().run(&mut client, increment).await;
        is_done.set(true);
        outcome
    };
    join(join_all((0..5).map(rival)), call).await.1.unwrap();
}

#[tokio::test]
async fn the_waits_for_all_names_count_from_the_start_of_the_check() {
    let (database, mut client) = orders().await;
    let _holder = open_transaction_with_lock(&database, "stock").await;

    // It counts the checks of the first name, and makes each seem to have used up the slice.
    database
        .run(
            "CREATE SEQUENCE checks;
             CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                 PERFORM set_config('tenure.check_began', '0', true), nextval('checks');
                 RETURN NEW;
             END $$;
             CREATE TRIGGER delay BEFORE UPDATE ON tenure_v1_fence FOR EACH ROW
                 WHEN (NEW.name = 'orders') EXECUTE FUNCTION delay()",
        )
        .await;

    // With a whole slice for the second name, fewer checks fit into the timeout.
    let many_checks =
        async { while database.number("SELECT last_value FROM checks").await < 30 {} };
    let lease = Lease::of(&["orders", "stock"], 34);
    tokio::select! {
        outcome = lease.fenced().run(&mut client, never) => panic!("{outcome:?}"),
        () = many_checks => {}
    }
}

#[tokio::test]
async fn a_stale_holder_is_rejected_without_a_wait_for_the_advisory_lock() {
    let (database, mut client) = orders().await;
    let old = Lease::new(33);
    old.fenced().run(&mut client, increment).await.unwrap();
    Lease::new(34).fenced().run(&mut client, increment).await.unwrap();

    let _holder = open_transaction_with_lock(&database, "orders").await;
    for lease in [old, Lease::new(32)] {
        let outcome = lease.fenced().timeout(SHORT).run(&mut client, never).await;
        assert!(matches!(outcome, Err(FencedError::Stale(_))), "{outcome:?}");
    }
}

#[tokio::test]
async fn a_waiting_call_leaves_the_row_free_and_then_sees_the_current_token() {
    use IsolationLevel::{ReadCommitted, RepeatableRead, Serializable};

    for level in [ReadCommitted, RepeatableRead, Serializable] {
        let (database, mut client) = orders().await;
        let (holder, _) = open_transaction_with_lock(&database, "orders").await;

        let lease = Lease::new(33);
        let call = lease.fenced().isolation_level(level).run(&mut client, never);
        let overtake = async {
            database.waits_for("advisory").await;
            holder.batch_execute("SELECT tenure_admit('orders', 34); COMMIT").await.unwrap();
        };
        let (outcome, ()) = join(call, overtake).await;
        assert!(matches!(outcome, Err(FencedError::Stale(_))), "{level:?}: {outcome:?}");
    }
}

#[tokio::test]
async fn the_block_keeps_its_sessions_timeout_after_a_wait() {
    let (database, mut client) = orders().await;
    client.batch_execute("SET lock_timeout = '7s'").await.unwrap();
    let (holder, _) = open_transaction_with_lock(&database, "orders").await;

    let lease = Lease::new(34);
    let call = lease.fenced().run(&mut client, async |tx| {
        Ok::<String, FencedError>(tx.query_one("SHOW lock_timeout", &[]).await?.get(0))
    });
    let release = async {
        database.waits_for("advisory").await;
        holder.batch_execute("COMMIT").await.unwrap();
    };
    assert_eq!(join(call, release).await.0.unwrap(), "7s");
}

#[tokio::test]
async fn only_a_session_that_holds_the_name_with_the_fences_token_is_not_waited_for() {
    let (database, mut client) = orders().await;
    let (elsewhere, _) = orders().await;
    let _in_another_database = advisory_lease(&elsewhere, "orders", 33).await;
    let _with_the_token_only = session(&database, &publish("orders", 33)).await;
    let (_lease, pid) = advisory_lease(&database, "orders", 34).await;

    assert_blocked_by(&Lease::new(33), &mut client, pid).await;
    Lease::new(34).fenced().timeout(SHORT).run(&mut client, increment).await.unwrap();
    assert_blocked_by(&Lease::new(35), &mut client, pid).await;
}

#[tokio::test]
async fn a_wait_for_one_name_skips_another_that_the_holders_session_has() {
    let (database, mut client) = orders().await;
    let _lease = advisory_lease(&database, "orders", 34).await;
    let (_holder, pid) = open_transaction_with_lock(&database, "stock").await;

    let lease = Lease::of(&["orders", "stock"], 34);
    let call = lease.fenced().timeout(Duration::from_secs(1)).run(&mut client, never);
    let error = call.await.unwrap_err();
    assert!(error.to_string().contains(&format!("backend {pid} ")), "{error}");
}

#[tokio::test]
async fn an_advisory_holder_that_waits_for_the_row_is_not_its_own_blocker() {
    let (database, mut client) = orders().await;
    database.run("SELECT tenure_install('orders', 33)").await;
    let _lease = advisory_lease(&database, "orders", 34).await;
    let (_paused, pid) = session(&database, "BEGIN; SELECT tenure_admit('orders', 33)").await;

    let error = Lease::new(34).fenced().timeout(SHORT).run(&mut client, never).await.unwrap_err();
    assert!(error.to_string().contains(&format!("that of backend {pid},")), "{error}");
}

#[tokio::test]
async fn a_late_token_gives_way_to_the_advisory_holders_call_behind_it() {
    let (database, mut client) = orders().await;
    let mut second = database.client().await;
    let _lease = advisory_lease(&database, "late", 34).await;

    let current = async {
        database.waits_for("advisory").await;
        fenced("late", token(34), &mut second, increment).await
    };
    let (late, current) = join(fenced("late", token(33), &mut client, never), current).await;
    assert!(matches!(late, Err(FencedError::Stale(_))), "{late:?}");
    current.unwrap();
}

#[tokio::test]
async fn more_than_64_names_take_no_advisory_locks() {
    let (database, mut client) = orders().await;
    let names: Vec<&str> = (0..2_000).map(|number| &*format!("name {number}").leak()).collect();

    for (count, expected) in [(64, 64), (65, 0), (2_000, 0)] {
        let lease = Lease::of(&names[..count], 34);
        let count_locks = async |_: &mut Transaction<'_>| Ok(database.number(HELD).await);
        let held: Result<_, FencedError> = lease.fenced().run(&mut client, count_locks).await;
        assert_eq!(held.unwrap(), expected, "{count} names");
    }
}
