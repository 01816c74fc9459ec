use core::{error, fmt};

use tenure_core::Failure;

use super::ErrorCode;

/// Why a conversation ended without a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DialectError {
    /// The request is not supported: this store only has a queue in a shared session.
    Unsupported,
    /// The server answered with an error.
    Answered(ErrorCode),
    /// The server returned an error after a queue entry may have been created.
    Halfway(ErrorCode),
    /// The lock's sequence numbers are exhausted. The new entry was removed.
    NumbersUsedUp,
    /// The lock's container was repeatedly removed before an entry could be created in it.
    Vanishing,
    /// The response does not match the request.
    Garbled,
}

impl DialectError {
    /// Returns whether the server may have executed the request.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self {
            Self::Unsupported | Self::NumbersUsedUp => {
                Failure::Refused { permanent: true, retry_after: None }
            }
            Self::Vanishing => Failure::Refused { permanent: false, retry_after: None },
            Self::Answered(code) => code.failure(),
            Self::Halfway(_) | Self::Garbled => Failure::Unknown,
        }
    }
}

impl fmt::Display for DialectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsupported => f.write_str("ZooKeeper supports only queued locks with a TTL"),
            Self::Answered(code) | Self::Halfway(code) => code.fmt(f),
            Self::NumbersUsedUp => f.write_str(
                "the sequence numbers under this lock's node are exhausted: delete the node while \
                 the lock is free, or use another lock name",
            ),
            Self::Vanishing => f.write_str(
                "another client keeps deleting this lock's node: stop the clean-up job that does",
            ),
            Self::Garbled => f.write_str("the response does not match the request"),
        }
    }
}

impl error::Error for DialectError {}
