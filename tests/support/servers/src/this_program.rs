//! Runs the test program itself as a mock server, which can be killed like a real one.

use std::{env, process::Command};

use anyhow::Result;

use crate::{Place, Server, server::Recipe};

/// Starts this program again, with `variable` set to `PORT FOLDER`. It must listen on that port of
/// 127.0.0.1, keep its persistent data in that folder, and print `serves` when it is ready.
///
/// # Errors
///
/// The server does not start.
pub fn start(variable: &'static str) -> Result<Server> {
    Server::start(ThisProgram(variable))
}

struct ThisProgram(&'static str);

impl Recipe for ThisProgram {
    const NAME: &'static str = "this program";

    fn command(&self, place: &Place) -> Command {
        let mut server = Command::new(env::current_exe().unwrap_or_default());
        server.env(self.0, format!("{} {}", place.port, place.folder.display()));
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("serves")
    }
}
