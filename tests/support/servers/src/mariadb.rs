//! MariaDB.

use std::process::Command;

use anyhow::Result;

use crate::{Place, Server, chosen, mysql, server::Recipe, system, template};

/// A `mariadbd` whose user `root` has no password, with these options besides. Starts
/// MySQL instead if [`chosen::MYSQL`] is set.
///
/// # Errors
///
/// It does not start.
pub fn start(options: &[&str]) -> Result<Server> {
    if let Some(programs) = chosen::folder(chosen::MYSQL) {
        return mysql::start(&programs, options);
    }
    Server::start(MariaDb { options: options.iter().map(|&option| option.to_owned()).collect() })
}

struct MariaDb {
    options: Vec<String>,
}

impl Recipe for MariaDb {
    const NAME: &'static str = "mariadbd";

    fn prepare(&self, place: &Place) -> Result<()> {
        if system::is_root() {
            let mut own = Command::new("chown");
            let owned = own.arg("mysql:").arg(&place.folder).status()?;
            anyhow::ensure!(owned.success(), "there is no user mysql");
        }
        let mut install = Command::new("mariadb-install-db");
        install.arg("--no-defaults").args(as_user()).arg(own_tmpdir(place));
        install.args(["--auth-root-authentication-method=normal", "--skip-test-db"]);
        let data = place.folder.join("data");
        install.arg(format!("--datadir={}", data.display()));
        template::fill(&data, "mariadbd".as_ref(), || template::run(&mut install))
    }

    fn command(&self, place: &Place) -> Command {
        let mut server = Command::new("mariadbd");
        // The first argument: nothing of this host's own configuration.
        server.arg("--no-defaults").args(as_user()).arg(own_tmpdir(place));
        server.arg(format!("--datadir={}", place.folder.join("data").display()));
        server.arg(format!("--socket={}", place.folder.join("socket").display()));
        server.arg(format!("--pid-file={}", place.folder.join("pid").display()));
        server.args(["--bind-address=127.0.0.1", &format!("--port={}", place.port)]);
        server.args(&self.options);
        server
    }

    fn serves(&self, _: &Place, said: &str) -> bool {
        said.contains("ready for connections")
    }
}

/// A server that starts removes the temporary tables that it finds, also those of others.
fn own_tmpdir(place: &Place) -> String {
    format!("--tmpdir={}", place.folder.display())
}

/// MariaDB changes to another user by itself.
fn as_user() -> Option<&'static str> {
    system::is_root().then_some("--user=mysql")
}
