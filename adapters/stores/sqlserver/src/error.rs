//! Converts the client library's errors.

use mssql_tds::error::{Error, SqlServerDiagnostics};
use tenure_dialects::{sql::ErrorCode, sqlserver};
use tenure_store::{ConnectError, ErrorKind, StoreError};
use tenure_support::{server_text, sql::ServerError};

use crate::address::Address;

/// Classifies a server's errors by the first one, and removes `password` from their text.
pub(crate) fn server_error(
    diagnostics: &SqlServerDiagnostics,
    password: Option<&str>,
) -> ServerError {
    let number = diagnostics.errors.first().map_or(0, |error| error.number);
    let texts: Vec<_> = diagnostics.errors.iter().map(|error| error.message.as_str()).collect();
    let text = server_text(&texts.join(" "), password);
    let reply = sqlserver::error(ErrorCode::number(number));
    ServerError { number, text, reply, kind: kind(number) }
}

/// Returns the kind of an error number. The dialect's list of errors explains the numbers.
const fn kind(number: u32) -> ErrorKind {
    match number {
        18_452 | 18_456 | 18_470 | 18_486..=18_488 => ErrorKind::Authentication,
        229 | 230 | 262 | 916 | 2760 | 40_615 | 40_914 | 47_073 => ErrorKind::Permission,
        207 | 208 => ErrorKind::NotInitialised,
        911 | 4060 => ErrorKind::InvalidAddress,
        978 | 979 | 3906 | 50_019 => ErrorKind::UnsafeSettings,
        701
        | 1101
        | 1105
        | 1204
        | 8645
        | 9002
        | 10_928
        | 10_929
        | 17_809
        | 40_501
        | 49_918..=49_920 => ErrorKind::Overloaded,
        596 | 922 | 927 | 942 | 976 | 983 | 3908 | 6005 | 40_197 | 40_613 => ErrorKind::Unreachable,
        _ => ErrorKind::Other,
    }
}

/// Converts an error that occurred before any request was sent.
#[expect(clippy::wildcard_enum_match_arm, reason = "the rest cannot be told apart usefully")]
pub(crate) fn connect_error(address: &Address, error: &Error) -> ConnectError {
    let password = Some(address.password());
    let failed = |kind, remedy: &str| {
        let cause = server_text(&error.to_string(), password);
        StoreError::not_sent(format!("{address}: {remedy}: {cause}")).with_kind(kind)
    };
    ConnectError::Unreachable(match error {
        Error::SqlServerError { diagnostics } => {
            server_error(diagnostics, password).of_connecting(address)
        }
        Error::TlsError(_)
        | Error::TlsHandshakeError { .. }
        | Error::CertificateNotFound { .. }
        | Error::InvalidCertificateFormat { .. }
        | Error::CertificateExpired
        | Error::CertificateMismatch
        | Error::CertificateFileIoError { .. }
        | Error::NoServerCertificate => failed(
            ErrorKind::Tls,
            "add the server's CA to this host's roots, or set serverCertificate or \
             hostNameInCertificate",
        ),
        // The client library has no variant for this.
        Error::ProtocolError(text) if text.contains("does not support encryption") => failed(
            ErrorKind::Tls,
            "the server does not offer TLS; enable it there, or use encrypt=false",
        ),
        _ => failed(ErrorKind::Unreachable, "check that SQL Server listens there"),
    })
}
