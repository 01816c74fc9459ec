//! Runs the dialect's statements on one of the pool's connections.

use alloc::{
    format,
    string::{String, ToString as _},
    vec::Vec,
};

use sqlx::{
    AssertSqlSafe, Column as _, Executor as _, PgConnection, PgPool, Postgres, Row as _,
    TypeInfo as _,
    pool::PoolConnection,
    postgres::{PgArguments, PgRow},
    query::Query,
};
use tenure_core::Failure;
use tenure_dialects::{
    postgres::{
        self,
        table_lock::{LOCKED, Probe},
    },
    sql::{Cell, ErrorCode, Statement, Value},
};
use tenure_support::server_text;

use crate::backend::BackendError;

/// Detects an open transaction, since sqlx knows only those that it began itself. In a simple
/// query, the two times are equal only if the query began a transaction of its own.
const IS_OUTSIDE_TRANSACTION: &str = "SELECT transaction_timestamp() = statement_timestamp()";

/// The SQLSTATE of a statement in a transaction that has failed.
const IN_FAILED_TRANSACTION: &str = "25P02";

/// The SQLSTATEs for a prepared statement that exists already, or does not exist.
const WRONG_SESSION: [&str; 2] = ["42P05", "26000"];

const POOLER: &str = "the session has other prepared statements than sqlx expects: behind \
    PgBouncer, sqlx needs session mode, or version 1.21 or later with max_prepared_statements";

const OPEN_TRANSACTION: &str = "the pool gave a connection with an open transaction, in which a \
    lease would not be committed, so it was closed: end each transaction before its connection \
    returns to the pool";

/// A connection of the pool. Dropping it closes it, unless it is safe to reuse.
pub(super) struct Connection {
    /// `None` only during the drop.
    inner: Option<PoolConnection<Postgres>>,
    /// False while a reply is outstanding. After a timeout, sqlx would wait for that reply without
    /// a limit, and a dead link would take up the pool.
    is_reusable: bool,
}

impl Connection {
    pub(super) async fn acquire(pool: &PgPool) -> Result<Self, BackendError> {
        let inner = pool.acquire().await.map_err(convert)?;
        Ok(Self { inner: Some(inner), is_reusable: true })
    }

    /// Returns whether `probe` finds its table locked. Fails if the connection is in a transaction,
    /// and it is then closed when it is dropped.
    pub(super) async fn check_and_probe(&mut self, probe: Probe) -> Result<bool, BackendError> {
        let connection = self.start_request();
        let both = format!("{IS_OUTSIDE_TRANSACTION}; {probe}");
        let mut checked = is_in_transaction(connection, both).await;

        // The probe's error hides the check's row.
        let state = checked.as_ref().err().map(state_of).unwrap_or_default();
        if !state.is_empty() {
            checked = is_in_transaction(connection, IS_OUTSIDE_TRANSACTION.into()).await;
        }

        if checked.map_err(convert)? {
            return Err(BackendError::new(Failure::NotSent, OPEN_TRANSACTION));
        }
        self.is_reusable = true;
        Ok(state == LOCKED)
    }

    /// Returns the first row. It reads the whole response, because the commit can fail after the
    /// rows.
    pub(super) async fn query(
        &mut self,
        query: Query<'_, Postgres, PgArguments>,
    ) -> Result<Option<PgRow>, BackendError> {
        let rows = query.fetch_all(self.start_request()).await;
        self.is_reusable = !rows.as_ref().is_err_and(spoils_the_session);
        Ok(rows.map_err(convert)?.into_iter().next())
    }

    fn start_request(&mut self) -> &mut PgConnection {
        self.is_reusable = false;
        self.inner.as_mut().expect("the connection is taken only by the drop")
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if !self.is_reusable
            && let Some(connection) = self.inner.take()
        {
            drop(connection.detach());
        }
    }
}

fn spoils_the_session(error: &sqlx::Error) -> bool {
    let state = state_of(error);
    state == IN_FAILED_TRANSACTION || WRONG_SESSION.contains(&&*state)
}

/// Runs `query`, which begins with [`IS_OUTSIDE_TRANSACTION`] and returns no other row.
async fn is_in_transaction(connection: &mut PgConnection, query: String) -> sqlx::Result<bool> {
    // The text is this crate's and the dialect's own.
    match connection.fetch_all(sqlx::raw_sql(AssertSqlSafe(query))).await {
        Ok(rows) => Ok(!rows.first().ok_or(sqlx::Error::RowNotFound)?.try_get::<bool, _>(0)?),
        Err(error) if state_of(&error) == IN_FAILED_TRANSACTION => Ok(true),
        Err(error) => Err(error),
    }
}

pub(super) fn bind(statement: &Statement<'_>) -> Query<'static, Postgres, PgArguments> {
    let mut query = sqlx::query(statement.text());
    for value in statement.values() {
        query = match value {
            Value::Integer(number) => query.bind(number),
            Value::Bytes(bytes) => query.bind(bytes),
            Value::Text(text) => query.bind(text),
            _ => query.bind(None::<&str>),
        };
    }
    query
}

/// Returns the row's cells. One of a type that no statement returns counts as null.
pub(super) fn cells(row: &PgRow) -> Vec<Cell<'_>> {
    let cells = row.columns().iter().map(|column| {
        let index = column.ordinal();
        match column.type_info().name() {
            "INT8" => row.try_get(index).map(Cell::Integer),
            "INT4" => row.try_get(index).map(|number: i32| Cell::Integer(number.into())),
            "BOOL" => row.try_get(index).map(|flag: bool| Cell::Integer(flag.into())),
            "TEXT" => row.try_get(index).map(|text: &str| Cell::Text(text.as_bytes())),
            "BYTEA" => row.try_get(index).map(Cell::Text),
            _ => Ok(Cell::Null),
        }
    });
    cells.map(|cell| cell.unwrap_or(Cell::Null)).collect()
}

/// Returns the SQLSTATE, which is empty if the server sent none.
pub(super) fn state_of(error: &sqlx::Error) -> String {
    error.as_database_error().and_then(|reply| reply.code()).unwrap_or_default().into_owned()
}

fn convert(error: sqlx::Error) -> BackendError {
    if let Some(reply) = error.as_database_error() {
        let state = state_of(&error);
        let text = server_text(reply.message(), []);
        if WRONG_SESSION.contains(&&*state) {
            let message = format_args!("PostgreSQL: {POOLER}; the server replied: {text}");
            return BackendError::refused(message);
        }

        let meaning = postgres::error(ErrorCode::state(state.as_bytes()));
        let message = format_args!("PostgreSQL: {meaning}; the server replied: {text}");
        return BackendError::new(meaning.failure(), message);
    }
    if matches!(error, sqlx::Error::PoolClosed) {
        return BackendError::refused("the pool is closed");
    }

    let text = server_text(&error.to_string(), []);
    BackendError::unknown(format_args!("the request to PostgreSQL failed: {text}"))
}
