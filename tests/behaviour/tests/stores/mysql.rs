use std::{slice, sync::Arc};

use anyhow::Result;
use tenure_behaviour::{Rig, Subject, Traits};
use tenure_mysql::{MySqlGetLockStore, MySqlStore, init};
use tenure_servers::{Server, mariadb};
use tokio::runtime::Runtime;

use crate::sql;

pub(crate) const SUBJECT: Subject = Subject {
    name: "mysql",
    traits: sql::LEASE_TABLE,
    start: || Ok(Box::new(MariaDb::start("mysql")?)),
    connect: |url| Box::pin(async move { Ok(Arc::new(MySqlStore::connect(&url).await?) as _) }),
};

pub(crate) const GET_LOCK: Subject = Subject {
    name: "mysql-getlock",
    // The token is counted by a statement of its own.
    traits: Traits { round_trips: Some([2, 1]), ..sql::SESSION_LOCKS },
    start: || Ok(Box::new(MariaDb::start("mysql+getlock")?)),
    connect: |url| {
        Box::pin(async move { Ok(Arc::new(MySqlGetLockStore::connect(&url).await?) as _) })
    },
};

struct MariaDb {
    server: Server,
    scheme: &'static str,
}

impl MariaDb {
    fn start(scheme: &'static str) -> Result<Self> {
        // Some cases have a client for each of two hundred waiters.
        let server = mariadb::start(&["--max-connections=1000"])?;
        let rig = Self { server, scheme };
        Runtime::new()?.block_on(init(&rig.place(&rig.ports())))?;
        Ok(rig)
    }
}

impl Rig for MariaDb {
    fn servers(&mut self) -> &mut [Server] {
        slice::from_mut(&mut self.server)
    }

    fn ports(&self) -> Vec<u16> {
        vec![self.server.port()]
    }

    fn place(&self, ports: &[u16]) -> String {
        let scheme = self.scheme;
        ports.iter().map(|port| format!("{scheme}://root@127.0.0.1:{port}/mysql")).collect()
    }
}
