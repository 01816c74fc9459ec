use std::{error::Error, fmt, sync::Arc};

use tenure_core::Failure;

use crate::ErrorKind;

/// The error of a request to a store.
///
/// It combines a [`Failure`], which tells the state machine whether the store may have executed the
/// request, with an [`ErrorKind`] and a message. The message must not contain a secret.
#[derive(Clone, Debug)]
pub struct StoreError {
    failure: Failure,
    kind: ErrorKind,
    code: Option<Box<str>>,
    source: Arc<dyn Error + Send + Sync>,
}

impl StoreError {
    /// Creates an error of the class `failure`. Its kind is [`ErrorKind::Other`] for a refusal, and
    /// otherwise [`ErrorKind::Unreachable`].
    pub fn new(failure: Failure, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        let refused = matches!(failure, Failure::Refused { .. });
        let kind = if refused { ErrorKind::Other } else { ErrorKind::Unreachable };
        Self { failure, kind, code: None, source: Arc::from(source.into()) }
    }

    /// Creates an error for a request that never left this host.
    pub fn not_sent(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(Failure::NotSent, source)
    }

    /// Creates an error for a request that the store may or may not have executed.
    pub fn unknown(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(Failure::Unknown, source)
    }

    /// Creates an error for a request that the store rejected permanently, without executing it.
    pub fn refused(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(Failure::Refused { permanent: true, retry_after: None }, source)
    }

    /// Creates an error for a request that the store did not execute, but may accept on a retry.
    #[doc(alias("transient", "retryable"))]
    pub fn refused_for_now(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(Failure::Refused { permanent: false, retry_after: None }, source)
    }

    /// Creates the error for an operation that the store does not offer. Say why, and what to do
    /// instead.
    pub fn unsupported(reason: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::refused(reason).with_kind(ErrorKind::Unsupported)
    }

    /// Creates the error for a rejected leader value: the caller has lost the lock, or has already
    /// published a later value.
    #[must_use]
    pub fn deposed() -> Self {
        Self::refused("the caller is not the leader, or has already published a later value")
    }

    /// Changes the error's class, and keeps its kind, code and message.
    #[must_use]
    pub fn with_failure(self, failure: Failure) -> Self {
        Self { failure, ..self }
    }

    /// Sets the error's kind.
    #[must_use]
    pub fn with_kind(self, kind: ErrorKind) -> Self {
        Self { kind, ..self }
    }

    /// Records the server's own error code. The message should quote it as well.
    #[must_use]
    pub fn with_code(self, code: impl fmt::Display) -> Self {
        Self { code: Some(code.to_string().into()), ..self }
    }

    /// Returns the cause of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Returns the server's own error code, such as `28P01` or `WRONGPASS`, if it gave one.
    ///
    /// It is the gRPC status on etcd, a number such as `-102` on ZooKeeper, and the `errno` number
    /// for files. S3 and Azure give their own code or else the HTTP status, Kubernetes the status.
    #[must_use]
    pub fn code(&self) -> Option<&str> {
        self.code.as_deref()
    }

    /// Returns the error's class, which says whether the store may have executed the request.
    #[must_use]
    pub const fn failure(&self) -> Failure {
        self.failure
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.source.fmt(f)
    }
}

impl Error for StoreError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.source()
    }
}

/// The error of connecting to, or opening, a store.
#[derive(Debug)]
#[non_exhaustive]
pub enum ConnectError {
    /// The URL, path or an option is invalid. The message says what is expected.
    Invalid(String),
    /// The store cannot be reached, or it refused the request, for example because of a wrong
    /// password. [`kind`](Self::kind) tells which.
    Unreachable(StoreError),
    /// The server's configuration would break the lock's guarantees. The message says what to
    /// change.
    Unsafe(String),
}

/// The end of the text of [`ConnectError::not_primary`]. It marks that error as temporary, because
/// the variant `Unsafe` has no field for this.
const IN_FAILOVER: &str = " (during a failover, try again)";

impl ConnectError {
    /// Creates the [`Unsafe`](Self::Unsafe) error for a standby, replica or read-only server. It
    /// [is temporary](Self::is_temporary), because the address may soon lead to the primary.
    #[must_use]
    pub fn not_primary(cause: impl fmt::Display) -> Self {
        Self::Unsafe(format!("{cause}{IN_FAILOVER}"))
    }

    /// Returns whether a restart or a failover could be the cause, so that a caller that is willing to
    /// wait should connect again. A wrong password, a missing table or an untrusted certificate is not
    /// temporary.
    #[must_use]
    #[doc(alias("transient", "retryable"))]
    pub fn is_temporary(&self) -> bool {
        let error = match self {
            Self::Invalid(_) => return false,
            Self::Unsafe(text) => return text.ends_with(IN_FAILOVER),
            Self::Unreachable(error) => error,
        };
        match error.kind() {
            ErrorKind::Unreachable | ErrorKind::Overloaded => true,
            ErrorKind::Other => !matches!(error.failure, Failure::Refused { permanent: true, .. }),
            // A read-only server, or a database that is not open yet.
            ErrorKind::UnsafeSettings | ErrorKind::InvalidAddress => {
                matches!(error.failure, Failure::Refused { permanent: false, .. })
            }
            ErrorKind::Tls
            | ErrorKind::Authentication
            | ErrorKind::Permission
            | ErrorKind::NotInitialised
            | ErrorKind::Busy
            | ErrorKind::LeaseLost
            | ErrorKind::StaleToken
            | ErrorKind::InvalidArgument
            | ErrorKind::Unsupported
            | ErrorKind::Closed => false,
        }
    }

    /// Creates the error for a malformed address of `store`, such as "MySQL". The message gives the
    /// `cause`, the `expected` forms, and the characters to escape in a password. Neither argument
    /// may contain a part of the address.
    #[must_use]
    pub fn invalid_url(store: &str, cause: impl fmt::Display, expected: &str) -> Self {
        Self::Invalid(format!(
            "invalid {store} URL: {cause}; expected {expected} (in a user name or password, write \
             % as %25, @ as %40, : as %3A, / as %2F, ? as %3F and # as %23)"
        ))
    }

    /// Returns the cause of the error.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Invalid(_) => ErrorKind::InvalidAddress,
            Self::Unreachable(error) => error.kind(),
            Self::Unsafe(_) => ErrorKind::UnsafeSettings,
        }
    }

    /// Returns the server's own error code, if it gave one.
    #[must_use]
    pub fn code(&self) -> Option<&str> {
        match self {
            Self::Unreachable(error) => error.code(),
            Self::Invalid(_) | Self::Unsafe(_) => None,
        }
    }
}

impl fmt::Display for ConnectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(text) | Self::Unsafe(text) => f.write_str(text),
            Self::Unreachable(error) => {
                let summary = match error.kind() {
                    ErrorKind::Unreachable => "cannot reach the store",
                    ErrorKind::Tls => "the TLS handshake with the store failed",
                    ErrorKind::Authentication => "authentication failed",
                    ErrorKind::Permission => "permission denied",
                    ErrorKind::NotInitialised => "the store is not initialised",
                    ErrorKind::UnsafeSettings => "the store's settings are unsafe",
                    ErrorKind::Overloaded => "the store is overloaded",
                    ErrorKind::InvalidAddress
                    | ErrorKind::Busy
                    | ErrorKind::LeaseLost
                    | ErrorKind::StaleToken
                    | ErrorKind::InvalidArgument
                    | ErrorKind::Unsupported
                    | ErrorKind::Closed
                    | ErrorKind::Other => "the store refused the request",
                };
                write!(f, "{summary}: {error}")
            }
        }
    }
}

impl Error for ConnectError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Unreachable(error) => error.source(),
            Self::Invalid(_) | Self::Unsafe(_) => None,
        }
    }
}
