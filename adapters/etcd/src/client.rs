use std::{sync::Arc, time::Duration};

use tenure_dialects::etcd::{Bytes, Operation, Status};
use tenure_store::StoreError;
use tenure_support::{Reconnecting, timeouts};
use tokio::time::Instant;

use crate::{
    address::Address,
    connection::{Connection, WatchStream},
    connector::ClusterConnector,
    wire::Received,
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

    /// Sends one operation and returns etcd's response, which may be an error status.
    ///
    /// # Errors
    ///
    /// It was not sent, or no response arrived.
    pub(crate) async fn send(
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

    /// Watches a key, and returns the connection and the events that follow etcd's confirmation.
    pub(crate) async fn watch(
        &self,
        key: &Bytes<'_>,
        deadline: Instant,
    ) -> Result<(Arc<Connection>, WatchStream), StoreError> {
        let connection = self.connection(deadline).await?;
        let events = connection.watch(key, deadline).await?;
        Ok((connection, events))
    }

    /// Returns a healthy connection. After an error, the caller's request has not been sent.
    pub(crate) async fn connection(
        &self,
        deadline: Instant,
    ) -> Result<Arc<Connection>, StoreError> {
        match self.0.current() {
            Some(connection) => Ok(connection),
            None => self.0.get_within(deadline.saturating_duration_since(Instant::now())).await,
        }
    }
}
