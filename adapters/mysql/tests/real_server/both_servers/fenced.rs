//! Tests the statements of a fenced transaction. Python's tests run them through the ORMs.
//!
//! The stage `Install` raises the fence in a transaction of its own. The stage `Work` checks the
//! fence before the caller's block of code runs.

use std::{slice, time::Duration};

use tenure_dialects::fenced::{Answer, Attempt, Call, Claim, Error, Server, Stage, Step};
use tenure_mysql::mysql_async::{self, Conn, prelude::Queryable as _};

use crate::{
    asking::{in_time, token},
    database::Database,
};

/// Begins a transaction with the token `number`, runs the fence's statements, and leaves it open.
///
/// Returns what the caller would do next: run its `block`, `commit`, `install` the token first, or
/// retry because the fence's row is `blocked`.
async fn attempt(client: &mut Conn, stage: Stage, number: u64) -> Result<&'static str, Error> {
    let claim = Claim { name: b"orders", token: token(number) };
    let call = Call {
        dialect: Server::Mysql.dialect(),
        claims: slice::from_ref(&claim),
        isolation: None,
        idle_timeout: None,
        enclosing: &[],
        is_in_test_transaction: false,
    };
    client.query_drop("BEGIN").await.unwrap();

    let (mut attempt, mut step) = Attempt::start(&call, stage.into(), Duration::MAX);
    loop {
        let statement = match step {
            Step::Send(statement) => statement,
            Step::RunBlock(_) => return Ok("block"),
            Step::Commit | Step::CommitAndContinue(_) => return Ok("commit"),
            Step::RollBackAndContinue(next) if next.blocked_at.is_some() => return Ok("blocked"),
            Step::RollBackAndContinue(_) => return Ok("install"),
            Step::Fail(error) => return Err(error),
        };

        // The values are digits, and the statement is sent as Python's drivers send it.
        let mut text = statement.to_string();
        for (value, number) in statement.values().zip(1..) {
            text = text.replace(&format!("${number}"), &format!("'{value}'"));
        }
        step = match client.query_drop(text).await {
            Ok(()) => {
                let last_id = client.last_insert_id().unwrap_or(0).to_string();
                attempt.next(&call, Answer::Done { row: &[&last_id], is_autocommit: false })
            }
            Err(mysql_async::Error::Server(error)) => {
                attempt.next(&call, Answer::Error(&error.code.to_string()))
            }
            Err(error) => panic!("{error}"),
        };
    }
}

#[tokio::test]
async fn tokens_are_compared_exactly() {
    let database = Database::new().await;
    let mut client = database.client().await;
    // These two tokens would be equal if they were compared as floating-point numbers.
    let (older, newer) = (1 << 62, (1 << 62) + 1);

    // Work cannot start before a token is installed.
    assert_eq!(attempt(&mut client, Stage::Work, older).await, Ok("install"));
    client.query_drop("ROLLBACK").await.unwrap();
    for number in [older, newer] {
        assert_eq!(attempt(&mut client, Stage::Install, number).await, Ok("commit"));
        client.query_drop("COMMIT").await.unwrap();
    }

    // Both stages reject the older token, and only the newer one may run its block.
    for stage in [Stage::Install, Stage::Work] {
        let outcome = attempt(&mut client, stage, older).await;
        assert!(matches!(outcome, Err(Error::Stale { .. })), "{outcome:?}");
        client.query_drop("ROLLBACK").await.unwrap();
    }
    assert_eq!(attempt(&mut client, Stage::Work, newer).await, Ok("block"));
}

#[tokio::test]
async fn a_wait_is_short_and_leaves_the_timeout_of_the_session() {
    let database = Database::new().await;
    let mut old = database.client().await;
    let mut client = database.client().await;
    assert_eq!(attempt(&mut old, Stage::Install, 33).await, Ok("commit"));
    client.query_drop("SET innodb_lock_wait_timeout = 777").await.unwrap();

    // The open transaction blocks the install. The session's own timeout of 777 s is neither used
    // nor changed.
    assert_eq!(in_time(attempt(&mut client, Stage::Install, 34)).await, Ok("blocked"));
    let own = client.query_first("SELECT @@innodb_lock_wait_timeout").await.unwrap();
    assert_eq!(own, Some(777));
}
