//! Converts etcd's error statuses and the errors of the gRPC transport.

use std::{error::Error, fmt::Display, iter};

use tenure_core::Failure;
use tenure_dialects::etcd::{DialectError, Status};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{server_text, tls};
use tonic::Code;

/// Why a gRPC call returned no message.
pub(crate) enum CallError {
    /// etcd responded with an error status.
    Server(ServerError),
    /// The call was not sent, or no response arrived.
    Transport(StoreError),
}

/// An error status from etcd.
#[derive(Clone, Debug)]
pub(crate) struct ServerError {
    pub(crate) code: u32,
    /// The message as it was received, for the dialect to classify.
    pub(crate) message: String,
    /// The message without secrets.
    quoted: String,
    /// The keys of a request that was denied, which etcd does not name.
    pub(crate) denied_keys: Vec<String>,
}

impl ServerError {
    pub(crate) fn new<'a>(
        status: &tonic::Status,
        secrets: impl IntoIterator<Item = &'a str>,
    ) -> Self {
        let message = status.message();
        Self {
            code: i32::from(status.code()).unsigned_abs(),
            message: message.to_owned(),
            quoted: server_text(message, secrets),
            denied_keys: Vec::new(),
        }
    }

    pub(crate) fn status(&self) -> Status {
        Status::read(self.code, &self.message)
    }

    /// Returns whether the call was cancelled. The code for that varies between etcd's releases.
    pub(crate) fn is_cancelled(&self) -> bool {
        self.message.contains("context canceled")
    }

    pub(crate) fn is_auth_disabled(&self) -> bool {
        self.message.contains("authentication is not enabled")
    }

    pub(crate) fn to_store_error(&self, server: &dyn Display) -> StoreError {
        self.explained(server, self.status().failure(), &self.status())
    }

    fn explained(&self, server: &dyn Display, failure: Failure, why: &dyn Display) -> StoreError {
        let code = Code::from_i32(self.code.cast_signed());
        let mut text = format!("{server}: {why} ({code:?}: {})", self.quoted);
        if !self.denied_keys.is_empty() {
            text = format!("{text}; the request was for {}", self.denied_keys.join(" and "));
        }
        StoreError::new(failure, text)
            .with_kind(self.kind(code))
            .with_code(format_args!("{code:?}"))
    }

    fn kind(&self, code: Code) -> ErrorKind {
        let mentions = |text| self.message.contains(text);
        if code == Code::Unauthenticated
            || self.status().wants_log_in()
            || self.is_auth_disabled()
            || mentions("authentication failed")
            || mentions("user name is empty")
        {
            ErrorKind::Authentication
        } else if code == Code::PermissionDenied {
            ErrorKind::Permission
        } else if mentions("request is too large") {
            ErrorKind::InvalidArgument
        } else if code == Code::ResourceExhausted && !mentions("larger than max") {
            ErrorKind::Overloaded
        } else if self.status().wants_another_member()
            || matches!(code, Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled)
        {
            ErrorKind::Unreachable
        } else {
            ErrorKind::Other
        }
    }
}

/// Converts the dialect's error, and quotes the one of `errors` that caused it, if any.
pub(crate) fn from_dialect<'a>(
    server: &dyn Display,
    dialect_error: DialectError,
    errors: impl IntoIterator<Item = &'a ServerError>,
) -> StoreError {
    if let DialectError::Answered(status) | DialectError::Halfway(status) = dialect_error
        && let Some(error) = errors.into_iter().find(|error| error.status() == status)
    {
        return error.explained(server, dialect_error.failure(), &dialect_error);
    }
    StoreError::new(dialect_error.failure(), format!("{server}: {dialect_error}"))
        .with_kind(ErrorKind::Other)
}

/// Converts an error of the transport. `failure` says whether the request may have been written.
pub(crate) fn from_transport(
    server: &dyn Display,
    failure: Failure,
    error: &(dyn Error + 'static),
) -> StoreError {
    let tls_error = |text| StoreError::new(failure, text).with_kind(ErrorKind::Tls);
    if let Some(error) = tls::find_error(error) {
        return tls_error(format!("{server}: {}", tls::explain(error, "cacert=FILE")));
    }

    let cause = server_text(&sources(error).last().unwrap_or(error).to_string(), []);
    // With TLS 1.3 a client certificate is rejected after the handshake, and the HTTP/2 layer keeps
    // only the error's text.
    if cause.contains("received fatal alert") {
        return tls_error(format!(
            "{server}: {cause} (name a client certificate that etcd trusts with cert=FILE&key=FILE)"
        ));
    }

    let text = if failure == Failure::NotSent {
        format!("{server}: cannot connect: {cause}")
    } else {
        format!("{server}: no response, so the request may have been executed: {cause}")
    };
    StoreError::new(failure, text)
}

/// Adds the likely causes to the error of a first request that got no response.
pub(crate) fn with_port_hint(error: StoreError) -> StoreError {
    if error.kind() != ErrorKind::Unreachable {
        return error;
    }
    let hint = "check that this is etcd's client port, and whether it needs TLS (etcds://)";
    StoreError::new(error.failure(), format!("{error}; {hint}"))
}

pub(crate) fn sources<'e>(
    error: &'e (dyn Error + 'static),
) -> impl Iterator<Item = &'e (dyn Error + 'static)> {
    iter::successors(Some(error), |&error| error.source())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_keeps_its_code_and_text_but_no_secret() {
        for (code, message, kind) in [
            (Code::ResourceExhausted, "etcdserver: too many requests", ErrorKind::Overloaded),
            (Code::Unavailable, "etcdserver: no leader", ErrorKind::Unreachable),
            (Code::FailedPrecondition, "rpc not supported for learner", ErrorKind::Unreachable),
            (Code::InvalidArgument, "etcdserver: request is too large", ErrorKind::InvalidArgument),
            (Code::Internal, "something new", ErrorKind::Other),
        ] {
            let status = tonic::Status::new(code, format!("{message} hunter2"));
            let error = ServerError::new(&status, ["hunter2"]).to_store_error(&"host");
            assert_eq!((error.kind(), error.code()), (kind, Some(&*format!("{code:?}"))));
            assert!(error.to_string().ends_with(&format!("({code:?}: {message} ***)")), "{error}");
        }
    }
}
