//! Turns the errors of the server, a pooler and the client library into [`StoreError`]s.

use std::{error::Error as _, fmt::Display, io};

use tenure_core::Failure;
use tenure_dialects::{
    postgres::{
        self,
        table_lock::{LOCKED, Table},
    },
    sql::{ErrorCode, ErrorReply},
};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::{server_text, tls::handshake_failure_with_verify_ca};
use tokio_postgres::{
    Error,
    error::{DbError, Severity, SqlState},
};

use crate::address::Address;

const PERMANENT: Failure = Failure::Refused { permanent: true, retry_after: None };
const TEMPORARY: Failure = Failure::Refused { permanent: false, retry_after: None };

const CHECK_HOST: &str = "check the host and port, and that PostgreSQL runs there";

const WRONG_PASSWORD: &str = "this user and password are not accepted: check the password in the \
    URL (write % as %25), password_file, PGPASSWORD or ~/.pgpass (mode 0600)";

const NO_OPTIONS: &str = "the pooler refuses the URL option `options`, which also selects a schema: \
    use ALTER ROLE ... SET instead";

/// What an error message names as its source.
pub(crate) trait Origin: Display + Sync {
    /// Returns the passwords that the message must not contain.
    fn secrets(&self) -> Vec<&str> {
        Vec::new()
    }
}

impl Origin for &str {}

impl Origin for Address {
    fn secrets(&self) -> Vec<&str> {
        self.hosts().filter_map(|(_, host)| str::from_utf8(host.get_password()?).ok()).collect()
    }
}

/// An error that its SQLSTATE does not explain. PgBouncer uses 08P01 for all of its own.
struct Known {
    /// The SQLSTATE.
    state: &'static str,
    /// A part of the server's message. An empty text matches any message.
    text: &'static str,
    failure: Failure,
    kind: ErrorKind,
    remedy: &'static str,
}

const fn known(
    (state, text): (&'static str, &'static str),
    failure: Failure,
    kind: ErrorKind,
    remedy: &'static str,
) -> Known {
    Known { state, text, failure, kind, remedy }
}

/// Errors while connecting. The first entry that matches applies.
#[rustfmt::skip]
const AT_LOGIN: &[Known] = {
    use ErrorKind::{Authentication, InvalidAddress, Overloaded, Permission, Tls, Unreachable};
    &[
        known(("28P01", ""), PERMANENT, Authentication, WRONG_PASSWORD),
        known(("28000", "client certificate"), PERMANENT, Authentication, "the server requires a client certificate: give it with sslcert and sslkey"),
        known(("28000", "pg_hba.conf"), PERMANENT, Authentication, "allow this host, user and database in the server's pg_hba.conf, or add sslmode=require if it allows only TLS"),
        known(("42501", "for database"), PERMANENT, Permission, "grant this user CONNECT on the database"),
        known(("55000", "accepting connections"), TEMPORARY, Unreachable, "check the database's name, and its ALLOW_CONNECTIONS setting"),
        known(("08P01", "authentication failed"), PERMANENT, Authentication, WRONG_PASSWORD),
        known(("08P01", "no such user"), PERMANENT, Authentication, "the pooler does not know this user: check the name and the pooler's auth_file"),
        known(("08P01", "login rejected"), PERMANENT, Authentication, "allow this login in the pooler's auth_hba_file"),
        known(("08P01", "no such database"), PERMANENT, InvalidAddress, "correct the database's name, or add it to the pooler's configuration"),
        known(("08P01", "database \""), PERMANENT, InvalidAddress, "the pooler cannot use this database: check its name, and that it exists"),
        known(("08P01", "unsupported startup parameter"), PERMANENT, InvalidAddress, NO_OPTIONS),
        // RDS Proxy.
        known(("0A000", "command-line options"), PERMANENT, InvalidAddress, NO_OPTIONS),
        known(("08P01", "SSL required"), PERMANENT, Tls, "the pooler requires TLS: add sslmode=require or verify-full"),
        known(("08P01", "no more connections allowed"), TEMPORARY, Overloaded, "close idle connections, or raise the pooler's limit"),
    ]
};

/// Returns the error for a connection that could not be opened or prepared. The caller's request has
/// not been sent.
pub(crate) fn not_connected(address: &Address, error: &Error) -> StoreError {
    let Some(reply) = error.as_db_error() else { return no_connection(address, error) };
    let matches =
        |known: &&Known| reply.code().code() == known.state && reply.message().contains(known.text);
    if let Some(known) = AT_LOGIN.iter().find(matches) {
        return quote(address, reply, known.failure, known.kind, known.remedy);
    }
    // An ordinary statement's error is never fatal. So a fatal syntax error (42), invalid value
    // (22) or unchangeable parameter (55P02) comes from the settings that were sent at login.
    if reply.parsed_severity() == Some(Severity::Fatal)
        && ["42", "22", "55P02"].iter().any(|class| reply.code().code().starts_with(class))
    {
        let remedy = "the server refused the URL option `options`: write it as \
                      options=-c%20name%3Dvalue (+ is not a space)";
        return quote(address, reply, PERMANENT, ErrorKind::InvalidAddress, remedy);
    }
    let failure = failure_of(reply);
    rejected(address, reply, if failure == Failure::Unknown { Failure::NotSent } else { failure })
}

/// Returns the error for a statement that has been sent.
pub(crate) fn statement_failed(at: &impl Origin, error: &Error) -> StoreError {
    match error.as_db_error() {
        Some(reply) => rejected(at, reply, failure_of(reply)),
        None => StoreError::unknown(format!(
            "{at}: no reply, so the request may have been executed: {}",
            library_text(at, error)
        )),
    }
}

/// Returns the error for the server's `reply`, with the remedy that belongs to its SQLSTATE.
pub(crate) fn rejected(at: &impl Origin, reply: &DbError, failure: Failure) -> StoreError {
    let state = reply.code().code();
    if reply.message() == "query_wait_timeout" {
        let remedy = "the pooler has no free server connection: raise its pool size";
        return quote(at, reply, failure, ErrorKind::Overloaded, remedy);
    }
    let rule = postgres::error(code_of(reply));
    let kind = kind_of(state);
    let advice = rule.to_string();
    let remedy = match advice.strip_suffix(&format!(" ({})", rule.code())) {
        Some(remedy) => remedy,
        None if kind == ErrorKind::Unreachable => {
            "check that the server is running, and see its log"
        }
        None => "see the server's log",
    };
    quote(at, reply, failure, kind, remedy)
}

/// Returns an error with the server's own text and code.
pub(crate) fn quote(
    at: &impl Origin,
    reply: &DbError,
    failure: Failure,
    kind: ErrorKind,
    remedy: &str,
) -> StoreError {
    let text = server_text(reply.message(), at.secrets());
    let state = reply.code().code();
    let state = server_text(state, []);
    StoreError::new(failure, format!("{at}: {text} (SQLSTATE {state}); {remedy}"))
        .with_kind(kind)
        .with_code(state)
}

/// Returns the error for a request that was in flight when a commit stopped waiting for the standby.
pub(crate) fn unreplicated(address: &Address, error: ErrorReply) -> StoreError {
    StoreError::new(error.failure(), format!("{address}: {error}"))
        .with_kind(ErrorKind::Unreachable)
        .with_code(error.code())
}

/// Returns the error for a search path that leads to no lease table.
pub(crate) fn not_initialised(address: &Address) -> StoreError {
    let state = SqlState::UNDEFINED_TABLE;
    let remedy = postgres::error(ErrorCode::state(state.code().as_bytes()));
    StoreError::refused(format!("{address}: {remedy}"))
        .with_kind(ErrorKind::NotInitialised)
        .with_code(state.code())
}

/// Returns the error for a request that was not sent, because `table` is locked.
pub(crate) fn table_locked(address: &Address, table: Table) -> StoreError {
    StoreError::refused_for_now(format!("{address}: {}", table.locked()))
        .with_kind(kind_of(LOCKED))
        .with_code(LOCKED)
}

pub(crate) fn code_of(reply: &DbError) -> ErrorCode {
    ErrorCode::state(reply.code().code().as_bytes())
}

/// Returns the error for a socket that could not be opened.
pub(crate) fn unreachable(address: &Address, error: &io::Error) -> StoreError {
    let text = server_text(&error.to_string(), address.secrets());
    StoreError::not_sent(format!("{address}: error connecting to server: {text}; {CHECK_HOST}"))
        .with_kind(ErrorKind::Unreachable)
}

/// Returns the error for a host that `target_session_attrs` rules out.
pub(crate) fn wrong_kind_of_host(address: &Address, read_only: bool) -> StoreError {
    let text = if read_only { "does not allow writes" } else { "is not read only" };
    StoreError::not_sent(format!(
        "{address}: error connecting to server: database {text}; list the primary in the URL, or \
         wait for the failover"
    ))
    .with_kind(ErrorKind::Unreachable)
}

fn failure_of(reply: &DbError) -> Failure {
    postgres::error(code_of(reply)).failure()
}

fn kind_of(state: &str) -> ErrorKind {
    match (state.get(..2), state) {
        (Some("28"), _) => ErrorKind::Authentication,
        (Some("53"), _) => ErrorKind::Overloaded,
        (Some("08"), _) | (_, "25006" | "57P01" | "57P02" | "57P03" | "57P05") => {
            ErrorKind::Unreachable
        }
        (_, "3D000" | "3F000") => ErrorKind::InvalidAddress,
        (_, "42501") => ErrorKind::Permission,
        (_, "42P01" | "42703" | "42883") => ErrorKind::NotInitialised,
        (_, "26000") => ErrorKind::UnsafeSettings,
        _ => ErrorKind::Other,
    }
}

/// Explains a failure to connect that came with no message from the server. The library's errors
/// can be told apart only by their text.
fn no_connection(address: &Address, error: &Error) -> StoreError {
    use ErrorKind::{Authentication, Tls, Unreachable};
    const CA_OPTION: &str = "sslrootcert=FILE, PGSSLROOTCERT or ~/.postgresql/root.crt";

    if let Some(error) = handshake_failure_with_verify_ca(address, error, CA_OPTION) {
        return error;
    }
    let text = library_text(address, error);
    let (failure, kind, remedy) = if text.contains("password missing") {
        let remedy = "the server requires a password: give it in the URL, password_file, \
                      PGPASSWORD or ~/.pgpass (mode 0600)";
        (PERMANENT, Authentication, remedy)
    } else if text.starts_with("authentication error") {
        let remedy = "use password, MD5, SCRAM or certificate authentication; \
                      channel_binding=require needs SCRAM over TLS";
        (Failure::NotSent, Authentication, remedy)
    } else if text.contains("TLS") {
        (Failure::NotSent, Tls, "check the server's ssl setting, and sslmode or PGSSLMODE")
    } else {
        (Failure::NotSent, Unreachable, CHECK_HOST)
    };
    StoreError::new(failure, format!("{address}: {text}; {remedy}")).with_kind(kind)
}

/// Returns the client library's text, and that of the operating system below it.
fn library_text(at: &impl Origin, error: &Error) -> String {
    match error.source() {
        Some(cause) => format!("{error}: {}", server_text(&cause.to_string(), at.secrets())),
        None => error.to_string(),
    }
}
