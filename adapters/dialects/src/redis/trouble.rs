use core::{error, fmt};

use tenure_core::Failure;

use super::{ErrorReply, RESERVED};

/// The reason why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Trouble {
    /// The lock's name begins with [`RESERVED`].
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

impl Trouble {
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

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ReservedName => write!(
                f,
                "names that begin with \"{RESERVED}\" are kept for the token counters: \
                 give the lock another name"
            ),
            Self::TermTooShort => f.write_str("Redis counts in milliseconds: ask for at least 1ms"),
            Self::Unsupported => {
                f.write_str("Redis has no sessions, and a queue only where one is asked for")
            }
            Self::Answered(error) => error.fmt(f),
            Self::Garbled => f.write_str(
                "the server's answer is none of a Tenure script: \
                 is a proxy, or something else than Redis, in between?",
            ),
        }
    }
}

impl error::Error for Trouble {}
