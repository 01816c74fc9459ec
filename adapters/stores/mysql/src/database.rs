//! The connections and statements that both stores share.

use std::{fmt, time::Duration};

use tenure_core::{Leader, ReadToken, Token};
use tenure_dialects::{
    mysql::{
        admin,
        fence::{self, Verdict},
        leader::{self, Kind},
        lease, prune,
    },
    sql::{AdminStatements, Key, Statement},
};
use tenure_store::{
    ConnectError, ErrorKind, Finding, Guarantees, LeaderRecord, LockName, StoreError, Tenancy,
};
use tenure_support::sql::{
    PrunedBatch, Rows, Session, SessionConnector, SessionPool, Tables, reconnect_error,
};

use crate::{
    address::Address,
    client::Connection,
    error::connect_error,
    self_check::{assess, set_up_and_gather},
};

/// The maximum size of a leader's value. A longer statement would exceed the client library's
/// packet limit of 1 MiB, which closes the connection.
const VALUE_MAX: usize = 1_000_000;

/// Opens a connection, checks its server, and prepares `statements`.
///
/// Every connection is checked, because a host name may lead to a different server each time.
pub(crate) async fn open_checked(
    address: &Address,
    tenancy: Tenancy,
    statements: &[&'static str],
) -> Result<(Connection, Guarantees), ConnectError> {
    let failed = |error| connect_error(address, &error);
    let mut connection = Connection::log_in(address).await?;
    let settings = Box::pin(set_up_and_gather(&mut connection.conn)).await.map_err(failed)?;
    let mut guarantees = assess(&settings, tenancy)?;
    guarantees.findings.extend(address.tls_warning().map(Finding::new));
    for statement in statements {
        connection.prepare(statement).await.map_err(failed)?;
    }
    Ok((connection, guarantees))
}

/// A pool of connections to the tables of one kind of lock.
pub(crate) struct Database {
    pub(crate) pool: SessionPool<Target>,
}

/// The server to connect to, and the kind of lock whose tables are used there.
pub(crate) struct Target {
    pub(crate) address: Address,
    kind: Kind,
}

impl Database {
    pub(crate) fn new(address: Address, kind: Kind, first: Option<Session>) -> Self {
        let create = if kind == Kind::Lease { SessionPool::for_leases } else { SessionPool::new };
        Self { pool: create(Target { address, kind }, first) }
    }

    /// Creates the row of the floor, the minimum for the tokens of locks that have no row.
    async fn create_floor(&self) -> Result<(), ConnectError> {
        let Target { address, kind } = self.pool.connector();
        let (mut connection, _) = open_checked(address, Tenancy::Term, &[]).await?;
        connection.run_script(prune::create_floor(*kind)).await
    }
}

impl SessionConnector for Target {
    fn connect_timeout(&self) -> Duration {
        self.address.connect_timeout
    }

    async fn open(&self) -> Result<Session, ConnectError> {
        let statements: &[_] = if self.kind == Kind::Lease { &lease::STATEMENTS } else { &[] };
        let (connection, _) = open_checked(&self.address, Tenancy::Term, statements).await?;
        Ok(Session::start(connection))
    }
}

impl Tables for Database {
    const MAX_VALUE_LEN: Option<usize> = Some(VALUE_MAX);

    async fn raise_fence(&self, resource: &[u8], token: Token) -> Result<Verdict, StoreError> {
        self.pool.for_row_waits().run(fence::install(resource, token), None).await
    }

    async fn install_read(&self, resource: &[u8], token: ReadToken) -> Result<Verdict, StoreError> {
        self.pool.for_row_waits().run(fence::install_read(resource, token), None).await
    }

    async fn admit_read(&self, resource: &[u8], token: ReadToken) -> Result<Verdict, StoreError> {
        self.pool.for_row_waits().run(fence::admit_read(resource, token), None).await
    }

    fn admin_statements(&self) -> &'static AdminStatements {
        if self.pool.connector().kind == Kind::Lease { &admin::LEASES } else { &admin::GET_LOCK }
    }

    async fn rows(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        self.pool.rows(statement, None).await
    }

    async fn rows_with_wait(&self, statement: &Statement<'_>) -> Result<Rows, StoreError> {
        self.pool.for_row_waits().rows(statement, None).await
    }

    async fn proclaim(
        &self,
        lock: &LockName,
        leader: Leader,
        value: &[u8],
    ) -> Result<bool, StoreError> {
        if value.len() > VALUE_MAX {
            let text = format!("{self}: a leader's value has at most {VALUE_MAX} bytes");
            return Err(StoreError::refused(text).with_kind(ErrorKind::InvalidArgument));
        }
        let kind = self.pool.connector().kind;
        self.pool
            .for_row_waits()
            .run(leader::proclaim(kind, lock.as_bytes(), leader, value), None)
            .await
    }

    async fn leader(&self, lock: &LockName) -> Result<Option<LeaderRecord>, StoreError> {
        let kind = self.pool.connector().kind;
        self.pool.run(leader::look(kind, lock.as_bytes(), LeaderRecord::new), None).await
    }

    async fn prune_batch(&self, after: Option<Key>) -> Result<PrunedBatch, StoreError> {
        let kind = self.pool.connector().kind;
        let attempt = || self.pool.for_row_waits().run(prune::start(kind, after), None);
        let mut batch = attempt().await?;

        // `None` means that the floor could not be raised, usually because its row does not exist
        // yet.
        if batch.is_none() {
            self.create_floor().await.map_err(|error| reconnect_error(self, error))?;
            batch = attempt().await?;
        }
        let batch = batch.ok_or_else(|| {
            let text = "cannot raise the token floor, so nothing more is removed: is there a \
                        trigger on the table?";
            StoreError::refused(format!("{self}: {text}"))
        })?;
        Ok(PrunedBatch { removed: batch.removed, next: batch.next })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

impl fmt::Display for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.pool.connector().fmt(f)
    }
}
