//! A pool of SQL sessions, for statements that need no particular session.

use std::{fmt, time::Duration};

use tenure_dialects::sql::{Conversation, Statement, Step};
use tenure_store::{ConnectError, StoreError, Unanswered};

use super::{
    channel::{Channel as _, Datum, Response, Rows, run},
    connect::reconnect_error,
    session::Session,
};
use crate::{
    connecting,
    pool::{Pool, PoolConnector},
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
pub struct SessionPool<C: SessionConnector>(Pool<Sessions<C>>);

struct Sessions<C>(C);

impl<C: SessionConnector> SessionPool<C> {
    /// Creates a pool that starts with the session `first`, if there is one.
    pub fn new(connector: C, first: Option<Session>) -> Self {
        Self(Pool::new(Sessions(connector), first))
    }

    /// Returns the connector.
    #[must_use]
    pub fn connector(&self) -> &C {
        &self.0.connector().0
    }

    /// Runs `operation` in one session, which is closed if the caller times out waiting for it.
    ///
    /// # Errors
    ///
    /// No session could be opened, or the operation failed.
    pub async fn run<'a, O: Conversation<'a, Reply = R>, R>(
        &self,
        operation: (O, Step<'a, R>),
        time_left: Option<Duration>,
    ) -> Result<R, StoreError> {
        let session = self.0.get(time_left).await?;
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
        let session = self.0.get(time_left).await?;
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
        self.0.fmt(f)
    }
}
