//! A Galera cluster of MariaDB servers.

use std::process::Command;

use anyhow::Result;

use crate::{
    Place, Server,
    mariadb::MariaDb,
    server::{Recipe, free_ports},
};

/// Starts two nodes that both take writes. The user `root` has no password.
///
/// # Errors
///
/// A node does not start.
pub fn start_pair() -> Result<[Server; 2]> {
    let first = start(String::new())?;
    let second = start(format!("127.0.0.1:{}", first.peer_port()))?;
    Ok([first, second])
}

/// Starts a node that joins `peers`, or founds the cluster if there are none.
fn start(peers: String) -> Result<Server> {
    let [snapshot_port, increment_port] = free_ports()?;
    let server = MariaDb { options: Vec::new() };
    Server::start(Node { server, peers, snapshot_port, increment_port })
}

struct Node {
    server: MariaDb,
    peers: String,
    /// Where a joining node receives all the data.
    snapshot_port: u16,
    /// Where a node receives the transactions that it has missed.
    increment_port: u16,
}

impl Recipe for Node {
    const NAME: &'static str = "mariadbd with Galera";

    fn prepare(&self, place: &Place) -> Result<()> {
        self.server.prepare(place)
    }

    fn command(&self, place: &Place) -> Command {
        let address = format!("127.0.0.1:{}", place.peer_port);
        let provider_options = format!(
            "gmcast.listen_addr=tcp://{address};ist.recv_addr=127.0.0.1:{};gcache.size=8M",
            self.increment_port
        );

        let mut server = self.server.command(place);
        server.args(["--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", "--wsrep-on=ON"]);
        server.arg("--wsrep-provider=/usr/lib/galera/libgalera_smm.so");
        server.arg(format!("--wsrep-provider-options={provider_options}"));
        server.arg(format!("--wsrep-cluster-address=gcomm://{}", self.peers));
        server.arg(format!("--wsrep-node-address={address}"));
        server.arg(format!("--wsrep-sst-receive-address=127.0.0.1:{}", self.snapshot_port));
        server
    }

    fn is_ready(&self, place: &Place, log: &str) -> bool {
        self.server.is_ready(place, log) && log.contains("Synchronized with group")
    }
}
