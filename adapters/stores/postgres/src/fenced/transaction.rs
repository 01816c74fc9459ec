//! A fenced call's transactions on a `tokio-postgres` client.

use std::{collections::VecDeque, mem};

use futures_util::{TryStreamExt as _, future::join};
use tenure_support::fenced::{self, Query, Row};
use tokio_postgres::{
    Client, Error, IsolationLevel, SimpleQueryMessage, Transaction,
    error::SqlState,
    types::{ToSql, Type},
};

/// Selects whether no transaction is open, which the client library does not tell. In a simple
/// query, the two times are equal only if the query began a transaction of its own.
const IS_OUTSIDE_TRANSACTION: &str = "SELECT transaction_timestamp() = statement_timestamp()";

pub(super) struct Open<'c>(pub(super) Transaction<'c>);

/// Begins a transaction. Returns `None` if the client already has one open.
pub(super) async fn begin(
    client: &mut Client,
    isolation: Option<IsolationLevel>,
) -> Result<Option<Open<'_>>, Error> {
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
        Err(error) => return Err(error),
    };
    if !is_outside {
        // Dropping `transaction` would roll the application's own transaction back.
        mem::forget(transaction);
        return Ok(None);
    }
    Ok(Some(Open(transaction?)))
}

impl fenced::Transaction for Open<'_> {
    type Error = Error;

    fn state_of(error: &Error) -> String {
        error.code().map_or("", |state| state.code()).to_owned()
    }

    async fn send(&mut self, query: Query, following: Option<Query>) -> VecDeque<Row<Error>> {
        let first = first_row(&self.0, query);
        let Some(following) = following else { return [first.await].into() };
        let (first, second) = join(first, first_row(&self.0, following)).await;
        [first, second].into()
    }

    async fn commit(self) -> Result<(), Error> {
        self.0.commit().await
    }

    async fn roll_back(self) {
        _ = self.0.rollback().await;
    }
}

/// Returns the first row of `query`. It is not prepared, so it takes one round trip and works behind
/// a pooler.
async fn first_row(transaction: &Transaction<'_>, query: Query) -> Row<Error> {
    let typed: Vec<(&(dyn ToSql + Sync), Type)> =
        query.values.iter().map(|value| (value as _, Type::TEXT)).collect();

    let rows = transaction.query_typed(&query.text, &typed).await?;
    let Some(row) = rows.first() else { return Ok(Vec::new()) };
    (0..row.len()).map(|column| row.try_get(column)).collect()
}

fn is_true(message: &SimpleQueryMessage) -> bool {
    matches!(message, SimpleQueryMessage::Row(row) if row.get(0) == Some("t"))
}
