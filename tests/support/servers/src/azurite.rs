//! Azurite, Microsoft's emulator of Azure Storage. It keeps its data in memory, so a kill loses it.

use std::process::Command;

use anyhow::Result;

use crate::{Place, Server, node, server::Recipe};

/// The name of the emulator's built-in account.
pub const ACCOUNT: &str = "devstoreaccount1";

/// The account's key, as Microsoft publishes it.
pub const KEY: &str =
    "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==";

/// Starts the blob service, without any container.
///
/// # Errors
///
/// The server does not start.
pub fn start_blobs() -> Result<Server> {
    Server::start(Azurite { service: "blob" })
}

/// Starts the table service, without any table.
///
/// # Errors
///
/// The server does not start.
pub fn start_tables() -> Result<Server> {
    Server::start(Azurite { service: "table" })
}

struct Azurite {
    service: &'static str,
}

impl Recipe for Azurite {
    const NAME: &'static str = "Azurite";

    fn command(&self, place: &Place) -> Command {
        let service = self.service;
        let mut server = node::script(&format!("azurite/dist/src/{service}/main.js"));
        server.arg(format!("--{service}Port={}", place.port)).current_dir(&place.folder);
        server.args(["--inMemoryPersistence", "--silent", "--skipApiVersionCheck"]);
        server.arg("--disableTelemetry");
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("successfully")
    }
}
