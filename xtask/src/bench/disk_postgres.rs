//! A PostgreSQL server whose commits wait for a disk. Other test servers keep their data in memory,
//! where a flush costs nothing.

use anyhow::{Result, ensure};
use tempfile::TempDir;
use tenure_servers::{Server, postgres};

use crate::shell::{command, output, run};

/// The file systems that have no disk, as `stat` names them.
const IN_MEMORY: [&str; 2] = ["tmpfs", "ramfs"];

pub(super) struct DiskPostgres {
    pub(super) server: Server,
    /// Declared last, so that it is deleted after the server has stopped.
    _data: TempDir,
}

impl DiskPostgres {
    /// Starts a server with these settings, and with its data in the folder for temporary files.
    pub(super) fn start(settings: &[(&str, &str)]) -> Result<Self> {
        let disk = tempfile::tempdir()?;
        let mut stat = command("stat");
        let file_system = output(stat.args(["--file-system", "--format=%T"]).arg(disk.path()))?;
        ensure!(
            !IN_MEMORY.contains(&file_system.trim()),
            "{} is in memory, where a flush costs nothing: set TMPDIR to a folder on a disk",
            disk.path().display()
        );

        let mut server = postgres::start(settings)?;
        server.shut_down()?;
        let data = server.folder().join("data");
        let moved = disk.path().join("data");
        run(command("mv").args([&data, &moved]))?;
        run(command("ln").arg("--symbolic").args([&moved, &data]))?;
        // Otherwise the copy would be written out during the measurement.
        run(command("sync").arg("--file-system").arg(&moved))?;
        server.restart()?;

        for setting in ["fsync", "synchronous_commit"] {
            let value = postgres::psql(&server, &[&format!("SHOW {setting}")])?;
            ensure!(value.trim() == "on", "{setting} is {}, but must be on", value.trim());
        }
        Ok(Self { server, _data: disk })
    }
}
