//! Fenced transactions on `tokio-postgres`. The guide's tests run them with real guards.

use std::{
    future::pending,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::future::join_all;
use tenure_core::LossReason;
use tenure_dialects::fenced::{Answer, Attempt, Call, Claim, Error, Server, Stage, Step};
use tenure_postgres::{
    Fenced, FencedError, FencedLease, build_fenced, fenced,
    tokio_postgres::{Client, IsolationLevel, Transaction, error::SqlState},
};
use tenure_servers::postgres;
use tenure_support::fenced::FencedQueue;
use tokio::sync::Notify;

use crate::{
    asking::{in_time, token},
    database::{self, Database},
};

pub(crate) const SHORT: Duration = Duration::from_millis(200);
/// Selects the highest token of the resource `orders`.
const FENCE: &str = "SELECT token FROM tenure_v1_fence WHERE name = 'orders'";
pub(crate) const TOTAL: &str = "SELECT total FROM orders";

/// A fake lease, whose token, TTL and loss a test chooses.
pub(crate) struct Lease {
    claims: Vec<Claim<'static>>,
    ttl: Duration,
    queue: FencedQueue,
    loss: OnceLock<LossReason>,
}

impl Lease {
    /// Returns a lease on `orders` with the token `number`.
    pub(crate) fn new(number: u64) -> Self {
        Self::of(&["orders"], number)
    }

    /// Returns a lease on all of `names`, each with the token `number`.
    pub(crate) fn of(names: &[&'static str], number: u64) -> Self {
        let claim = |name: &&'static str| Claim { name: name.as_bytes(), token: token(number) };
        let claims = names.iter().map(claim).collect();
        let ttl = Duration::from_secs(60);
        Self { claims, ttl, queue: FencedQueue::default(), loss: OnceLock::new() }
    }

    pub(crate) fn fenced(&self) -> Fenced<'_> {
        Fenced::new(self)
    }
}

impl FencedLease for Lease {
    fn claims(&self) -> Option<Vec<Claim<'_>>> {
        Some(self.claims.clone())
    }

    fn ttl(&self) -> Duration {
        self.ttl
    }

    fn queue(&self) -> FencedQueue {
        self.queue.clone()
    }

    fn is_past_time_limit(&self) -> bool {
        false
    }

    fn loss(&self) -> Option<LossReason> {
        self.loss.get().copied()
    }
}

/// Creates a database whose table `orders` holds a total of 0, and connects to it.
pub(crate) async fn orders() -> (Database, Client) {
    let database = Database::new().await;
    database.run("CREATE TABLE orders AS SELECT 0::bigint AS total").await;
    let client = database.client().await;
    (database, client)
}

/// Reads and then writes, so that only the fence prevents a lost update.
pub(crate) async fn increment(transaction: &mut Transaction<'_>) -> Result<(), FencedError> {
    let total: i64 = transaction.query_typed_one(TOTAL, &[]).await?.get(0);
    Ok(transaction.batch_execute(&format!("UPDATE orders SET total = {}", total + 1)).await?)
}

/// Panics. It is the block of a transaction that must be rejected before its block runs.
pub(crate) async fn never(_: &mut Transaction<'_>) -> Result<(), FencedError> {
    panic!("the block has run")
}

async fn setting(transaction: &Transaction<'_>, name: &str) -> Result<String, FencedError> {
    Ok(transaction.query_one("SELECT current_setting($1)", &[&name]).await?.get(0))
}

/// Returns a client whose open transaction has locked the fence of `name` with token 33, and the
/// process ID of its backend.
async fn paused_holder(database: &Database, name: &str) -> (Client, i32) {
    let client = database.client().await;
    let admit = format!("SELECT tenure_admit('{name}', 33)");
    client.batch_execute(&admit).await.unwrap();
    client.batch_execute(&format!("BEGIN; {admit}")).await.unwrap();
    let pid = client.query_one("SELECT pg_backend_pid()", &[]).await.unwrap().get(0);
    (client, pid)
}

#[tokio::test]
async fn a_holder_that_was_paused_before_or_between_its_transactions_is_rejected() {
    let (database, mut client) = orders().await;
    let late = Lease::new(32);
    let between = Lease::new(33);
    let newest = Lease::new(34);
    between.fenced().run(&mut client, increment).await.unwrap();
    newest.fenced().run(&mut client, increment).await.unwrap();

    for old in [late, between] {
        let error = old.fenced().run(&mut client, never).await.unwrap_err();
        assert!(
            matches!(error, FencedError::Stale(stale) if stale.highest == token(34)),
            "{error}"
        );
        assert!(error.to_string().contains("tokens went back"), "{error}");
    }
    assert_eq!(database.number(TOTAL).await, 2);

    // Plain SQL is rejected too. TN001 is the SQLSTATE of a stale token.
    let error = client.execute("SELECT tenure_admit('orders', 33)", &[]).await.unwrap_err();
    assert_eq!(error.code().map(SqlState::code), Some("TN001"));
}

#[tokio::test]
async fn a_successor_waits_for_a_holder_that_is_paused_inside_at_each_isolation_level() {
    use IsolationLevel::{ReadCommitted, RepeatableRead, Serializable};
    let levels = [
        (ReadCommitted, "read committed"),
        (RepeatableRead, "repeatable read"),
        (Serializable, "serializable"),
    ];

    for (level, name) in levels {
        let (database, mut client) = orders().await;
        let (old, _) = paused_holder(&database, "orders").await;
        old.batch_execute("UPDATE orders SET total = 10").await.unwrap();

        let lease = Lease::new(34);
        let successor = lease.fenced().isolation_level(level).run(&mut client, async |tx| {
            increment(tx).await?;
            setting(tx, "transaction_isolation").await
        });
        let resume = async {
            database.waits_for_row().await;
            old.batch_execute("COMMIT").await.unwrap();
        };
        assert_eq!(tokio::join!(successor, resume).0.unwrap(), name);
        assert_eq!(database.number(TOTAL).await, 11);
    }
}

#[tokio::test]
async fn a_check_that_conflicts_is_repeated_and_its_block_runs_once() {
    let (database, mut client) = orders().await;
    let lease = Lease::new(33);
    lease.fenced().run(&mut client, increment).await.unwrap();
    let (other, _) = paused_holder(&database, "orders").await;
    other.batch_execute("UPDATE orders SET total = 10").await.unwrap();

    let call = lease.fenced().isolation_level(IsolationLevel::RepeatableRead);
    let resume = async {
        database.waits_for_row().await;
        other.batch_execute("COMMIT").await.unwrap();
    };
    tokio::join!(call.run(&mut client, increment), resume).0.unwrap();
    assert_eq!(database.number(TOTAL).await, 11);
}

#[tokio::test]
async fn a_wait_ends_after_two_ttls_and_names_the_backend() {
    let (database, mut client) = orders().await;
    let _older = paused_holder(&database, "another lock").await;
    let (_old, pid) = paused_holder(&database, "orders").await;

    let lease = Lease { ttl: SHORT, ..Lease::new(34) };
    let began = tokio::time::Instant::now();
    let error = in_time(lease.fenced().run(&mut client, never)).await.unwrap_err();

    assert!(began.elapsed() >= SHORT * 2);
    assert!(matches!(error, FencedError::Timeout(_)), "{error}");
    let expected = format!("another transaction, that of backend {pid}, which is idle");
    assert!(error.to_string().contains(&expected), "{error}");
}

#[tokio::test]
async fn a_wait_for_the_second_fence_ends_too() {
    let (database, mut client) = orders().await;
    let _old = paused_holder(&database, "stock").await;

    let lease = Lease::of(&["orders", "stock"], 34);
    let error = in_time(lease.fenced().timeout(SHORT).run(&mut client, never)).await.unwrap_err();
    assert!(matches!(&error, FencedError::Timeout(text) if text.contains("stock")), "{error}");
}

#[tokio::test]
async fn a_blocker_whose_row_is_not_committed_is_a_guess() {
    let (database, mut client) = orders().await;
    let bystander = database.client().await;
    let old = database.client().await;
    bystander.batch_execute("BEGIN; UPDATE orders SET total = 1").await.unwrap();
    bystander.batch_execute("SELECT FROM tenure_v1_fence").await.unwrap();
    let elsewhere = Database::new().await;
    let _in_another_database = paused_holder(&elsewhere, "orders").await;
    old.batch_execute("BEGIN; SELECT tenure_admit('orders', 33)").await.unwrap();
    let pid: i32 = old.query_one("SELECT pg_backend_pid()", &[]).await.unwrap().get(0);
    let _younger = paused_holder(&database, "another lock").await;

    let lease = Lease::new(34);
    let error = lease.fenced().timeout(SHORT).run(&mut client, never).await.unwrap_err();
    assert!(error.to_string().contains(&format!("probably that of backend {pid},")), "{error}");
}

#[tokio::test]
async fn a_wait_for_the_table_ends_and_names_its_lock() {
    let (database, mut client) = orders().await;
    let (new, installed) = (Lease::new(35), Lease::new(34));
    installed.fenced().run(&mut client, increment).await.unwrap();
    let elsewhere = Database::new().await.client().await;
    elsewhere.batch_execute("BEGIN; LOCK tenure_v1_fence").await.unwrap();
    let administrator = database.client().await;
    let pid: i32 = administrator.query_one("SELECT pg_backend_pid()", &[]).await.unwrap().get(0);

    for mode in ["ACCESS EXCLUSIVE", "EXCLUSIVE", "SHARE ROW EXCLUSIVE", "SHARE"] {
        let lock = format!("BEGIN; LOCK tenure_v1_fence IN {mode} MODE");
        administrator.batch_execute(&lock).await.unwrap();
        for lease in [&new, &installed] {
            let call = lease.fenced().timeout(SHORT).run(&mut client, never);
            let FencedError::Timeout(text) = in_time(call).await.unwrap_err() else { panic!() };
            assert!(text.contains("a lock on the table tenure_v1_fence"), "{mode}: {text}");
            assert!(text.contains(&format!("backend {pid} ")), "{mode}: {text}");
        }
        administrator.batch_execute("ROLLBACK").await.unwrap();
    }
    new.fenced().run(&mut client, increment).await.unwrap();
}

/// `VACUUM FULL` waits for the outer block, and the inner call's search for that block waits behind it.
#[tokio::test]
async fn a_nested_call_behind_a_waiting_table_lock_times_out() {
    let (database, mut client) = orders().await;
    let mut second = database.client().await;
    let administrator = database.client().await;
    let lease = Lease::new(34);

    let outer = lease.fenced().run(&mut client, async |_| {
        let _sent = administrator.simple_query_raw("VACUUM FULL tenure_v1_fence").await?;
        database.waits_for("relation").await;
        in_time(lease.fenced().timeout(SHORT).run(&mut second, never)).await
    });
    let error = outer.await.unwrap_err();
    assert!(error.to_string().contains("a lock on the table tenure_v1_fence"), "{error}");
}

#[tokio::test]
async fn the_block_keeps_the_timeouts_of_its_session() {
    let (_database, mut client) = orders().await;
    let own = "SET lock_timeout = '7s'; SET idle_in_transaction_session_timeout = '9min'";
    client.batch_execute(own).await.unwrap();

    // The second fence's statement must not take the first one's timeout for the session's.
    let lease = Lease::of(&["orders", "stock"], 34);
    let read = async |tx: &mut Transaction<'_>| {
        let idle = setting(tx, "idle_in_transaction_session_timeout").await?;
        Ok::<_, FencedError>([setting(tx, "lock_timeout").await?, idle])
    };
    let limited = lease.fenced().idle_timeout(Duration::from_secs(120));
    assert_eq!(limited.run(&mut client, read).await.unwrap(), ["7s", "2min"]);
    assert_eq!(lease.fenced().run(&mut client, read).await.unwrap(), ["7s", "9min"]);
}

#[tokio::test]
async fn an_idle_timeout_lets_the_successor_in() {
    let (database, mut client) = orders().await;
    let old = Lease::new(33);
    let mut other = database.client().await;
    old.fenced().run(&mut client, increment).await.unwrap();

    let paused = old.fenced().idle_timeout(Duration::from_secs(3));
    let outcome = paused.run(&mut client, async |tx| {
        increment(tx).await?;
        Lease::new(34).fenced().run(&mut other, increment).await
    });
    assert!(matches!(outcome.await, Err(FencedError::Database(_))));
    assert_eq!(database.number(TOTAL).await, 2);
}

#[tokio::test]
async fn a_lost_lease_runs_no_block_and_ends_a_wait() {
    let (database, mut client) = orders().await;
    let _old = paused_holder(&database, "orders").await;
    let lease = Lease::new(34);

    let lose = async {
        database.waits_for_row().await;
        lease.loss.set(LossReason::Gone).unwrap();
    };
    let (waited, ()) = tokio::join!(lease.fenced().run(&mut client, never), lose);
    assert!(matches!(waited, Err(FencedError::Lost(LossReason::Gone))));
    assert!(matches!(lease.fenced().run(&mut client, never).await, Err(FencedError::Lost(_))));
}

#[tokio::test]
async fn an_open_transaction_is_refused_and_kept() {
    let (database, mut client) = orders().await;
    let lease = Lease::new(34);
    for opening in ["BEGIN", "BEGIN; UPDATE orders SET total = 5"] {
        client.batch_execute(opening).await.unwrap();
        let error = lease.fenced().run(&mut client, never).await.unwrap_err();
        assert!(error.to_string().contains("already open"), "{error}");
        client.batch_execute("COMMIT").await.unwrap();
    }
    assert_eq!(database.number(TOTAL).await, 5);
}

/// JavaScript relies on this for a client that does not tell whether it is in a transaction.
#[tokio::test]
async fn the_check_notices_a_savepoint_an_earlier_write_and_no_transaction() {
    let (_database, client) = orders().await;
    let call = Call {
        dialect: Server::Postgres.dialect(),
        claims: &Lease::new(34).claims,
        isolation: None,
        idle_timeout: None,
        enclosing: &[],
        is_in_test_transaction: false,
    };

    for (opening, expected) in [
        ("BEGIN; SAVEPOINT own", Error::AlreadyOpen),
        ("BEGIN; UPDATE orders SET total = 5", Error::AlreadyOpen),
        ("", Error::NoTransaction),
    ] {
        client.batch_execute(opening).await.unwrap();
        let (mut attempt, mut step) = Attempt::start(&call, Stage::Work.into(), SHORT);
        while let Step::Send(statement) = step {
            let values: Vec<_> = statement.values().map(|value| value.to_string()).collect();
            let values: Vec<_> = values.iter().map(|value| value as _).collect();
            let row = client.query_one(&statement.to_string(), &values).await.unwrap();
            let row: Vec<&str> = (0..row.len()).map(|column| row.get(column)).collect();
            step = attempt.next(&call, Answer::Done { row: &row, is_autocommit: false });
        }

        assert!(matches!(step, Step::Fail(error) if error == expected), "{opening}: {step:?}");
        client.batch_execute("ROLLBACK").await.unwrap();
    }
}

#[tokio::test]
async fn a_block_that_fails_rolls_back_and_the_token_stays_installed() {
    let (database, mut client) = orders().await;
    let lease = Lease::new(34);
    let failed = lease.fenced().run(&mut client, async |tx| -> anyhow::Result<()> {
        increment(tx).await?;
        anyhow::bail!("the block's own error")
    });

    assert_eq!(failed.await.unwrap_err().to_string(), "the block's own error");
    assert_eq!((database.number(TOTAL).await, database.number(FENCE).await), (0, 34));
}

#[tokio::test]
async fn a_block_that_swallows_an_error_or_ends_its_transaction_fails() {
    let (database, mut client) = orders().await;
    let lease = Lease::new(34);
    for statement in ["SELECT 1 / 0", "ROLLBACK", "ROLLBACK; BEGIN; UPDATE orders SET total = 9"] {
        let outcome = lease.fenced().run(&mut client, async |tx| {
            increment(tx).await?;
            let _ = tx.batch_execute(statement).await;
            Ok(())
        });
        assert!(matches!(outcome.await, Err(FencedError::NotCommitted(_))), "{statement}");
    }
    assert_eq!(database.number(TOTAL).await, 0);

    let in_savepoint = lease.fenced().run(&mut client, async |tx| {
        tx.transaction().await?.batch_execute("SELECT 1 / 0").await.unwrap_err();
        increment(tx).await
    });
    in_savepoint.await.unwrap();
    assert_eq!(database.number(TOTAL).await, 1);
}

#[tokio::test]
async fn a_disconnect_during_the_commit_leaves_the_outcome_unknown() {
    let (database, mut client) = orders().await;
    database
        .run(
            "CREATE FUNCTION hang_up() RETURNS trigger LANGUAGE plpgsql AS
                 $$ BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); END $$;
             CREATE CONSTRAINT TRIGGER hang_up AFTER UPDATE ON orders INITIALLY DEFERRED
                 FOR EACH ROW EXECUTE FUNCTION hang_up()",
        )
        .await;

    let outcome = Lease::new(34).fenced().run(&mut client, increment).await;
    assert!(matches!(outcome, Err(FencedError::CommitUnknown(_))), "{outcome:?}");
}

#[tokio::test]
async fn sixty_calls_take_one_connection_at_a_time() {
    let (database, client) = orders().await;
    let lease = Lease::new(34);
    let pool = tokio::sync::Mutex::new(client);

    let call = async |_| {
        let fenced = lease.fenced().wait_for_turn().await?;
        let mut client = pool.try_lock().expect("another call has the connection");
        fenced.run(&mut client, increment).await
    };
    for outcome in join_all((0..60).map(call)).await {
        outcome.unwrap();
    }
    assert_eq!(database.number(TOTAL).await, 60);
}

#[tokio::test]
async fn a_nested_call_is_refused_on_the_same_database_only() {
    let (database, mut client) = orders().await;
    let (other_database, mut elsewhere) = orders().await;
    let lease = Lease::new(34);
    let mut second = database.client().await;

    let outer = lease.fenced().run(&mut client, async |tx| {
        let error = lease.fenced().run(&mut second, never).await.unwrap_err();
        assert!(error.to_string().contains("cannot be nested"), "{error}");
        lease.fenced().run(&mut elsewhere, increment).await?;
        increment(tx).await
    });
    outer.await.unwrap();
    assert_eq!((database.number(TOTAL).await, other_database.number(TOTAL).await), (1, 1));
}

#[tokio::test]
async fn a_nested_call_in_another_task_times_out() {
    let (database, mut client) = orders().await;
    let lease = Arc::new(Lease::new(34));
    let mut second = database.client().await;

    let inner_lease = Arc::clone(&lease);
    let inner = async move { inner_lease.fenced().timeout(SHORT).run(&mut second, never).await };
    let outer = lease.fenced().run(&mut client, async |_| tokio::spawn(inner).await.unwrap());

    let error = outer.await.unwrap_err();
    assert!(error.to_string().contains("earlier fenced transaction of this lease"), "{error}");
}

#[tokio::test]
async fn a_cancelled_call_rolls_back_and_frees_the_queue() {
    let (database, mut client) = orders().await;
    let lease = Lease::new(34);
    let has_written = Notify::new();

    let cancelled = lease.fenced().run(&mut client, async |tx| {
        increment(tx).await?;
        has_written.notify_one();
        pending::<Result<(), FencedError>>().await
    });
    tokio::select! {
        outcome = cancelled => panic!("{outcome:?}"),
        () = has_written.notified() => {}
    }

    lease.fenced().run(&mut client, increment).await.unwrap();
    assert_eq!(database.number(TOTAL).await, 1);
}

#[tokio::test]
async fn every_name_is_fenced_in_sorted_order() {
    let (database, mut client) = orders().await;
    let (_first, _) = paused_holder(&database, "a").await;
    let (_second, _) = paused_holder(&database, "b").await;

    let lease = Lease::of(&["b", "a"], 34);
    let error = lease.fenced().timeout(SHORT).run(&mut client, never).await.unwrap_err();
    assert!(error.to_string().starts_with("lock \"a\""), "{error}");

    let lease = Lease::of(&["d", "c"], 35);
    lease.fenced().run(&mut client, increment).await.unwrap();
    assert_eq!(database.number("SELECT count(*) FROM tenure_v1_fence WHERE token = 35").await, 2);
}

#[tokio::test]
async fn each_database_gets_its_own_install_and_needs_the_table() {
    let lease = Lease::new(34);
    for _ in 0..2 {
        let (database, mut client) = orders().await;
        let committed = lease
            .fenced()
            .run(&mut client, async |_| Ok::<_, FencedError>(database.number(FENCE).await));
        assert_eq!(committed.await.unwrap(), 34);
    }

    let bare = Database::bare().await;
    let outcome = lease.fenced().run(&mut bare.client().await, never).await;
    assert!(matches!(outcome, Err(FencedError::NotInitialised)));
}

#[tokio::test]
async fn an_overlong_name_is_refused_and_only_its_start_is_quoted() {
    let (database, _) = orders().await;
    let name = "n".repeat(4097);
    let error = fenced(&name, token(1), &mut database.client().await, never).await.unwrap_err();

    let message = error.to_string();
    assert!(matches!(error, FencedError::Refused(_)), "{error:?}");
    assert!(message.contains("at most 4096 bytes") && message.len() < 500, "{message}");
    assert_eq!(database.number("SELECT count(*) FROM tenure_v1_fence").await, 0);
}

#[tokio::test]
async fn a_role_without_rights_on_the_fence_is_told_the_grant_that_it_needs() {
    const GRANT: &str = "GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence TO ROLE";
    let (database, _) = orders().await;
    let lease = Lease::new(34);
    let mut denied = database::client(&database.url_of_role("denied", "").await).await;
    let error = lease.fenced().run(&mut denied, never).await.unwrap_err();
    assert!(matches!(error, FencedError::Permission(_)), "{error:?}");
    assert!(error.to_string().contains(GRANT), "{error}");

    let mut allowed = database::client(&database.url_of_role("allowed", GRANT).await).await;
    lease.fenced().run(&mut allowed, async |_| Ok::<_, FencedError>(())).await.unwrap();
}

#[tokio::test]
async fn calls_work_behind_pgbouncer() {
    let (database, _) = orders().await;
    let settings = [("pool_mode", "transaction"), ("default_pool_size", "2")];
    let pooler = postgres::pool(database.port(), &settings).unwrap();
    let lease = Lease::new(34);

    let call = async |_| {
        let mut client = database::client(&database.url_at(pooler.port())).await;
        lease.fenced().run(&mut client, increment).await
    };
    for outcome in join_all((0..20).map(call)).await {
        outcome.unwrap();
    }
    assert_eq!(database.number(TOTAL).await, 20);
}

#[tokio::test]
async fn a_received_token_shares_the_fence_of_its_lease() {
    let (database, mut client) = orders().await;
    let name = "received";
    fenced(name, token(33), &mut client, increment).await.unwrap();
    Lease::of(&[name], 34).fenced().run(&mut client, increment).await.unwrap();

    let stale = fenced(name, token(33), &mut client, never).await;
    assert!(matches!(stale, Err(FencedError::Stale(_))), "{stale:?}");
    let nameless = fenced("", token(35), &mut client, never).await;
    assert!(matches!(nameless, Err(FencedError::Refused(_))), "{nameless:?}");

    assert_eq!(database.number(TOTAL).await, 2);
}

#[tokio::test]
async fn calls_for_one_name_take_one_connection_at_a_time() {
    let (database, client) = orders().await;
    let pool = tokio::sync::Mutex::new(client);

    let call = async |number| {
        let fenced = build_fenced("queued", token(number)).wait_for_turn().await?;
        let mut client = pool.try_lock().expect("another call has the connection");
        fenced.run(&mut client, increment).await
    };
    for outcome in join_all((1..=20).map(call)).await {
        outcome.unwrap();
    }
    assert_eq!(database.number(TOTAL).await, 20);
}

#[tokio::test]
async fn a_received_token_is_not_nested_with_another_call_for_its_name() {
    let (database, mut client) = orders().await;
    let mut second = database.client().await;
    let lease = Lease::of(&["nested"], 34);
    let received = || build_fenced("nested", token(34));

    for (outer, inner) in
        [(received(), received()), (received(), lease.fenced()), (lease.fenced(), received())]
    {
        let call = outer.run(&mut client, async |_| {
            let error = inner.run(&mut second, never).await.unwrap_err();
            assert!(error.to_string().contains("cannot be nested"), "{error}");
            fenced("another name", token(1), &mut second, increment).await
        });
        call.await.unwrap();
    }
    assert_eq!(database.number(TOTAL).await, 3);
}
