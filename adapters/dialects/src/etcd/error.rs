use core::{error, fmt};

use tenure_core::Failure;

use super::Status;

/// Why a conversation ended without a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DialectError {
    /// The request needs a session without a TTL, which etcd does not have.
    Unsupported,
    /// etcd returned an error, and this request has left nothing that blocks the lock.
    Answered(Status),
    /// etcd returned an error after part of the attempt was stored, or may have been.
    Halfway(Status),
    /// Another client changed or deleted the attempt's key.
    Disturbed,
    /// The fence's key holds no token.
    NoToken,
    /// The response does not match the request.
    Garbled,
    /// The queue moved faster than an `Acquire` could leave it, so the attempt still has its key.
    Contended,
}

impl DialectError {
    /// Returns whether etcd may have executed the request.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self {
            Self::Unsupported | Self::NoToken => {
                Failure::Refused { permanent: true, retry_after: None }
            }
            Self::Disturbed => Failure::Refused { permanent: false, retry_after: None },
            Self::Answered(status) => status.failure(),
            Self::Halfway(_) | Self::Garbled | Self::Contended => Failure::Unknown,
        }
    }
}

impl fmt::Display for DialectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsupported => f.write_str("etcd supports only locks with a TTL"),
            Self::Answered(status) => status.fmt(f),
            Self::Halfway(status) => write!(f, "the request may have partly run: {status}"),
            Self::Disturbed => f.write_str(
                "another client deleted or overwrote this attempt's key: \
                 only lock clients may write under the lock's name",
            ),
            Self::NoToken => f.write_str(
                "the fence's key holds no token: find out what changed it, \
                 and set it to the highest token ever installed, in 19 digits",
            ),
            Self::Contended => f.write_str(
                "the lock changed hands while this attempt was leaving its queue: \
                 try again, or wait in the queue instead of polling",
            ),
            Self::Garbled => f.write_str(
                "the response does not match the request: check for a proxy in front of etcd",
            ),
        }
    }
}

impl error::Error for DialectError {}
