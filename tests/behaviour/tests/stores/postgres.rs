use std::{slice, sync::Arc};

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

struct Postgres {
    server: Server,
    scheme: &'static str,
}

impl Postgres {
    fn start(scheme: &'static str) -> Result<Self> {
        // A connection for each of two hundred waiters.
        let server = postgres::start(&[("max_connections", "400")])?;
        let rig = Self { server, scheme };
        Runtime::new()?.block_on(init(&rig.place(&rig.ports())))?;
        Ok(rig)
    }
}

impl Rig for Postgres {
    fn servers(&mut self) -> &mut [Server] {
        slice::from_mut(&mut self.server)
    }

    fn ports(&self) -> Vec<u16> {
        vec![self.server.port()]
    }

    fn place(&self, ports: &[u16]) -> String {
        let scheme = self.scheme;
        ports.iter().map(|port| format!("{scheme}://postgres@127.0.0.1:{port}/postgres")).collect()
    }
}
