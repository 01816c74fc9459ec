//! The connections and statements that both stores share.

use std::{fmt, time::Duration};

use tenure_core::{Leader, ReadToken, Token};
use tenure_dialects::{
    sql::{AdminStatements, Key, Statement},
    sqlserver::{
        admin,
        fence::{self, Verdict},
        leader, prune,
    },
};
use tenure_store::{ConnectError, Guarantees, LeaderRecord, LockName, StoreError, Tenancy};
use tenure_support::{
    connecting,
    sql::{PrunedBatch, Rows, Session, SessionConnector, SessionPool, Tables},
};

use crate::{address::Address, client::Connection, self_check::self_check};

/// A pool of connections to the tables of one kind of lock.
pub(crate) struct Database {
    pub(crate) pool: SessionPool<Address>,
    /// The kind of lock: `Term` for leases, and `Session` for application locks.
    tenancy: Tenancy,
}

impl Database {
    /// Opens the first connection, and checks the database's settings.
    pub(crate) async fn connect(
        address: &Address,
        tenancy: Tenancy,
    ) -> Result<(Self, Guarantees), ConnectError> {
        let mut connection = connecting::hedged(|| Connection::open(address)).await?;
        let guarantees = self_check(&mut connection, tenancy).await?;
        let create =
            if tenancy == Tenancy::Term { SessionPool::for_leases } else { SessionPool::new };
        let pool = create(address.clone(), Some(Session::start(connection)));
        Ok((Self { pool, tenancy }, guarantees))
    }

    /// Removes the next token counter after `after` if its lock is free. A batch is one counter.
    async fn prune_counter(&self, after: Option<Key>) -> Result<PrunedBatch, StoreError> {
        let next = prune::next_counter(after, owned);
        let Some((key, name)) = self.pool.for_row_waits().run(next, None).await? else {
            return Ok(PrunedBatch { removed: 0, next: None });
        };
        let removed = self.pool.for_row_waits().run(prune::counter(&name), None).await?;
        Ok(PrunedBatch { removed: u64::from(removed > 0), next: Some(key) })
    }
}

fn owned(key: Key, name: &[u8]) -> (Key, Vec<u8>) {
    (key, name.to_vec())
}

impl SessionConnector for Address {
    fn connect_timeout(&self) -> Duration {
        self.connect_timeout
    }

    async fn open(&self) -> Result<Session, ConnectError> {
        Connection::open(self).await.map(Session::start)
    }
}

impl Tables for Database {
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
        if self.tenancy == Tenancy::Session { &admin::APPLOCKS } else { &admin::LEASES }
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
        self.pool.for_row_waits().run(leader::proclaim(lock.as_bytes(), leader, value), None).await
    }

    async fn leader(&self, lock: &LockName) -> Result<Option<LeaderRecord>, StoreError> {
        self.pool.run(leader::look(lock.as_bytes(), LeaderRecord::new), None).await
    }

    async fn prune_batch(&self, after: Option<Key>) -> Result<PrunedBatch, StoreError> {
        if self.tenancy == Tenancy::Session {
            return self.prune_counter(after).await;
        }
        let batch = self.pool.for_row_waits().run(prune::leases(after), None).await?;
        Ok(PrunedBatch { removed: batch.removed, next: batch.next })
    }
}

impl fmt::Display for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.pool.connector().fmt(f)
    }
}
