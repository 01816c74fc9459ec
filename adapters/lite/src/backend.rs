//! The interface between a lease and the client of a store.

use alloc::{
    string::{String, ToString as _},
    sync::Arc,
};
use core::{error, fmt, time::Duration};

use tenure_core::{Failure, Refusal, Reply, RequestKind, Seniority, Token};

use crate::{error::Error, host::Host, mutex::Mutex};

/// Executes the requests of a [`Client`](crate::Client), which clones it for each call.
///
/// A backend joins one of the crate `tenure-dialects`' modules to a client library. The `Client`
/// does all waiting, retrying and timing. `examples/src/bin/etcd_backend.rs` in Tenure's repository
/// is a complete one.
pub trait Backend {
    /// Whether the store has reservations. The backend then also gets `Unwatch` requests, which
    /// cancel a reservation.
    #[doc(hidden)]
    const HAS_RESERVATIONS: bool = false;

    /// Whether the store is a lock endpoint, the only store whose leases have a
    /// [proof](crate::Guard::proof).
    #[doc(hidden)]
    const HAS_PROOFS: bool = false;

    /// A request in flight. It owns what it needs, because it can outlive its call. It is dropped
    /// when it times out.
    type Future: Future<Output = Result<Reply, BackendError>>;

    /// Sends an acquire, a renewal or a release. Requests can overlap.
    ///
    /// - Run the dialect's self-check before the first acquire, and refuse an unsafe server.
    /// - Reply only when the store has committed, and never from a cache or a replica.
    /// - Do not retry. A repeated release finds the lease gone, which is reported as a loss.
    fn execute(&mut self, host: &impl Host, request: Request) -> Self::Future;

    /// Runs at the start of each call. The default accepts every name.
    ///
    /// # Errors
    ///
    /// [`Error::Invalid`] if no request for this name can ever work.
    fn validate(&self, _name: &str) -> Result<(), Error> {
        Ok(())
    }
}

/// What a [`Backend`] executes.
#[derive(Clone)]
#[non_exhaustive]
pub struct Request {
    /// The name of the lock.
    pub name: Arc<str>,
    /// The operation.
    pub kind: RequestKind,
    /// How long the client waits for the reply.
    pub timeout: Duration,
    #[doc(hidden)]
    pub seniority: Option<Seniority>,
    /// The token of the lease, once it is granted.
    pub(crate) token: Option<Token>,
    /// Receives the cause of a refusal, if the request is a waiter's acquire.
    pub(crate) refusal: Option<Arc<Mutex<Refusal>>>,
}

impl Request {
    /// Gives the cause of the [`Reply::Busy`] that this request is about to get.
    #[doc(hidden)]
    pub fn explain(&self, refusal: Refusal) {
        if let Some(cause) = &self.refusal {
            *cause.lock() = refusal;
        }
    }
}

/// Omits the nonce.
impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Why a request has no reply. Its message is logged, so it must not contain a secret.
#[derive(Clone, Debug)]
pub struct BackendError {
    pub(crate) failure: Failure,
    pub(crate) message: String,
}

impl BackendError {
    /// Creates an error after which the store may have executed the request. That is right for
    /// every error of a client library, unless it proves otherwise.
    pub fn unknown(message: impl fmt::Display) -> Self {
        Self::new(Failure::Unknown, message)
    }

    /// Creates an error that ends the wait, because the request was not executed and a retry cannot
    /// help.
    pub fn refused(message: impl fmt::Display) -> Self {
        Self::new(Failure::Refused { permanent: true, retry_after: None }, message)
    }

    /// Creates an error of a known kind, such as the `failure()` of a dialect's error.
    pub fn new(failure: Failure, message: impl fmt::Display) -> Self {
        Self { failure, message: message.to_string() }
    }
}

impl fmt::Display for BackendError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl error::Error for BackendError {}
