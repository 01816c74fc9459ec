//! One shared connection that is replaced when it fails.

use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure_store::StoreError;

use crate::{ConnectGate, connecting, locked, timeouts};

/// Opens connections to one store. It displays as the server's address, without secrets.
pub trait Connector: fmt::Display + Send + Sync + 'static {
    /// An open connection, which many requests share.
    type Connection: Send + Sync + 'static;

    /// Opens and prepares a connection. The caller applies a timeout. If a call has no result for
    /// some seconds, the caller starts another one concurrently.
    ///
    /// # Errors
    ///
    /// The error is returned for a request that was never sent, so it must not be `Unknown`.
    fn connect(&self) -> impl Future<Output = Result<Self::Connection, StoreError>> + Send;

    /// Returns whether `connection` may be used for another request. It must not block.
    fn is_healthy(connection: &Self::Connection) -> bool;

    /// Returns the address's `connect_timeout`.
    #[doc(hidden)]
    fn connect_timeout(&self) -> Duration {
        connecting::TIMEOUT
    }
}

/// Opens a connection within the connector's timeout.
pub(crate) async fn open<C: Connector>(connector: &C) -> Result<Arc<C::Connection>, StoreError> {
    let connecting = connecting::hedged(|| connector.connect());
    timeouts::connection(connector, connector.connect_timeout(), connecting).await.map(Arc::new)
}

/// One shared connection, opened when it is first needed and again after it has failed.
pub struct Reconnecting<C: Connector> {
    shared: Arc<Shared<C>>,
    gate: ConnectGate,
}

struct Shared<C: Connector> {
    connector: C,
    connection: Mutex<Option<Arc<C::Connection>>>,
}

impl<C: Connector> Reconnecting<C> {
    /// Creates the connection's slot, without connecting.
    pub fn new(connector: C) -> Self {
        let shared = Arc::new(Shared { connector, connection: Mutex::new(None) });
        Self { shared, gate: ConnectGate::default() }
    }

    /// Creates the slot with a connection that is already open.
    pub fn with_connection(connector: C, connection: C::Connection) -> Self {
        let this = Self::new(connector);
        this.set(connection);
        this
    }

    /// Fills the slot with a connection that is already open.
    #[doc(hidden)]
    pub fn set(&self, connection: C::Connection) {
        *locked(&self.shared.connection) = Some(Arc::new(connection));
    }

    /// Returns the connector.
    #[must_use]
    pub fn connector(&self) -> &C {
        &self.shared.connector
    }

    /// Returns a healthy connection for a request that has `time_left`, and opens one if necessary.
    ///
    /// # Errors
    ///
    /// The connector's error, or a timeout. The caller's request has not been sent.
    pub async fn get(&self, time_left: Option<Duration>) -> Result<Arc<C::Connection>, StoreError> {
        if let Some(connection) = self.current() {
            return Ok(connection);
        }
        self.get_within(timeouts::before_sending(time_left)).await
    }

    /// Like [`get`](Self::get), but waits for all of `limit`.
    ///
    /// # Errors
    ///
    /// The connector's error, or a timeout. The caller's request has not been sent.
    pub async fn get_within(&self, limit: Duration) -> Result<Arc<C::Connection>, StoreError> {
        let open = || Arc::clone(&self.shared).open();
        self.gate.get_or_open(self.connector(), limit, || self.current(), open).await
    }

    /// Returns the connection if it is open and healthy.
    #[must_use]
    pub fn current(&self) -> Option<Arc<C::Connection>> {
        locked(&self.shared.connection).as_ref().filter(|open| C::is_healthy(open)).cloned()
    }

    /// Returns whether a connection is being opened.
    #[must_use]
    pub fn is_connecting(&self) -> bool {
        self.gate.is_opening()
    }
}

impl<C: Connector> Shared<C> {
    async fn open(self: Arc<Self>) -> Result<Arc<C::Connection>, StoreError> {
        let connection = open(&self.connector).await?;
        // The failed connection is dropped after the mutex is unlocked.
        let _failed = locked(&self.connection).replace(Arc::clone(&connection));
        Ok(connection)
    }
}

impl<C: Connector> fmt::Debug for Reconnecting<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Reconnecting").field(&format_args!("{}", self.connector())).finish()
    }
}
