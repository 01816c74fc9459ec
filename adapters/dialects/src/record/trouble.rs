use core::{error, fmt, time::Duration};

use tenure_core::Failure;

use crate::http::header;

/// The reason why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Trouble {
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

impl Trouble {
    /// Classifies an unexpected status. `headers` has one header on each line.
    #[must_use]
    pub fn of(status: u16, headers: &str) -> Self {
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

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unsupported => "a record has no queue and no session: poll",
            Self::Contended => "others were faster again and again",
            Self::Denied => "the service does not let us in: it takes the right to read, create and replace",
            Self::NoCollection => {
                "there is no such collection or table: create it, as `tenure store init` does"
            }
            Self::NoRecord => {
                "the record's token, nonce or term makes no sense: find out who changed it, and set the \
                 token to the highest ever given"
            }
            Self::Nonsense => "the service answered what it was not asked",
            Self::Lagging => "no replica has caught up with this client's last write yet",
            Self::Moving => "the account is moving to another region",
            Self::Throttled { .. } => "the service has too much to do",
            Self::Answered(status) => return write!(f, "the service answered with the status {status}"),
        })
    }
}

impl error::Error for Trouble {}
