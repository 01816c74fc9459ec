//! A PostgreSQL primary with a synchronous standby, optionally behind HAProxy.

use std::thread::sleep;

use anyhow::{Result, bail};
use tenure_servers::{
    Server, haproxy,
    postgres::{self, psql},
    until,
};

use crate::failover::deployment::{
    Deployment, FIRST_PASSWORD, OUTAGE, Operation, SECOND_PASSWORD, freeze, hosts,
};

/// Plain passwords, so that SCRAM's hashing does not add to the measured gaps.
const LOGINS: &str = "host all app 127.0.0.1/32 password\n\
                      host all,replication postgres 127.0.0.1/32 trust\n";
const RELOAD: &str = "SELECT pg_reload_conf()";

pub(super) struct Pair {
    /// The first starts as the standby.
    servers: [Server; 2],
    primary: usize,
    has_standby: bool,
    proxy: Option<Server>,
}

impl Pair {
    pub(super) fn start() -> Result<Self> {
        let primary = postgres::start_with(&[("pg_hba.conf", LOGINS)], &[])?;
        let user = format!("CREATE USER app PASSWORD '{FIRST_PASSWORD}'");
        // A promotion may wait for this interval, which is 5 s by default.
        let retry = "ALTER SYSTEM SET wal_retrieve_retry_interval = '200ms'";
        psql(&primary, &[&user, "GRANT ALL ON SCHEMA public TO app", retry])?;
        let servers = [postgres::standby_of(&primary)?, primary];
        let mut pair = Self { servers, primary: 1, has_standby: true, proxy: None };
        pair.recover()?;
        Ok(pair)
    }

    pub(super) fn behind_proxy(self) -> Result<Self> {
        Ok(Self { proxy: Some(haproxy::start(&self.servers)?), ..self })
    }

    /// Promotes the standby after the outage. As failover managers do, it lets the new primary
    /// commit alone until the old one has rejoined.
    fn promote(&mut self) -> Result<()> {
        sleep(OUTAGE);
        self.primary = 1 - self.primary;
        self.has_standby = false;
        let alone = "ALTER SYSTEM RESET synchronous_standby_names";
        psql(&self.servers[self.primary], &[alone, RELOAD, "SELECT pg_promote()"]).map(drop)
    }
}

impl Deployment for Pair {
    fn url(&self, options: &str) -> String {
        let hosts = self.proxy.as_ref().map_or_else(|| hosts(&self.servers), |one| hosts([one]));
        format!("postgres://app@{hosts}/postgres?{options}")
    }

    fn operations(&self) -> &'static [Operation] {
        use Operation::{Crash, FrozenFirst, FrozenPrimary, NewPassword, Restart, Switchover};
        &[FrozenFirst, Switchover, FrozenPrimary, Crash, Restart, NewPassword]
    }

    fn primary(&self) -> Result<usize> {
        Ok(self.primary)
    }

    fn perform(&mut self, operation: Operation, primary: usize) -> Result<()> {
        let server = &mut self.servers[primary];
        match operation {
            Operation::FrozenFirst => freeze(&self.servers[0]),
            Operation::FrozenPrimary => freeze(server),
            Operation::Switchover => {
                server.shut_down()?;
                self.promote()?;
            }
            Operation::Crash => {
                server.kill();
                self.promote()?;
            }
            Operation::Restart => {
                server.shut_down()?;
                sleep(OUTAGE);
                server.restart()?;
            }
            Operation::NewPassword => {
                let change = format!("ALTER USER app PASSWORD '{SECOND_PASSWORD}'");
                let end = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
                           WHERE usename = 'app'";
                psql(server, &[&change, end])?;
            }
            Operation::RollingRestart | Operation::DataLoss => bail!("not for PostgreSQL"),
        }
        Ok(())
    }

    fn recover(&mut self) -> Result<()> {
        let [primary, standby] = self.servers.get_disjoint_mut([self.primary, 1 - self.primary])?;
        if !self.has_standby {
            postgres::rejoin(standby, primary)?;
            self.has_standby = true;
        }
        let replication = |what, state| {
            let query = "SELECT state, sync_state FROM pg_stat_replication";
            until(what, || Ok(psql(primary, &[query])?.contains(state)))
        };
        replication("the standby streams", "streaming|")?;
        psql(primary, &["ALTER SYSTEM SET synchronous_standby_names = '*'", RELOAD])?;
        replication("the standby is synchronous", "streaming|sync")
    }
}
