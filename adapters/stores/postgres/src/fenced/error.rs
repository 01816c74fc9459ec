//! The error of a fenced transaction. Its *block* is the caller's closure that runs inside it.

use std::{error::Error, fmt};

use tenure_core::{LossReason, StaleToken};
use tenure_dialects::fenced as dialect;
use tenure_store::{ErrorKind, FenceError};
use tenure_support::fenced::{Failure, Outcome};

/// The error of a [`Fenced`](super::Fenced) transaction.
#[derive(Debug)]
#[non_exhaustive]
pub enum FencedError {
    /// The lease was lost, so the block did not run.
    Lost(LossReason),
    /// The fence has seen a higher token, so the block did not run.
    Stale(StaleToken),
    /// Another transaction kept the fence locked, so the block did not run. The text says which.
    Timeout(String),
    /// The database has no table for fences: run `tenure store init` on it.
    NotInitialised,
    /// The role may not use the fence, so the block did not run. The message names the `GRANT`.
    Permission(tokio_postgres::Error),
    /// The call cannot fence this lease on this client, so the block did not run. The text says why.
    Refused(String),
    /// The block returned `Ok`, but its transaction had failed or ended. The text says which.
    NotCommitted(String),
    /// A statement or the commit failed, and nothing was committed.
    Database(tokio_postgres::Error),
    /// The server or the connection failed during the commit, which may have taken effect.
    CommitUnknown(tokio_postgres::Error),
    /// The lock of a lock's own `fenced` was not acquired, so the block did not run.
    Acquire {
        /// The cause, such as [`ErrorKind::Busy`].
        kind: ErrorKind,
        /// The `tenure::AcquireError`.
        error: Box<dyn Error + Send + Sync>,
    },
    /// The lock's `at_most` ended the block of a lock's own `fenced`, and nothing was committed.
    TimeLimit,
}

impl FencedError {
    /// Returns the cause of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Acquire { kind, .. } => *kind,
            Self::Lost(_) | Self::TimeLimit => ErrorKind::LeaseLost,
            Self::Stale(_) => ErrorKind::StaleToken,
            Self::NotInitialised => ErrorKind::NotInitialised,
            Self::Permission(_) => ErrorKind::Permission,
            Self::Refused(_) => ErrorKind::InvalidArgument,
            Self::Timeout(_)
            | Self::NotCommitted(_)
            | Self::Database(_)
            | Self::CommitUnknown(_) => ErrorKind::Other,
        }
    }

    /// Converts the end of a call. `loss` is why its lease has ended, if it has.
    pub(super) fn new(failure: Failure<tokio_postgres::Error>, loss: Option<LossReason>) -> Self {
        match (failure.outcome, failure.cause) {
            (Outcome::Lost, _) => Self::Lost(loss.unwrap_or(LossReason::Expired)),
            (Outcome::TimeLimit, _) => Self::TimeLimit,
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

impl From<tokio_postgres::Error> for FencedError {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::Database(error)
    }
}

impl fmt::Display for FencedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost(reason) => {
                write!(f, "the lease was lost ({reason:?}), so the block did not run")
            }
            Self::Stale(stale) => FenceError::Stale(*stale).fmt(f),
            Self::NotInitialised => dialect::Error::NotInitialised.fmt(f),
            Self::Permission(_) => dialect::Error::Permission.fmt(f),
            Self::Timeout(text) | Self::Refused(text) | Self::NotCommitted(text) => {
                f.write_str(text)
            }
            Self::Database(_) => dialect::Error::Client.fmt(f),
            Self::CommitUnknown(_) => f.write_str(dialect::COMMIT_UNKNOWN),
            Self::Acquire { error, .. } => error.fmt(f),
            Self::TimeLimit => f.write_str(
                "the lease was lost: it reached its time limit (at_most), so the block was dropped \
                 and the fenced transaction did not commit",
            ),
        }
    }
}

impl Error for FencedError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Permission(error) | Self::Database(error) | Self::CommitUnknown(error) => {
                Some(error)
            }
            Self::Acquire { error, .. } => error.source(),
            Self::Lost(_)
            | Self::Stale(_)
            | Self::Timeout(_)
            | Self::NotInitialised
            | Self::Refused(_)
            | Self::NotCommitted(_)
            | Self::TimeLimit => None,
        }
    }
}
