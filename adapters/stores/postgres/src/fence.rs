//! Fencing for data stored in PostgreSQL, within the caller's transaction.
//!
//! A guard's `fenced` does all of the following in one call: see [`Fenced`](crate::Fenced).
//!
//! A new holder calls [`install_for`] before its first read, and [`admit_for`] in each transaction
//! that writes. The fence's row stays locked until the transaction ends, so no newer holder can be
//! installed between the check and the commit. This makes the check atomic with the write (S17).
//!
//! The holder of a shared lock calls [`install_read`] and [`admit_read`] instead.
//!
//! Tokens of different locks are not comparable, so a fence is named after its lock, never after a
//! table.
//!
//! ```no_run
//! # async fn example(client: &mut tokio_postgres::Client, guard: &impl tenure_store::Holder)
//! # -> Result<(), Box<dyn std::error::Error>> {
//! let tx = client.transaction().await?;
//! tenure_postgres::fence::admit_for(&tx, guard).await?;
//! tx.execute("UPDATE orders SET paid = true WHERE id = 7", &[]).await?;
//! tx.commit().await?;
//! # Ok(())
//! # }
//! ```
//!
//! In SQL, `SELECT tenure_admit('order-7', 34)` checks the fence of that lock, and raises the SQLSTATE
//! `TN001` for a stale token.

use tenure_core::{ReadToken, Token};
use tenure_dialects::{
    postgres::fence::{self as dialect, FenceCheck, Verdict},
    sql::Step,
};
use tenure_store::{FenceError, Holder};
use tokio_postgres::Transaction;

use crate::converse::converse;

/// Raises the fence of `resource` to `token`, so that lower tokens are refused once `tx` commits.
///
/// Later reads in `tx` see every write that was admitted earlier (S18). Any client that may do this
/// can lock all others out.
///
/// # Errors
///
/// [`FenceError::Stale`] if the fence has seen a higher token, so the caller has lost the lease.
/// [`FenceError::Store`] if the statement fails. In both cases, roll `tx` back.
pub async fn install(
    tx: &Transaction<'_>,
    resource: &[u8],
    token: Token,
) -> Result<(), FenceError> {
    run_check(tx, dialect::install(resource, token, None)).await
}

/// Checks that the writes of `tx` are allowed with `token`. A holder can call it any number of
/// times.
///
/// # Errors
///
/// The same as for [`install`].
pub async fn admit(tx: &Transaction<'_>, resource: &[u8], token: Token) -> Result<(), FenceError> {
    run_check(tx, dialect::admit(resource, token, None)).await
}

/// Like [`install`], for the fence that is named after `holder`'s lock.
///
/// # Errors
///
/// The same as for [`install`].
pub async fn install_for(tx: &Transaction<'_>, holder: &impl Holder) -> Result<(), FenceError> {
    install(tx, holder.lock_name().as_bytes(), holder.token()).await
}

/// Like [`admit`], for the fence that is named after `holder`'s lock.
///
/// # Errors
///
/// The same as for [`install`].
pub async fn admit_for(tx: &Transaction<'_>, holder: &impl Holder) -> Result<(), FenceError> {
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
    tx: &Transaction<'_>,
    resource: &[u8],
    token: ReadToken,
) -> Result<(), FenceError> {
    Ok(converse(&"the fence", tx.client(), dialect::install_read(resource, token, None)).await??)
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
    tx: &Transaction<'_>,
    resource: &[u8],
    token: ReadToken,
) -> Result<(), FenceError> {
    Ok(converse(&"the fence", tx.client(), dialect::admit_read(resource, token)).await??)
}

async fn run_check(
    tx: &Transaction<'_>,
    operation: (FenceCheck, Step<'_, Verdict>),
) -> Result<(), FenceError> {
    Ok(converse(&"the fence", tx.client(), operation).await??)
}
