//! Tests fenced transactions on sqlx: a write with a stale token is rejected (S17), and a new
//! holder sees every earlier write (S18).

use std::{future::pending, sync::Arc, time::Duration};

use futures_util::future::join_all;
use sqlx::{PgConnection, PgPool, query, query_scalar, raw_sql};
use tenure_lite::{Error, FencedError, Token, fenced};
use tenure_servers::{Server, postgres::psql};
use tokio::{join, select, sync::Notify};

use super::sqlx::{client, pool, start};
use crate::{eventually, world::sleep};

const BREAK_THE_LOCK: &str = "UPDATE tenure_v1_lease SET expires_at = '-infinity'";

/// Starts a server with a counter table, and returns it with a pool of this many connections.
async fn start_with_counter(connections: u32) -> (Server, PgPool) {
    let server = start().await;
    psql(&server, &["CREATE TABLE counter AS SELECT 0 AS value"]).unwrap();
    let pool = pool(&server, connections);
    (server, pool)
}

async fn increment(connection: &mut PgConnection) -> Result<i32, FencedError> {
    let value: i32 = query_scalar("SELECT value FROM counter").fetch_one(&mut *connection).await?;
    query("UPDATE counter SET value = $1").bind(value + 1).execute(connection).await?;
    Ok(value + 1)
}

async fn counter(pool: &PgPool) -> i32 {
    query_scalar("SELECT value FROM counter").fetch_one(pool).await.unwrap()
}

#[tokio::test]
async fn the_transactions_of_a_lease_run_in_order_and_end_with_it() {
    let (_server, pool) = start_with_counter(3).await;

    // The handler is spawned to prove that these futures are `Send`.
    let handler = tokio::spawn(async move {
        let locks = client(&pool);
        let call = locks.with("job", async |guard| {
            let mut calls = Vec::new();
            for _ in 0..10 {
                calls.push(guard.fenced(&pool, async |tx| increment(tx).await));
            }
            assert!(join_all(calls).await.into_iter().map(Result::unwrap).eq(1..=10));
            guard
        });

        // A guard that has outlived its call starts no transaction.
        let guard = call.await.unwrap();
        assert!(matches!(guard.fenced(&pool, increment).await, Err(FencedError::Lost)));
    });
    handler.await.unwrap();
}

#[tokio::test]
async fn a_former_holder_is_rejected_even_if_its_successor_rolled_back() {
    let (server, pool) = start_with_counter(1).await;
    let [former, next] = [client(&pool), client(&pool)];
    let failing = async |tx: &mut PgConnection| {
        increment(tx).await?;
        Err::<(), _>(FencedError::Database(sqlx::Error::RowNotFound))
    };

    // While the former holder works, the next one takes the lock, and its transaction fails.
    let mut result = None;
    let call = former.with("job", async |guard| {
        guard.fenced(&pool, increment).await.unwrap();
        psql(&server, &[BREAK_THE_LOCK]).unwrap();
        next.with("job", async |guard| guard.fenced(&pool, failing).await)
            .await
            .unwrap()
            .unwrap_err();
        result = Some(guard.fenced(&pool, increment).await);
    });

    assert!(call.await.is_err());
    assert!(matches!(result, Some(Err(FencedError::Stale(_)))), "{result:?}");
    assert_eq!(counter(&pool).await, 1);
}

#[tokio::test]
async fn the_next_holder_waits_for_an_open_transaction() {
    let (server, pool) = start_with_counter(3).await;
    let [former, next] = [client(&pool), client(&pool)];
    let is_open = Notify::new();

    // This block breaks its own lock, and writes only after the next holder is waiting for it.
    let slow = async |tx: &mut PgConnection| {
        psql(&server, &[BREAK_THE_LOCK]).unwrap();
        is_open.notify_one();
        let waits = "SELECT wait_event FROM pg_stat_activity";
        eventually(|| psql(&server, &[waits]).unwrap().contains("transactionid")).await;
        // This is longer than one of the next holder's statements waits for the fence.
        sleep(1_500).await;
        increment(tx).await
    };
    let first = former.with("job", async |guard| guard.fenced(&pool, slow).await);
    let second = async {
        is_open.notified().await;
        next.with("job", async |guard| guard.fenced(&pool, increment).await).await
    };
    assert_eq!(join!(first, second).1.unwrap().unwrap(), 2);
}

#[tokio::test]
async fn a_dropped_call_rolls_back() {
    let (_server, pool) = start_with_counter(1).await;
    let locks = client(&pool);
    let has_written = Notify::new();

    let block = async |tx: &mut PgConnection| {
        increment(tx).await?;
        has_written.notify_one();
        pending::<Result<(), FencedError>>().await
    };
    select! {
        result = locks.with("job", async |guard| guard.fenced(&pool, block).await) => panic!("{result:?}"),
        () = has_written.notified() => {}
    }

    let next = locks.with("job", async |guard| guard.fenced(&pool, increment).await);
    assert_eq!(next.await.unwrap().unwrap(), 1);
}

#[tokio::test]
async fn misuse_is_reported_and_commits_nothing() {
    let (server, pool) = start_with_counter(1).await;
    let locks = client(&pool);

    let call = locks.with("job", async |guard| {
        // The block ignores that its transaction has failed or was rolled back.
        for statement in ["SELECT 1 / 0", "ROLLBACK"] {
            let result = guard.fenced(&pool, async |tx| {
                let value = increment(tx).await;
                _ = raw_sql(statement).execute(tx).await;
                value
            });
            assert!(matches!(result.await, Err(FencedError::NotCommitted(_))), "{statement}");
        }

        // The transactions are nested.
        let nested = guard.fenced(&pool, async |_| guard.fenced(&pool, increment).await);
        assert!(matches!(nested.await, Err(FencedError::Refused(_))));

        // The pool's only connection was left in a transaction.
        raw_sql("BEGIN; UPDATE counter SET value = 7").execute(&pool).await.unwrap();
        assert!(matches!(guard.fenced(&pool, increment).await, Err(FencedError::Refused(_))));
        assert_eq!(counter(&pool).await, 0);

        // The table of fences is missing.
        psql(&server, &["DROP TABLE tenure_v1_fence"]).unwrap();
        assert!(matches!(guard.fenced(&pool, increment).await, Err(FencedError::NotInitialised)));
    });
    call.await.unwrap();
}

#[tokio::test]
async fn a_connection_that_ends_during_the_commit_leaves_the_outcome_unknown() {
    let (server, pool) = start_with_counter(1).await;
    let die = "CREATE FUNCTION die() RETURNS trigger LANGUAGE plpgsql \
        AS 'BEGIN PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60); RETURN NEW; END'";
    let trigger = "CREATE CONSTRAINT TRIGGER die AFTER UPDATE ON counter INITIALLY DEFERRED \
        FOR EACH ROW EXECUTE FUNCTION die()";
    psql(&server, &[die, trigger]).unwrap();

    let result =
        client(&pool).with("job", async |guard| guard.fenced(&pool, increment).await).await;
    assert!(matches!(result, Ok(Err(FencedError::CommitUnknown(_)))), "{result:?}");
}

#[tokio::test]
async fn one_call_can_be_spawned_and_releases_its_lock() {
    let (_server, pool) = start_with_counter(2).await;

    for expected in 1..=2 {
        let pool = pool.clone();
        let handler = tokio::spawn(async move {
            let locks = client(&pool);
            locks
                .fenced_timeout("job", Duration::ZERO, &pool, async |tx, _| increment(tx).await)
                .await
        });
        assert_eq!(handler.await.unwrap().unwrap(), expected);
    }
}

#[tokio::test]
async fn a_loss_is_unknown_while_another_task_has_a_transaction_open() {
    let (server, pool) = start_with_counter(2).await;
    let is_open = Arc::new(Notify::new());
    let may_commit = Arc::new(Notify::new());

    let block = {
        let is_open = Arc::clone(&is_open);
        let may_commit = Arc::clone(&may_commit);
        async move |tx: &mut PgConnection| {
            is_open.notify_one();
            may_commit.notified().await;
            increment(tx).await
        }
    };
    let mut task = None;
    let locks = client(&pool);
    let call = locks.with("job", async |guard| {
        let pool = pool.clone();
        task = Some(tokio::spawn(async move { guard.fenced(&pool, block).await }));
        is_open.notified().await;
        psql(&server, &["DELETE FROM tenure_v1_lease"]).unwrap();
    });

    let error = call.await.unwrap_err();
    assert!(matches!(error, Error::Lost { committed: 0, commit_unknown: true, .. }), "{error:?}");
    may_commit.notify_one();
    assert_eq!(task.unwrap().await.unwrap().unwrap(), 1);
}

#[tokio::test]
async fn a_received_token_is_fenced_like_its_lease() {
    let (_server, pool) = start_with_counter(2).await;
    let [old, new] = [33, 34].map(|number| Token::new(number).unwrap());

    // The calls for a name wait in the process, so the pool keeps a connection for their blocks.
    let call = |_| {
        fenced("job", old, &pool, async |tx| {
            counter(&pool).await;
            increment(tx).await
        })
    };
    assert!(join_all((0..10).map(call)).await.into_iter().map(Result::unwrap).eq(1..=10));

    let nested = fenced("job", new, &pool, async |_| fenced("job", new, &pool, increment).await);
    assert!(matches!(nested.await, Err(FencedError::Refused(_))));
    assert!(matches!(fenced("", new, &pool, increment).await, Err(FencedError::Refused(_))));

    let stale = fenced("job", old, &pool, increment).await.unwrap_err();
    assert!(stale.to_string().contains("two lock stores share this fence"), "{stale}");
    assert_eq!(counter(&pool).await, 10);
}

#[tokio::test]
async fn it_waits_for_the_advisory_lock_of_its_name_and_gives_way_to_a_newer_token() {
    const LOCK: &str = "SELECT pg_advisory_xact_lock(CAST(CAST(
        'x' || left(encode(sha256('queued'), 'hex'), 16) AS bit(64)) AS bigint))";
    const WAITERS: &str = "SELECT count(*) FROM pg_locks WHERE NOT granted";

    let (server, pool) = start_with_counter(2).await;
    let [old, new] = [33, 34].map(|number| Token::new(number).unwrap());
    let mut holder = pool.begin().await.unwrap();
    raw_sql(LOCK).execute(&mut *holder).await.unwrap();
    let has_waiter = || psql(&server, &[WAITERS]).unwrap().trim() != "0";

    let late = async {
        let outcome = fenced("queued", old, &pool, increment).await;
        assert!(matches!(outcome, Err(FencedError::Stale(_))), "{outcome:?}");

        eventually(has_waiter).await;
        increment(&mut holder).await.unwrap();
        holder.commit().await.unwrap();
    };
    let current = async {
        eventually(has_waiter).await;
        fenced("queued", new, &pool, increment).await
    };
    assert_eq!(join!(late, current).1.unwrap(), 2);
}
