//! A connection to the server, with the task that drives it.

use std::{
    fmt,
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{TryStreamExt as _, future::try_join_all};
use tenure_dialects::{
    postgres::replication,
    sql::{Cell, Conversation, DialectError, Statement, Step},
};
use tenure_store::StoreError;
use tenure_support::{
    sql::{Datum, Rows},
    timeouts,
};
use tokio::{
    sync::{Mutex, OnceCell, watch},
    task::AbortHandle,
    time::{Instant, sleep, timeout},
};
use tokio_postgres::{AsyncMessage, Client, Error, Row, error::SqlState};

use crate::{
    address::Address,
    converse::{Channel, converse, explain},
    errors::{not_connected, statement_failed, unreplicated},
    hosts::connect,
    login::{Login, Server},
    notices::{NoticeLog, Received},
    parameter::{Parameter, cells},
    socket::{Ends, UserTimeout},
};

pub(crate) const READ_ONLY: SqlState = SqlState::READ_ONLY_SQL_TRANSACTION;

/// The error that means that a table has changed, and the prepared statements no longer fit it.
const STALE_PLAN: SqlState = SqlState::FEATURE_NOT_SUPPORTED;

/// How long a connection to a read-only server is kept. The host's name may lead to the primary
/// after that, and reconnecting sooner would make every retry open a connection.
const MIN_RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// One connection. Statements are pipelined, and run even if their caller has gone. Dropping the
/// session closes it at once.
///
/// A commit that did not reach the synchronous standby, or a malformed reply, makes the outcome of
/// every request in flight unknown, and breaks the session.
pub(crate) struct Session {
    address: Address,
    client: Client,
    server: Arc<Server>,
    pub(crate) user_timeout: UserTimeout,
    pub(crate) ends: Ends,
    prepared: Vec<(&'static str, OnceCell<tokio_postgres::Statement>)>,
    opened: Instant,
    broken: Arc<AtomicBool>,
    /// Set by a malformed reply, after which no reply can be trusted to belong to its statement.
    is_garbled: AtomicBool,
    io_task: AbortHandle,
    notices: Arc<NoticeLog>,
    /// The payload of the latest notification.
    notifications: watch::Receiver<String>,
    /// Present if statements are sent one at a time. Its flag is set while a reply may be
    /// outstanding.
    in_flight: Option<Mutex<bool>>,
}

/// Receives a session's events.
pub(crate) trait SessionListener: Send + Sync + 'static {
    /// A notification has arrived.
    fn notified(&self, _payload: &str) {}

    /// The session has ended.
    fn ended(&self) {}
}

impl SessionListener for () {}

impl Session {
    /// Connects and logs in. The caller sets the timeout.
    pub(crate) async fn open(
        address: &Address,
        listener: impl SessionListener,
    ) -> Result<Self, StoreError> {
        let address = address.with_current_passwords();
        let Login { client, connection, server, user_timeout, ends } = connect(&address).await?;
        let broken = Arc::new(AtomicBool::new(false));
        let (latest, notifications) = watch::channel(String::new());
        let notices = Arc::new(NoticeLog::default());
        let io_task = tokio::spawn({
            let broken = Arc::clone(&broken);
            let notices = Arc::clone(&notices);
            async move {
                // Even if the task is aborted, the listener is dropped before the connection.
                let mut connection = connection;
                let listener = listener;
                while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
                    if let AsyncMessage::Notification(notification) = message {
                        listener.notified(notification.payload());
                        latest.send_modify(|last| notification.payload().clone_into(last));
                    } else if let AsyncMessage::Notice(notice) = message
                        && notices.record(&notice)
                    {
                        broken.store(true, Ordering::Relaxed);
                    }
                }
                broken.store(true, Ordering::Relaxed);
                listener.ended();
            }
        });
        Ok(Self {
            address,
            client,
            server: Arc::new(server),
            user_timeout,
            ends,
            prepared: Vec::new(),
            opened: Instant::now(),
            broken,
            is_garbled: AtomicBool::new(false),
            io_task: io_task.abort_handle(),
            notices,
            notifications,
            in_flight: None,
        })
    }

    /// Has `statements` prepared when they are first used. The session must be pinned to its backend.
    pub(crate) fn prepare_on_first_use(&mut self, statements: &[&'static str]) {
        self.prepared.extend(statements.iter().map(|text| (*text, OnceCell::new())));
    }

    /// Prepares those statements now, in one round trip. This also checks that their tables exist.
    pub(crate) async fn prepare_now(&self) -> Result<(), Error> {
        let mut preparing = Vec::new();
        for (text, prepared) in &self.prepared {
            preparing.push(prepared.get_or_try_init(|| self.client.prepare(text)));
        }
        try_join_all(preparing).await.map(drop)
    }

    /// Sends one statement at a time from now on. A pooler that sees the reply to one statement
    /// and only a part of the next may give that part's backend to another client.
    pub(crate) fn stop_pipelining(&mut self) {
        self.in_flight = Some(Mutex::new(true));
    }

    /// Runs one of the dialect's operations. If a statement gets no reply, the session is broken.
    pub(crate) async fn converse<'a, C: Conversation<'a>>(
        &self,
        operation: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let before = self.notices.received();
        let reply = converse(&self.address, self, operation).await;
        self.check_replies()?;
        self.check_replicated_since(before).and(reply)
    }

    /// Sends one statement, and returns all its rows.
    pub(crate) async fn all_rows(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        let before = self.notices.received();
        let rows = self.ask(statement).await;
        self.check_replies()?;
        self.check_replicated_since(before)?;
        let rows = rows.map_err(|error| statement_failed(&self.address, &error))?;
        let owned = |cell| match cell {
            Cell::Integer(number) => Datum::Integer(number),
            Cell::Text(bytes) => Datum::Bytes(Vec::from(bytes)),
            Cell::Null | _ => Datum::Null,
        };
        Ok(rows.iter().map(|row| cells(row).into_iter().map(owned).collect()).collect())
    }

    /// Sends a simple query that returns no rows.
    pub(crate) async fn run_simple(&self, query: &str) -> Result<(), Error> {
        let request = self.client.batch_execute(query);
        match &self.in_flight {
            Some(in_flight) => self.alone(in_flight, request).await,
            None => request.await,
        }
    }

    /// Fails if any commit of this session was not confirmed by the synchronous standby.
    pub(crate) fn check_replicated(&self) -> Result<(), StoreError> {
        self.check_replicated_since(Received::default())
    }

    /// Returns whether the server's notices arrive. A pooler may drop them.
    pub(crate) async fn sees_notices(&self) -> Result<bool, StoreError> {
        match self.client.batch_execute(replication::PROBE).await {
            // If the server refuses the probe, nothing is proven.
            Err(error) if error.code().is_none() => Err(not_connected(&self.address, &error)),
            Ok(()) | Err(_) => Ok(self.notices.received().any()),
        }
    }

    /// Returns a receiver of the latest notification's payload.
    pub(crate) fn notifications(&self) -> watch::Receiver<String> {
        self.notifications.clone()
    }

    pub(crate) const fn address(&self) -> &Address {
        &self.address
    }

    /// Returns the client, for statements that are not the dialect's.
    pub(crate) const fn client(&self) -> &Client {
        &self.client
    }

    /// Closes the session now. The server may continue a waiting statement; see
    /// [`cancel`](Self::cancel).
    pub(crate) fn close(&self) {
        self.discard();
        self.io_task.abort();
    }

    /// Asks the server, over another connection, to cancel this session's statement.
    pub(crate) fn cancel(&self) -> impl Future<Output = ()> + Send + 'static {
        let token = self.client.cancel_token();
        let server = Arc::clone(&self.server);
        let tls = self.address.tls.connector();
        async move {
            // If this fails, the statement ends when the server notices the closed connection.
            let _ = timeout(timeouts::DEFAULT, server.cancel(token, tls)).await;
        }
    }

    /// Marks the session as broken, so that it gets no new requests.
    pub(crate) fn discard(&self) {
        self.broken.store(true, Ordering::Relaxed);
    }

    /// Discards the session of a read-only server after [`MIN_RECONNECT_INTERVAL`].
    pub(crate) fn discard_soon(&self) {
        let broken = Arc::clone(&self.broken);
        tokio::spawn(async move {
            sleep(MIN_RECONNECT_INTERVAL).await;
            broken.store(true, Ordering::Relaxed);
        });
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Relaxed) || self.client.is_closed()
    }

    fn check_replies(&self) -> Result<(), StoreError> {
        if self.is_garbled.load(Ordering::Relaxed) {
            return Err(explain(&self.address, DialectError::Garbled, None));
        }
        Ok(())
    }

    fn check_replicated_since(&self, before: Received) -> Result<(), StoreError> {
        let error = self.notices.received().error_since(before);
        error.map_or(Ok(()), |error| Err(unreplicated(&self.address, error)))
    }

    /// Reads the whole reply, because the commit may still fail after a row has arrived.
    async fn rows(&self, statement: &Statement<'_>) -> Result<Vec<Row>, Error> {
        if let Some(in_flight) = &self.in_flight {
            return Box::pin(self.alone(in_flight, self.client.ask(statement))).await;
        }
        let known = self.prepared.iter().find(|(text, _)| *text == statement.text());
        let Some((_, prepared)) = known else {
            return self.client.ask(statement).await;
        };
        let prepared = prepared.get_or_try_init(|| self.client.prepare(statement.text())).await?;
        let values = statement.values().map(Parameter);
        self.client.query_raw(prepared, values).await?.try_collect().await
    }

    /// Runs `request` once no other reply is outstanding.
    async fn alone<T>(
        &self,
        in_flight: &Mutex<bool>,
        request: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let mut in_flight = in_flight.lock().await;
        if *in_flight {
            // Waits for the reply to a cancelled request, with a message that cannot be split.
            self.client.batch_execute("").await?;
        }
        *in_flight = true;
        let reply = request.await;
        *in_flight = reply.is_err();
        reply
    }
}

impl Channel for Session {
    async fn ask(&self, statement: &Statement<'_>) -> Result<Vec<Row>, Error> {
        let rows = self.rows(statement).await;
        if let Err(error) = &rows
            && error.code().is_none_or(|code| {
                *code == STALE_PLAN
                    || (*code == READ_ONLY && self.opened.elapsed() > MIN_RECONNECT_INTERVAL)
            })
        {
            self.discard();
        }
        rows
    }

    fn note_garbled(&self) {
        self.is_garbled.store(true, Ordering::Relaxed);
        self.discard();
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // The library would wait for outstanding replies, and one of them may wait for a lock.
        self.io_task.abort();
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session")
            .field("address", &self.address)
            .field("broken", &self.is_broken())
            .finish_non_exhaustive()
    }
}
