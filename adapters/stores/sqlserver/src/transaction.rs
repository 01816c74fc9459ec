//! Locks that end with the caller's own transaction.

use mssql_tds::{
    connection::tds_client::TdsClient, datatypes::column_values::ColumnValues, error::Error,
    message::parameters::rpc_parameters::RpcParameter,
};
use tenure_core::Token;
use tenure_dialects::sqlserver::applock;
use tenure_store::{LockName, StoreError};
use tenure_support::sql::{connection_lost, run};

use crate::{
    client::{CallersTransaction, first_row},
    error::server_error,
    lease::SqlServerStore,
};

/// "Lock request time out period exceeded."
const LOCKED: u32 = 1222;

/// An application lock that is held until the caller's transaction ends. Work that stays inside
/// that transaction needs no token.
#[derive(Clone, Debug)]
pub struct SqlServerXactLock(Held);

impl SqlServerXactLock {
    /// Takes `lock` for the transaction of `client`. Returns `None` if it is held elsewhere.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if there is no transaction or the statement failed. Roll back.
    pub async fn try_acquire(
        client: &mut TdsClient,
        lock: &LockName,
    ) -> Result<Option<Self>, StoreError> {
        let operation = applock::try_in_transaction(lock.as_bytes());
        let transaction = run(&mut CallersTransaction::of(client)?, operation).await?;
        Ok(transaction.map(|transaction| Self(Held { transaction, lock: lock.clone() })))
    }

    /// Returns a fencing token for effects outside the transaction, such as a call to a service.
    ///
    /// `store` commits the token on a connection of its own. The transaction is then confirmed to
    /// be still open, so every later holder gets a higher token.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if `store` is connected to another database, or the lock may have been lost.
    pub async fn token(
        &self,
        client: &mut TdsClient,
        store: &SqlServerStore,
    ) -> Result<Token, StoreError> {
        self.0.token(client, store).await
    }
}

/// A lock on a row of the caller's table, held until the caller's transaction ends.
#[derive(Clone, Debug)]
pub struct SqlServerRowLock(Held);

impl SqlServerRowLock {
    /// Locks and returns the row that `select` finds. Returns `None` if it is missing or locked.
    ///
    /// `select` needs the hint `UPDLOCK`, and `NOWAIT` or `READPAST`: for example `SELECT total
    /// FROM orders WITH (UPDLOCK, HOLDLOCK, ROWLOCK, NOWAIT) WHERE id = @id`. The server locks
    /// every row found, so use `TOP (1)` if several can match. `lock` names the row's token
    /// counter, and must identify this row.
    ///
    /// # Errors
    ///
    /// [`StoreError`] if there is no transaction, a hint is missing, or the statement failed. Roll
    /// back. With `SET XACT_ABORT ON` the server has already done so, also when `NOWAIT` finds the
    /// row locked.
    pub async fn try_acquire(
        client: &mut TdsClient,
        lock: &LockName,
        select: &'static str,
        params: Vec<RpcParameter>,
    ) -> Result<Option<(Self, Vec<ColumnValues>)>, StoreError> {
        let mut channel = CallersTransaction::of(client)?;
        let words = select.to_ascii_uppercase();
        if !words.contains("UPDLOCK") || !(words.contains("NOWAIT") || words.contains("READPAST")) {
            return Err(StoreError::refused(
                "the statement locks no row, or waits for it: it needs WITH (UPDLOCK, HOLDLOCK, ROWLOCK, \
                 NOWAIT)",
            ));
        }
        let row = match first_row(channel.0, select, params).await {
            Ok(Some(row)) => row,
            Ok(None) => return Ok(None),
            Err(Error::SqlServerError { diagnostics }) => {
                let error = server_error(&diagnostics, None);
                if error.number != LOCKED {
                    return Err(error.of_statement(&channel));
                }
                // With `XACT_ABORT`, the error has ended the transaction.
                return CallersTransaction::of(channel.0).map(|_| None);
            }
            Err(error) => return Err(connection_lost(&channel, &error)),
        };
        let transaction = run(&mut channel, applock::transaction()).await?;
        Ok(Some((Self(Held { transaction, lock: lock.clone() }), row)))
    }

    /// Returns a fencing token, like [`SqlServerXactLock::token`].
    ///
    /// # Errors
    ///
    /// Those of [`SqlServerXactLock::token`].
    pub async fn token(
        &self,
        client: &mut TdsClient,
        store: &SqlServerStore,
    ) -> Result<Token, StoreError> {
        self.0.token(client, store).await
    }
}

/// A lock that a transaction holds.
#[derive(Clone, Debug)]
struct Held {
    /// The server's ID of the transaction.
    transaction: i64,
    lock: LockName,
}

impl Held {
    /// Checks that `store` uses the same database, draws a token, and then checks that the
    /// transaction is still the one that took the lock.
    async fn token(
        &self,
        client: &mut TdsClient,
        store: &SqlServerStore,
    ) -> Result<Token, StoreError> {
        let channel = &mut CallersTransaction(client);
        if run(channel, applock::place()).await? != store.place().await? {
            return Err(StoreError::refused(
                "a lock and its token counter must be in the same database: connect the store to \
                 the transaction's database",
            ));
        }
        let token = store.count(&self.lock).await?;
        if run(channel, applock::transaction()).await? == self.transaction {
            return Ok(token);
        }
        Err(StoreError::refused("the transaction that held the lock has ended"))
    }
}
