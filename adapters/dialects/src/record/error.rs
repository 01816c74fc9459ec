use core::{error, fmt, time::Duration};

use tenure_core::Failure;

use crate::http::header;

/// The reason why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DialectError {
    /// The request needs a queue or a session, which these stores do not have.
    Unsupported,
    /// Other clients changed the record first, too many times in a row.
    Contended,
    /// The service denied access.
    Denied,
    /// There is no such collection or table.
    NoCollection,
    /// The record is malformed.
    NoRecord,
    /// The answer does not match the operation.
    Nonsense,
    /// The account is changing its write region, and the request was not executed.
    Moving,
    /// The service throttled the request and did not execute it.
    #[non_exhaustive]
    Throttled {
        /// The delay that the service asked for, if any.
        retry_after: Option<Duration>,
    },
    /// The service or a proxy responded with this unexpected status.
    Answered(u16),
    /// No replica has caught up with the session token of the read yet.
    Lagging,
}

impl DialectError {
    /// Classifies an unexpected status. `headers` has one header on each line.
    #[must_use]
    pub fn of(status: u16, headers: &str) -> Self {
        // Cosmos DB's substatus 3 is "write forbidden", 1008 is "account not found" in this region,
        // and 1002 is "read session not available".
        match (status, header(headers, "x-ms-substatus")) {
            (403, Some("3" | "1008")) => Self::Moving,
            (401 | 403, _) => Self::Denied,
            (404, Some("1002")) => Self::Lagging,
            (404, _) => Self::NoCollection,
            (429, _) => Self::Throttled { retry_after: retry_after(headers) },
            _ => Self::Answered(status),
        }
    }

    /// Returns whether the service may have executed the request.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self {
            Self::Answered(_) | Self::Nonsense => Failure::Unknown,
            Self::Contended | Self::Moving | Self::Lagging => {
                Failure::Refused { permanent: false, retry_after: None }
            }
            Self::Throttled { retry_after } => Failure::Refused { permanent: false, retry_after },
            Self::Unsupported | Self::Denied | Self::NoCollection | Self::NoRecord => {
                Failure::Refused { permanent: true, retry_after: None }
            }
        }
    }
}

fn retry_after(headers: &str) -> Option<Duration> {
    let number = |name| header(headers, name).and_then(|text| text.parse().ok());
    let exact = number("x-ms-retry-after-ms").map(Duration::from_millis);
    exact.or_else(|| number("retry-after").map(Duration::from_secs))
}

impl fmt::Display for DialectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unsupported => "this store has no queue and no sessions: waiters must poll",
            Self::Contended => "other clients kept changing the record first: try again",
            Self::Denied => {
                "access was denied: this client needs permission to read, create and replace records"
            }
            Self::NoCollection => {
                "the container or table does not exist: create it with `tenure store init`"
            }
            Self::NoRecord => {
                "the record's token, nonce or term is malformed: if it is application data, use \
                 another name, or else set the token to the highest ever issued"
            }
            Self::Nonsense => "the response does not match the request: check for a proxy",
            Self::Lagging => "no replica has caught up with this client's last write: try again",
            Self::Moving => "the account is changing its write region: try again",
            Self::Throttled { .. } => {
                "the service throttled the request: try later, or raise the provisioned throughput"
            }
            Self::Answered(status) => {
                return write!(f, "unexpected status {status}: check the service and any proxy");
            }
        })
    }
}

impl error::Error for DialectError {}
