//! Connects the etcd adapter's own code to the modelled server.
//!
//! The adapter's module `attempts` is compiled into this crate. It sends its operations through a
//! `Transport`, which is implemented here for every simulated network, or [`Wire`].

#[path = "../../../../adapters/stores/etcd/src/attempts/mod.rs"]
#[expect(dead_code, reason = "the rest of the adapter uses more of it")]
mod attempts;

use futures_util::future::BoxFuture;
use tenure::StoreError;
use tenure_dialects::etcd::{Answer, Bytes, DialectError, LeaseId, Operation, Range};
use tokio::time::{Instant, timeout_at};

use self::attempts::transport::{BatchError, Subscription, Transport};
pub(crate) use self::attempts::{Attempts, Mode};
use crate::servers::etcd::Response;

/// A simulated network.
pub(crate) trait Wire {
    /// Executes the operations in one round trip.
    async fn execute(&self, operations: &[Operation<'_>]) -> Result<Vec<Response>, StoreError>;

    /// Watches the key, and returns a future that completes when the key is deleted.
    async fn subscribe(&self, key: Vec<u8>) -> Result<BoxFuture<'static, ()>, StoreError>;
}

impl<W: Wire> Transport for W {
    type Response = Response;
    type Connection = ();

    async fn send(&self, operation: &Operation<'_>, end: Instant) -> Result<Response, StoreError> {
        Ok(until(end, self.execute(std::slice::from_ref(operation))).await?.remove(0))
    }

    async fn watch(&self, key: &Bytes<'_>, end: Instant) -> Result<Subscription, StoreError> {
        let event = until(end, self.subscribe(key.parts().concat())).await?;
        Ok(Subscription { event, is_broken: Box::new(|| false) })
    }

    async fn connection(&self, _: Instant) -> Result<(), StoreError> {
        Ok(())
    }

    async fn keep_alive(
        &self,
        (): &(),
        leases: &[LeaseId],
        end: Instant,
    ) -> Result<Vec<Response>, BatchError> {
        let batch: Vec<_> = leases.iter().map(|&lease| Operation::KeepAlive { lease }).collect();
        until(end, self.execute(&batch)).await.map_err(BatchError::Transport)
    }

    async fn read(
        &self,
        (): &(),
        ranges: &[Range<'_>],
        end: Instant,
    ) -> Result<Vec<Response>, BatchError> {
        let batch: Vec<_> = ranges.iter().copied().map(Operation::Range).collect();
        until(end, self.execute(&batch)).await.map_err(BatchError::Transport)
    }

    fn decode<R>(response: &Response, next: impl FnOnce(Answer<'_>) -> R) -> R {
        response.decode(next)
    }

    fn error(&self, error: DialectError, _: &[Response]) -> StoreError {
        StoreError::new(error.failure(), error)
    }
}

/// Awaits `request`, and fails with an unknown outcome if it has not completed by `end`.
async fn until<T>(
    end: Instant,
    request: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    timeout_at(end, request).await.map_err(StoreError::unknown)?
}
