use rusqlite::Transaction;
use tenure_core::Token;
use tenure_dialects::record::{DialectError, Id, fence::verdict, sqlite};
use tenure_store::{FenceError, StoreError};

use crate::error::store_error;

/// Checks `token` against the fence of `resource` and raises the fence, in the caller's transaction.
/// No newer holder can write before that transaction ends.
///
/// A new holder calls this, and commits, before its first read. The database may be the store's, or
/// any other that has the table of [`schema`](crate::schema). It blocks like any other statement.
///
/// # Errors
///
/// [`FenceError::Stale`] if the fence has seen a higher token, and [`FenceError::Store`] if the
/// statement fails. Roll the transaction back after either.
pub fn admit(
    transaction: &Transaction<'_>,
    resource: impl AsRef<[u8]>,
    token: Token,
) -> Result<(), FenceError> {
    let parameters = (Id::of_fence(resource.as_ref()).to_string(), token.get().cast_signed());
    let highest: String = transaction
        .query_row(sqlite::ADMIT, parameters, |row| row.get(0))
        .map_err(|error| store_error(&"the fence's database", &error))?;
    let highest = highest.parse().ok().and_then(Token::new);
    let highest = highest.ok_or_else(|| StoreError::refused(DialectError::NoRecord))?;
    Ok(verdict(Some(highest), token)?)
}
