//! Vercel's emulator of Cosmos DB. It keeps its data in memory, and accepts any key.

use std::{fs, process::Command};

use anyhow::Result;

use crate::{Place, Server, node, server::Recipe};

/// Starts the emulator without TLS, and without any database.
///
/// # Errors
///
/// The server does not start.
pub fn start() -> Result<Server> {
    Server::start(Cosmos)
}

struct Cosmos;

impl Recipe for Cosmos {
    const NAME: &'static str = "cosmosdb-server";

    fn prepare(&self, place: &Place) -> Result<()> {
        Ok(fs::write(place.folder.join(PATCH_FILE), include_str!("cosmos.cjs"))?)
    }

    fn command(&self, place: &Place) -> Command {
        let mut server = node::script("@vercel/cosmosdb-server/lib/cli.js");
        server
            .env("NODE_OPTIONS", format!("--require={}", place.folder.join(PATCH_FILE).display()));
        server.args(["--no-ssl", "--host", "127.0.0.1", "--port", &place.port.to_string()]);
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("Ready to accept")
    }
}

/// The file in the server's folder that holds `cosmos.cjs`, a workaround for a bug of the emulator.
const PATCH_FILE: &str = "patch.cjs";
