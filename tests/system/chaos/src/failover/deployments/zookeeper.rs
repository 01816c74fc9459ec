//! Three ZooKeeper servers with the default tick and a SASL login.

use std::fs;

use anyhow::{Context as _, Result, bail};
use tenure_servers::{
    Server, until,
    zookeeper::{ZooKeeper, leads, wait_for_quorum},
};

use crate::failover::deployment::{
    Deployment, FIRST_PASSWORD, Operation, SECOND_PASSWORD, crash, freeze, hosts,
};

const USERS: &str = "jaas.conf";

/// The first starts as a follower.
pub(super) struct Ensemble([Server; 3]);

impl Ensemble {
    pub(super) fn start() -> Result<Self> {
        let sasl = "authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
        let servers = ZooKeeper::with(&["tickTime=2000", sasl])
            .file(USERS, &users(FIRST_PASSWORD))
            .option(&format!("-Djava.security.auth.login.config={USERS}"));
        let mut ensemble = Self(servers.start_three()?);
        let leader = ensemble.primary()?;
        ensemble.0.swap(leader, 2);
        Ok(ensemble)
    }

    fn restart_in_turn(&mut self) -> Result<()> {
        for index in 0..self.0.len() {
            self.0[index].shut_down()?;
            self.0[index].restart()?;
            self.recover()?;
        }
        Ok(())
    }
}

impl Deployment for Ensemble {
    fn url(&self, options: &str) -> String {
        format!("zookeeper://app@{}/locks?auth=sasl&{options}", hosts(&self.0))
    }

    fn operations(&self) -> &'static [Operation] {
        use Operation::{Crash, FrozenFirst, FrozenPrimary, NewPassword, Restart, RollingRestart};
        &[FrozenFirst, FrozenPrimary, Crash, RollingRestart, Restart, NewPassword]
    }

    fn primary(&self) -> Result<usize> {
        let mut leader = None;
        until("a server leads", || {
            leader = self.0.iter().position(leads);
            Ok(leader.is_some())
        })?;
        leader.context("no leader")
    }

    fn perform(&mut self, operation: Operation, leader: usize) -> Result<()> {
        match operation {
            Operation::FrozenFirst => freeze(&self.0[0]),
            Operation::FrozenPrimary => freeze(&self.0[leader]),
            Operation::Crash => crash(&mut self.0[leader..=leader])?,
            Operation::Restart => {
                crash(&mut self.0)?;
                self.recover()?;
            }
            Operation::RollingRestart => self.restart_in_turn()?,
            Operation::NewPassword => {
                // A server reads its users only when it starts.
                for server in &self.0 {
                    fs::write(server.folder().join(USERS), users(SECOND_PASSWORD))?;
                }
                self.restart_in_turn()?;
            }
            Operation::Switchover | Operation::DataLoss => bail!("not for ZooKeeper"),
        }
        Ok(())
    }

    fn recover(&mut self) -> Result<()> {
        self.0.iter().try_for_each(wait_for_quorum)
    }
}

fn users(password: &str) -> String {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    format!("Server {{\n  {module} required user_app=\"{password}\";\n}};\n")
}
