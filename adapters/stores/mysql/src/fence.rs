//! Fences writes to MySQL or MariaDB inside the caller's transaction.
//!
//! A new holder calls [`install`] before its first read, and [`admit`] in each transaction that
//! writes. The fence's row stays locked until the transaction ends, so no newer holder can be
//! installed between the check and the commit.
//!
//! The holder of a shared lock calls [`install_read`] and [`admit_read`] instead.
//!
//! Tokens of different locks are not comparable, so name a fence after its lock, not after a table.
//! [`install_for`] and [`admit_for`] do that.
//!
//! ```no_run
//! # use mysql_async::{TxOpts, prelude::Queryable as _};
//! # use tenure_mysql::mysql_async;
//! # async fn example(connection: &mut mysql_async::Conn, token: tenure_core::Token)
//! # -> Result<(), Box<dyn std::error::Error>> {
//! let mut tx = connection.start_transaction(TxOpts::default()).await?;
//! tenure_mysql::fence::admit(&mut tx, b"billing", token).await?;
//! tx.query_drop("UPDATE orders SET paid = true WHERE id = 7").await?;
//! tx.commit().await?;
//! # Ok(())
//! # }
//! ```
//!
//! Both functions change the connection's `LAST_INSERT_ID()`. For plain SQL, see
//! [the dialect](tenure_dialects::mysql::fence).

use std::{borrow::Cow, fmt};

use mysql_async::Transaction;
use tenure_core::{ReadToken, Token};
use tenure_dialects::{
    mysql::fence::{self as dialect, FenceCheck, Verdict},
    sql::Step,
};
use tenure_store::{FenceError, Holder, StoreError};
use tenure_support::sql::{Channel, Datum, Response, run};

use crate::client::query;

/// Raises the fence of `resource` to `token`. Once `tx` commits, lower tokens are rejected.
///
/// Later reads in `tx` see all previously admitted writes, provided `tx` has not read anything yet:
/// `REPEATABLE READ` takes its snapshot at the first read.
///
/// # Errors
///
/// [`FenceError::Stale`] if the fence has seen a higher token. [`FenceError::Store`] if the
/// statement failed. Roll back in either case.
pub async fn install(
    tx: &mut Transaction<'_>,
    resource: &[u8],
    token: Token,
) -> Result<(), FenceError> {
    run_check(tx, dialect::install(resource, token)).await
}

/// Checks that `tx` may write under `token`. A holder may call this any number of times.
///
/// # Errors
///
/// The same as [`install`].
pub async fn admit(
    tx: &mut Transaction<'_>,
    resource: &[u8],
    token: Token,
) -> Result<(), FenceError> {
    run_check(tx, dialect::admit(resource, token)).await
}

/// Calls [`install`] for the fence that is named after the lock of `holder`, such as a guard.
///
/// # Errors
///
/// The same as [`install`].
pub async fn install_for(tx: &mut Transaction<'_>, holder: &impl Holder) -> Result<(), FenceError> {
    install(tx, holder.lock_name().as_bytes(), holder.token()).await
}

/// Calls [`admit`] for the fence that is named after the lock of `holder`, such as a guard.
///
/// # Errors
///
/// The same as [`install`].
pub async fn admit_for(tx: &mut Transaction<'_>, holder: &impl Holder) -> Result<(), FenceError> {
    admit(tx, holder.lock_name().as_bytes(), holder.token()).await
}

/// Installs a reader's token at the fence of `resource`, so that earlier writers are rejected. Call it
/// once, and commit before the first read.
///
/// # Errors
///
/// [`FenceError::Stale`] if the fence has seen a later writer. [`FenceError::Store`] if the statement
/// fails, for example because `tenure store init` has not added the columns for readers.
pub async fn install_read(
    tx: &mut Transaction<'_>,
    resource: &[u8],
    token: ReadToken,
) -> Result<(), FenceError> {
    Ok(run(&mut CallersTransaction(tx), dialect::install_read(resource, token)).await??)
}

/// Checks that the fence of `resource` has seen no writer after this reader. It changes nothing, so
/// readers do not wait for each other.
///
/// Call it after the transaction's last read. Under `REPEATABLE READ`, any point in the transaction
/// serves.
///
/// # Errors
///
/// The same as for [`install_read`]. Discard what the transaction has read.
pub async fn admit_read(
    tx: &mut Transaction<'_>,
    resource: &[u8],
    token: ReadToken,
) -> Result<(), FenceError> {
    Ok(run(&mut CallersTransaction(tx), dialect::admit_read(resource, token)).await??)
}

async fn run_check(
    tx: &mut Transaction<'_>,
    operation: (FenceCheck, Step<'_, Verdict>),
) -> Result<(), FenceError> {
    Ok(run(&mut CallersTransaction(tx), operation).await??)
}

struct CallersTransaction<'a, 'c>(&'a mut Transaction<'c>);

impl Channel for CallersTransaction<'_, '_> {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Datum>,
    ) -> Result<Response, StoreError> {
        query(self.0, "the fence", None, &text, values).await
    }
}

impl fmt::Display for CallersTransaction<'_, '_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the fence")
    }
}
