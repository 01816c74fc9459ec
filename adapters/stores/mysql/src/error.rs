//! Converts the client library's errors.

use mysql_async::{DriverError, Error, IoError};
use tenure_dialects::{mysql, sql::ErrorCode};
use tenure_store::{ConnectError, ErrorKind, StoreError};
use tenure_support::{server_text, sql::ServerError, tls};

use crate::address::Address;

/// Classifies a server's error, and removes `password` from its text.
pub(crate) fn server_error(
    error: &mysql_async::ServerError,
    password: Option<&str>,
) -> ServerError {
    let number = error.code.into();
    let text = server_text(&error.message, password);
    let reply = mysql::error(ErrorCode::number(number));
    ServerError { number, text, reply, kind: kind(number) }
}

/// Returns the kind of an error number. The dialect's list of errors explains the numbers.
const fn kind(number: u32) -> ErrorKind {
    match number {
        1045 | 1129 | 1130 | 1251 | 1524 | 1698 | 1820 | 1862 | 3118 | 3955 | 4150 | 4151 => {
            ErrorKind::Authentication
        }
        1044 | 1142 | 1143 | 1227 => ErrorKind::Permission,
        1054 | 1146 => ErrorKind::NotInitialised,
        1046 | 1049 | 1102 => ErrorKind::InvalidAddress,
        3159 => ErrorKind::Tls,
        1048 | 1290 | 1665 | 1792 | 1836 => ErrorKind::UnsafeSettings,
        1021 | 1037 | 1038 | 1040 | 1041 | 1114 | 1135 | 1203 | 1206 | 1226 | 1461 => {
            ErrorKind::Overloaded
        }
        1047 | 1053 | 1927 | 4031 => ErrorKind::Unreachable,
        _ => ErrorKind::Other,
    }
}

/// Converts an error that occurred before any request was sent.
pub(crate) fn connect_error(address: &Address, error: &Error) -> ConnectError {
    let failed = |kind, text: &str| {
        let cause = describe(error, address.password());
        StoreError::not_sent(format!("{address}: {text}: {cause}")).with_kind(kind)
    };
    ConnectError::Unreachable(match error {
        Error::Server(error) => {
            let mut error = server_error(error, address.password());
            if error.kind == ErrorKind::Authentication {
                error.text += &address.login_hint();
            }
            error.of_connecting(address)
        }
        Error::Driver(DriverError::NoClientSslFlagFromServer) => failed(
            ErrorKind::Tls,
            "the server does not offer TLS; enable it there, or use ssl-mode=disabled",
        ),
        Error::Driver(DriverError::CleartextPluginDisabled) => failed(
            ErrorKind::Authentication,
            "the server asks for the password itself, as for a token or PAM; to send it, add \
             enable-cleartext-plugin=true and ssl-mode=verify-identity",
        ),
        Error::Driver(
            DriverError::UnknownAuthPlugin { .. } | DriverError::MysqlOldPasswordDisabled,
        ) => failed(
            ErrorKind::Authentication,
            "the user does not exist (MySQL then asks for a random authentication plugin), or its \
             plugin is not supported; check the user's name, and use caching_sha2_password or \
             mysql_native_password",
        ),
        Error::Io(_) | Error::Driver(_) | Error::Other(_) | Error::Url(_) => {
            tls::handshake_failure_with_verify_ca(address, error, "ssl-ca=FILE").unwrap_or_else(
                || {
                    if matches!(
                        error,
                        Error::Io(IoError::Tls(_)) | Error::Driver(DriverError::NoKeyFound)
                    ) {
                        failed(ErrorKind::Tls, "check the files of ssl-ca, ssl-cert and ssl-key")
                    } else {
                        failed(ErrorKind::Unreachable, "check that a MySQL server listens there")
                    }
                },
            )
        }
    })
}

/// Describes an error without the client library's repeated prefixes.
pub(crate) fn describe(error: &Error, password: Option<&str>) -> String {
    let text = match error {
        Error::Io(IoError::Io(error)) => error.to_string(),
        Error::Io(IoError::Tls(error)) => error.to_string(),
        Error::Driver(error) => error.to_string(),
        Error::Other(_) | Error::Server(_) | Error::Url(_) => error.to_string(),
    };
    server_text(&text, password)
}
