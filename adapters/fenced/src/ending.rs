//! How a call ends.

use alloc::string::{String, ToString as _};
use core::fmt::Display;

use tenure_core::StaleToken;
use tenure_dialects::fenced::Error;

/// The end of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ending {
    /// What to tell the caller.
    pub outcome: Outcome,
    /// The index, among the [sorted claims](crate::Machine::claims), of the lock that the error names.
    pub claim: usize,
    /// It is empty where the host has the error: that of the lease, the block or the cancellation.
    pub message: String,
    /// Whether the host must roll back first. That also follows a commit that has failed.
    pub rolls_back: bool,
}

/// What has become of a call. Only the first two leave anything committed by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The block's transaction has committed.
    Committed,
    /// Its commit failed with the client's error, and may have taken effect.
    CommitUnknown,
    /// The lease had ended before the block could run.
    Lost,
    /// The block has outlasted the lease's time limit.
    TimeLimit,
    /// The caller has cancelled the call.
    Cancelled,
    /// The block has failed with its own error.
    BlockFailed,
    /// The block returned, but its transaction had failed or ended.
    NotCommitted,
    /// A fence has seen a higher token.
    Stale(StaleToken),
    /// Another transaction kept the fence locked.
    Timeout,
    /// The call cannot be fenced.
    Refused,
    /// A name is too long for the database.
    NameTooLong,
    /// The database has no table for fences.
    NotInitialised,
    /// The role lacks a right that the fence needs.
    Permission,
    /// The client has failed, with its first error since the last transaction began.
    ClientFailed,
}

impl Ending {
    pub(crate) fn new(outcome: Outcome, message: impl Display) -> Self {
        Self { outcome, claim: 0, message: message.to_string(), rolls_back: false }
    }
}

impl From<Outcome> for Ending {
    fn from(outcome: Outcome) -> Self {
        Self::new(outcome, "")
    }
}

impl From<Error> for Ending {
    fn from(error: Error) -> Self {
        let outcome = match error {
            Error::Stale { stale, .. } => Outcome::Stale(stale),
            Error::Blocked { .. } => Outcome::Timeout,
            Error::NameTooLong { .. } => Outcome::NameTooLong,
            Error::NotInitialised => Outcome::NotInitialised,
            Error::Permission => Outcome::Permission,
            Error::Client => Outcome::ClientFailed,
            Error::Aborted | Error::Ended => Outcome::NotCommitted,
            Error::Nested
            | Error::AlreadyOpen
            | Error::NoTransaction
            | Error::InstallUndone
            | Error::Garbled => Outcome::Refused,
        };
        Self { claim: error.claim(), ..Self::new(outcome, error) }
    }
}
