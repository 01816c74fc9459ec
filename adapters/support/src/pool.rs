//! A small pool of shared connections, which grows when all of them are busy.

use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure_store::StoreError;

use crate::{
    connect_gate::ConnectGate,
    mutex::locked,
    reconnect::{self, Connector},
    timeouts,
};

const MAX_CONNECTIONS: usize = 4;

/// The number of requests pending on every connection at which the pool opens another.
const GROW_THRESHOLD: usize = 4;

/// A number of requests at which the pool has all its connections, and each has a short queue.
#[cfg(feature = "sql")]
pub(crate) const FULL_LOAD: usize = MAX_CONNECTIONS * GROW_THRESHOLD;

/// A connector whose connections execute one request at a time.
pub trait PoolConnector: Connector {
    /// Returns the number of requests that are running or queued on `connection`.
    fn pending(connection: &Self::Connection) -> usize;
}

/// Up to four shared connections. Each request goes to the least busy one.
pub struct Pool<C: Connector> {
    shared: Arc<Shared<C>>,
    gate: ConnectGate,
}

struct Shared<C: Connector> {
    connector: C,
    connections: Mutex<Vec<Arc<C::Connection>>>,
}

impl<C: PoolConnector> Pool<C> {
    /// Creates a pool that starts with the connection `first`, if there is one.
    pub fn new(connector: C, first: Option<C::Connection>) -> Self {
        let connections = Mutex::new(first.into_iter().map(Arc::new).collect());
        Self { shared: Arc::new(Shared { connector, connections }), gate: ConnectGate::default() }
    }

    /// Returns the connector.
    #[must_use]
    pub fn connector(&self) -> &C {
        &self.shared.connector
    }

    /// Returns a healthy connection for a request that has `time_left`. If the server refuses
    /// another connection, a busy one is used.
    ///
    /// # Errors
    ///
    /// The connector's error, or a timeout. The caller's request has not been sent.
    pub async fn get(&self, time_left: Option<Duration>) -> Result<Arc<C::Connection>, StoreError> {
        // Returns `None` if the pool should open another connection.
        let with_room = || {
            let (connection, count) = self.least_busy()?;
            (count >= MAX_CONNECTIONS || C::pending(&connection) < GROW_THRESHOLD)
                .then_some(connection)
        };
        let open = || Arc::clone(&self.shared).open();
        let limit = timeouts::before_sending(time_left);
        let opened = self.gate.get_or_open(self.connector(), limit, with_room, open).await;
        match opened {
            Ok(connection) => Ok(connection),
            Err(error) => self.least_busy().map(|(connection, _)| connection).ok_or(error),
        }
    }

    /// Returns the least busy healthy connection, and the number of healthy connections.
    fn least_busy(&self) -> Option<(Arc<C::Connection>, usize)> {
        let mut connections = locked(&self.shared.connections);
        connections.retain(|connection| C::is_healthy(connection));
        let least = connections.iter().min_by_key(|connection| C::pending(connection))?;
        Some((Arc::clone(least), connections.len()))
    }
}

impl<C: Connector> Shared<C> {
    async fn open(self: Arc<Self>) -> Result<Arc<C::Connection>, StoreError> {
        let connection = reconnect::open(&self.connector).await?;
        locked(&self.connections).push(Arc::clone(&connection));
        Ok(connection)
    }
}

impl<C: Connector> fmt::Debug for Pool<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pool")
            .field("address", &format_args!("{}", self.shared.connector))
            .field("connections", &locked(&self.shared.connections).len())
            .finish_non_exhaustive()
    }
}
