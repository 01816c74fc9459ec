use std::{fmt::Display, io};

use rusqlite::{ErrorCode, ffi};
use tenure_store::{ErrorKind, StoreError};
use tenure_support::server_text;

/// Why a request has failed.
#[cfg_attr(not(unix), expect(dead_code, reason = "only Unix has threads for SQLite"))]
pub(crate) enum RequestError {
    Sqlite(rusqlite::Error),
    NoThread(io::Error),
    /// The request could cancel the application's locks. The text says what shows that.
    Shared(&'static str),
}

impl RequestError {
    #[cfg(unix)]
    pub(crate) fn not_a_database() -> Self {
        Self::like_sqlite(ffi::SQLITE_NOTADB, "file is not a database".into())
    }

    /// Converts the error of a request on `database`.
    pub(crate) fn on(&self, database: &dyn Display) -> StoreError {
        match self {
            Self::Sqlite(error) => store_error(database, error),
            Self::NoThread(error) => {
                StoreError::not_sent(format!("{database}: cannot start SQLite's thread: {error}"))
                    .with_kind(ErrorKind::Other)
            }
            Self::Shared(evidence) => StoreError::refused(format!(
                "{database} {evidence}, and on this system Tenure's copy of SQLite could corrupt it \
                 by cancelling the program's file locks: keep the locks in a file of their own, and \
                 create the table for fenced transactions with the command `tenure store init`"
            ))
            .with_kind(ErrorKind::UnsafeSettings),
        }
    }

    fn like_sqlite(code: i32, text: String) -> Self {
        Self::Sqlite(rusqlite::Error::SqliteFailure(ffi::Error::new(code), Some(text)))
    }
}

impl From<rusqlite::Error> for RequestError {
    fn from(error: rusqlite::Error) -> Self {
        Self::Sqlite(error)
    }
}

/// For an error from before SQLite has used the file.
impl From<io::Error> for RequestError {
    fn from(error: io::Error) -> Self {
        Self::like_sqlite(ffi::SQLITE_CANTOPEN, format!("unable to open database file: {error}"))
    }
}

/// Converts an error of SQLite on `database`.
pub(crate) fn store_error(database: &dyn Display, error: &rusqlite::Error) -> StoreError {
    let text = |advice| format!("{database}: {}{advice}", server_text(&error.to_string(), []));
    let converted = match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => StoreError::refused_for_now(
            text("; another connection has a long transaction: shorten it, or keep the locks in a file of their own"),
        )
        .with_kind(ErrorKind::Overloaded),
        Some(ErrorCode::ReadOnly | ErrorCode::PermissionDenied) => {
            StoreError::refused(text("; this user must be able to write the file and its folder"))
                .with_kind(ErrorKind::Permission)
        }
        // This may be temporary, as when the process is out of file descriptors.
        Some(ErrorCode::CannotOpen) => {
            StoreError::not_sent(text("; check that the file exists and this user may write it"))
        }
        Some(ErrorCode::NotADatabase) => StoreError::refused(text("; name an SQLite database, or a new file"))
            .with_kind(ErrorKind::InvalidAddress),
        Some(ErrorCode::DatabaseCorrupt) => StoreError::refused(text("")),
        _ if error.to_string().starts_with("no such table") => {
            StoreError::refused(text("; create it with `tenure store init`"))
                .with_kind(ErrorKind::NotInitialised)
        }
        // An I/O error may come after the commit has reached the disk.
        _ => StoreError::unknown(text("")).with_kind(ErrorKind::Other),
    };
    match error.sqlite_extended_error_code() {
        Some(code) => converted.with_code(code),
        None => converted,
    }
}
