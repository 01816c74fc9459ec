//! Redis deployments: behind Sentinels, as a cluster, and the control that loses its data.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tenure_dialects::redis::{SLOTS, slot};
use tenure_servers::{
    Server,
    redis::{self, cli, follows},
    redis_cluster,
    redis_sentinel::{Group, NAME, watch},
    until,
};

use crate::{
    failover::deployment::{
        Deployment, FIRST_PASSWORD, Operation, SECOND_PASSWORD, crash, freeze, hosts,
    },
    runs::history::Lock,
};

/// How long a primary may be silent. It is shorter than an outage, so the replica is promoted.
const DOWN_AFTER: Duration = Duration::from_secs(3);

const SHARDS: usize = 3;

/// A primary, its replica, and three Sentinels with a quorum of two.
pub(super) struct Sentinels {
    group: Group,
    /// The two Sentinels besides the group's own.
    others: [Server; 2],
}

impl Sentinels {
    pub(super) fn start() -> Result<Self> {
        let group = with_settings(|args| Group::start(args, DOWN_AFTER))?;
        let other = || watch(&group.servers[0], DOWN_AFTER);
        let mut this = Self { others: [other()?, other()?], group };
        for sentinel in this.sentinels() {
            cli(sentinel, &["SENTINEL", "SET", NAME, "quorum", "2"])?;
        }
        this.recover()?;
        Ok(this)
    }

    fn sentinels(&self) -> impl Iterator<Item = &Server> {
        self.others.iter().chain([&self.group.sentinel])
    }
}

impl Deployment for Sentinels {
    fn url(&self, options: &str) -> String {
        format!("redis+sentinel://app@{}/{NAME}?{options}", hosts(self.sentinels()))
    }

    /// Returns the operations in an order that works. A server restarts in its original role, so
    /// the restarts come while the first server is the primary. A Sentinel does nothing for 30 s
    /// after a freeze, so no failover follows that.
    fn operations(&self) -> &'static [Operation] {
        use Operation::{Crash, FrozenFirst, FrozenPrimary, NewPassword, Restart, Switchover};
        &[Restart, Crash, Switchover, FrozenPrimary, FrozenFirst, NewPassword]
    }

    fn is_asynchronous(&self) -> bool {
        true
    }

    fn primary(&self) -> Result<usize> {
        self.group.primary()
    }

    fn perform(&mut self, operation: Operation, primary: usize) -> Result<()> {
        let servers = &mut self.group.servers;
        match operation {
            Operation::Switchover => self.group.fail_over()?,
            Operation::FrozenFirst => freeze(&self.others[0]),
            Operation::FrozenPrimary => freeze(&servers[primary]),
            Operation::Crash => {
                servers[primary].kill();
                until("the replica is promoted", || Ok(self.group.primary()? != primary))?;
                self.group.servers[primary].restart()?;
            }
            Operation::Restart => crash(servers)?,
            Operation::NewPassword => change_password(servers)?,
            Operation::RollingRestart | Operation::DataLoss => bail!("not for Redis"),
        }
        Ok(())
    }

    fn recover(&mut self) -> Result<()> {
        until("the Sentinels agree and the replica follows", || {
            let primary = self.primary()?;
            let port = format!("\nport\n{}\n", self.group.servers[primary].port());
            for sentinel in self.sentinels() {
                let view = cli(sentinel, &["SENTINEL", "MASTER", NAME])?;
                let replica = cli(sentinel, &["SENTINEL", "REPLICAS", NAME])?;
                let facts = [&port, "\nflags\nmaster\n", "\nnum-other-sentinels\n2\n"];
                if !facts.iter().all(|fact| view.contains(fact))
                    || !replica.contains("master-link-status\nok")
                {
                    return Ok(false);
                }
            }
            follows(&self.group.servers[1 - primary])
        })
    }
}

/// Three shards with a replica each. The last two nodes are the shard of the locks.
pub(super) struct Cluster(Vec<Server>);

impl Cluster {
    pub(super) fn start() -> Result<Self> {
        let shard =
            |lock: Lock| usize::from(slot(lock.name().as_bytes())) * SHARDS / usize::from(SLOTS);
        ensure!(shard(Lock::Long) == shard(Lock::Short), "the locks are in different shards");

        let timeout = DOWN_AFTER.as_millis().to_string();
        let mut cluster = with_settings(|args| {
            let more = ["--cluster-node-timeout", &timeout, "--repl-diskless-sync-delay", "0"];
            let args = [args, &more].concat();
            let mut primaries = redis_cluster::start(SHARDS, &args)?;
            // Put the locks' shard last, and give each primary a replica.
            primaries.swap(shard(Lock::Long), SHARDS - 1);

            let mut nodes = Vec::new();
            for primary in primaries {
                nodes.extend([redis_cluster::start_replica_with(&primary, &args)?, primary]);
            }
            Ok(Self(nodes))
        })?;
        cluster.recover()?;
        Ok(cluster)
    }
}

impl Deployment for Cluster {
    fn url(&self, options: &str) -> String {
        format!("redis://app@{}?{options}", hosts(&self.0))
    }

    fn operations(&self) -> &'static [Operation] {
        use Operation::{Crash, FrozenFirst, FrozenPrimary, NewPassword, Restart, Switchover};
        &[FrozenFirst, Switchover, FrozenPrimary, Crash, Restart, NewPassword]
    }

    fn is_asynchronous(&self) -> bool {
        true
    }

    fn primary(&self) -> Result<usize> {
        let mut shard = self.0.len() - 2..self.0.len();
        shard.find(|&node| is_primary(&self.0[node])).context("the shard has no primary")
    }

    fn perform(&mut self, operation: Operation, primary: usize) -> Result<()> {
        let replica = primary ^ 1;
        let promotion = |replica| until("the replica is promoted", || Ok(is_primary(replica)));
        match operation {
            Operation::Switchover => {
                cli(&self.0[replica], &["CLUSTER", "FAILOVER"])?;
                promotion(&self.0[replica])?;
            }
            Operation::FrozenFirst => freeze(&self.0[0]),
            Operation::FrozenPrimary => freeze(&self.0[primary]),
            Operation::Crash => {
                let [old, new] = self.0.get_disjoint_mut([primary, replica])?;
                old.kill();
                promotion(new)?;
                old.restart()?;
            }
            Operation::Restart => crash(&mut self.0)?,
            Operation::NewPassword => change_password(&self.0)?,
            Operation::RollingRestart | Operation::DataLoss => bail!("not for Redis"),
        }
        Ok(())
    }

    fn recover(&mut self) -> Result<()> {
        for node in &self.0 {
            until("the node knows a replica of each shard", || {
                let nodes = cli(node, &["CLUSTER", "NODES"])?;
                let is_up = cli(node, &["CLUSTER", "INFO"])?.contains("cluster_state:ok");
                let is_whole = nodes.matches("slave ").count() == SHARDS && !nodes.contains("fail");
                Ok(is_up && is_whole && (is_primary(node) || follows(node)?))
            })?;
        }
        Ok(())
    }
}

/// One server, which is flushed although it is supposed to keep its data.
pub(super) struct Forgetful(Server);

impl Forgetful {
    pub(super) fn start() -> Result<Self> {
        with_settings(redis::start).map(Self)
    }
}

impl Deployment for Forgetful {
    fn url(&self, options: &str) -> String {
        format!("redis://app@{}?{options}", hosts([&self.0]))
    }

    fn operations(&self) -> &'static [Operation] {
        &[Operation::DataLoss]
    }

    fn primary(&self) -> Result<usize> {
        Ok(0)
    }

    fn perform(&mut self, _: Operation, _: usize) -> Result<()> {
        cli(&self.0, &["FLUSHALL"]).map(drop)
    }

    fn recover(&mut self) -> Result<()> {
        Ok(())
    }
}

/// Calls `start` with the arguments for a server that keeps its data and knows the user `app`.
fn with_settings<T>(start: impl FnOnce(&[&str]) -> Result<T>) -> Result<T> {
    let user = ["--user", "app", "on", &format!(">{FIRST_PASSWORD}"), "~*", "&*", "+@all"];
    start(&[&user[..], &["--appendonly", "yes", "--appendfsync", "always"]].concat())
}

fn is_primary(server: &Server) -> bool {
    cli(server, &["ROLE"]).is_ok_and(|role| role.starts_with("master"))
}

fn change_password(servers: &[Server]) -> Result<()> {
    // The primary of a cluster's locks is among the last, and should change while the job runs.
    for server in servers.iter().rev() {
        cli(server, &["ACL", "SETUSER", "app", "resetpass", &format!(">{SECOND_PASSWORD}")])?;
        cli(server, &["CLIENT", "KILL", "USER", "app"])?;
    }
    Ok(())
}
