//! A test's own program as a server: a stand-in that can be killed like the real ones.

use std::{env, process::Command};

use anyhow::Result;

use crate::{Place, Server, server::Recipe};

/// This program once more, with `variable` set to `PORT FOLDER`. It is to listen on that port of
/// 127.0.0.1, to keep in that folder what outlives it, and to say `serves`.
///
/// # Errors
///
/// It does not start.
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

    fn serves(&self, _: &Place, said: &str) -> bool {
        said.contains("serves")
    }
}
