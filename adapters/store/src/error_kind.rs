use std::fmt;

/// The cause of an error, for a program to match on.
///
/// It is independent of the error's [`Failure`](tenure_core::Failure), which says whether the store
/// may have executed the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The server cannot be reached, did not answer in time, or is not ready to serve.
    Unreachable,
    /// The TLS handshake failed, for example because a certificate is not trusted.
    Tls,
    /// The server rejected the credentials, or requires credentials and got none.
    Authentication,
    /// The user lacks a permission.
    Permission,
    /// A table, container or other object that the store needs has not been created.
    #[doc(alias = "NotInitialized")]
    NotInitialised,
    /// The server's configuration would break the lock's guarantees.
    UnsafeSettings,
    /// The address is malformed, or names something that does not exist, such as a database.
    InvalidAddress,
    /// The server or this client is at capacity. The request may succeed later.
    Overloaded,
    /// The lock had another holder for as long as the caller was willing to wait.
    Busy,
    /// The lease was lost while it was in use.
    LeaseLost,
    /// A fence has seen a higher token.
    StaleToken,
    /// A lock's name or settings are invalid.
    InvalidArgument,
    /// The store lacks a feature or a guarantee that the caller asked for.
    Unsupported,
    /// Any other cause. A later release may give such an error a kind of its own.
    Other,
    /// The application has closed the client.
    Closed,
}

impl ErrorKind {
    /// Returns the kind's stable name in snake case, such as `not_initialised`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Unreachable => "unreachable",
            Self::Tls => "tls",
            Self::Authentication => "authentication",
            Self::Permission => "permission",
            Self::NotInitialised => "not_initialised",
            Self::UnsafeSettings => "unsafe_settings",
            Self::InvalidAddress => "invalid_address",
            Self::Overloaded => "overloaded",
            Self::Busy => "busy",
            Self::LeaseLost => "lease_lost",
            Self::StaleToken => "stale_token",
            Self::InvalidArgument => "invalid_argument",
            Self::Unsupported => "unsupported",
            Self::Other => "other",
            Self::Closed => "closed",
        }
    }
}

impl fmt::Display for ErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
