//! Locks that end with the caller's own transaction.

use std::{fmt, time::Duration};

use tenure_core::{Reply, Token};
use tenure_dialects::postgres::{ON_PRIMARY, advisory};
use tenure_store::{LockName, StoreError};
use tokio_postgres::{Client, Row, Transaction, types::ToSql};

use crate::{converse::converse, errors::statement_failed, lease::PostgresStore};

/// The origin that error messages name.
const ORIGIN: &str = "the transaction";

/// An advisory lock that is held until the caller's transaction ends (`pg_try_advisory_xact_lock`).
/// Work within that transaction needs no token.
///
/// A rollback to an earlier savepoint releases the lock. Use READ COMMITTED, because an older
/// snapshot can miss the last holder's writes. [`lock_transaction`](crate::lock_transaction) checks
/// that, and can wait.
#[derive(Debug)]
pub struct PgXactLock<'t>(Held<'t>);

impl<'t> PgXactLock<'t> {
    /// Tries to acquire `lock` for `tx` without waiting. Returns `None` if another session or
    /// transaction holds it.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if the statement fails; roll the transaction back.
    pub async fn try_acquire(
        tx: &'t Transaction<'_>,
        lock: &LockName,
    ) -> Result<Option<Self>, StoreError> {
        let client = tx.client();
        let operation = advisory::try_in_transaction(lock.as_bytes());
        let backend = converse(&ORIGIN, client, operation).await?;
        Ok(backend.map(|backend| Self(Held { client, backend })))
    }

    /// Returns a fencing token for work outside the transaction, such as a call to another service.
    ///
    /// The token is committed on `store`'s connection. The transaction's session is then checked to
    /// be alive, which proves that the lock was held throughout and that later holders get higher
    /// tokens. A rollback of the transaction cannot undo the token.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if the lock may be lost, if `store` uses another database, or if another
    /// schema had a token counter when `store` connected.
    pub async fn token(&self, store: &PostgresStore) -> Result<Token, StoreError> {
        let row = self.0.client.query_typed_one("SELECT current_database()::text", &[]).await;
        let database = row.and_then(|row| row.try_get::<_, String>(0));
        let database = database.map_err(|error| statement_failed(&ORIGIN, &error))?;
        store.counter().check_only_one_of(&database)?;
        self.0.token(store).await
    }
}

/// A row of the caller's table that is locked until the caller's transaction ends.
#[derive(Debug)]
pub struct PgRowLock<'t>(Held<'t>);

impl<'t> PgRowLock<'t> {
    /// Locks and returns the first unlocked row that `select` finds, or `None` if there is none.
    ///
    /// `select` must end in `FOR UPDATE SKIP LOCKED` or `FOR NO KEY UPDATE SKIP LOCKED`, as in
    /// `SELECT total FROM orders WHERE id = $1 FOR UPDATE SKIP LOCKED`.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if `select` does not lock or fails; roll the transaction back.
    pub async fn try_acquire(
        tx: &'t Transaction<'_>,
        select: &'static str,
        params: &[&(dyn ToSql + Sync)],
    ) -> Result<Option<(Self, Row)>, StoreError> {
        let words = select.to_ascii_uppercase();
        if !words.contains("UPDATE") || !words.contains("SKIP LOCKED") {
            return Err(StoreError::refused(
                "the statement locks no row: it must end in FOR UPDATE SKIP LOCKED",
            ));
        }

        // The server locks each row as it reaches it, so fetch only the first.
        let selected = async { tx.query_portal(&tx.bind(select, params).await?, 1).await };
        let rows = selected.await.map_err(|error| statement_failed(&ORIGIN, &error))?;
        let Some(row) = rows.into_iter().next() else { return Ok(None) };

        let backend =
            tx.query_typed(&format!("{ON_PRIMARY}SELECT pg_backend_pid()::bigint"), &[]).await;
        let backend = backend.and_then(|rows| rows.first().map_or(Ok(0), |row| row.try_get(0)));
        let backend = backend.map_err(|error| statement_failed(&ORIGIN, &error))?;
        Ok(Some((Self(Held { client: tx.client(), backend }), row)))
    }

    /// Returns a fencing token, like [`PgXactLock::token`]. All clients that lock these rows must
    /// use a `store` with the same database and schema.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if the lock may be lost, or if `store`'s schema has no token counter.
    /// In a database without advisory locks, add one with `CREATE SEQUENCE tenure_v1_token`.
    pub async fn token(&self, store: &PostgresStore) -> Result<Token, StoreError> {
        self.0.token(store).await
    }
}

/// A lock that a transaction holds. It borrows from the transaction, so it cannot outlive it.
struct Held<'t> {
    client: &'t Client,
    /// The process ID of the server's backend that runs the transaction.
    backend: i64,
}

impl Held<'_> {
    /// Draws a token, and then checks that the transaction still runs on the same backend.
    async fn token(&self, store: &PostgresStore) -> Result<Token, StoreError> {
        let token = store.draw().await?;
        let probe = advisory::probe(self.backend, Duration::ZERO);
        match converse(&ORIGIN, self.client, probe).await? {
            Reply::Gone => Err(StoreError::refused("another session serves the transaction now")),
            Reply::Renewed { .. } | _ => Ok(token),
        }
    }
}

impl fmt::Debug for Held<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Held").field("backend", &self.backend).finish_non_exhaustive()
    }
}
