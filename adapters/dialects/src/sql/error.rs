use core::{error, fmt};

use tenure_core::Failure;

use super::ErrorReply;

/// The maximum length of a lock name, in bytes.
pub const NAME_MAX: usize = 4096;

/// The reason why an operation failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DialectError {
    /// The lock's name is longer than [`NAME_MAX`].
    NameTooLong,
    /// The TTL is shorter than 1 µs or longer than a year.
    TermOutOfRange,
    /// The store does not support the request; the state machine was configured for another kind of
    /// store.
    Unsupported,
    /// The server returned an error.
    Answered(ErrorReply),
    /// The server returned an error after it had executed an earlier step of the operation.
    Halfway(ErrorReply),
    /// The server's response does not have the expected form.
    Garbled,
}

impl DialectError {
    /// Returns whether the server may have executed the request, and whether a retry may help.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self {
            Self::NameTooLong | Self::TermOutOfRange | Self::Unsupported => {
                Failure::Refused { permanent: true, retry_after: None }
            }
            Self::Answered(error) => error.failure(),
            Self::Halfway(_) | Self::Garbled => Failure::Unknown,
        }
    }
}

impl fmt::Display for DialectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NameTooLong => {
                write!(f, "a lock's name has at most {NAME_MAX} bytes: use a shorter one")
            }
            Self::TermOutOfRange => f.write_str("the TTL must be from 1µs to a year"),
            Self::Unsupported => f.write_str(
                "the store does not support this request: configure the state machine from its profile",
            ),
            Self::Answered(error) | Self::Halfway(error) => error.fmt(f),
            Self::Garbled => f.write_str(
                "the server's answer has an unexpected form: is a proxy in between, or was \
                 a table changed?",
            ),
        }
    }
}

impl error::Error for DialectError {}
