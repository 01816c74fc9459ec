//! Runs the operations of the PostgreSQL *dialect*, the code in `tenure-dialects` that does no I/O.
//!
//! An operation is a `Conversation`: it names a statement to send, is given the answer, and then
//! names the next statement or its result.

use tenure_dialects::sql::{Answer, Conversation, DialectError, Statement, Step};
use tenure_store::{ErrorKind, StoreError};
use tokio_postgres::{Client, Error, Row};

use crate::{
    errors::{Origin, code_of, rejected, statement_failed},
    parameter::{Parameter, cells},
};

/// A connection or transaction that executes statements.
pub(crate) trait Channel: Sync {
    /// Sends a statement, and waits for all of its rows.
    fn ask(
        &self,
        statement: &Statement<'_>,
    ) -> impl Future<Output = Result<Vec<Row>, Error>> + Send;

    /// Records that a reply was malformed, so it may belong to another statement.
    fn note_garbled(&self) {}
}

/// Uses one round trip, without preparing the statement.
impl Channel for Client {
    async fn ask(&self, statement: &Statement<'_>) -> Result<Vec<Row>, Error> {
        let values: Vec<_> = statement.values().map(Parameter).collect();
        let typed: Vec<_> = values.iter().map(|value| (value as _, value.type_of())).collect();
        self.query_typed(statement.text(), &typed).await
    }
}

/// Runs one of the dialect's operations to its end.
pub(crate) async fn converse<'a, C: Conversation<'a>>(
    origin: &impl Origin,
    channel: &impl Channel,
    (mut conversation, mut step): (C, Step<'a, C::Reply>),
) -> Result<C::Reply, StoreError> {
    let mut last_error = None;
    loop {
        step = match step {
            Step::Done(result) => {
                if let Err(DialectError::Garbled) = result {
                    channel.note_garbled();
                }
                return result
                    .map_err(|dialect_error| explain(origin, dialect_error, last_error.as_ref()));
            }
            Step::Send(statement) => match channel.ask(&statement).await {
                Ok(rows) => match rows.first() {
                    Some(row) => conversation.next(Answer::Row(&cells(row))),
                    None => conversation.next(Answer::done(0, 0)),
                },
                Err(error) => {
                    let reply =
                        error.as_db_error().ok_or_else(|| statement_failed(origin, &error))?;
                    let answer = Answer::Error(code_of(reply));
                    last_error = Some(error);
                    conversation.next(answer)
                }
            },
        };
    }
}

/// Converts a dialect's error into a [`StoreError`], quoting the server if it was the cause.
pub(crate) fn explain(
    origin: &impl Origin,
    dialect_error: DialectError,
    last_error: Option<&Error>,
) -> StoreError {
    match (dialect_error, last_error.and_then(Error::as_db_error)) {
        (DialectError::Answered(_) | DialectError::Halfway(_), Some(reply)) => {
            rejected(origin, reply, dialect_error.failure())
        }
        (DialectError::NameTooLong, _) => StoreError::refused(format!("{origin}: {dialect_error}"))
            .with_kind(ErrorKind::InvalidArgument),
        _ => StoreError::new(dialect_error.failure(), format!("{origin}: {dialect_error}"))
            .with_kind(ErrorKind::Other),
    }
}
