//! What the scheduler needs from a connection, and the requests that it passes to one.

use std::time::Duration;

use tenure_core::{Reply, RequestKind, Seniority};
use tenure_store::{LockName, StoreError};
use tokio::runtime::Handle;

/// The longest that a statement waits for a locked row. The connection serves nothing else
/// meanwhile, and a row is normally locked only for as long as a commit takes.
pub const ROW_TIMEOUT: Duration = Duration::from_millis(500);

/// A connection that can execute requests alone and in batches.
pub trait LeaseConnection: Send + Sync + 'static {
    /// Executes one request, and waits up to `row_timeout` for a locked row.
    fn execute(
        &self,
        request: Request<'_>,
        row_timeout: Duration,
    ) -> impl Future<Output = Result<Reply, StoreError>> + Send;

    /// Executes requests of one `operation` together. A lock may occur more than once.
    ///
    /// The replies are in the same order. `None` means that the request was certainly not executed,
    /// and must be sent alone.
    fn execute_batch(
        &self,
        operation: Operation,
        requests: &[Request<'_>],
        row_timeout: Duration,
    ) -> impl Future<Output = Result<Vec<Option<Reply>>, StoreError>> + Send;

    /// Marks the connection as unhealthy, because a reply is overdue.
    fn discard(&self);

    /// Returns the runtime that drives the connection.
    fn runtime(&self) -> &Handle;
}

/// A request for one lock.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Request<'a> {
    /// The lock's name.
    pub lock: &'a LockName,
    /// What is requested.
    pub kind: RequestKind,
    /// How long the caller has waited.
    #[doc(hidden)]
    pub seniority: Option<Seniority>,
}

/// The kinds of request that are batched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a connection must handle each")]
pub enum Operation {
    /// [`RequestKind::Renew`].
    Renew,
    /// [`RequestKind::Release`].
    Release,
    /// [`RequestKind::Acquire`], without blocking.
    Acquire,
}

impl Operation {
    pub(super) const fn of(kind: RequestKind) -> Option<Self> {
        if let RequestKind::Renew { .. } = kind {
            Some(Self::Renew)
        } else if let RequestKind::Release { .. } = kind {
            Some(Self::Release)
        } else if let RequestKind::Acquire { block: false, .. } = kind {
            Some(Self::Acquire)
        } else {
            None
        }
    }
}
