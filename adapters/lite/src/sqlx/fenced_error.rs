use alloc::string::String;
use core::{error, fmt};

use tenure_core::StaleToken;
use tenure_dialects::fenced as dialect;
use tenure_store::FenceError;
use tenure_support::fenced::{Failure, Outcome};

use crate::error::Error;

/// The error of a [fenced transaction](crate::Guard::fenced).
#[derive(Debug)]
#[non_exhaustive]
pub enum FencedError {
    /// The lease or its call has ended, so the block did not run.
    Lost,
    /// The fence has seen a higher token, so the block did not run.
    Stale(StaleToken),
    /// Another transaction kept the fence locked, so the block did not run. The text says which.
    Timeout(String),
    /// The database has no table for fences: run `tenure store init` on it.
    NotInitialised,
    /// The role may not use the fence, so the block did not run. The message names the `GRANT`.
    Permission(sqlx::Error),
    /// The transaction cannot be fenced, so the block did not run. The text says why.
    Refused(String),
    /// The block returned `Ok`, but its transaction had failed or ended. The text says which.
    NotCommitted(String),
    /// A statement or the commit failed, and nothing was committed.
    Database(sqlx::Error),
    /// The server or the connection failed during the commit, which may have taken effect.
    CommitUnknown(sqlx::Error),
    /// The lock of a client's own `fenced` was not acquired, so the block did not run.
    Acquire(Error),
}

impl FencedError {
    pub(super) fn new(failure: Failure<sqlx::Error>) -> Self {
        match (failure.outcome, failure.cause) {
            (Outcome::Lost, _) => Self::Lost,
            (Outcome::Stale(stale), _) => Self::Stale(stale),
            (Outcome::Timeout, _) => Self::Timeout(failure.message),
            (Outcome::NotInitialised, _) => Self::NotInitialised,
            (Outcome::NotCommitted, _) => Self::NotCommitted(failure.message),
            (Outcome::Permission, Some(error)) => Self::Permission(error),
            (Outcome::ClientFailed, Some(error)) => Self::Database(error),
            (Outcome::CommitUnknown, Some(error)) => Self::CommitUnknown(error),
            _ => Self::Refused(failure.message),
        }
    }
}

impl From<sqlx::Error> for FencedError {
    fn from(error: sqlx::Error) -> Self {
        Self::Database(error)
    }
}

impl fmt::Display for FencedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost => f.write_str("the lease has ended, so the block did not run"),
            Self::Stale(stale) => FenceError::Stale(*stale).fmt(f),
            Self::NotInitialised => dialect::Error::NotInitialised.fmt(f),
            Self::Permission(_) => dialect::Error::Permission.fmt(f),
            Self::Timeout(text) | Self::Refused(text) | Self::NotCommitted(text) => {
                f.write_str(text)
            }
            Self::Database(_) => dialect::Error::Client.fmt(f),
            Self::CommitUnknown(_) => f.write_str(dialect::COMMIT_UNKNOWN),
            Self::Acquire(error) => error.fmt(f),
        }
    }
}

impl error::Error for FencedError {
    fn source(&self) -> Option<&(dyn error::Error + 'static)> {
        if let Self::Permission(error) | Self::Database(error) | Self::CommitUnknown(error) = self {
            Some(error)
        } else {
            None
        }
    }
}
