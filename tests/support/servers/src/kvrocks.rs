//! Apache Kvrocks, which answers like Redis.

use std::process::Command;

use anyhow::Result;

use crate::{Place, Server, chosen, server::Recipe};

/// Starts the `kvrocks` in the folder that [`chosen::KVROCKS`] names, with its default settings.
///
/// # Errors
///
/// The server does not start.
pub fn start() -> Result<Server> {
    Server::start(Kvrocks)
}

struct Kvrocks;

impl Recipe for Kvrocks {
    const NAME: &'static str = "kvrocks";

    fn command(&self, place: &Place) -> Command {
        let mut server = Command::new(chosen::tool(chosen::KVROCKS, Self::NAME, Self::NAME));
        server.args(["--bind", "127.0.0.1", "--port", &place.port.to_string()]);
        server.args(["--log-dir", "stdout", "--dir"]).arg(&place.folder);
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("Ready to accept connections")
    }
}
