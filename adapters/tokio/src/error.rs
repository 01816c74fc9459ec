use std::{error::Error, fmt, io, time::Duration};

use tenure_core::{Access, ConfigError, LossReason};
use tenure_store::{EmptyName, ErrorKind, LockName, StoreError, Unmet};
use tenure_support::fenced::CommitCount;

use crate::context::Contended;

/// The error of creating a [`Lock`](crate::Lock), or anything that is made of locks.
#[derive(Debug)]
#[non_exhaustive]
pub enum LockError {
    /// The name is empty.
    Name(EmptyName),
    /// The settings are invalid: for example, the TTL is too short for the grace period or for the
    /// resolution of the store's clock.
    Config(ConfigError),
    /// The store does not provide a required guarantee.
    Unmet(Unmet),
    /// The store does not support elections, because it cannot keep a leader's value.
    NoElections,
    /// The limit of [`at_most`](crate::LockBuilder::at_most) is not longer than the grace period.
    LimitTooShort {
        /// The limit.
        limit: Duration,
        /// The grace period.
        grace: Duration,
    },
    /// The store has no shared mode, which a [`RwLock`](crate::RwLock) needs.
    NoSharedMode,
    /// The store has no shared mode, so a [`Semaphore`](crate::Semaphore) needs
    /// [`slots_only`](crate::Semaphore::slots_only).
    NeedsSlotsOnly,
    /// A semaphore's limit is not between 1 and [`MAX_LIMIT`](crate::Semaphore::MAX_LIMIT).
    InvalidLimit {
        /// The limit.
        limit: u32,
    },
    /// A [`MultiLock`](crate::MultiLock) has no members.
    NoMembers,
    /// Two members of a [`MultiLock`](crate::MultiLock) have this name.
    DuplicateName(LockName),
}

impl LockError {
    /// Returns the cause of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Name(_)
            | Self::Config(_)
            | Self::LimitTooShort { .. }
            | Self::InvalidLimit { .. }
            | Self::NoMembers
            | Self::DuplicateName(_) => ErrorKind::InvalidArgument,
            Self::Unmet(_) | Self::NoElections | Self::NoSharedMode | Self::NeedsSlotsOnly => {
                ErrorKind::Unsupported
            }
        }
    }
}

impl fmt::Display for LockError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(error) => error.fmt(f),
            Self::Config(error) => error.fmt(f),
            Self::Unmet(error) => error.fmt(f),
            Self::NoElections => {
                f.write_str("this store does not support elections: use another store for them")
            }
            Self::LimitTooShort { limit, grace } => write!(
                f,
                "the time limit (at_most) of {limit:?} must be longer than the grace period of \
                 {grace:?}"
            ),
            Self::NoSharedMode => f.write_str(
                "this store has no shared mode: use an exclusive lock or another store, or run \
                 `tenure store init` if an earlier release created its tables",
            ),
            Self::NeedsSlotsOnly => f.write_str(
                "this store has no shared mode, so a semaphore's permits would not exclude a plain \
                 lock of the same name: accept that with slots_only, or use another store",
            ),
            Self::InvalidLimit { limit } => {
                write!(
                    f,
                    "a semaphore's limit must be between 1 and {}, not {limit}",
                    Access::MAX_LIMIT
                )
            }
            Self::NoMembers => f.write_str("a multi-lock needs at least one lock"),
            Self::DuplicateName(name) => {
                write!(f, "the lock \"{}\" is named twice: name each lock once", name.excerpt())
            }
        }
    }
}

impl Error for LockError {}

/// The error of acquiring a lock.
///
/// In every case the caller does not hold the lock and has nothing to clean up. Any lease that the
/// store may have granted is released in the background.
#[derive(Debug)]
#[non_exhaustive]
pub enum AcquireError {
    /// The lock had another holder for as long as the caller was willing to wait.
    #[doc(alias("timeout", "WouldBlock"))]
    Busy(Contended),
    /// The store did not answer, or refused the request. The kind is
    /// [`InvalidArgument`](ErrorKind::InvalidArgument) if it can never take the name or the value.
    Failed(StoreError),
    /// The grant arrived so late that too little of the TTL was left.
    TooLate,
    /// The session with the store ended before the lock was granted.
    SessionLost,
    /// This host's clock went backwards, so it cannot time a lease.
    ClockWentBack,
    /// The operating system provided no random bytes for the attempt's nonce.
    Entropy(io::Error),
}

impl AcquireError {
    /// Returns the cause of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Busy(_) => ErrorKind::Busy,
            Self::Failed(error) => error.kind(),
            Self::TooLate | Self::SessionLost => ErrorKind::Unreachable,
            Self::ClockWentBack | Self::Entropy(_) => ErrorKind::Other,
        }
    }

    /// Returns the server's own error code, if it gave one.
    #[must_use]
    pub fn code(&self) -> Option<&str> {
        if let Self::Failed(error) = self { error.code() } else { None }
    }
}

impl fmt::Display for AcquireError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Busy(contended) => write!(f, "{contended}: wait longer, or try again later"),
            Self::Failed(error) if error.kind() == ErrorKind::InvalidArgument => error.fmt(f),
            Self::Failed(error) => write!(f, "the store did not grant the lock: {error}"),
            Self::TooLate => f.write_str(
                "the lease was granted too late to be used: try again, or use a longer TTL",
            ),
            Self::SessionLost => {
                f.write_str("the session with the store ended before the grant: try again")
            }
            Self::ClockWentBack => f.write_str(
                "this host's clock went backwards, so it cannot time a lease: try again, and fix \
                 the clock if this recurs",
            ),
            Self::Entropy(error) => write!(f, "cannot get random bytes from the system: {error}"),
        }
    }
}

impl Error for AcquireError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Failed(error) => error.source(),
            Self::Busy(_)
            | Self::TooLate
            | Self::SessionLost
            | Self::ClockWentBack
            | Self::Entropy(_) => None,
        }
    }
}

/// The error of a lease that was lost while it was in use.
///
/// It does not mean that the work has stopped. [`Guard::run`](crate::Guard::run) drops the work's
/// future, but threads, tasks and requests that the work has started go on.
///
/// Fenced transactions that have committed stay committed, so read [`committed`](Self::committed)
/// and [`commit_unknown`](Self::commit_unknown) before you repeat the work. Two values are equal if
/// their reasons are.
#[derive(Clone, Copy, Debug, Eq)]
#[non_exhaustive]
pub struct Lost {
    /// Why the lease was lost.
    pub reason: LossReason,
    /// How many of the lease's fenced transactions had committed.
    pub committed: u32,
    /// Whether another one may have committed, or was still open.
    pub commit_unknown: bool,
    /// Whether the lease's `fenced` was called at all.
    has_fenced: bool,
}

impl Lost {
    pub(crate) const fn new(reason: LossReason, commits: CommitCount) -> Self {
        Self {
            reason,
            committed: commits.committed,
            commit_unknown: commits.is_unknown,
            has_fenced: commits.has_calls,
        }
    }

    /// Returns [`ErrorKind::LeaseLost`].
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        ErrorKind::LeaseLost
    }
}

impl From<LossReason> for Lost {
    fn from(reason: LossReason) -> Self {
        Self::new(reason, CommitCount::default())
    }
}

impl PartialEq for Lost {
    fn eq(&self, other: &Self) -> bool {
        self.reason == other.reason
    }
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the lease was lost: ")?;
        f.write_str(match self.reason {
            LossReason::Expired => "its deadline passed without a renewal",
            LossReason::Gone => "the store no longer has it",
            LossReason::SessionLost => "the session with the store ended",
            LossReason::SessionUnknown => "the session with the store may have ended",
            LossReason::ClockWentBack => "this host's clock went backwards",
            LossReason::TimeLimit => "it reached its time limit (at_most)",
            LossReason::Forked => "it belongs to the parent of this forked process",
            LossReason::Closed => "its store was closed",
            _ => "the reason is unknown",
        })?;

        let Self { has_fenced: has_calls, committed, commit_unknown: is_unknown, .. } = *self;
        CommitCount { has_calls, committed, is_unknown }.fmt(f)
    }
}

impl Error for Lost {}

/// The error of [`Lock::with`](crate::Lock::with), for work that returns a `T`.
#[non_exhaustive]
pub enum WithError<T> {
    /// The lock was not acquired, and the work was not started.
    Acquire(AcquireError),
    /// The lease was lost before the work ended, so another holder may have run at the same time.
    Lost {
        /// The loss.
        error: Lost,
        /// What the work returned, or `None` if it was dropped before it completed.
        output: Option<T>,
    },
}

impl<T> WithError<T> {
    /// Returns the cause of the error: [`ErrorKind::Busy`], for example, if the lock was held.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Acquire(error) => error.kind(),
            Self::Lost { error, .. } => error.kind(),
        }
    }

    /// Returns the output of work that completed after its lease was lost.
    #[must_use]
    pub fn into_output(self) -> Option<T> {
        match self {
            Self::Acquire(_) => None,
            Self::Lost { output, .. } => output,
        }
    }
}

impl<T> From<AcquireError> for WithError<T> {
    fn from(error: AcquireError) -> Self {
        Self::Acquire(error)
    }
}

// Not derived, so that it is an `Error` for every `T`.
impl<T> fmt::Debug for WithError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acquire(error) => f.debug_tuple("Acquire").field(error).finish(),
            Self::Lost { error, output } => f
                .debug_struct("Lost")
                .field("reason", &error.reason)
                .field("completed", &output.is_some())
                .field("committed", &error.committed)
                .field("commit_unknown", &error.commit_unknown)
                .finish(),
        }
    }
}

impl<T> fmt::Display for WithError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Acquire(error) => error.fmt(f),
            Self::Lost { error, output: None } => write!(f, "{error}; the work was dropped"),
            Self::Lost { error, output: Some(_) } => {
                write!(f, "{error}; the work completed without it")
            }
        }
    }
}

impl<T> Error for WithError<T> {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Acquire(error) => error.source(),
            Self::Lost { .. } => None,
        }
    }
}
