//! Converts the errors of the client library and the dialect to [`StoreError`]s.

use std::fmt::Display;

use tenure_core::Failure;
use tenure_dialects::zookeeper::{DialectError, ErrorCode};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::server_text;
use zookeeper_client::Error;

/// Returns the server's error code, or `None` if `error` is not a response.
#[expect(clippy::wildcard_enum_match_arm, reason = "other errors come from the client")]
pub(crate) const fn code(error: &Error) -> Option<ErrorCode> {
    Some(ErrorCode(match error {
        Error::MarshallingError => -5,
        Error::Unimplemented => -6,
        Error::BadArguments(_) => -8,
        Error::NoNode => -101,
        Error::NoAuth => -102,
        Error::BadVersion => -103,
        Error::NoChildrenForEphemerals => -108,
        Error::NodeExists => -110,
        Error::NotEmpty => -111,
        Error::SessionExpired => -112,
        Error::InvalidAcl => -114,
        Error::AuthFailed => -115,
        Error::SessionMoved => -118,
        Error::NotReadOnly => -119,
        Error::QuotaExceeded => -125,
        Error::Throttled => -127,
        Error::UnexpectedErrorCode(code) => *code,
        _ => return None,
    }))
}

/// Converts the error of a request that got no response.
pub(crate) fn unanswered(server: &impl Display, error: &Error) -> StoreError {
    let cause = server_text(&error.to_string(), []);
    StoreError::unknown(format!(
        "{server}: no response, so the request may have been executed: {cause}"
    ))
}

/// Converts the error of a request.
pub(crate) fn failed(server: &impl Display, error: &Error) -> StoreError {
    match code(error) {
        Some(code) => from_code(server, code, code.failure()),
        None => unanswered(server, error),
    }
}

/// Converts the error of opening a session. The caller's request was not sent.
pub(crate) fn not_connected(server: &impl Display, error: &Error) -> StoreError {
    match code(error) {
        Some(code) if kind(code) == ErrorKind::Authentication => {
            from_code(server, code, code.failure())
        }
        Some(code) => from_code(server, code, Failure::NotSent),
        None => StoreError::not_sent(format!("{server}: {}", server_text(&error.to_string(), []))),
    }
}

/// Converts the error of creating a new session's chroot. The caller's request was not sent.
pub(crate) fn no_chroot(server: &impl Display, chroot: &str, error: &Error) -> StoreError {
    let error = failed(&format_args!("{server}: cannot create the chroot {chroot}"), error);
    if error.failure() == Failure::Unknown { error.with_failure(Failure::NotSent) } else { error }
}

/// Returns the error for a session whose login is refused, and will be tried again.
pub(crate) fn not_resumed(server: &impl Display) -> StoreError {
    const AUTH_FAILED: ErrorCode = ErrorCode(-115);
    from_code(server, AUTH_FAILED, Failure::NotSent)
}

/// Converts the dialect's error.
pub(crate) fn from_dialect(server: &impl Display, error: DialectError) -> StoreError {
    if let DialectError::Answered(code) | DialectError::Halfway(code) = error {
        return from_code(server, code, error.failure());
    }
    StoreError::new(error.failure(), format!("{server}: {error}")).with_kind(ErrorKind::Other)
}

/// Adds the path of the request's node, below the chroot, to a permission error.
pub(crate) fn with_node(error: StoreError, path: Option<&str>) -> StoreError {
    let Some(path) = path else { return error };
    if error.kind() != ErrorKind::Permission {
        return error;
    }

    let text = format!("{error}; the request was for the node {path:?}");
    let named = StoreError::new(error.failure(), text).with_kind(error.kind());
    match error.code() {
        Some(code) => named.with_code(code),
        None => named,
    }
}

fn from_code(server: &impl Display, code: ErrorCode, failure: Failure) -> StoreError {
    StoreError::new(failure, format!("{server}: {code}")).with_kind(kind(code)).with_code(code.0)
}

const fn kind(code: ErrorCode) -> ErrorKind {
    match code.0 {
        // AuthFailed, SessionClosedRequireAuth
        -115 | -124 => ErrorKind::Authentication,
        // NoAuth, InvalidACL
        -102 | -114 => ErrorKind::Permission,
        // QuotaExceeded, Throttled
        -125 | -127 => ErrorKind::Overloaded,
        // ConnectionLoss, OperationTimeout, SessionExpired, SessionMoved, NotReadOnly
        -4 | -7 | -112 | -118 | -119 => ErrorKind::Unreachable,
        _ => ErrorKind::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttling_and_quotas_are_overload() {
        for (error, code, name) in
            [(Error::Throttled, "-127", "Throttled"), (Error::QuotaExceeded, "-125", "Quota")]
        {
            let error = failed(&"host", &error);
            assert_eq!((error.kind(), error.code()), (ErrorKind::Overloaded, Some(code)));
            assert!(error.to_string().contains(name), "{error}");
        }
    }
}
