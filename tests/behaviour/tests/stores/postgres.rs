use std::sync::Arc;

use anyhow::Result;
use tenure_behaviour::{Rig, Subject};
use tenure_postgres::{PostgresAdvisoryStore, PostgresStore, init};
use tenure_servers::{Server, postgres};
use tokio::runtime::Runtime;

use crate::sql;

pub(crate) const SUBJECT: Subject = Subject {
    name: "postgres",
    traits: sql::LEASE_TABLE,
    start: || Ok(Box::new(Postgres::start("postgres")?)),
    connect: |url| Box::pin(async move { Ok(Arc::new(PostgresStore::connect(&url).await?) as _) }),
};

pub(crate) const ADVISORY: Subject = Subject {
    name: "postgres-advisory",
    traits: sql::SESSION_LOCKS,
    start: || Ok(Box::new(Postgres::start("postgres+advisory")?)),
    connect: |url| {
        Box::pin(async move { Ok(Arc::new(PostgresAdvisoryStore::connect(&url).await?) as _) })
    },
};

/// The lease table behind PgBouncer in transaction mode. The cases run concurrently, and share
/// fewer backends than they have clients.
pub(crate) const PGBOUNCER: Subject = Subject {
    name: "postgres-pgbouncer",
    start: || Ok(Box::new(Postgres::start("postgres")?.behind_pgbouncer()?)),
    ..SUBJECT
};

struct Postgres {
    /// Clients connect to the last one.
    servers: Vec<Server>,
    scheme: &'static str,
}

impl Postgres {
    fn start(scheme: &'static str) -> Result<Self> {
        // A connection for each of two hundred waiters.
        let server = postgres::start(&[("max_connections", "400")])?;
        let rig = Self { servers: vec![server], scheme };
        Runtime::new()?.block_on(init(&rig.place(&rig.ports())))?;
        Ok(rig)
    }

    fn behind_pgbouncer(mut self) -> Result<Self> {
        let settings = [
            ("pool_mode", "transaction"),
            ("default_pool_size", "8"),
            ("max_client_conn", "600"),
            ("server_login_retry", "1"),
        ];
        for port in self.ports() {
            self.servers.push(postgres::pool(port, &settings)?);
        }
        Ok(self)
    }
}

impl Rig for Postgres {
    fn servers(&mut self) -> &mut [Server] {
        &mut self.servers
    }

    fn ports(&self) -> Vec<u16> {
        self.servers.last().map(Server::port).into_iter().collect()
    }

    fn place(&self, ports: &[u16]) -> String {
        let scheme = self.scheme;
        ports.iter().map(|port| format!("{scheme}://postgres@127.0.0.1:{port}/postgres")).collect()
    }
}
