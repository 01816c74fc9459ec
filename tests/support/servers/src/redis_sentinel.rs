//! A Redis primary and its replica, monitored by a Sentinel.

use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::{
    Server,
    redis::{self, cli, follows, start_sentinel_with},
    until::until,
};

/// The name under which the Sentinel knows the primary.
pub const NAME: &str = "watched";

/// Two servers, either of which may be the primary, and their Sentinel.
#[derive(Debug)]
#[non_exhaustive]
pub struct Group {
    /// The first starts as the primary.
    pub servers: [Server; 2],
    /// It promotes the replica when the primary has been silent for `down_after`.
    pub sentinel: Server,
}

impl Group {
    /// Starts the servers with `args`, and returns when a failover is possible.
    ///
    /// # Errors
    ///
    /// A server does not start, or the replica does not follow.
    pub fn start(args: &[&str], down_after: Duration) -> Result<Self> {
        let args = [args, &["--repl-diskless-sync-delay", "0"]].concat();
        let primary = redis::start(&args)?;
        let port = primary.port().to_string();
        let replica = redis::start(&[&args[..], &["--replicaof", "127.0.0.1", &port]].concat())?;
        // A Sentinel that misses the replica at its start looks again only after ten seconds.
        until("the replica has the data", || follows(&replica))?;
        let sentinel = watch(&primary, down_after)?;
        let group = Self { servers: [primary, replica], sentinel };
        group.wait_for_replica()?;
        Ok(group)
    }

    /// Returns the store's URL.
    #[must_use]
    pub fn url(&self) -> String {
        format!("redis+sentinel://127.0.0.1:{}/{NAME}", self.sentinel.port())
    }

    /// Returns the index of the server that the Sentinel names as the primary.
    ///
    /// # Errors
    ///
    /// The Sentinel does not answer.
    pub fn primary(&self) -> Result<usize> {
        let address = cli(&self.sentinel, &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME])?;
        let is_named = |server: &Server| address.ends_with(&format!("\n{}", server.port()));
        self.servers.iter().position(is_named).context("the Sentinel names another server")
    }

    /// Has the replica promoted, and returns when the Sentinel names it. The old primary accepts
    /// writes for several more seconds.
    ///
    /// # Errors
    ///
    /// The Sentinel does not answer, or promotes no replica.
    pub fn fail_over(&self) -> Result<()> {
        let old = self.primary()?;
        until("the replica is promoted", || {
            if self.primary()? != old {
                return Ok(true);
            }
            // This is refused while a failover is in progress, or no replica is ready.
            let _ = cli(&self.sentinel, &["SENTINEL", "FAILOVER", NAME]);
            Ok(false)
        })
    }

    /// Waits until the Sentinel knows a replica that follows the primary.
    ///
    /// # Errors
    ///
    /// The Sentinel does not answer, or finds no such replica.
    pub fn wait_for_replica(&self) -> Result<()> {
        let replicas = || cli(&self.sentinel, &["SENTINEL", "REPLICAS", NAME]);
        until("the Sentinel knows a replica", || Ok(replicas()?.contains("master-link-status\nok")))
    }
}

/// Starts a Sentinel that takes `primary` for down when it has been silent for `down_after`.
///
/// # Errors
///
/// The server does not start.
pub fn watch(primary: &Server, down_after: Duration) -> Result<Server> {
    let settings = format!(
        "sentinel down-after-milliseconds {NAME} {}\nsentinel failover-timeout {NAME} 3000",
        down_after.as_millis()
    );
    start_sentinel_with(primary.port(), &settings)
}
