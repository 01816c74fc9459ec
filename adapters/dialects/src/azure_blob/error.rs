use core::{error, fmt, time::Duration};

use tenure_core::Failure;

use super::Answer;

/// The reason why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DialectError {
    /// The request needs a queue or a session, which this service does not have.
    Unsupported,
    /// The service denied access.
    Denied,
    /// There is no such container.
    NoContainer,
    /// The token counter is missing, malformed or hidden.
    NoToken,
    /// The page blob is missing, has a lock's name, or its sequence number is hidden.
    NoSequenceNumber,
    /// The service throttled the request and did not execute it.
    #[non_exhaustive]
    Throttled {
        /// The delay that the service asked for, if any.
        retry_after: Option<Duration>,
    },
    /// The service or a proxy responded with this unexpected status.
    Answered(u16),
    /// The service rejects the name of the container or blob.
    InvalidName,
    /// The response lacks a header that the service always sends. A CORS rule may hide it.
    HiddenHeaders,
}

impl DialectError {
    /// Classifies an unexpected response.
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

    /// Returns whether the service may have executed the request.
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

impl fmt::Display for DialectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unsupported => "blob leases have no queue and no sessions: waiters must poll",
            Self::Denied => {
                "access was denied: this client needs the read, write and create permissions"
            }
            Self::NoContainer => "the container does not exist: create it with `tenure store init`",
            Self::NoToken => {
                "cannot read the token counter, the blob's metadata item tenure1: an upload to the \
                 blob erases it, so set it to 32 zeros, a colon and the highest token ever issued; \
                 if it exists, allow reads and, for browsers, expose x-ms-* and etag in the CORS rule"
            }
            Self::InvalidName => "the storage account rejects the name of the container or blob",
            Self::HiddenHeaders => "response headers are hidden: expose x-ms-* in the CORS rule",
            Self::NoSequenceNumber => {
                "cannot read the page blob's sequence number: create the blob, not under a lock's \
                 name, and for browsers expose x-ms-* in the CORS rule"
            }
            Self::Throttled { .. } => "the storage account throttled the request: try later",
            Self::Answered(status) => {
                return write!(f, "unexpected status {status}: check the service and any proxy");
            }
        })
    }
}

impl error::Error for DialectError {}
