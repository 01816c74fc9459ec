//! MySQL.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use crate::{Place, Server, server::Recipe, system, template};

/// Starts the `mysqld` in the folder `programs` with these additional options. Its user `root` has
/// no password.
///
/// # Errors
///
/// The server does not start.
pub fn start(programs: &Path, options: &[&str]) -> Result<Server> {
    let options = options.iter().map(|&option| option.to_owned()).collect();
    Server::start(MySql { mysqld: programs.join("mysqld"), options })
}

struct MySql {
    mysqld: PathBuf,
    options: Vec<String>,
}

impl MySql {
    fn mysqld(&self, place: &Place) -> Command {
        let mut mysqld = Command::new(&self.mysqld);
        // `--no-defaults` must come first. An unprivileged user may not reach the installation.
        mysqld.arg("--no-defaults").args(system::is_root().then_some("--user=root"));
        mysqld.arg(format!("--datadir={}", place.folder.join("data").display()));
        mysqld.arg(format!("--tmpdir={}", place.folder.display()));
        mysqld.arg("--innodb-redo-log-capacity=8M");
        mysqld
    }
}

impl Recipe for MySql {
    const NAME: &'static str = "mysqld";

    fn prepare(&self, place: &Place) -> Result<()> {
        let data = place.folder.join("data");
        let initialise = || template::run(self.mysqld(place).arg("--initialize-insecure"));
        template::fill(&data, &self.mysqld, initialise)?;
        // Without this file, the server draws a UUID of its own.
        Ok(fs::remove_file(data.join("auto.cnf"))?)
    }

    fn command(&self, place: &Place) -> Command {
        let mut server = self.mysqld(place);
        server.arg(format!("--socket={}", place.folder.join("socket").display()));
        server.arg(format!("--pid-file={}", place.folder.join("pid").display()));
        server.args([
            "--mysqlx=OFF",
            "--bind-address=127.0.0.1",
            &format!("--port={}", place.port),
        ]);
        server.args(&self.options);
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("ready for connections")
    }
}
