//! Compares what a fenced call tells its caller with what the database holds, on each of Rust's
//! clients.

use std::{cell::Cell, future::pending, sync::Arc, time::Duration};

use futures_util::future::join_all;
use sqlx::query;
use tenure_core::Token;
use tenure_lite::FencedError;
use tenure_servers::postgres::psql;
use tokio::join;

use super::{
    bank::{Bank, Caller, ShouldStop, Told},
    sqlx::{pool, start},
};
use crate::{
    eventually,
    world::{ms, sleep},
};

const NO_LIMIT: Duration = Duration::MAX;

/// What Supavisor sends when it has lost its backend.
const INTERNAL_ERROR: &[u8] = b"E\0\0\0\x19SFATAL\0CXX000\0Mgone\0\0";

/// Runs each of these functions as a test with each caller.
macro_rules! with_each_caller {
    ($($test:ident,)*) => {$(
        mod $test {
            use super::{Bank, Caller};

            #[tokio::test]
            async fn full() {
                super::$test(&Bank::start().await, Caller::Full).await;
            }

            #[tokio::test]
            async fn shared() {
                super::$test(&Bank::start().await, Caller::Shared).await;
            }

            #[tokio::test]
            async fn single() {
                super::$test(&Bank::start().await, Caller::Single).await;
            }
        }
    )*};
}

with_each_caller! {
    a_busy_lock_is_an_error,
    a_loss_before_the_block_writes_nothing,
    a_loss_inside_the_block_commits,
    a_loss_after_the_block_is_no_error,
    a_cut_before_the_commit_writes_nothing,
    a_cut_after_the_commit_is_unknown,
    an_internal_error_of_the_commit_is_unknown,
    a_refused_commit_is_certain,
    a_failed_release_is_no_error,
    the_longer_form_counts_its_commits,
    the_longer_form_does_not_count_a_dropped_block,
    the_longer_form_calls_a_dropped_commit_unknown,
}

/// Checks the outcome of a call. Then it repeats the call if the guide allows that, which must not
/// pay twice.
async fn assert_outcome(bank: &Bank, caller: Caller, told: Told, expected: Told, balance: u32) {
    assert_eq!(told, expected);
    assert_eq!(bank.balance(), balance);

    if !matches!(told, Told::Committed | Told::Unknown) {
        assert_eq!(bank.deposit(caller, NO_LIMIT, nothing).await, Told::Committed);
        assert_eq!(bank.balance(), 10);
    }
}

async fn nothing(_: ShouldStop<'_>) {}

fn is_commit(request: &[u8]) -> bool {
    request.ends_with(b"COMMIT\0")
}

/// Lets the next commit reach the database, and holds its reply back.
fn hold_reply_to_commit(bank: &Bank) {
    let link = Arc::downgrade(&bank.data_link);
    bank.data_link.intercept(move |request| {
        if is_commit(request) {
            link.upgrade()?.hold(true);
        }
        None
    });
}

/// Makes each commit of a deposit run this PL/pgSQL statement.
fn at_commit(bank: &Bank, statement: &str) {
    bank.sql(&format!(
        "CREATE FUNCTION hook() RETURNS trigger LANGUAGE plpgsql AS
             $$ BEGIN {statement}; RETURN NEW; END $$;
         CREATE CONSTRAINT TRIGGER hook AFTER UPDATE ON account INITIALLY DEFERRED
             FOR EACH ROW EXECUTE FUNCTION hook()"
    ));
}

async fn until_a_statement_waits(bank: &Bank) {
    eventually(|| bank.sql("SELECT count(*) FROM pg_locks WHERE NOT granted") != "0").await;
}

async fn a_busy_lock_is_an_error(bank: &Bank, caller: Caller) {
    let rival = bank.rival().await.acquire().await.unwrap();
    assert_eq!(bank.deposit(caller, Duration::ZERO, nothing).await, Told::Busy);

    // This waiter reserves the lock, and must withdraw that before it returns.
    let told = bank.deposit(caller, Duration::from_secs(3), nothing).await;

    rival.release().await;
    assert_outcome(bank, caller, told, Told::Busy, 0).await;
}

async fn a_loss_before_the_block_writes_nothing(bank: &Bank, caller: Caller) {
    let administrator = bank.administrator().await;
    administrator.batch_execute("BEGIN; LOCK tenure_v1_fence").await.unwrap();

    let (told, ()) = join!(bank.deposit(caller, NO_LIMIT, nothing), async {
        until_a_statement_waits(bank).await;
        bank.break_lock();
    });

    administrator.batch_execute("ROLLBACK").await.unwrap();
    assert_outcome(bank, caller, told, Told::Lost, 0).await;
}

async fn a_loss_inside_the_block_commits(bank: &Bank, caller: Caller) {
    let call = bank.deposit(caller, NO_LIMIT, async |should_stop| {
        bank.break_lock();
        eventually(should_stop).await;
    });
    assert_outcome(bank, caller, call.await, Told::Committed, 10).await;
}

async fn a_loss_after_the_block_is_no_error(bank: &Bank, caller: Caller) {
    at_commit(bank, "PERFORM pg_advisory_xact_lock(1)");
    let administrator = bank.administrator().await;
    administrator.batch_execute("SELECT pg_advisory_lock(1)").await.unwrap();

    let (told, ()) = join!(bank.deposit(caller, NO_LIMIT, nothing), async {
        until_a_statement_waits(bank).await;
        bank.break_lock();
        administrator.batch_execute("SELECT pg_advisory_unlock(1)").await.unwrap();
    });
    assert_outcome(bank, caller, told, Told::Committed, 10).await;
}

async fn a_cut_before_the_commit_writes_nothing(bank: &Bank, caller: Caller) {
    let told = bank.deposit(caller, NO_LIMIT, async |_| bank.data_link.cut()).await;
    assert_outcome(bank, caller, told, Told::Failed, 0).await;
}

async fn a_cut_after_the_commit_is_unknown(bank: &Bank, caller: Caller) {
    let call = bank.deposit(caller, NO_LIMIT, async |_| hold_reply_to_commit(bank));
    let (told, ()) = join!(call, async {
        eventually(|| bank.balance() == 10).await;
        bank.data_link.cut();
    });
    assert_outcome(bank, caller, told, Told::Unknown, 10).await;
}

async fn an_internal_error_of_the_commit_is_unknown(bank: &Bank, caller: Caller) {
    let call = bank.deposit(caller, NO_LIMIT, async |_| {
        bank.data_link.intercept(|request| is_commit(request).then(|| INTERNAL_ERROR.to_vec()));
    });
    assert_outcome(bank, caller, call.await, Told::Unknown, 0).await;
}

async fn a_refused_commit_is_certain(bank: &Bank, caller: Caller) {
    at_commit(bank, "RAISE 'no' USING ERRCODE = 'AB123'");
    let told = bank.deposit(caller, NO_LIMIT, nothing).await;

    bank.sql("DROP TRIGGER hook ON account");
    assert_outcome(bank, caller, told, Told::Failed, 0).await;
}

async fn a_failed_release_is_no_error(bank: &Bank, caller: Caller) {
    let told = bank.deposit(caller, NO_LIMIT, async |_| bank.lock_link.swallow(true)).await;
    assert_outcome(bank, caller, told, Told::Committed, 10).await;
}

async fn the_longer_form_counts_its_commits(bank: &Bank, caller: Caller) {
    let loss = bank.deposit_twice(caller, async || bank.break_lock()).await;

    // Usually only the release finds the lease gone. On a slow machine, a renewal may do so earlier.
    assert!(loss.committed * 10 == bank.balance() || loss.commit_unknown, "{loss:?}");
    assert!(loss.message.contains(&format!("; {} fenced transaction", loss.committed)), "{loss:?}");
}

async fn the_longer_form_does_not_count_a_dropped_block(bank: &Bank, caller: Caller) {
    let call = bank.deposit_twice(caller, async || {
        bank.break_lock();
        pending::<()>().await;
    });
    let loss = call.await;

    assert_eq!((loss.committed, loss.commit_unknown), (1, false));
    assert!(loss.message.contains("; 1 fenced transaction committed"), "{loss:?}");
    assert_eq!(bank.balance(), 10);
}

async fn the_longer_form_calls_a_dropped_commit_unknown(bank: &Bank, caller: Caller) {
    let call = bank.deposit_twice(caller, async || hold_reply_to_commit(bank));
    let (loss, ()) = join!(call, async {
        eventually(|| bank.balance() == 20).await;
        bank.break_lock();
    });

    assert_eq!((loss.committed, loss.commit_unknown), (1, true));
    assert!(loss.message.contains("the outcome of another is unknown"), "{loss:?}");
}

/// The blocks take every connection of the pool, so no lease can be renewed.
#[tokio::test]
async fn each_block_that_starts_commits_although_it_outlasts_its_lease() {
    const CALLS: i32 = 16;
    const TTL_MILLIS: u64 = 3_000;

    let server = start().await;
    psql(&server, &["CREATE TABLE payments (id int)"]).unwrap();
    let pool = pool(&server, 8);
    let locks = tenure_lite::sqlx(pool.clone()).unwrap();
    let locks = locks.configure(|lease| lease.ttl(ms(TTL_MILLIS))).unwrap();
    let has_lost_inside = Cell::new(false);

    let pay = async |id: i32| {
        let has_started = Cell::new(false);
        let name = format!("order:{id}");
        let call = locks.fenced(&name, &pool, async |tx, guard| {
            has_started.set(true);
            sleep(TTL_MILLIS * 3 / 2).await;
            if guard.should_stop() {
                has_lost_inside.set(true);
            }
            query("INSERT INTO payments VALUES ($1)").bind(id).execute(tx).await?;
            Ok::<_, FencedError>(id)
        });

        let result = call.await;
        assert!(matches!(result, Ok(_) | Err(FencedError::Lost)), "{result:?}");
        assert_eq!(result.is_ok(), has_started.get());
        result.ok()
    };

    let paid: Vec<i32> = join_all((0..CALLS).map(pay)).await.into_iter().flatten().collect();
    let stored = sqlx::query_scalar::<_, i32>("SELECT id FROM payments ORDER BY id");
    assert_eq!(stored.fetch_all(&pool).await.unwrap(), paid);
    assert!(has_lost_inside.get());
}

#[tokio::test]
async fn an_overlong_name_is_refused() {
    let server = start().await;
    let pool = pool(&server, 1);
    let name = "n".repeat(4097);

    let call = tenure_lite::fenced(&name, Token::MIN, &pool, async |_| Ok::<_, FencedError>(()));
    let result = call.await;
    assert!(
        matches!(&result, Err(FencedError::Refused(why)) if why.contains("4096")),
        "{result:?}"
    );
}
