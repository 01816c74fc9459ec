use core::fmt;

use tenure_core::{Leader, Nonce, Token};

use crate::http::Version;

/// The REST API version that this dialect uses.
pub const VERSION: &str = "2021-12-02";

/// The content type of a lock blob that was created with metadata. CORS never hides it.
pub(super) const LOCK_CONTENT_TYPE: &str = "application/x-tenure-lock";

/// One request to a blob. Only [`Write`](Self::Write) and [`Show`](Self::Show) have a body.
///
/// It is displayed as a line with the method and the query, followed by one header on each line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver may want to know every operation")]
pub enum Operation {
    /// Acquires the lease. Repeating it with the same id succeeds.
    Acquire {
        /// The lease's id.
        nonce: Nonce,
        /// The TTL in seconds.
        seconds: u64,
    },
    /// Creates the blob, with the marker `tenure0`, unless it exists.
    Create,
    /// Reads the blob's metadata.
    Look,
    /// Reads the blob's metadata, if this lease holds the blob.
    LookUnder {
        /// The lease's id.
        nonce: Nonce,
    },
    /// Writes the token, if the lease is active and the blob is unchanged. This replaces all
    /// metadata, so add the last response's `x-ms-meta-*` headers, except those of `tenure0` and
    /// `tenure1`.
    Count {
        /// The lease's id.
        nonce: Nonce,
        /// The token.
        token: Token,
        /// The version that was read.
        version: Version,
    },
    /// Renews the lease.
    Renew {
        /// The lease's id.
        nonce: Nonce,
    },
    /// Releases the lease.
    Release {
        /// The lease's id.
        nonce: Nonce,
    },
    /// Creates or updates the blob that holds a resource's fence.
    Mark {
        /// The highest token; `None` if there was none.
        token: Option<Token>,
        /// The version that was read, or `None` if there was no blob.
        version: Option<Version>,
    },
    /// Reads the blob.
    Read,
    /// Writes the request's body as the leader's value.
    Show {
        /// The leader that publishes the value.
        leader: Leader,
        /// The version that was read, or `None` if there was no blob.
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
    /// Returns the HTTP method.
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

    /// Returns the query, without a question mark. It may be empty.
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

    /// Returns the headers, one on each line.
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

/// The headers of an [`Operation`], for use with `Display`.
#[derive(Clone, Copy, Debug)]
pub struct Headers<'o>(&'o Operation);

impl fmt::Display for Headers<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Operation::Acquire { nonce, seconds } => {
                writeln!(f, "x-ms-lease-action: acquire\nx-ms-lease-duration: {seconds}")?;
                writeln!(f, "x-ms-proposed-lease-id: {}", LeaseId(*nonce))?;
            }
            // A new blob is marked with `tenure0`. It cannot get `tenure1` with a token of 0
            // instead, because older clients would refuse that.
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

/// A lease id: the attempt's nonce, displayed as a GUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "it only wraps the nonce")]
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
