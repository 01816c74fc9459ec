use core::{
    error,
    fmt::{self, Write as _},
    time::Duration,
};

use tenure_core::Failure;

/// The most characters of the endpoint's text that a message quotes.
const QUOTE_LIMIT: usize = 500;

/// Why a request failed. The message has no control characters, and quotes no response other than
/// the endpoint's own error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Error<'a>(pub(super) Cause<'a>);

/// The kind of failure. `Reported` is an error that the endpoint itself sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause<'a> {
    NameTooLong,
    Unsupported,
    Reported {
        failure: Failure,
        code: &'a str,
        message: &'a str,
    },
    /// The response has the ID of another request, as a cached one would.
    OtherRequest,
    InvalidReply,
    Redirect,
    Throttled {
        retry_after: Option<Duration>,
    },
    /// The status shows that the application has no endpoint at this URL.
    NotMounted {
        status: u16,
    },
    Rejected {
        status: u16,
    },
    NoReply {
        status: u16,
    },
}

impl Cause<'_> {
    /// Classifies a response that the endpoint did not write, such as a proxy's or a login page.
    pub(super) const fn of_status(status: u16, retry_after: Option<Duration>) -> Self {
        match status {
            // A browser reports a redirect as the status 0.
            0 | 300..400 => Self::Redirect,
            429 => Self::Throttled { retry_after },
            404 | 405 => Self::NotMounted { status },
            400..500 if status != 408 => Self::Rejected { status },
            _ => Self::NoReply { status },
        }
    }
}

impl Error<'_> {
    /// Returns the failure to report to the core.
    #[must_use]
    pub const fn failure(&self) -> Failure {
        match self.0 {
            Cause::Reported { failure, .. } => failure,
            Cause::OtherRequest | Cause::InvalidReply | Cause::NoReply { .. } => Failure::Unknown,
            Cause::Throttled { retry_after } => Failure::Refused { permanent: false, retry_after },
            Cause::NameTooLong
            | Cause::Unsupported
            | Cause::Redirect
            | Cause::NotMounted { .. }
            | Cause::Rejected { .. } => Failure::Refused { permanent: true, retry_after: None },
        }
    }
}

impl fmt::Display for Error<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut answered = |status: u16, advice: &str| {
            write!(f, "the lock endpoint's URL answered with HTTP status {status}{advice}")
        };
        match self.0 {
            Cause::NameTooLong => f.write_str("a lock's name has at most 1,024 bytes"),
            Cause::Unsupported => f.write_str(
                "a lock endpoint has no watches, queues or sessions, and a renewal needs its token",
            ),
            Cause::Reported { code, message, .. } => {
                write!(f, "the lock endpoint said: {} ({})", Printable(message), Printable(code))
            }
            Cause::OtherRequest => {
                f.write_str("the lock endpoint's response is for another request: do not cache it")
            }
            Cause::InvalidReply => {
                f.write_str("the lock endpoint's reply does not answer the request")
            }
            Cause::Redirect => {
                f.write_str("the lock endpoint's URL redirects: log in again, or use the final URL")
            }
            Cause::Throttled { .. } => answered(429, ""),
            Cause::NotMounted { status } => answered(status, ": mount the endpoint there"),
            Cause::Rejected { status } => answered(status, ""),
            Cause::NoReply { status } => answered(status, ", but without a reply of the endpoint"),
        }
    }
}

impl error::Error for Error<'_> {}

/// Displays the start of a JSON string's contents. It unescapes only quotes and slashes, and
/// replaces control characters with spaces.
struct Printable<'a>(&'a str);

impl fmt::Display for Printable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = self.0.chars().peekable();
        for _ in 0..QUOTE_LIMIT {
            f.write_char(match rest.next() {
                Some('\\') => rest.next_if(|next| matches!(next, '"' | '\\' | '/')).unwrap_or('\\'),
                Some(control) if control.is_control() => ' ',
                Some(other) => other,
                None => return Ok(()),
            })?;
        }
        if rest.next().is_some() {
            f.write_char('…')?;
        }
        Ok(())
    }
}
