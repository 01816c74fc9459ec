//! Tenure's errors, on their way to the exceptions of `tenure._errors`.

use std::fmt::Display;

use pyo3::{prelude::*, types::PyBytes};
use tenure::{
    AcquireError, ConnectError, EmptyName, ErrorKind, FenceError, LockError, LockName, Skip,
    StoreError, Token, TurnError,
};

use crate::convert::unix_seconds;

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// An error that can be created without the GIL.
#[derive(Clone)]
pub(crate) struct Error {
    kind: &'static str,
    message: String,
    code: Option<String>,
    /// For a job that is not due: the record in Unix seconds, and whether it is unexpected.
    skip: Option<(f64, bool)>,
    held: Option<Box<Held>>,
}

/// The lock that was busy, and its holder's token.
#[derive(Clone)]
struct Held {
    name: LockName,
    token: Option<u64>,
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, message: impl Display) -> Self {
        Self {
            kind: kind.as_str(),
            message: message.to_string(),
            code: None,
            skip: None,
            held: None,
        }
    }

    pub(crate) fn closed() -> Self {
        Self::new(ErrorKind::Closed, "the store is closed: connect again")
    }

    /// Converts the error of an acquire of the locks `names`.
    pub(crate) fn of_acquire(error: AcquireError, names: &[LockName]) -> Self {
        let held = if let AcquireError::Busy(contended) = &error {
            let token = contended.holder.map(Token::get);
            names.get(contended.member).map(|name| Box::new(Held { name: name.clone(), token }))
        } else {
            None
        };
        Self { held, ..error.into() }
    }

    /// Like [`of_acquire`](Self::of_acquire), for a request that may have a period.
    pub(crate) fn of_request(error: TurnError, names: &[LockName]) -> Self {
        if let TurnError::Acquire(error) = error {
            Self::of_acquire(error, names)
        } else {
            error.into()
        }
    }

    /// Names the lock in the message.
    pub(crate) fn about(self, lock: &str) -> Self {
        Self { message: format!("lock '{lock}': {}", self.message), ..self }
    }
}

impl From<Error> for PyErr {
    fn from(Error { kind, message, code, skip, held }: Error) -> Self {
        Python::attach(|py| {
            let errors = py.import("tenure._errors");
            let error = errors.and_then(|errors| match (skip, held) {
                (None, None) => errors.call_method1("store_error", (kind, message, code)),
                (None, Some(held)) => {
                    let name = PyBytes::new(py, held.name.as_bytes());
                    errors.call_method1("busy", (message, name, held.token))
                }
                (Some((until, unexpected)), _) => {
                    errors.call_method1("already_done", (message, until, unexpected))
                }
            });
            error.map_or_else(|failure| failure, Self::from_value)
        })
    }
}

macro_rules! from_errors_with_a_code {
    ($($source:ty),*) => {$(
        impl From<$source> for Error {
            fn from(error: $source) -> Self {
                Self { code: error.code().map(str::to_owned), ..Self::new(error.kind(), &error) }
            }
        }
    )*};
}

from_errors_with_a_code!(AcquireError, ConnectError, StoreError, TurnError);

impl From<Skip> for Error {
    fn from(skip: Skip) -> Self {
        let details = (unix_seconds(skip.until), skip.unexpected);
        Self { skip: Some(details), ..Self::new(ErrorKind::Other, skip) }
    }
}

impl From<FenceError> for Error {
    fn from(error: FenceError) -> Self {
        if let FenceError::Store(error) = error {
            error.into()
        } else {
            Self::new(error.kind(), error)
        }
    }
}

impl From<LockError> for Error {
    fn from(error: LockError) -> Self {
        Self::new(error.kind(), error)
    }
}

impl From<EmptyName> for Error {
    fn from(error: EmptyName) -> Self {
        Self::new(ErrorKind::InvalidArgument, error)
    }
}
