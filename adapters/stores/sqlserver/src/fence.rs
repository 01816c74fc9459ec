//! Fences writes to SQL Server inside the caller's transaction.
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
//! # use tenure_sqlserver::mssql_tds::{
//! #     connection::tds_client::TdsClient, message::transaction_management::TransactionIsolationLevel,
//! # };
//! # async fn example(client: &mut TdsClient, token: tenure_core::Token)
//! # -> Result<(), Box<dyn std::error::Error>> {
//! client.begin_transaction(TransactionIsolationLevel::ReadCommitted, None).await?;
//! tenure_sqlserver::fence::admit(client, b"billing", token).await?;
//! client.execute("UPDATE orders SET paid = 1 WHERE id = 7".to_owned(), ()).await?;
//! client.close_query().await?;
//! client.commit_transaction(None, None).await?;
//! # Ok(())
//! # }
//! ```
//!
//! In plain SQL, `EXEC dbo.tenure_admit N'billing', 34` checks the same fence. It throws error 50017
//! for a stale token.

use mssql_tds::connection::tds_client::TdsClient;
use tenure_core::{ReadToken, Token};
use tenure_dialects::{
    sql::Step,
    sqlserver::fence::{self as dialect, FenceCheck, Verdict},
};
use tenure_store::{FenceError, Holder};
use tenure_support::sql::run;

use crate::client::CallersTransaction;

/// Raises the fence of `resource` to `token`. Once the transaction commits, lower tokens are
/// rejected. Later reads see all previously admitted writes.
///
/// # Errors
///
/// [`FenceError::Stale`] if the fence has seen a higher token. [`FenceError::Store`] if `client`
/// has no transaction or the statement failed. Roll back, unless the server has done so.
pub async fn install(
    client: &mut TdsClient,
    resource: &[u8],
    token: Token,
) -> Result<(), FenceError> {
    run_check(client, dialect::install(resource, token)).await
}

/// Checks that the transaction may write under `token`. A holder may call this any number of times.
///
/// # Errors
///
/// The same as [`install`].
pub async fn admit(
    client: &mut TdsClient,
    resource: &[u8],
    token: Token,
) -> Result<(), FenceError> {
    run_check(client, dialect::admit(resource, token)).await
}

/// Calls [`install`] for the fence that is named after the lock of `holder`, such as a guard.
///
/// # Errors
///
/// The same as [`install`].
pub async fn install_for(client: &mut TdsClient, holder: &impl Holder) -> Result<(), FenceError> {
    install(client, holder.lock_name().as_bytes(), holder.token()).await
}

/// Calls [`admit`] for the fence that is named after the lock of `holder`, such as a guard.
///
/// # Errors
///
/// The same as [`install`].
pub async fn admit_for(client: &mut TdsClient, holder: &impl Holder) -> Result<(), FenceError> {
    admit(client, holder.lock_name().as_bytes(), holder.token()).await
}

/// Installs a reader's token at the fence of `resource`, so that earlier writers are rejected. Call it
/// once, and commit before the first read.
///
/// # Errors
///
/// [`FenceError::Stale`] if the fence has seen a later writer. [`FenceError::Store`] if the statement
/// fails, for example because `tenure store init` has not added the columns for readers.
pub async fn install_read(
    client: &mut TdsClient,
    resource: &[u8],
    token: ReadToken,
) -> Result<(), FenceError> {
    Ok(run(&mut CallersTransaction::of(client)?, dialect::install_read(resource, token)).await??)
}

/// Checks that the fence of `resource` has seen no writer after this reader. It changes nothing, so
/// readers do not wait for each other.
///
/// Call it after the transaction's last read. Under `SNAPSHOT` isolation, any point in the
/// transaction serves.
///
/// # Errors
///
/// The same as for [`install_read`]. Discard what the transaction has read.
pub async fn admit_read(
    client: &mut TdsClient,
    resource: &[u8],
    token: ReadToken,
) -> Result<(), FenceError> {
    Ok(run(&mut CallersTransaction::of(client)?, dialect::admit_read(resource, token)).await??)
}

async fn run_check(
    client: &mut TdsClient,
    operation: (FenceCheck, Step<'_, Verdict>),
) -> Result<(), FenceError> {
    Ok(run(&mut CallersTransaction::of(client)?, operation).await??)
}
