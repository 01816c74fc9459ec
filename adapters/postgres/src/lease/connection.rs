//! Opens and sets up the connection of the lease store.
//!
//! A session is *pinned* if it is proven to keep one backend, that is, one server process. Only
//! then can it prepare statements, change settings and listen for releases.

use std::{fmt, sync::Arc, time::Duration};

use futures_util::future::join3;
use tenure_core::Reply;
use tenure_dialects::{
    postgres::{CHANNEL, batches, lease, permit, reservation, table_lock::Table},
    sql::{Conversation, Key, Statement, Step},
};
use tenure_store::{ConnectError, StoreError, Tenancy};
use tenure_support::{
    Connector, Waiters,
    admission::{LeaseConnection, Operation, ROW_TIMEOUT, Request},
    sql::Rows,
};
use tokio::{runtime::Handle, sync::OnceCell};
use tokio_postgres::error::SqlState;

use super::{batches::execute_batch, table_gate::TableGate};
use crate::{
    address::Address,
    backend_info::BackendInfo,
    errors::not_connected,
    pgpool::is_pgpool,
    pinning::is_soon_pinned,
    self_check::{Checked, self_check},
    session::{READ_ONLY, Session, SessionListener},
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
pub(super) struct LeaseConnector {
    address: Address,
    /// Whether the first connection could not be proven to be pinned.
    pub(super) pooled: bool,
    pub(super) waiters: Arc<Waiters<(Key, Waiter)>>,
}

/// The mode in which a lock is waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Waiter {
    Writer,
    Reader,
}

/// A session that many requests share, and that may listen for releases.
pub(super) struct Connection {
    session: Session,
    tables: TableGate,
    runtime: Handle,
    /// The session's backend, or `None` unless the session is pinned.
    backend: Option<BackendInfo>,
    /// Whether it listens, once that has been tried.
    listening: OnceCell<bool>,
}

impl LeaseConnector {
    /// Opens the first connection, and runs the self-check on it.
    pub(super) async fn open_first(
        address: &Address,
    ) -> Result<(Self, Connection, Checked), ConnectError> {
        let waiters = Arc::default();
        let session = Session::open(address, Wakeups(Arc::clone(&waiters))).await;
        let session = session.map_err(ConnectError::Unreachable)?;
        let checked = self_check(&session, Tenancy::Term).await?;
        let backend = (!checked.pooled).then_some(checked.backend);
        let connection = Connection::set_up(session, backend).await;
        let connector = Self { address: address.clone(), pooled: checked.pooled, waiters };
        Ok((connector, connection.map_err(ConnectError::Unreachable)?, checked))
    }

    /// Opens a connection that does not listen yet.
    pub(super) async fn open(&self) -> Result<Connection, StoreError> {
        let session = Session::open(&self.address, Wakeups(Arc::clone(&self.waiters))).await?;
        if self.pooled {
            return Connection::set_up(session, None).await;
        }
        // A new connection may lead through a pooler although the first one did not.
        let backend = BackendInfo::read(&session).await;
        let backend = backend.map_err(|error| not_connected(session.address(), &error))?;
        let pinned = is_soon_pinned(&session, backend.pid).await?;
        Connection::set_up(session, pinned.then_some(backend)).await
    }
}

impl Connector for LeaseConnector {
    type Connection = Connection;

    async fn connect(&self) -> Result<Connection, StoreError> {
        let connection = self.open().await?;
        if connection.backend.is_some() && !self.waiters.is_empty() {
            connection.listen().await?;
            // Releases may have been missed while no connection was listening.
            self.waiters.wake_all();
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

impl Connection {
    async fn set_up(
        mut session: Session,
        backend: Option<BackendInfo>,
    ) -> Result<Self, StoreError> {
        let tables = if backend.is_some() {
            let is_locked = set_up_pinned(&mut session).await?;
            TableGate::open(&session, |table| is_locked && table == Table::LEASE).await?
        } else {
            session.stop_pipelining();
            // This session cannot limit its waits, and may replace one that is still waiting.
            TableGate::open(&session, |_| true).await?
        };
        let runtime = Handle::current();
        Ok(Self { session, tables, runtime, backend, listening: OnceCell::new() })
    }

    /// Runs one of the dialect's operations, unless a table of its first statement is locked.
    pub(super) async fn converse<'a, C: Conversation<'a>>(
        &self,
        operation: (C, Step<'a, C::Reply>),
    ) -> Result<C::Reply, StoreError> {
        let text = if let Step::Send(statement) = &operation.1 { statement.text() } else { "" };
        let uses = |table: Table| table.is_used_by(text);
        self.tables.pass(&self.session, uses).await?;
        self.session.converse(operation).await.inspect_err(|error| self.tables.failed(error, uses))
    }

    /// Sends one statement unless one of its tables is locked, and returns all its rows.
    pub(super) async fn all_rows(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        let text = statement.text();
        let uses = |table: Table| table.is_used_by(text);
        self.tables.pass(&self.session, uses).await?;
        self.session.all_rows(statement).await.inspect_err(|error| self.tables.failed(error, uses))
    }

    pub(super) fn is_listening(&self) -> bool {
        self.listening.get() == Some(&true)
    }

    /// Starts listening for releases, unless it already does or a pooler rules it out. Waiters also poll.
    pub(super) async fn listen(&self) -> Result<(), StoreError> {
        const { assert!(matches!(CHANNEL.as_bytes(), b"tenure_v1"), "as in the statement below") };
        let Some(backend) = self.backend else { return Ok(()) };
        let listen = || async {
            let has_asked = self.session.address().is_pgpool.initialized();
            if (has_asked || backend.is_proxied) && is_pgpool(&self.session).await? {
                return Ok(false);
            }
            match self.session.client().batch_execute("LISTEN tenure_v1").await {
                // A standby cannot listen. The next connection tries again.
                Err(error) if error.code() == Some(&READ_ONLY) => {
                    self.session.discard_soon();
                    Ok(false)
                }
                listening => listening.map(|()| true),
            }
        };
        self.listening.get_or_try_init(listen).await.map(drop).map_err(|error| {
            self.session.discard();
            not_connected(self.session.address(), &error)
        })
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

/// Wakes one writer and all readers of each lock that is released.
struct Wakeups(Arc<Waiters<(Key, Waiter)>>);

impl SessionListener for Wakeups {
    fn notified(&self, payload: &str) {
        if let Some(key) = Key::from_hex(payload.as_bytes()) {
            self.0.wake_one(&(key, Waiter::Writer));
            self.0.wake_with(&(key, Waiter::Reader), |()| {});
        }
    }
}
