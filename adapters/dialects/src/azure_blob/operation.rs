use core::fmt;

use tenure_core::{Leader, Nonce, Token};

use crate::http::Version;

/// The version of the service's interface that all of this is written for.
pub const VERSION: &str = "2021-12-02";

/// The content type of a lock blob that was created with metadata. CORS never hides it.
pub(super) const LOCK_CONTENT_TYPE: &str = "application/x-tenure-lock";

/// One request to a blob. Only [`Write`](Self::Write) and [`Show`](Self::Show) have a body.
///
/// It displays itself as a line with the method and the query, and then one header a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver may want to know every operation")]
pub enum Operation {
    /// Takes the lease. The same id again is given it again.
    Acquire {
        /// The lease's id.
        nonce: Nonce,
        /// How long it lasts, in seconds.
        seconds: u64,
    },
    /// Makes the blob, if there is none.
    Create,
    /// Looks at the blob's metadata.
    Look,
    /// Looks at the blob's metadata, if this lease has it.
    LookUnder {
        /// The lease's id.
        nonce: Nonce,
    },
    /// Writes the token, if the lease lives and nobody has written since the look.
    Count {
        /// The lease's id.
        nonce: Nonce,
        /// The token.
        token: Token,
        /// What the look has shown.
        version: Version,
    },
    /// Starts the lease's time anew.
    Renew {
        /// The lease's id.
        nonce: Nonce,
    },
    /// Ends the lease.
    Release {
        /// The lease's id.
        nonce: Nonce,
    },
    /// Writes the token of a fence of its own: makes its blob, or replaces what it was.
    Mark {
        /// The highest token; `None` if there was none.
        token: Option<Token>,
        /// What the look has shown; `None` if there was no blob.
        version: Option<Version>,
    },
    /// Reads the blob.
    Read,
    /// Writes the blob, which is the body: what a leader shows.
    Show {
        /// Who shows it.
        leader: Leader,
        /// What the look has shown; `None` if there was no blob.
        version: Option<Version>,
    },
    /// Raises a page blob's sequence number to the token, unless it is higher already.
    Raise {
        /// The new holder's token.
        token: Token,
    },
    /// Writes pages, which are the body, unless the sequence number is higher than the token.
    Write {
        /// The writer's token.
        token: Token,
        /// The first byte and the last one, counted from 0.
        range: (u64, u64),
    },
}

impl Operation {
    /// The method of the HTTP request.
    #[must_use]
    pub const fn method(&self) -> &'static str {
        if matches!(self, Self::Look | Self::LookUnder { .. }) {
            "HEAD"
        } else if matches!(self, Self::Read) {
            "GET"
        } else {
            "PUT"
        }
    }

    /// The query, without a question mark; it may be empty.
    #[must_use]
    pub const fn query(&self) -> &'static str {
        match self {
            Self::Acquire { .. } | Self::Renew { .. } | Self::Release { .. } => "comp=lease",
            Self::Create
            | Self::Look
            | Self::LookUnder { .. }
            | Self::Read
            | Self::Show { .. }
            | Self::Mark { version: None, .. } => "",
            Self::Count { .. } | Self::Mark { version: Some(_), .. } => "comp=metadata",
            Self::Raise { .. } => "comp=properties",
            Self::Write { .. } => "comp=page",
        }
    }

    /// One header a line.
    #[must_use]
    pub const fn headers(&self) -> Headers<'_> {
        Headers(self)
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}\n{}", self.method(), self.query(), self.headers())
    }
}

/// Displays itself as the headers of an [`Operation`].
#[derive(Clone, Copy, Debug)]
pub struct Headers<'o>(&'o Operation);

impl fmt::Display for Headers<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Operation::Acquire { nonce, seconds } => {
                writeln!(f, "x-ms-lease-action: acquire\nx-ms-lease-duration: {seconds}")?;
                writeln!(f, "x-ms-proposed-lease-id: {}", LeaseId(*nonce))?;
            }
            // Not `tenure1` with a token of 0: clients of the first release would refuse that.
            Operation::Create => {
                f.write_str("x-ms-blob-type: BlockBlob\nif-none-match: *\n")?;
                writeln!(f, "x-ms-blob-content-type: {LOCK_CONTENT_TYPE}\nx-ms-meta-tenure0: new")?;
            }
            Operation::Look | Operation::Read => {}
            Operation::LookUnder { nonce } => writeln!(f, "x-ms-lease-id: {}", LeaseId(*nonce))?,
            Operation::Show { leader: Leader { nonce, token, edition }, version } => {
                f.write_str("x-ms-blob-type: BlockBlob\n")?;
                match version {
                    None => f.write_str("if-none-match: *\n")?,
                    Some(version) => writeln!(f, "if-match: {}", version.as_str())?,
                }
                writeln!(f, "x-ms-meta-tenure1: {nonce}:{token}:{edition}")?;
            }
            Operation::Count { nonce, token, version } => {
                writeln!(f, "x-ms-lease-id: {}\nif-match: {}", LeaseId(*nonce), version.as_str())?;
                writeln!(f, "x-ms-meta-tenure1: {nonce}:{token}")?;
            }
            Operation::Mark { token, version } => {
                match version {
                    None => f.write_str("x-ms-blob-type: BlockBlob\nif-none-match: *\n")?,
                    Some(version) => writeln!(f, "if-match: {}", version.as_str())?,
                }
                writeln!(f, "x-ms-meta-tenure1: {}", token.map_or(0, Token::get))?;
            }
            Operation::Renew { nonce } => {
                writeln!(f, "x-ms-lease-action: renew\nx-ms-lease-id: {}", LeaseId(*nonce))?;
            }
            Operation::Release { nonce } => {
                writeln!(f, "x-ms-lease-action: release\nx-ms-lease-id: {}", LeaseId(*nonce))?;
            }
            Operation::Raise { token } => {
                writeln!(
                    f,
                    "x-ms-sequence-number-action: max\nx-ms-blob-sequence-number: {token}"
                )?;
            }
            Operation::Write { token, range: (first, last) } => {
                writeln!(f, "x-ms-page-write: update\nx-ms-range: bytes={first}-{last}")?;
                writeln!(f, "x-ms-if-sequence-number-le: {token}")?;
            }
        }
        write!(f, "x-ms-version: {VERSION}")
    }
}

/// The id of an attempt's lease: its nonce, in groups as the service wants ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "it is nothing else")]
pub struct LeaseId(pub Nonce);

impl fmt::Display for LeaseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, byte) in self.0.to_bytes().iter().enumerate() {
            let dash = if matches!(at, 4 | 6 | 8 | 10) { "-" } else { "" };
            write!(f, "{dash}{byte:02x}")?;
        }
        Ok(())
    }
}
