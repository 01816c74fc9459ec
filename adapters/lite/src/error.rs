use alloc::string::{String, ToString as _};
use core::{error, fmt};

use tenure_core::{DenyReason, Failure, LossReason};
#[cfg(feature = "sqlx")]
use tenure_support::fenced::CommitCount;

/// Why a call did not return its work's value. Only with [`Lost`](Self::Lost) may the work have
/// run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// Another caller held the lock, or was ahead in the queue, for as long as this one waited.
    Busy,
    /// The lock was not acquired for another reason, such as a store that refused, or did not
    /// answer a limited wait.
    #[non_exhaustive]
    Denied {
        /// The reason.
        reason: DenyReason,
        /// The last failure of a request.
        cause: Option<String>,
    },
    /// The lease ended before the work did, so another holder may have overlapped with it.
    #[non_exhaustive]
    Lost {
        /// The reason.
        reason: LossReason,
        /// A late poll of the call, the last failure of a request, or both.
        cause: Option<String>,
        /// How many of the lease's fenced transactions had committed. They stay committed.
        committed: u32,
        /// Whether another one may have committed, or was still open in another task.
        commit_unknown: bool,
        /// Whether the guard's `fenced` was called at all.
        #[doc(hidden)]
        has_fenced: bool,
    },
    /// The name, the address, the configuration or the host's entropy is invalid.
    Invalid(String),
}

impl Error {
    pub(crate) fn invalid(why: impl fmt::Display) -> Self {
        Self::Invalid(why.to_string())
    }

    pub(crate) const fn lost(reason: LossReason, cause: Option<String>) -> Self {
        Self::Lost { reason, cause, committed: 0, commit_unknown: false, has_fenced: false }
    }

    /// Adds what the lease's fenced transactions have committed to the error of a loss.
    #[cfg(feature = "sqlx")]
    pub(crate) fn with_commits(mut self, count: CommitCount) -> Self {
        if let Self::Lost { committed, commit_unknown, has_fenced, .. } = &mut self {
            *committed = count.committed;
            *commit_unknown = count.is_unknown;
            *has_fenced = count.has_calls;
        }
        self
    }
}

impl fmt::Display for Error {
    #[expect(clippy::wildcard_enum_match_arm, reason = "these stores give no other reasons")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (what, why, cause) = match self {
            Self::Busy => return f.write_str("another client holds the lock"),
            Self::Invalid(why) => return f.write_str(why),
            Self::Denied { reason, cause } => {
                let why = match reason {
                    DenyReason::Failed(Failure::Refused { .. }) => "the request was refused",
                    DenyReason::TooLate => "the grant came too late to be used",
                    DenyReason::ClockWentBack => "the clock went backwards",
                    DenyReason::Failed(_) if cause.is_none() => {
                        "no request succeeded in time: the store is slow or unreachable, or no \
                         connection was free"
                    }
                    _ => "no request succeeded in time",
                };
                ("the lock was not acquired", why, cause)
            }
            Self::Lost { reason, cause, .. } => {
                let why = match reason {
                    LossReason::Gone => "the store does not have it",
                    LossReason::ClockWentBack => "the clock went backwards",
                    _ => "its deadline passed without a renewal",
                };
                ("the lease was lost", why, cause)
            }
        };

        write!(f, "{what}, because {why}")?;
        if let Some(cause) = cause {
            write!(f, ": {cause}")?;
        }

        #[cfg(feature = "sqlx")]
        if let Self::Lost { committed, commit_unknown, has_fenced, .. } = *self {
            CommitCount { has_calls: has_fenced, committed, is_unknown: commit_unknown }.fmt(f)?;
        }
        Ok(())
    }
}

impl error::Error for Error {}
