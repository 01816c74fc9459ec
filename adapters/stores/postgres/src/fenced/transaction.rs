//! Runs the dialect's statements on a `tokio-postgres` client.

use std::mem;

use futures_util::{TryStreamExt as _, future::join};
use tenure_dialects::fenced::{
    self as dialect, Answer, Attempt, Call, Progress, Server, Statement, Step, TransactionId,
};
use tenure_support::fenced_commits::Undecided;
use tokio_postgres::{
    Client, Error, IsolationLevel, SimpleQueryMessage, Transaction,
    error::SqlState,
    types::{ToSql, Type},
};

use super::error::FencedError;

/// Selects whether no transaction is open, which the client library does not tell. In a simple
/// query, the two times are equal only if the query began a transaction of its own.
const IS_OUTSIDE_TRANSACTION: &str = "SELECT transaction_timestamp() = statement_timestamp()";

/// What to do with a transaction whose statements have all been answered.
pub(super) enum Next {
    RunBlock(TransactionId),
    Commit,
    CommitAndContinue(Progress),
    RollBackAndContinue(Progress),
}

/// Begins a transaction. Fails if the client already has one open.
pub(super) async fn begin<'c>(
    client: &'c mut Client,
    isolation: Option<IsolationLevel>,
    call: &Call<'_>,
) -> Result<Transaction<'c>, FencedError> {
    // This only sends the query, so it shares a round trip with `BEGIN`.
    let probe = client.simple_query_raw(IS_OUTSIDE_TRANSACTION).await?;
    let mut builder = client.build_transaction();
    if let Some(level) = isolation {
        builder = builder.isolation_level(level);
    }
    let (probe, transaction) = join(probe.try_collect::<Vec<_>>(), builder.start()).await;

    let is_outside = match probe {
        Ok(messages) => messages.iter().any(is_true),
        Err(error) if error.code() == Some(&SqlState::IN_FAILED_SQL_TRANSACTION) => false,
        Err(error) => return Err(error.into()),
    };
    if !is_outside {
        // Dropping `transaction` would roll the application's own transaction back.
        mem::forget(transaction);
        return Err(FencedError::new(dialect::Error::AlreadyOpen, call.claims, None));
    }
    Ok(transaction?)
}

/// Sends statements, from `step` on, until the attempt asks for something else.
pub(super) async fn exchange<'a>(
    transaction: &Transaction<'_>,
    call: &Call<'a>,
    attempt: &mut Attempt,
    mut step: Step<'a>,
) -> Result<Next, FencedError> {
    let mut client_error = None;
    let mut pipelined_response = None;
    loop {
        let statement = match step {
            Step::Send(statement) => statement,
            Step::RunBlock(id) => return Ok(Next::RunBlock(id)),
            Step::Commit => return Ok(Next::Commit),
            Step::CommitAndContinue(progress) => return Ok(Next::CommitAndContinue(progress)),
            Step::RollBackAndContinue(progress) => return Ok(Next::RollBackAndContinue(progress)),
            Step::Fail(error) => return Err(FencedError::new(error, call.claims, client_error)),
        };

        let response = if let Some(response) = pipelined_response.take() {
            response
        } else if let Some(following) = attempt.pipelined(call) {
            let both = join(first_row(transaction, &statement), first_row(transaction, &following));
            let (first, second) = both.await;
            pipelined_response = Some(second);
            first
        } else {
            first_row(transaction, &statement).await
        };

        step = match response {
            Ok(cells) => {
                let row: Vec<&str> = cells.iter().map(String::as_str).collect();
                attempt.next(call, Answer::Done { row: &row, is_autocommit: false })
            }
            Err(error) => attempt.next(call, Answer::Error(state_of(client_error.insert(error)))),
        };
    }
}

/// Commits the block's transaction, and records what is known of its outcome.
pub(super) async fn commit(
    transaction: Transaction<'_>,
    mut outcome: Undecided<'_>,
) -> Result<(), FencedError> {
    outcome.begin_commit();
    match transaction.commit().await {
        Ok(()) => {
            outcome.committed();
            Ok(())
        }
        Err(error) if dialect::leaves_commit_unknown(Server::Postgres, state_of(&error)) => {
            Err(FencedError::CommitUnknown(error))
        }
        Err(error) => {
            outcome.refused();
            Err(FencedError::Database(error))
        }
    }
}

/// Returns the first row of `statement`. It is not prepared, so it takes one round trip and works
/// behind a pooler.
async fn first_row(
    transaction: &Transaction<'_>,
    statement: &Statement<'_>,
) -> Result<Vec<String>, Error> {
    let values: Vec<String> = statement.values().map(|value| value.to_string()).collect();
    let typed: Vec<(&(dyn ToSql + Sync), Type)> =
        values.iter().map(|value| (value as _, Type::TEXT)).collect();

    let rows = transaction.query_typed(&statement.to_string(), &typed).await?;
    let Some(row) = rows.first() else { return Ok(Vec::new()) };
    (0..row.len()).map(|column| row.try_get(column)).collect()
}

fn is_true(message: &SimpleQueryMessage) -> bool {
    matches!(message, SimpleQueryMessage::Row(row) if row.get(0) == Some("t"))
}

/// Returns the error's SQLSTATE, or an empty text if it has none.
fn state_of(error: &Error) -> &str {
    error.code().map_or("", |state| state.code())
}
