use core::{error, fmt};

use tenure_core::Failure;

use super::{ErrorReply, RESERVED};

/// The reason why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DialectError {
    /// The lock's name [is reserved](super::is_reserved).
    ReservedName,
    /// The TTL is under 1 ms, so Redis would delete the key immediately.
    TermTooShort,
    /// The request is not supported: Redis has no sessions, and queue requests need
    /// [`queue::start`](super::queue::start).
    Unsupported,
    /// The server replied with an error.
    Answered(ErrorReply),
    /// The reply is malformed: the script never returns it.
    Garbled,
}

impl DialectError {
    /// Returns whether the server may have executed the request, and whether a retry can help.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self {
            Self::ReservedName | Self::TermTooShort | Self::Unsupported => {
                Failure::Refused { permanent: true, retry_after: None }
            }
            Self::Answered(error) => error.failure(),
            Self::Garbled => Failure::Unknown,
        }
    }
}

impl fmt::Display for DialectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ReservedName => write!(
                f,
                "names that begin with \"{RESERVED}\" or contain \"{RESERVED}1:\" are reserved \
                 for Tenure's own keys: give the lock another name"
            ),
            Self::TermTooShort => f.write_str("the TTL must be at least 1ms on Redis"),
            Self::Unsupported => {
                f.write_str("Redis has no sessions, and has a queue only with ?queue=fair")
            }
            Self::Answered(error) => error.fmt(f),
            Self::Garbled => f.write_str(
                "the reply is not one that Tenure's script returns: check that the address \
                 leads to Redis, and that no proxy changes replies",
            ),
        }
    }
}

impl error::Error for DialectError {}
