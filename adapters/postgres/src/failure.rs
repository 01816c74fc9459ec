use std::{error::Error as _, fmt::Display};

use tenure_core::Failure;
use tenure_dialects::{postgres, sql::ErrorCode};
use tenure_store::StoreError;
use tokio_postgres::Error;

use crate::address::Address;

/// No session could be had: whatever was to be asked never left.
pub(crate) fn not_connected(address: &Address, error: &Error) -> StoreError {
    if let Some(cause) = login_refusal(error) {
        return StoreError::refused(format!("{address}: {cause}"));
    }
    match code(error).map(postgres::error) {
        Some(reply) if reply.failure() != Failure::Unknown => {
            StoreError::new(reply.failure(), format!("{address}: {reply}"))
        }
        Some(reply) => StoreError::not_sent(format!("{address}: {reply}")),
        None if words(error).contains("TLS") => StoreError::not_sent(format!(
            "{address}: {} (see sslmode and sslrootcert, or PGSSLMODE and PGSSLROOTCERT)",
            words(error)
        )),
        None => StoreError::not_sent(format!("{address}: {}", words(error))),
    }
}

/// Recognises refused logins that have no SQLSTATE of their own. A pooler uses 08P01 for all.
fn login_refusal(error: &Error) -> Option<&'static str> {
    const CAUSES: [(&str, &str); 5] = [
        (
            "password missing",
            "no password: write it in the URL (PGPASSWORD and .pgpass are not read)",
        ),
        ("authentication failed", "the pooler does not accept this user and password"),
        ("no such user", "the pooler does not accept this user and password"),
        ("no such database", "the pooler has no database of this name"),
        (
            "unsupported startup parameter",
            "the pooler refuses the URL option `options`: use ALTER ROLE ... SET instead",
        ),
    ];
    let text = match error.as_db_error() {
        Some(reply) if reply.code().code() == "08P01" => reply.message().to_owned(),
        Some(_) => return None,
        None => words(error),
    };
    CAUSES.into_iter().find_map(|(sign, cause)| text.contains(sign).then_some(cause))
}

/// The dialect reported a state of a lock that this crate does not know.
pub(crate) fn unknown_state() -> StoreError {
    StoreError::refused("the lock is in a state that this version of Tenure does not know")
}

/// The connection ended after the statement had left.
pub(crate) fn cut_off(at: &impl Display, error: &Error) -> StoreError {
    let words = words(error);
    StoreError::unknown(format!("{at}: no answer, it may have been executed: {words}"))
}

/// The code of an error that the server answered with; `None` if it did not answer.
pub(crate) fn code(error: &Error) -> Option<ErrorCode> {
    Some(ErrorCode::state(error.as_db_error()?.code().code().as_bytes()))
}

/// The library's words, and those of the operating system or of TLS below them. The server's are left
/// out: they may repeat what was sent.
fn words(error: &Error) -> String {
    match error.source() {
        Some(cause) if error.as_db_error().is_none() => format!("{error}: {cause}"),
        Some(_) | None => error.to_string(),
    }
}
