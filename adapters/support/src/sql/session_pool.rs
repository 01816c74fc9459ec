//! A pool of SQL sessions, for statements that need no particular session.

use std::{fmt, sync::Arc, time::Duration};

use tenure_dialects::sql::{Conversation, Statement, Step};
use tenure_store::{Call, ConnectError, StoreError, Unanswered};
use tokio::time::Instant;

use super::{
    channel::{Channel as _, Datum, Response, Rows, run},
    connect::reconnect_error,
    session::Session,
};
use crate::{
    admission::{AcquireLimit, Admitted, BackgroundLimit},
    connecting,
    pool::{FULL_LOAD, Pool, PoolConnector},
    reconnect::Connector,
    timeouts,
};

/// Opens the sessions of a [`SessionPool`]. It displays as the server's address, without secrets.
pub trait SessionConnector: fmt::Display + Send + Sync + 'static {
    /// Opens and checks a connection.
    fn open(&self) -> impl Future<Output = Result<Session, ConnectError>> + Send;

    /// Returns the address's `connect_timeout`.
    #[doc(hidden)]
    fn connect_timeout(&self) -> Duration {
        connecting::TIMEOUT
    }
}

/// A [`Pool`] of sessions that runs a dialect's operations.
pub struct SessionPool<C: SessionConnector> {
    sessions: Pool<Sessions<C>>,
    acquires: AcquireLimit,
    background: BackgroundLimit,
    /// Present if this pool renews leases.
    row_waits: Option<Box<Self>>,
}

struct Sessions<C>(Arc<C>);

impl<C: SessionConnector> SessionPool<C> {
    /// Creates a pool that starts with the session `first`, if there is one.
    pub fn new(connector: C, first: Option<Session>) -> Self {
        Self::sharing(Arc::new(connector), first)
    }

    /// Like [`new`](Self::new), for a pool that renews leases. It has a second pool
    /// [for row waits](Self::for_row_waits), which connects when it is first used.
    pub fn for_leases(connector: C, first: Option<Session>) -> Self {
        let connector = Arc::new(connector);
        let row_waits = Box::new(Self::sharing(Arc::clone(&connector), None));
        Self { row_waits: Some(row_waits), ..Self::sharing(connector, first) }
    }

    fn sharing(connector: Arc<C>, first: Option<Session>) -> Self {
        Self {
            sessions: Pool::new(Sessions(connector), first),
            acquires: AcquireLimit::new(FULL_LOAD),
            background: BackgroundLimit::new(FULL_LOAD),
            row_waits: None,
        }
    }

    /// Returns the connector.
    #[must_use]
    pub fn connector(&self) -> &C {
        &self.sessions.connector().0
    }

    /// Returns the pool for statements that may wait for a row. It renews no lease.
    #[must_use]
    pub fn for_row_waits(&self) -> &Self {
        self.row_waits.as_deref().unwrap_or(self)
    }

    /// Opens a session for row waits now if the store's connect, which began at `started`, was so
    /// slow that a request could time out while it connects.
    pub async fn open_row_waits_if_slow(&self, started: Instant) {
        if connecting::was_slow(started) {
            let limit = self.connector().connect_timeout();
            let _ = self.for_row_waits().sessions.get(Some(limit)).await;
        }
    }

    /// Waits until the statements of a lease's request may be sent.
    ///
    /// # Errors
    ///
    /// As for [`AcquireLimit::admit`].
    pub async fn admit(&self, call: &Call<'_>) -> Result<Admitted<'_>, StoreError> {
        self.acquires.admit(call, self.connector()).await
    }

    /// Runs `operation` in one session, which is closed if the caller times out waiting for it.
    /// Without `time_left` it belongs to no lease, and only a limited number of those run at once.
    ///
    /// # Errors
    ///
    /// No session could be opened, or the operation failed.
    pub async fn run<'a, O: Conversation<'a, Reply = R>, R>(
        &self,
        operation: (O, Step<'a, R>),
        time_left: Option<Duration>,
    ) -> Result<R, StoreError> {
        let _admitted = self.admit_if_untimed(time_left).await?;
        let session = self.sessions.get(time_left).await?;
        // The guard closes the session if this future is dropped because its time has run out.
        let guard = Unanswered::new(time_left.unwrap_or(timeouts::DEFAULT), || session.close());
        let reply = run(&mut session.channel(time_left), operation).await;
        guard.over();
        reply
    }

    /// Sends one statement, like [`run`](Self::run), and returns all its rows. MySQL has no
    /// `RETURNING`, so a last insert ID other than 0 counts as a row.
    ///
    /// # Errors
    ///
    /// No session could be opened, or the statement failed.
    pub async fn rows(
        &self,
        statement: &Statement<'_>,
        time_left: Option<Duration>,
    ) -> Result<Rows, StoreError> {
        let values = statement.values().map(Datum::from).collect();
        let _admitted = self.admit_if_untimed(time_left).await?;
        let session = self.sessions.get(time_left).await?;
        let guard = Unanswered::new(time_left.unwrap_or(timeouts::DEFAULT), || session.close());
        let response = session.channel(time_left).query(statement.text().into(), values).await;
        guard.over();
        match response? {
            Response::Rows(rows) => Ok(rows),
            Response::Done { last_id: 0, .. } => Ok(Vec::new()),
            Response::Done { last_id, .. } => Ok(vec![vec![Datum::Integer(last_id.cast_signed())]]),
            Response::Error(error) => Err(error.of_statement(self.connector())),
        }
    }

    async fn admit_if_untimed(
        &self,
        time_left: Option<Duration>,
    ) -> Result<Option<impl Send>, StoreError> {
        if time_left.is_some() {
            return Ok(None);
        }
        self.background.admit(self.connector()).await.map(Some)
    }
}

impl<C: SessionConnector> Connector for Sessions<C> {
    type Connection = Session;

    async fn connect(&self) -> Result<Session, StoreError> {
        self.0.open().await.map_err(|error| reconnect_error(self, error))
    }

    fn connect_timeout(&self) -> Duration {
        self.0.connect_timeout()
    }

    fn is_healthy(session: &Session) -> bool {
        session.is_healthy()
    }
}

impl<C: SessionConnector> PoolConnector for Sessions<C> {
    fn pending(session: &Session) -> usize {
        session.pending()
    }
}

impl<C: fmt::Display> fmt::Display for Sessions<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<C: SessionConnector> fmt::Debug for SessionPool<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sessions.fmt(f)
    }
}
