use std::fmt::Display;

use mssql_tds::error::{Error, SqlServerDiagnostics};
use tenure_core::Failure;
use tenure_dialects::{sql::ErrorCode, sqlserver};
use tenure_store::StoreError;

use crate::address::Address;

/// No connection could be had: whatever was to be asked never left.
pub(crate) fn not_connected(address: &Address, error: &Error) -> StoreError {
    let Error::SqlServerError { diagnostics } = error else {
        return StoreError::not_sent(format!("{address}: {error}"));
    };
    let code = code(diagnostics);
    let reply = sqlserver::error(code);
    match reply.failure() {
        Failure::Unknown => StoreError::not_sent(format!("{address}: {reply}: {code:?}")),
        failure @ (Failure::NotSent | Failure::Refused { .. } | _) => {
            StoreError::new(failure, format!("{address}: {reply}"))
        }
    }
}

/// A lock state that a later version of the dialect added. It must not be reported as free.
pub(crate) fn unknown_state() -> StoreError {
    StoreError::unknown("this version of Tenure does not know the state that the lock is in")
}

/// The connection ended after the statement had left.
pub(crate) fn cut_off(at: &impl Display, words: &impl Display) -> StoreError {
    StoreError::unknown(format!("{at}: no answer, it may have been executed: {words}"))
}

/// The number alone, of the first error. The server's words are left out: they may repeat what was sent.
pub(crate) fn code(diagnostics: &SqlServerDiagnostics) -> ErrorCode {
    ErrorCode::number(diagnostics.errors.first().map_or(0, |error| error.number))
}
