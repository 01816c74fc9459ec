//! MariaDB.

use std::process::Command;

use anyhow::Result;

use crate::{Place, Server, chosen, mysql, server::Recipe, system, template};

/// Starts `mariadbd` with these additional options, or MySQL if [`chosen::MYSQL`] is set. The user
/// `root` has no password.
///
/// # Errors
///
/// The server does not start.
pub fn start(options: &[&str]) -> Result<Server> {
    if let Some(programs) = chosen::folder(chosen::MYSQL) {
        return mysql::start(&programs, options);
    }
    Server::start(MariaDb { options: options.iter().map(|&option| option.to_owned()).collect() })
}

pub(crate) struct MariaDb {
    pub(crate) options: Vec<String>,
}

impl Recipe for MariaDb {
    const NAME: &'static str = "mariadbd";

    fn prepare(&self, place: &Place) -> Result<()> {
        if system::is_root() {
            let status = Command::new("chown").arg("mysql:").arg(&place.folder).status()?;
            anyhow::ensure!(status.success(), "there is no user mysql");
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
        // `--no-defaults` ignores this host's configuration, and must come first.
        server.arg("--no-defaults").args(as_user()).arg(own_tmpdir(place));
        server.arg(format!("--datadir={}", place.folder.join("data").display()));
        server.arg(format!("--socket={}", place.folder.join("socket").display()));
        server.arg(format!("--pid-file={}", place.folder.join("pid").display()));
        server.args(["--bind-address=127.0.0.1", &format!("--port={}", place.port)]);
        server.args(&self.options);
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("ready for connections")
    }
}

/// Returns the option for a private temporary folder. A starting server removes all the temporary
/// tables that it finds, including those of other servers.
fn own_tmpdir(place: &Place) -> String {
    format!("--tmpdir={}", place.folder.display())
}

/// Returns the option with which MariaDB drops root's privileges, if it has them.
fn as_user() -> Option<&'static str> {
    system::is_root().then_some("--user=mysql")
}
