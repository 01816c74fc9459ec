//! The three ways to check the fence `orders` in the caller's transaction.

use std::{fs, slice, time::Duration};

use tenure_dialects::{
    fenced::{Answer, Attempt, Call, Claim, Error, Server, Stage, Step},
    mysql::fence,
    sql,
};
use tenure_mysql::mysql_async::{self, Conn, prelude::Queryable as _};

use crate::{asking::token, database::parameters};

const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/stores/mysql.md");

#[derive(Clone, Copy, Debug)]
pub(crate) enum Check {
    /// The statements of a fenced transaction.
    Fenced,
    /// The statement of `fence::admit`.
    Admit,
    /// The SQL in the manual.
    Recipe,
}

impl Check {
    pub(crate) const ALL: [Self; 3] = [Self::Fenced, Self::Admit, Self::Recipe];

    /// Installs the token `number`, and commits.
    pub(crate) async fn install(self, client: &mut Conn, number: u64) {
        assert!(self.begin(client, Stage::Install, number).await, "{self:?}");
        client.query_drop("COMMIT").await.unwrap();
    }

    /// Begins a transaction, and returns whether the fence admits the token `number`.
    pub(crate) async fn admits(self, client: &mut Conn, number: u64) -> bool {
        self.begin(client, Stage::Work, number).await
    }

    async fn begin(self, client: &mut Conn, stage: Stage, number: u64) -> bool {
        match self {
            Self::Fenced => match attempt(client, stage, number).await {
                Ok("block" | "commit") => true,
                Err(Error::Stale { .. }) => false,
                other => panic!("{other:?}"),
            },
            Self::Admit => begin_with_admit(client, number).await,
            Self::Recipe => begin_with_recipe(client, number).await,
        }
    }
}

/// Begins a transaction with the token `number`, runs the fence's statements, and leaves it open.
///
/// Returns what the caller would do next: run its `block`, `commit`, `install` the token first, or
/// retry because the fence's row is `blocked`.
pub(crate) async fn attempt(
    client: &mut Conn,
    stage: Stage,
    number: u64,
) -> Result<&'static str, Error> {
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

async fn begin_with_admit(client: &mut Conn, number: u64) -> bool {
    let (_, sql::Step::Send(statement)) = fence::admit(b"orders", token(number)) else {
        panic!("nothing to send")
    };
    client.query_drop("BEGIN").await.unwrap();
    client.exec_drop(statement.text(), parameters(&statement)).await.unwrap();
    client.last_insert_id() == Some(number)
}

async fn begin_with_recipe(client: &mut Conn, number: u64) -> bool {
    let manual = fs::read_to_string(MANUAL).unwrap();
    let (_, section) = manual.split_once("## Fencing").unwrap();
    let recipe = section.split("```").nth(1).unwrap().trim_start_matches("sql");
    let recipe = recipe.replace("billing", "orders").replace("34", &number.to_string());
    let (raise, verdict) = recipe.split_once(';').unwrap();

    client.query_drop("BEGIN").await.unwrap();
    client.query_drop(raise).await.unwrap();
    client.query_first(verdict).await.unwrap().unwrap()
}
