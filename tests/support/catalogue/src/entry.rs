//! A store configuration of the catalogue, and its running deployment.

use std::{env, path::Path};

use anyhow::{Context as _, Result};
use tempfile::TempDir;
use tenure_behaviour::{Error, Rig, Traits};
use tenure_servers::Server;

/// One configuration of a store.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Entry {
    /// The prefix of its tests' names.
    pub name: &'static str,
    /// The feature of `tenure` that provides it.
    pub feature: &'static str,
    /// Whether this build has that feature.
    pub enabled: bool,
    /// Whether it refuses clients before `tenure store init`.
    pub needs_init: bool,
    /// The guarantees and features that the behaviour suite expects of it.
    pub traits: Traits,
    pub(crate) start: fn() -> Result<Vec<Server>>,
    pub(crate) url: fn(&[u16], &Path) -> String,
}

impl Entry {
    /// Starts its servers, without initialising the store.
    pub fn start(&'static self) -> Result<Deployment> {
        // Use the program's folder, since the system's temporary folder may not be on a disk.
        let exe = env::current_exe()?;
        let on_disk = exe.parent().context("no folder")?;
        // All cases queue for one SQLite file, and on a disk they would also wait for other I/O.
        let parent = if self.name == "sqlite" { Path::new("/dev/shm") } else { on_disk };
        // On Windows, other users can often write to the folder of a build.
        let folder =
            if cfg!(windows) { tempfile::tempdir() } else { tempfile::tempdir_in(parent) }?;
        Ok(Deployment { entry: self, servers: (self.start)()?, folder })
    }

    /// Returns its URL, given its folder and the ports of its servers or of their proxies.
    #[must_use]
    pub fn url(&self, ports: &[u16], folder: &Path) -> String {
        (self.url)(ports, folder)
    }
}

/// A running store. Dropping it stops its servers.
#[derive(Debug)]
#[non_exhaustive]
pub struct Deployment {
    /// The configuration that was started.
    pub entry: &'static Entry,
    /// Its servers, in the order in which they start.
    pub servers: Vec<Server>,
    /// An empty folder, which is on a disk except for SQLite.
    pub folder: TempDir,
}

impl Deployment {
    /// Returns its URL.
    #[must_use]
    pub fn url(&self) -> String {
        self.address(&self.ports())
    }
}

impl Rig for Deployment {
    fn ports(&self) -> Vec<u16> {
        self.servers.iter().map(Server::port).collect()
    }

    fn address(&self, ports: &[u16]) -> String {
        self.entry.url(ports, self.folder.path())
    }

    fn kill(&mut self) {
        self.servers.iter_mut().for_each(Server::kill);
    }

    fn restart(&mut self) -> Result<(), Error> {
        Ok(self.servers.iter_mut().try_for_each(Server::restart)?)
    }

    fn freeze(&mut self) {
        self.servers.iter().for_each(Server::freeze);
    }

    fn thaw(&mut self) {
        self.servers.iter().for_each(Server::thaw);
    }
}
