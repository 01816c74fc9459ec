use mssql_tds::{
    connection::tds_client::TdsClient, datatypes::column_values::ColumnValues,
    message::parameters::rpc_parameters::RpcParameter,
};
use tenure_core::Token;
use tenure_dialects::{
    sql::ErrorCode,
    sqlserver::{applock, error},
};
use tenure_store::{LockName, StoreError};

use crate::{
    SqlServerStore,
    converse::{Said, converse},
    failure::cut_off,
};

/// What errors say where they come from.
const AT: &str = "the transaction";

/// "Lock request time out period exceeded."
const LOCKED: ErrorCode = ErrorCode::number(1222);

/// An application lock that the caller's own transaction holds until it ends: `sp_getapplock` with the
/// owner `Transaction`. For work that is done within one transaction nothing else is needed, not even a
/// token.
#[derive(Clone, Debug)]
pub struct SqlServerXactLock(Held);

impl SqlServerXactLock {
    /// Takes `lock` for the transaction of `client`, if nobody else has it: no session and no transaction.
    ///
    /// # Errors
    ///
    /// [`StoreError`]: there is no transaction, or it is to be rolled back.
    pub async fn try_acquire(
        client: &mut TdsClient,
        lock: &LockName,
    ) -> Result<Option<Self>, StoreError> {
        expect_transaction(client)?;
        let asked = applock::try_in_transaction(lock.as_bytes());
        let transaction = converse(&AT, client, asked).await?;
        Ok(transaction.map(|transaction| Self(Held { transaction, lock: lock.clone() })))
    }

    /// A token for what leaves the transaction: a call to another service, a write to another
    /// database. It is committed in a connection of `store`, which must be of the same database, and then
    /// `client` is asked for its transaction: since that still stands, the lock was held throughout, and
    /// every later holder's token is above this one.
    ///
    /// # Errors
    ///
    /// [`StoreError`]; the lock may be lost, and no token was given out.
    pub async fn token(
        &self,
        client: &mut TdsClient,
        store: &SqlServerStore,
    ) -> Result<Token, StoreError> {
        self.0.token(client, store).await
    }
}

/// A row of the caller's own table that the caller's own transaction has locked.
#[derive(Clone, Debug)]
pub struct SqlServerRowLock(Held);

impl SqlServerRowLock {
    /// Locks the row that `select` finds, and returns it. `None`: there is no such row, or somebody else has it.
    ///
    /// Where it may find several, it is to be a `SELECT TOP (1)`: the server locks all that it finds.
    ///
    /// `select` has the hints `UPDLOCK`, which takes the lock, and `NOWAIT` or `READPAST`, which does not
    /// wait for another's; for example `SELECT total FROM orders WITH (UPDLOCK, HOLDLOCK, ROWLOCK, NOWAIT)
    /// WHERE id = @id`. Tokens are those of `lock`, which must be a name for this very row.
    ///
    /// # Errors
    ///
    /// [`StoreError`]: there is no transaction, `select` does not lock, or the server refused it. The
    /// transaction is then to be rolled back; with `SET XACT_ABORT ON` the server has done it, also where
    /// `NOWAIT` found the row locked.
    pub async fn try_acquire(
        client: &mut TdsClient,
        lock: &LockName,
        select: &'static str,
        params: Vec<RpcParameter>,
    ) -> Result<Option<(Self, Vec<ColumnValues>)>, StoreError> {
        expect_transaction(client)?;
        let words = select.to_ascii_uppercase();
        if !words.contains("UPDLOCK") || !(words.contains("NOWAIT") || words.contains("READPAST")) {
            return Err(StoreError::refused(
                "the statement locks no row, or waits for it: it needs WITH (UPDLOCK, HOLDLOCK, ROWLOCK, \
                 NOWAIT)",
            ));
        }
        let said = Said::hear(client, select, params).await;
        let row = match said.map_err(|error| cut_off(&AT, &error))? {
            Said::Row(row) => row,
            Said::Done => return Ok(None),
            Said::Error(LOCKED) => {
                expect_transaction(client)?;
                return Ok(None);
            }
            Said::Error(code) => {
                let reply = error(code);
                return Err(StoreError::new(reply.failure(), format!("{AT}: {reply}")));
            }
        };
        let transaction = converse(&AT, client, applock::transaction()).await?;
        Ok(Some((Self(Held { transaction, lock: lock.clone() }), row)))
    }

    /// As [`SqlServerXactLock::token`].
    ///
    /// # Errors
    ///
    /// As there.
    pub async fn token(
        &self,
        client: &mut TdsClient,
        store: &SqlServerStore,
    ) -> Result<Token, StoreError> {
        self.0.token(client, store).await
    }
}

/// Outside of a transaction, a lock would end with the statement.
pub(crate) fn expect_transaction(client: &TdsClient) -> Result<(), StoreError> {
    if client.has_active_transaction() {
        return Ok(());
    }
    Err(StoreError::refused("the connection has no transaction: begin one first"))
}

/// What a transaction holds.
#[derive(Clone, Debug)]
struct Held {
    transaction: i64,
    lock: LockName,
}

impl Held {
    async fn token(
        &self,
        client: &mut TdsClient,
        store: &SqlServerStore,
    ) -> Result<Token, StoreError> {
        if converse(&AT, client, applock::place()).await? != store.place().await? {
            return Err(StoreError::refused(
                "a lock and its token counter must be in the same database: connect the store to \
                 the transaction's database",
            ));
        }
        let token = store.count(&self.lock).await?;
        if converse(&AT, client, applock::transaction()).await? == self.transaction {
            return Ok(token);
        }
        Err(StoreError::refused("the transaction that had the lock is over"))
    }
}
