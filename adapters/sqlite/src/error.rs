use std::fmt::Display;

use rusqlite::ErrorCode;
use tenure_store::{ErrorKind, StoreError};
use tenure_support::server_text;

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
