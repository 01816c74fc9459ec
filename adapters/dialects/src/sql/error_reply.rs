use core::{error, fmt};

use tenure_core::Failure;

use super::ErrorCode;

/// A server error, classified for the lock protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErrorReply(&'static Rule);

impl ErrorReply {
    /// Returns the error's code or code prefix, or an empty string for an unknown error.
    #[must_use]
    pub const fn code(self) -> &'static str {
        self.0.code
    }

    /// Returns whether the server may have executed the request, and whether a retry may help.
    #[must_use]
    pub const fn failure(self) -> Failure {
        match self.0.meaning {
            Meaning::Later => Failure::Refused { permanent: false, retry_after: None },
            Meaning::Never => Failure::Refused { permanent: true, retry_after: None },
            Meaning::Unknown => Failure::Unknown,
        }
    }

    /// Creates an error for a failure that the server reports as a result, not as an error code.
    pub(crate) const fn of(rule: &'static Rule) -> Self {
        Self(rule)
    }

    /// Looks up `code`. The first matching rule applies.
    pub(crate) fn read(rules: &'static [Rule], code: ErrorCode) -> Self {
        Self(rules.iter().find(|rule| code.is(rule.code)).unwrap_or(&UNKNOWN))
    }
}

/// Shows the cause and the remedy. The server's own text is omitted, because it may repeat what the
/// client sent.
impl fmt::Display for ErrorReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Rule { code, advice, .. } = self.0;
        if code.is_empty() { f.write_str(advice) } else { write!(f, "{advice} ({code})") }
    }
}

impl error::Error for ErrorReply {}

/// The classification of an error code, with advice for the user.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    /// The number in decimal, or the SQLSTATE or a prefix of it.
    code: &'static str,
    meaning: Meaning,
    advice: &'static str,
}

pub(crate) const fn rule(code: &'static str, meaning: Meaning, advice: &'static str) -> Rule {
    Rule { code, meaning, advice }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    /// Not executed. A retry may succeed.
    Later,
    /// Not executed. A retry cannot succeed.
    Never,
    /// Possibly executed.
    Unknown,
}

const UNKNOWN: Rule =
    rule("", Meaning::Unknown, "the server returned an error, and may have executed the request");
