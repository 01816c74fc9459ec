//! The interface of a replicated deployment, and the operations that all kinds share.

use std::{
    thread::{self, sleep},
    time::Duration,
};

use anyhow::{Result, anyhow};
use tenure_servers::Server;

/// How long a server stays down or frozen, and a password file out of date.
pub(super) const OUTAGE: Duration = Duration::from_secs(5);

/// The passwords of the user `app`, before and after [`Operation::NewPassword`].
pub(super) const FIRST_PASSWORD: &str = "first-secret";
pub(super) const SECOND_PASSWORD: &str = "second-secret";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    /// The primary or leader hands over to another server.
    Switchover,
    /// The primary or leader is killed, and another server takes over.
    Crash,
    FrozenPrimary,
    /// The first server of the URL, which is not the primary, is frozen.
    FrozenFirst,
    /// The servers that can grant a lock are down at the same time.
    Restart,
    RollingRestart,
    /// The servers change the password, and end the sessions that used the old one.
    NewPassword,
    /// The servers lose their data. This is the control, which must produce two holders.
    DataLoss,
}

impl Operation {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Switchover => "switchover",
            Self::Crash => "crash",
            Self::FrozenPrimary => "frozen-primary",
            Self::FrozenFirst => "frozen-first",
            Self::Restart => "restart",
            Self::RollingRestart => "rolling-restart",
            Self::NewPassword => "new-password",
            Self::DataLoss => "data-loss",
        }
    }
}

pub(super) trait Deployment {
    /// Returns the URL for the user `app`, with `options` in its query.
    fn url(&self, options: &str) -> String;

    /// Returns its operations, in an order in which each finds the roles that it needs.
    fn operations(&self) -> &'static [Operation];

    /// Returns whether the store's documentation says that a failover may lose the latest writes.
    fn is_asynchronous(&self) -> bool {
        false
    }

    /// Returns the index of the server that grants the locks.
    fn primary(&self) -> Result<usize>;

    /// Performs `operation`, and returns when its outage is over.
    fn perform(&mut self, operation: Operation, primary: usize) -> Result<()>;

    /// Returns when every server has its role again, so that another failover is possible.
    fn recover(&mut self) -> Result<()>;
}

/// Returns the hosts of a URL.
pub(super) fn hosts<'a>(servers: impl IntoIterator<Item = &'a Server>) -> String {
    let hosts = servers.into_iter().map(|server| format!("127.0.0.1:{}", server.port()));
    hosts.collect::<Vec<_>>().join(",")
}

pub(super) fn freeze(server: &Server) {
    server.freeze();
    sleep(OUTAGE);
    server.thaw();
}

/// Kills all `servers`, and restarts them after the outage.
pub(super) fn crash(servers: &mut [Server]) -> Result<()> {
    servers.iter_mut().for_each(Server::kill);
    sleep(OUTAGE);
    // Restart them in parallel, because a member may not be ready until a majority is running.
    thread::scope(|scope| {
        let starts: Vec<_> =
            servers.iter_mut().map(|server| scope.spawn(|| server.restart())).collect();
        starts.into_iter().try_for_each(|start| start.join().map_err(|_| anyhow!("panicked"))?)
    })
}
