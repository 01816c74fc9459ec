//! The interface between the attempts and the network, which the simulator replaces.

use futures_util::future::BoxFuture;
use tenure_dialects::etcd::{Answer, Bytes, DialectError, LeaseId, Operation, Range};
use tenure_store::StoreError;
use tokio::time::Instant;

/// Sends the dialect's operations to a cluster.
pub(crate) trait Transport {
    /// The response to one operation, which may be an error status.
    type Response;
    /// The connection that both requests of a batch use.
    type Connection;

    /// Sends any operation but a watch. Fails if it was not sent, or no response arrived.
    async fn send(
        &self,
        operation: &Operation<'_>,
        deadline: Instant,
    ) -> Result<Self::Response, StoreError>;

    /// Watches a key, and returns once etcd has confirmed the watch.
    async fn watch(&self, key: &Bytes<'_>, deadline: Instant) -> Result<Subscription, StoreError>;

    /// Returns a healthy connection. After an error, the caller's request has not been sent.
    async fn connection(&self, deadline: Instant) -> Result<Self::Connection, StoreError>;

    /// Renews the leases in one stream, and returns the responses in the same order.
    async fn keep_alive(
        &self,
        connection: &Self::Connection,
        leases: &[LeaseId],
        deadline: Instant,
    ) -> Result<Vec<Self::Response>, BatchError>;

    /// Reads the ranges in one transaction, and returns the responses in the same order.
    async fn read(
        &self,
        connection: &Self::Connection,
        ranges: &[Range<'_>],
        deadline: Instant,
    ) -> Result<Vec<Self::Response>, BatchError>;

    /// Passes a response to `next` in the dialect's form.
    fn decode<R>(response: &Self::Response, next: impl FnOnce(Answer<'_>) -> R) -> R;

    /// Converts the dialect's error, which one of `responses` may have caused.
    fn error(&self, error: DialectError, responses: &[Self::Response]) -> StoreError;
}

/// A watch that etcd has confirmed.
pub(crate) struct Subscription {
    /// Completes at the first event, or when the watch ends. Dropping it cancels the watch.
    pub(crate) event: BoxFuture<'static, ()>,
    /// Returns whether the watch's connection is known to be broken.
    pub(crate) is_broken: Box<dyn Fn() -> bool + Send>,
}

/// Why a whole batch failed.
pub(crate) enum BatchError {
    /// etcd responded with an error status.
    Rejected,
    /// The batch was not sent, or no response arrived.
    Transport(StoreError),
}
