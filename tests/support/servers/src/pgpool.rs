//! Pgpool-II.

use std::{fs, path::Path, process::Command};

use anyhow::Result;

use crate::{
    Place, Server,
    postgres::{set_owner, unprivileged},
    server::Recipe,
    system::Signal,
};

/// Starts a `pgpool` in front of `backends`, each with its share of the reads. `settings` are
/// further lines of its configuration.
///
/// # Errors
///
/// The server does not start.
pub fn start(backends: &[(&Server, u8)], settings: &str) -> Result<Server> {
    let lines = backends.iter().enumerate().map(|(n, (server, weight))| {
        let port = server.port();
        format!("backend_hostname{n} = '127.0.0.1'\nbackend_port{n} = {port}\nbackend_weight{n} = {weight}\n")
    });
    Server::start(Pgpool { settings: lines.collect::<String>() + settings })
}

struct Pgpool {
    settings: String,
}

impl Recipe for Pgpool {
    const NAME: &'static str = "pgpool";
    // KILL would leave its shared memory behind.
    const END: Signal = Signal::QUIT;

    fn prepare(&self, Place { folder, port, peer_port }: &Place) -> Result<()> {
        let here = folder.display();
        let settings = &self.settings;
        let settings = format!(
            "backend_clustering_mode = 'streaming_replication'
            listen_addresses = '127.0.0.1'
            port = {port}
            pcp_listen_addresses = '127.0.0.1'
            pcp_port = {peer_port}
            socket_dir = '{here}'
            unix_socket_directories = '{here}'
            pcp_socket_dir = '{here}'
            logdir = '{here}'
            memqcache_oiddir = '{here}/cache'
            pid_file_name = '{here}/pid'
            pool_passwd = ''
            sr_check_user = 'postgres'
            sr_check_period = 0
            {settings}\n"
        );
        for (name, text) in [("pgpool.conf", &*settings), ("pcp.conf", "")] {
            fs::write(folder.join(name), text)?;
            set_owner(&folder.join(name))?;
        }
        set_owner(folder)
    }

    fn command(&self, Place { folder, .. }: &Place) -> Command {
        let mut server = unprivileged(Path::new("/usr/sbin/pgpool"));
        server.args(["-n", "-D", "-f"]).arg(folder.join("pgpool.conf"));
        server.arg("-F").arg(folder.join("pcp.conf")).current_dir(folder);
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("successfully started")
    }
}
