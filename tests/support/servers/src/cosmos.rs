//! Vercel's server that speaks as Cosmos DB does. It keeps everything in memory, and lets everybody in.

use std::{fs, process::Command};

use anyhow::Result;

use crate::{Place, Server, node, server::Recipe};

/// One without TLS. There is no database yet.
///
/// # Errors
///
/// It does not start.
pub fn start() -> Result<Server> {
    Server::start(Cosmos)
}

struct Cosmos;

impl Recipe for Cosmos {
    const NAME: &'static str = "cosmosdb-server";

    fn prepare(&self, place: &Place) -> Result<()> {
        Ok(fs::write(place.folder.join(MENDED), include_str!("cosmos.cjs"))?)
    }

    fn command(&self, place: &Place) -> Command {
        let mut server = node::script("@vercel/cosmosdb-server/lib/cli.js");
        server.env("NODE_OPTIONS", format!("--require={}", place.folder.join(MENDED).display()));
        server.args(["--no-ssl", "--host", "127.0.0.1", "--port", &place.port.to_string()]);
        server
    }

    fn serves(&self, _: &Place, said: &str) -> bool {
        said.contains("Ready to accept")
    }
}

/// In the server's folder.
const MENDED: &str = "mended.cjs";
