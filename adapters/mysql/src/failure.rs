use std::fmt::Display;

use mysql_async::{Error, ServerError};
use tenure_core::Failure;
use tenure_dialects::{mysql, sql::ErrorCode};
use tenure_store::{ConnectError, StoreError};

use crate::address::Address;

/// No connection could be had: whatever was to be asked never left.
pub(crate) fn not_connected(address: &Address, error: &Error) -> StoreError {
    let Error::Server(said) = error else {
        return StoreError::not_sent(format!("{address}: {error}"));
    };
    let reply = mysql::error(code(said));
    match reply.failure() {
        Failure::Unknown => StoreError::not_sent(format!("{address}: {reply} ({})", said.code)),
        failure @ (Failure::NotSent | Failure::Refused { .. } | _) => {
            StoreError::new(failure, format!("{address}: {reply}"))
        }
    }
}

/// Converts the failure of a reconnect. An unsafe server may be a failover in progress.
pub(crate) fn not_reconnected(address: &Address, error: ConnectError) -> StoreError {
    match error {
        ConnectError::Unreachable(error) => error,
        error @ (ConnectError::Invalid(_) | ConnectError::Unsafe(_) | _) => {
            StoreError::refused_for_now(format!("{address}: {error}"))
        }
    }
}

/// A lock state that a later version of the dialect added. It must not be reported as free.
pub(crate) fn unknown_state() -> StoreError {
    StoreError::unknown("the lock is in a state that this version of Tenure does not know")
}

/// The connection ended after the statement had left.
pub(crate) fn cut_off(at: &impl Display, words: &impl Display) -> StoreError {
    StoreError::unknown(format!("{at}: no answer, it may have been executed: {words}"))
}

/// The number alone. The server's words are left out: they may repeat what was sent.
pub(crate) fn code(error: &ServerError) -> ErrorCode {
    ErrorCode::number(error.code.into())
}
