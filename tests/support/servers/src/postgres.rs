//! PostgreSQL, and PgBouncer in front of it.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};

use crate::{
    Place, Server, chosen,
    output::output,
    server::Recipe,
    system::{self, Signal},
    template,
};

/// Starts `postgres` with these additional settings. Its superuser `postgres` has no password.
///
/// # Errors
///
/// The server does not start.
pub fn start(settings: &[(&str, &str)]) -> Result<Server> {
    start_with(&[], settings)
}

/// Like [`start`], with extra files in the data folder, given by name and content: certificates and
/// keys, `pg_hba.conf`, or `standby.signal` for a read-only server.
///
/// # Errors
///
/// The server does not start.
pub fn start_with(files: &[(&str, &str)], settings: &[(&str, &str)]) -> Result<Server> {
    let settings = settings.iter().map(|(name, value)| format!("{name}={value}")).collect();
    Server::start(Postgres { programs: programs()?, files: owned(files), settings, primary: None })
}

/// Starts a standby that streams from `primary`.
///
/// # Errors
///
/// The server does not start.
pub fn standby_of(primary: &Server) -> Result<Server> {
    Server::start(Postgres {
        programs: programs()?,
        files: Vec::new(),
        settings: Vec::new(),
        primary: Some(primary.port()),
    })
}

/// Replaces the data of `server` with a copy of `primary`, and restarts it as a standby.
///
/// # Errors
///
/// The copy fails, or it does not start.
pub fn rejoin(server: &mut Server, primary: &Server) -> Result<()> {
    server.kill();
    fs::remove_dir_all(server.folder().join("data"))?;
    copy_from(primary.port(), &programs()?, server.folder())?;
    server.restart()
}

/// Runs each statement as the superuser, and returns what `psql` prints.
///
/// # Errors
///
/// The server is unreachable, or a statement fails.
pub fn psql(server: &Server, statements: &[&str]) -> Result<String> {
    let mut psql = Command::new(programs()?.join("psql"));
    psql.args(["-XAtq", "--set=ON_ERROR_STOP=1", "--host=127.0.0.1", "--username=postgres"]);
    psql.args(["--dbname=postgres", &format!("--port={}", server.port())]);
    output(psql.args(statements.iter().map(|statement| format!("--command={statement}"))))
}

/// Starts `pgbouncer` with these settings, in front of the `postgres` on this port.
///
/// # Errors
///
/// The server does not start.
pub fn pool(postgres_port: u16, settings: &[(&str, &str)]) -> Result<Server> {
    Server::start(PgBouncer { postgres_port, settings: owned(settings) })
}

fn owned(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}

struct Postgres {
    programs: PathBuf,
    files: Vec<(String, String)>,
    settings: Vec<String>,
    /// The port of the server that a standby is copied from.
    primary: Option<u16>,
}

impl Recipe for Postgres {
    const NAME: &'static str = "postgres";
    const END: Signal = Signal::QUIT;
    // TERM would wait for the clients to leave.
    const SHUTDOWN: Signal = Signal::INT;

    fn prepare(&self, place: &Place) -> Result<()> {
        set_owner(&place.folder)?;
        let data = place.folder.join("data");
        if let Some(port) = self.primary {
            copy_from(port, &self.programs, &place.folder)?;
        } else {
            let args = ["--auth=trust", "--encoding=UTF8"];
            let initdb = || create_data(&self.programs.join("initdb"), &args, &place.folder);
            template::fill(&data, &self.programs.join("postgres"), initdb)?;

            // `Proxy::start_as_nat` connects from this address.
            let logins = data.join("pg_hba.conf");
            fs::write(&logins, fs::read_to_string(&logins)? + "host all all 127.0.0.2/32 trust\n")?;
        }

        for (name, content) in &self.files {
            let file = data.join(name);
            fs::write(&file, content)?;
            system::make_private(&file)?;
            set_owner(&file)?;
        }
        Ok(())
    }

    fn command(&self, place: &Place) -> Command {
        let mut server = unprivileged(&self.programs.join("postgres"));
        server.arg("-D").arg(place.folder.join("data")).args(["-p", &place.port.to_string()]);
        server.args(["-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories="]);
        for setting in &self.settings {
            server.args(["-c", setting]);
        }
        server.current_dir(&place.folder);
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("database system is ready to accept connections")
            || log.contains("database system is ready to accept read-only connections")
    }
}

struct PgBouncer {
    postgres_port: u16,
    settings: Vec<(String, String)>,
}

impl Recipe for PgBouncer {
    const NAME: &'static str = "pgbouncer";

    fn prepare(&self, place: &Place) -> Result<()> {
        let settings: String =
            self.settings.iter().map(|(name, value)| format!("{name} = {value}\n")).collect();
        let file = place.folder.join("pgbouncer.ini");
        let port = place.port;
        let postgres_port = self.postgres_port;
        fs::write(
            &file,
            format!(
                "[databases]\n* = host=127.0.0.1 port={postgres_port} user=postgres\n\
                 [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n\
                 auth_type = any\n{settings}"
            ),
        )?;
        set_owner(&place.folder)?;
        set_owner(&file)
    }

    fn command(&self, place: &Place) -> Command {
        let mut server = unprivileged(Path::new("/usr/sbin/pgbouncer"));
        server.arg(place.folder.join("pgbouncer.ini")).current_dir(&place.folder);
        server
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("process up")
    }
}

/// Creates a standby's data in `folder`, from the primary at `port`.
fn copy_from(port: u16, programs: &Path, folder: &Path) -> Result<()> {
    let primary = format!("--dbname=host=127.0.0.1 port={port}");
    let args = ["--write-recovery-conf", "--checkpoint=fast", &primary];
    create_data(&programs.join("pg_basebackup"), &args, folder)
}

fn create_data(program: &Path, args: &[&str], folder: &Path) -> Result<()> {
    let mut create = unprivileged(program);
    create.args(args).args(["--no-sync", "--username=postgres", "-D"]).arg(folder.join("data"));
    template::run(create.current_dir(folder))
}

/// Makes the user that the servers run as the owner of a file or folder.
pub(crate) fn set_owner(path: &Path) -> Result<()> {
    if system::is_root() {
        let owned = Command::new("chown").arg("postgres:").arg(path).status()?;
        anyhow::ensure!(owned.success(), "there is no user postgres");
    }
    Ok(())
}

/// Returns a command that runs `program` as a user other than root, which PostgreSQL requires.
pub(crate) fn unprivileged(program: &Path) -> Command {
    if !system::is_root() {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args(["--reuid=postgres", "--regid=postgres", "--init-groups", "--"]).arg(program);
    command
}

/// Returns the folder of PostgreSQL's programs: the one that [`chosen::POSTGRES`] names, or else
/// Debian's for its highest version.
fn programs() -> Result<PathBuf> {
    if let Some(programs) = chosen::folder(chosen::POSTGRES) {
        return Ok(programs);
    }
    let versions = fs::read_dir("/usr/lib/postgresql")
        .context("postgres must be installed (Debian: postgresql)")?;
    let newest = versions
        .flatten()
        .filter(|version| version.path().join("bin/postgres").exists())
        .max_by_key(|version| version.file_name().to_string_lossy().parse::<u32>().unwrap_or(0));
    Ok(newest.context("postgres must be installed (Debian: postgresql)")?.path().join("bin"))
}
