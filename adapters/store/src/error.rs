use std::{error::Error, fmt};

use tenure_core::Failure;

/// Why a request brought no answer: the class that the machine needs, and the words that a person
/// needs. Never contains a secret.
#[derive(Debug)]
pub struct StoreError {
    failure: Failure,
    source: Box<dyn Error + Send + Sync>,
}

impl StoreError {
    /// An error of this class.
    pub fn new(failure: Failure, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self { failure, source: source.into() }
    }

    /// It never left this host.
    pub fn not_sent(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(Failure::NotSent, source)
    }

    /// It may have been executed.
    pub fn unknown(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(Failure::Unknown, source)
    }

    /// The store did not execute it, and never will.
    pub fn refused(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(Failure::Refused { permanent: true, retry_after: None }, source)
    }

    /// The store did not execute it; it may later.
    pub fn refused_for_now(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(Failure::Refused { permanent: false, retry_after: None }, source)
    }

    /// The store refuses a leader's value: the leader does not have the lock any more, or has shown a later
    /// value.
    #[must_use]
    pub fn deposed() -> Self {
        Self::refused("somebody else leads, or nobody, or a later value is shown")
    }

    /// Whether the store may have executed the request.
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

/// Why a store cannot be used at all.
#[derive(Debug)]
#[non_exhaustive]
pub enum ConnectError {
    /// The address, path or option makes no sense; the text says what to write.
    Invalid(String),
    /// It cannot be reached, or will not let us in.
    Unreachable(StoreError),
    /// It is set up so that a lease there would promise what it cannot keep; the text says what to
    /// change.
    Unsafe(String),
}

impl ConnectError {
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
}

impl fmt::Display for ConnectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(text) | Self::Unsafe(text) => f.write_str(text),
            Self::Unreachable(error) => match error.failure() {
                Failure::Refused { .. } => write!(f, "the store refused the request: {error}"),
                Failure::NotSent | Failure::Unknown | _ => {
                    write!(f, "cannot reach the store: {error}")
                }
            },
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
