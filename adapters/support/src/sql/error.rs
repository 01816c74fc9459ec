use std::fmt;

use tenure_core::Failure;
use tenure_dialects::sql::{DialectError, ErrorReply};
use tenure_store::{ErrorKind, StoreError};

/// An error that a server with numbered errors returned.
#[derive(Clone, Debug)]
#[expect(clippy::exhaustive_structs, reason = "adapters build it")]
pub struct ServerError {
    /// The server's error number.
    pub number: u32,
    /// The server's text, from [`server_text`](crate::server_text).
    pub text: String,
    /// The dialect's classification and advice.
    pub reply: ErrorReply,
    /// The cause, for programs.
    pub kind: ErrorKind,
}

impl ServerError {
    /// Converts the error of a statement. `server` starts the message.
    #[must_use]
    pub fn of_statement(&self, server: &(impl fmt::Display + ?Sized)) -> StoreError {
        self.with_failure(server, self.reply.failure())
    }

    /// Converts an error that occurred while connecting, when no request had been sent.
    #[must_use]
    pub fn of_connecting(&self, server: &(impl fmt::Display + ?Sized)) -> StoreError {
        let failure = self.reply.failure();
        let failure = if failure == Failure::Unknown { Failure::NotSent } else { failure };
        self.with_failure(server, failure)
    }

    fn with_failure(&self, server: &(impl fmt::Display + ?Sized), failure: Failure) -> StoreError {
        let Self { number, text, reply, kind } = self;
        let message = if reply.code().is_empty() {
            format!("{server}: the server returned error {number}: {text}")
        } else {
            format!("{server}: {reply}. The server said: {text}")
        };
        StoreError::new(failure, message).with_kind(*kind).with_code(number)
    }
}

/// Converts the failure of an operation, in which `last` was the server's last error.
pub(super) fn of_operation(
    server: &(impl fmt::Display + ?Sized),
    dialect_error: DialectError,
    last: Option<ServerError>,
) -> StoreError {
    let kind = match (dialect_error, last) {
        (DialectError::Answered(_) | DialectError::Halfway(_), Some(error)) => {
            return error.with_failure(server, dialect_error.failure());
        }
        // The statement itself refused, because of a proxy or a second token counter.
        (DialectError::Answered(reply), None) if reply.code().is_empty() => {
            ErrorKind::UnsafeSettings
        }
        (DialectError::NameTooLong, _) => ErrorKind::InvalidArgument,
        _ => ErrorKind::Other,
    };
    StoreError::new(dialect_error.failure(), format!("{server}: {dialect_error}")).with_kind(kind)
}

/// Converts a failure that has no error from the server, such as a malformed row.
#[must_use]
pub fn from_dialect_error(
    server: &(impl fmt::Display + ?Sized),
    dialect_error: DialectError,
) -> StoreError {
    of_operation(server, dialect_error, None)
}

/// Returns the error for a connection that ended after a statement had been sent.
#[must_use]
pub fn connection_lost(
    server: &(impl fmt::Display + ?Sized),
    cause: &(impl fmt::Display + ?Sized),
) -> StoreError {
    StoreError::unknown(format!("{server}: no answer, so the request may have run: {cause}"))
}

/// Returns the error for a lock state that a later version of a dialect added. Such a state must
/// not be reported as free.
#[must_use]
pub fn unknown_state() -> StoreError {
    StoreError::unknown("the lock is in a state that this version of Tenure does not know")
        .with_kind(ErrorKind::Other)
}
