//! Redis.

use std::{fs, process::Command};

use anyhow::{Context as _, Result, bail};

use crate::{Place, Server, chosen, server::Recipe};

/// Starts `redis-server` without persistence, with these additional arguments.
///
/// # Errors
///
/// The server does not start.
pub fn start(args: &[&str]) -> Result<Server> {
    start_with(None, args)
}

/// Like [`start`], and also serves TLS on the [`peer_port`](Server::peer_port).
///
/// # Errors
///
/// The server does not start.
pub fn start_tls(args: &[&str]) -> Result<Server> {
    start_with(Some("--tls-port"), args)
}

/// Starts a Sentinel that monitors `primary`.
///
/// # Errors
///
/// The server does not start.
pub fn start_sentinel(primary: &Server) -> Result<Server> {
    start_sentinel_with(primary.port(), "")
}

/// Starts a Sentinel that monitors the server at `port` as `watched`, with a quorum of 1.
/// `settings` are further lines of its configuration, in which `PEER_PORT` stands for its
/// [`peer_port`](Server::peer_port).
///
/// # Errors
///
/// The server does not start.
pub fn start_sentinel_with(port: u16, settings: &str) -> Result<Server> {
    Server::start(Sentinel { primary: port, settings: settings.to_owned() })
}

/// Like [`start`], and passes the [`peer_port`](Server::peer_port) as the value of `peer_option`.
pub(crate) fn start_with(peer_option: Option<&'static str>, args: &[&str]) -> Result<Server> {
    Server::start(Redis { peer_option, args: args.iter().map(|&arg| arg.to_owned()).collect() })
}

/// Runs a command with `redis-cli`, and returns its output.
///
/// # Errors
///
/// The server is unreachable, or answers with an error.
pub fn cli(server: &Server, words: &[&str]) -> Result<String> {
    let mut client = Command::new("redis-cli");
    client.args(["-e", "-p", &server.port().to_string()]).args(words);
    let output = client.output().context("cannot start redis-cli")?;
    let stdout = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if !output.status.success() {
        bail!("{}: {stdout}{}", words.join(" "), String::from_utf8_lossy(&output.stderr));
    }
    Ok(stdout)
}

/// Returns whether `server` is a replica that is connected to its primary.
///
/// # Errors
///
/// The server is unreachable.
pub fn follows(server: &Server) -> Result<bool> {
    Ok(cli(server, &["INFO", "replication"])?.contains("master_link_status:up"))
}

/// Returns the command for the Valkey or Redis in the folder that [`chosen::REDIS`] names, or else
/// for the system's Redis.
fn server_program() -> Command {
    let Some(folder) = chosen::folder(chosen::REDIS) else { return Command::new("redis-server") };
    let valkey = folder.join("valkey-server");
    Command::new(if valkey.exists() { valkey } else { folder.join("redis-server") })
}

struct Redis {
    peer_option: Option<&'static str>,
    args: Vec<String>,
}

impl Recipe for Redis {
    const NAME: &'static str = "redis-server";

    fn command(&self, place: &Place) -> Command {
        let mut server = server_program();
        server.args(["--bind", "127.0.0.1", "--port", &place.port.to_string(), "--save", ""]);
        if let Some(option) = self.peer_option {
            server.args([option, &place.peer_port.to_string()]);
        }
        server.args(&self.args).arg("--dir").arg(&place.folder);
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("Ready to accept connections")
    }
}

struct Sentinel {
    primary: u16,
    settings: String,
}

impl Recipe for Sentinel {
    const NAME: &'static str = "redis-sentinel";

    fn prepare(&self, place: &Place) -> Result<()> {
        let more = self.settings.replace("PEER_PORT", &place.peer_port.to_string());
        let settings = format!("sentinel monitor watched 127.0.0.1 {} 1\n{more}\n", self.primary);
        fs::write(place.folder.join("sentinel.conf"), settings)?;
        Ok(())
    }

    fn command(&self, place: &Place) -> Command {
        let mut sentinel = server_program();
        sentinel.arg(place.folder.join("sentinel.conf")).arg("--sentinel");
        sentinel.args(["--bind", "127.0.0.1", "--port", &place.port.to_string()]);
        sentinel.arg("--dir").arg(&place.folder);
        sentinel
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("+monitor master watched")
    }
}
