use core::{error, fmt};

use tenure_core::Failure;

use super::ErrorCode;

/// Why a conversation ended without a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Trouble {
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

impl Trouble {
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

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsupported => {
                f.write_str("ZooKeeper keeps a queue in a shared session: take a place and claim it")
            }
            Self::Answered(code) | Self::Halfway(code) => code.fmt(f),
            Self::NumbersUsedUp => f.write_str(
                "two thousand million places were taken below this lock's node, and the server's \
                 numbers begin to repeat: delete the node when nobody waits, or give the lock \
                 another name",
            ),
            Self::Vanishing => f.write_str(
                "somebody deletes this lock's node as fast as it is made: end the clean-up that does",
            ),
            Self::Garbled => f.write_str("the server's answer does not fit the question"),
        }
    }
}

impl error::Error for Trouble {}
