use core::{error, fmt, time::Duration};

use tenure_core::Failure;

use super::Answer;

/// Why a conversation ended without a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Trouble {
    /// A request that the service has no answer to: it has no queue and no sessions.
    Unsupported,
    /// The service does not let us in.
    Denied,
    /// There is no such container.
    NoContainer,
    /// The blob's metadata show no token.
    NoToken,
    /// A fence is on a page blob, and none shows its sequence number, or a lock has its name.
    NoSequenceNumber,
    /// The service has too much to do, and did nothing.
    #[non_exhaustive]
    Throttled {
        /// When to ask again, if it says so.
        retry_after: Option<Duration>,
    },
    /// The service, or what is between, answered with this status.
    Answered(u16),
    /// The service rejects the name of the container or blob.
    InvalidName,
    /// The response lacks a header that the service always sends. A CORS rule may hide it.
    HiddenHeaders,
}

impl Trouble {
    /// What an answer means that nobody expected.
    #[must_use]
    pub fn of(answer: Answer<'_>) -> Self {
        match (answer.status, answer.code()) {
            (401 | 403, _) => Self::Denied,
            (404, "ContainerNotFound") => Self::NoContainer,
            (400, "InvalidUri" | "InvalidResourceName" | "OutOfRangeInput") => Self::InvalidName,
            (429, _) => {
                let seconds = answer.header("retry-after").and_then(|text| text.parse().ok());
                Self::Throttled { retry_after: seconds.map(Duration::from_secs) }
            }
            (status, _) => Self::Answered(status),
        }
    }

    /// May the service have executed the request?
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self {
            Self::Answered(_) => Failure::Unknown,
            Self::Throttled { retry_after } => Failure::Refused { permanent: false, retry_after },
            Self::Unsupported
            | Self::Denied
            | Self::NoContainer
            | Self::NoToken
            | Self::InvalidName
            | Self::HiddenHeaders
            | Self::NoSequenceNumber => Failure::Refused { permanent: true, retry_after: None },
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unsupported => "a blob's lease has no queue and no session: poll",
            Self::Denied => "the storage account does not let us in: it takes read, write and create",
            Self::NoContainer => "there is no such container: create it, as `tenure store init` does",
            Self::NoToken => {
                "cannot read the token counter, the blob's metadata item tenure1: allow reads and, \
                 for browsers, expose x-ms-* and etag in the CORS rule; if the item was lost, set \
                 it to 32 zeros, a colon and the highest token ever issued"
            }
            Self::InvalidName => "the storage account rejects the name of the container or blob",
            Self::HiddenHeaders => "response headers are hidden: expose x-ms-* in the CORS rule",
            Self::NoSequenceNumber => {
                "no page blob shows its sequence number: create it, not under a lock's name, and let a \
                 browser read x-ms- headers"
            }
            Self::Throttled { .. } => "the storage account has too much to do",
            Self::Answered(status) => {
                return write!(f, "the storage account answered with the status {status}");
            }
        })
    }
}

impl error::Error for Trouble {}
