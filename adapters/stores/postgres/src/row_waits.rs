//! Keeps the statements that wait for a row off the connections that renew leases.

use std::{sync::Arc, time::Duration};

use tenure_dialects::postgres::table_lock::LOCKED;
use tenure_store::{StoreError, Unanswered};
use tenure_support::{Connector, Reconnecting, connecting, timeouts};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

use crate::session::Session;

/// The `lock_timeout` of a first try, beside the renewals. It is the shortest, as 0 means no limit.
pub(crate) const NO_WAIT: Duration = Duration::from_millis(1);

/// How long a statement that has met a locked row waits to be sent again.
const TURN_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection on which statements may wait. It is opened when the first one has to.
pub(crate) struct RowWaits<C: Connector> {
    connection: Reconnecting<C>,
    /// Lets one statement wait at a time. The others could only queue behind it at the server.
    turn: Mutex<()>,
}

impl<C: Connector<Connection: AsRef<Session>>> RowWaits<C> {
    pub(crate) fn new(connector: C) -> Self {
        Self { connection: Reconnecting::new(connector), turn: Mutex::default() }
    }

    /// Opens the connection now if the store's first one, which was begun at `started`, was so slow
    /// that a request could time out while it connects.
    pub(crate) async fn open_if_slow(&self, started: Instant) {
        if connecting::was_slow(started) {
            let _ = self.connection.get_within(self.connection.connector().connect_timeout()).await;
        }
    }

    /// Sends a request that has no way to try without waiting.
    pub(crate) async fn send<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        request: impl FnOnce(Arc<C::Connection>) -> F,
    ) -> Result<T, StoreError> {
        send_on(self.connection.get(None).await?, request).await
    }

    /// Returns `first_try`, unless that has met a locked row. `request` is then sent, and may wait.
    pub(crate) async fn wait_if_locked<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        first_try: Result<T, StoreError>,
        request: impl FnOnce(Arc<C::Connection>) -> F,
    ) -> Result<T, StoreError> {
        if !first_try.as_ref().is_err_and(|error| error.code() == Some(LOCKED)) {
            return first_try;
        }

        let ready = async {
            let turn = self.turn.lock().await;
            self.connection.get(None).await.map(|connection| (turn, connection))
        };
        // The locked row explains a failure best, and its error lets the caller try again.
        let Ok(Ok((_turn, connection))) = timeout(TURN_TIMEOUT, ready).await else {
            return first_try;
        };
        send_on(connection, request).await
    }
}

/// Sends `request`, and discards the connection if no reply comes in time.
async fn send_on<C: AsRef<Session>, F: Future>(
    connection: Arc<C>,
    request: impl FnOnce(Arc<C>) -> F,
) -> F::Output {
    // The request may have spent the rest of its time before it was sent.
    let time_left = timeouts::DEFAULT.saturating_sub(TURN_TIMEOUT);
    let unanswered = Unanswered::new(time_left, || (*connection).as_ref().discard());
    let reply = request(Arc::clone(&connection)).await;
    unanswered.over();
    reply
}
