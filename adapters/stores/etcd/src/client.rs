//! Sends the dialect's operations to a cluster, and reconnects or logs in again when needed.

use std::{sync::Arc, time::Duration};

use tenure_dialects::etcd::{Answer, Bytes, DialectError, LeaseId, Operation, Range, Status};
use tenure_store::StoreError;
use tenure_support::{Reconnecting, timeouts};
use tokio::time::Instant;

use crate::{
    address::Address,
    attempts::transport::{BatchError, Subscription, Transport},
    connection::{Connection, WatchStream},
    connector::ClusterConnector,
    error::{CallError, from_dialect},
    proto::{self, LeaseRequest, Response},
    wire::{self, Received},
};

/// A client of one cluster. It keeps a connection to one member, and moves to the next when that
/// one fails, is silent or has no leader.
#[derive(Debug)]
pub(crate) struct Client(Reconnecting<ClusterConnector>);

/// Returns the deadline of a request that has `time_left`.
pub(crate) fn deadline(time_left: Option<Duration>) -> Instant {
    Instant::now() + timeouts::before_sending(time_left)
}

impl Client {
    pub(crate) fn new(address: Address) -> Self {
        Self(Reconnecting::new(ClusterConnector::new(address)))
    }

    pub(crate) fn connector(&self) -> &ClusterConnector {
        self.0.connector()
    }

    pub(crate) fn address(&self) -> &Address {
        self.connector().address()
    }
}

impl Transport for Client {
    type Response = Received;
    type Connection = Arc<Connection>;

    async fn send(
        &self,
        operation: &Operation<'_>,
        deadline: Instant,
    ) -> Result<Received, StoreError> {
        let connection = self.connection(deadline).await?;
        let token = connection.token();
        let received = connection.send(operation, deadline).await?;
        if token.is_none() || !received.status().is_some_and(Status::wants_log_in) {
            return Ok(received);
        }
        // etcd rejects an expired token before it executes the request, so resending is safe.
        connection.log_in_again(token, deadline).await?;
        connection.send(operation, deadline).await
    }

    async fn watch(&self, key: &Bytes<'_>, deadline: Instant) -> Result<Subscription, StoreError> {
        let connection = self.connection(deadline).await?;
        let events = connection.watch(key, deadline).await?;
        let connection = Arc::downgrade(&connection);
        let is_broken =
            move || connection.upgrade().is_none_or(|connection| connection.is_broken());
        Ok(Subscription { event: Box::pin(first_event(events)), is_broken: Box::new(is_broken) })
    }

    async fn connection(&self, deadline: Instant) -> Result<Arc<Connection>, StoreError> {
        match self.0.current() {
            Some(connection) => Ok(connection),
            None => self.0.get_within(deadline.saturating_duration_since(Instant::now())).await,
        }
    }

    async fn keep_alive(
        &self,
        connection: &Arc<Connection>,
        leases: &[LeaseId],
        deadline: Instant,
    ) -> Result<Vec<Received>, BatchError> {
        let leases = leases.iter().map(|lease| LeaseRequest { id: lease.get() }).collect();
        let responses = connection.keep_alive(leases, deadline).await?;
        Ok(responses.into_iter().map(Received::KeptAlive).collect())
    }

    async fn read(
        &self,
        connection: &Arc<Connection>,
        ranges: &[Range<'_>],
        deadline: Instant,
    ) -> Result<Vec<Received>, BatchError> {
        let request = wire::reads(ranges.iter());
        let done: proto::TxnResponse = connection.unary(proto::TXN, request, deadline).await?;
        let found = done.responses.into_iter().filter_map(|response| {
            let Some(Response::Range(range)) = response.response else { return None };
            Some(Received::Found(range))
        });
        Ok(found.collect())
    }

    fn decode<R>(response: &Received, next: impl FnOnce(Answer<'_>) -> R) -> R {
        response.pass_to(next)
    }

    fn error(&self, error: DialectError, responses: &[Received]) -> StoreError {
        from_dialect(self.address(), error, responses.iter().filter_map(Received::error))
    }
}

impl From<CallError> for BatchError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Server(_) => Self::Rejected,
            CallError::Transport(error) => Self::Transport(error),
        }
    }
}

/// Waits until the watch reports an event, or ends.
async fn first_event(mut events: WatchStream) {
    while let Ok(Some(response)) = events.responses.message().await {
        if response.canceled || !response.events.is_empty() {
            return;
        }
    }
}
