//! Opens and sets up the connection of the lease store.
//!
//! A session is *pinned* if it is proven to keep one backend, that is, one server process. Only
//! then can it prepare statements, change settings and listen for releases.

use std::{
    fmt,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::{FutureExt as _, future::join3};
use tenure_core::Reply;
use tenure_dialects::{
    postgres::{batches, lease, permit, reservation, table_lock::Table},
    sql::{Conversation, Statement, Step},
};
use tenure_store::{ConnectError, StoreError, Tenancy};
use tenure_support::{
    Connector,
    admission::{LeaseConnection, Operation, ROW_TIMEOUT, Request},
    sql::Rows,
};
use tokio::runtime::Handle;
use tokio_postgres::error::SqlState;

use super::{batches::execute_batch, listener::Listener, table_gate::TableGate, wakeups::Wakeups};
use crate::{
    address::Address,
    backend_info::BackendInfo,
    errors::{not_connected, statement_failed},
    pinning::is_soon_pinned,
    self_check::{Checked, self_check},
    session::Session,
};

/// The settings of a pinned session.
///
/// - `read committed` makes concurrent acquires wait for each other instead of failing.
/// - Every statement looks rows up by key. So one generic plan is enough, compiling does not pay,
///   and a plan that was made for a small table must not scan it once it has grown.
/// - `synchronous_commit` puts a grant on disk before it is reported.
/// - `lock_timeout` is short while the statements are prepared, because each would wait for a locked
///   table in turn. It is [`ROW_TIMEOUT`] afterwards.
const SETTINGS: &str = "\
SELECT set_config('default_transaction_isolation', 'read committed', false),
    set_config('enable_seqscan', 'off', false), set_config('jit', 'off', false),
    set_config('plan_cache_mode', 'force_generic_plan', false), set_config('lock_timeout', '1', false);
SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'";

/// Opens connections to the lease table.
#[derive(Clone)]
pub(super) struct LeaseConnector {
    address: Address,
    /// Whether the first connection could not be proven to be pinned.
    pub(super) pooled: bool,
    pub(super) wakeups: Arc<Wakeups>,
}

/// Opens the connection on which statements wait for rows. It never listens.
pub(super) struct RowWaitConnector(pub(super) LeaseConnector);

/// A session that many requests share, and that may listen for releases.
pub(super) struct Connection {
    session: Arc<Session>,
    tables: TableGate,
    runtime: Handle,
    is_pinned: bool,
    /// Started by the first wait on a pinned session.
    listener: OnceLock<Listener>,
}

impl LeaseConnector {
    /// Opens the first connection, and runs the self-check on it.
    pub(super) async fn open_first(
        address: &Address,
    ) -> Result<(Self, Connection, Checked), ConnectError> {
        let wakeups = Arc::<Wakeups>::default();
        let session = Session::open(address, Arc::clone(&wakeups)).await;
        let session = session.map_err(ConnectError::Unreachable)?;
        let checked = self_check(&session, Tenancy::Term).await?;
        let connection = Connection::set_up(session, !checked.pooled).await;
        let connector = Self { address: address.clone(), pooled: checked.pooled, wakeups };
        Ok((connector, connection.map_err(ConnectError::Unreachable)?, checked))
    }

    /// Opens a connection that does not listen yet.
    pub(super) async fn open(&self) -> Result<Connection, StoreError> {
        let session = Session::open(&self.address, Arc::clone(&self.wakeups)).await?;
        if self.pooled {
            return Connection::set_up(session, false).await;
        }
        // A new connection may lead through a pooler although the first one did not.
        let backend = BackendInfo::read(&session).await;
        let backend = backend.map_err(|error| not_connected(session.address(), &error))?;
        let is_pinned = is_soon_pinned(&session, backend).await?;
        Connection::set_up(session, is_pinned).await
    }
}

impl Connector for LeaseConnector {
    type Connection = Connection;

    async fn connect(&self) -> Result<Connection, StoreError> {
        let connection = self.open().await?;
        if !self.wakeups.is_empty() {
            connection.start_listener(&self.wakeups, true);
        }
        Ok(connection)
    }

    fn connect_timeout(&self) -> Duration {
        self.address.total_timeout()
    }

    fn is_healthy(connection: &Connection) -> bool {
        !connection.session.is_broken()
    }
}

impl fmt::Display for LeaseConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

impl Connector for RowWaitConnector {
    type Connection = Connection;

    async fn connect(&self) -> Result<Connection, StoreError> {
        self.0.open().await
    }

    fn connect_timeout(&self) -> Duration {
        self.0.connect_timeout()
    }

    fn is_healthy(connection: &Connection) -> bool {
        LeaseConnector::is_healthy(connection)
    }
}

impl fmt::Display for RowWaitConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl AsRef<Session> for Connection {
    fn as_ref(&self) -> &Session {
        &self.session
    }
}

impl Connection {
    async fn set_up(mut session: Session, is_pinned: bool) -> Result<Self, StoreError> {
        let tables = if is_pinned {
            let is_locked = set_up_pinned(&mut session).await?;
            TableGate::open(&session, |table| is_locked && table == Table::LEASE).await?
        } else {
            session.stop_pipelining();
            // This session cannot limit its waits, and may replace one that is still waiting.
            TableGate::open(&session, |_| true).await?
        };
        let runtime = Handle::current();
        Ok(Self {
            session: Arc::new(session),
            tables,
            runtime,
            is_pinned,
            listener: OnceLock::new(),
        })
    }

    /// Runs one of the dialect's operations, unless a table of its first statement is locked.
    pub(super) fn converse<'a, C: Conversation<'a>>(
        &self,
        operation: (C, Step<'a, C::Reply>),
    ) -> impl Future<Output = Result<C::Reply, StoreError>> {
        // An `async fn` would keep a second copy of `operation` in every request's future.
        self.try_converse(operation).map(Result::flatten)
    }

    /// Like [`converse`](Self::converse). The outer error is that of an operation that was not sent.
    pub(super) async fn try_converse<'a, C: Conversation<'a>>(
        &self,
        operation: (C, Step<'a, C::Reply>),
    ) -> Result<Result<C::Reply, StoreError>, StoreError> {
        let text = if let Step::Send(statement) = &operation.1 { statement.text() } else { "" };
        let uses = |table: Table| table.is_used_by(text);
        self.tables.pass(&self.session, uses).await?;
        let reply = self.session.converse(operation).await;
        Ok(reply.inspect_err(|error| self.tables.failed(error, uses)))
    }

    /// Sends one statement unless one of its tables is locked, and returns all its rows.
    pub(super) async fn all_rows(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        let text = statement.text();
        let uses = |table: Table| table.is_used_by(text);
        self.tables.pass(&self.session, uses).await?;
        self.session.all_rows(statement).await.inspect_err(|error| self.tables.failed(error, uses))
    }

    /// Sends a query that limits its own wait for a locked table.
    pub(super) async fn run_simple(&self, query: &str) -> Result<(), StoreError> {
        let result = self.session.run_simple(query).await;
        result.map_err(|error| statement_failed(self.session.address(), &error))
    }

    pub(super) fn is_listening(&self) -> bool {
        self.listener.get().is_some_and(Listener::is_listening)
    }

    /// Waits until releases wake the present waiters, as far as this session can arrange that.
    /// Waiters also poll.
    pub(super) async fn listen(&self, wakeups: &Arc<Wakeups>) -> Result<(), StoreError> {
        let revision = *wakeups.revision().borrow();
        let Some(listener) = self.start_listener(wakeups, false) else { return Ok(()) };
        listener.serve(revision, &self.session).await
    }

    /// Returns the session's listener, unless a pooler rules one out.
    fn start_listener(&self, wakeups: &Arc<Wakeups>, has_gap: bool) -> Option<&Listener> {
        if !self.is_pinned {
            return None;
        }
        Some(self.listener.get_or_init(|| {
            let session = Arc::clone(&self.session);
            Listener::start(session, Arc::clone(wakeups), has_gap, &self.runtime)
        }))
    }
}

/// Changes a pinned session's settings and prepares its statements, in one round trip. Returns whether
/// the lease table was locked. The statements are then prepared when they are first used.
async fn set_up_pinned(session: &mut Session) -> Result<bool, StoreError> {
    session.prepare_on_first_use(
        &[&lease::STATEMENTS, batches::STATEMENTS, reservation::STATEMENTS].concat(),
    );
    let limit = format!("SET lock_timeout = {}", ROW_TIMEOUT.as_millis());
    let client = session.client();

    // They are sent in this order.
    let (set, prepared, limited) =
        join3(client.batch_execute(SETTINGS), session.prepare_now(), client.batch_execute(&limit))
            .await;
    let is_locked =
        prepared.as_ref().is_err_and(|error| error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE));
    let prepared = if is_locked { Ok(()) } else { prepared };
    prepared.and(set).and(limited).map_err(|error| not_connected(session.address(), &error))?;

    // These are prepared only when they are used, because they fail on an older schema.
    session.prepare_on_first_use(&permit::STATEMENTS);
    Ok(is_locked)
}

impl LeaseConnection for Connection {
    async fn execute(
        &self,
        request: Request<'_>,
        row_timeout: Duration,
    ) -> Result<Reply, StoreError> {
        let Request { lock, kind, seniority, .. } = request;
        let buffer = &mut reservation::Buffer::default();
        let operation = reservation::start(lock.as_bytes(), kind, seniority, row_timeout, buffer);
        self.converse(operation).await
    }

    async fn execute_batch(
        &self,
        operation: Operation,
        requests: &[Request<'_>],
        row_timeout: Duration,
    ) -> Result<Vec<Option<Reply>>, StoreError> {
        execute_batch(&self.session, &self.tables, operation, requests, row_timeout).await
    }

    fn discard(&self) {
        self.session.discard();
    }

    fn runtime(&self) -> &Handle {
        &self.runtime
    }
}
