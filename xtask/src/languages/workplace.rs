//! The folder in which one language's tests build and run.

use std::{ffi::OsStr, fs, path::PathBuf, process::Command};

use anyhow::Result;

use crate::{
    c::install,
    shell::{self, command, target},
};

/// The name of a subfolder of Cargo's target folder. The C client is installed below it.
#[derive(Clone, Copy)]
pub(super) struct WorkFolder(pub(super) &'static str);

impl WorkFolder {
    pub(super) fn path(self, name: &str) -> PathBuf {
        target().join(self.0).join(name)
    }

    /// Returns the folder `name`, empty.
    pub(super) fn emptied(self, name: &str) -> Result<PathBuf> {
        let folder = self.path(name);
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        Ok(folder)
    }

    /// Builds the command, and installs a debug build of the C client.
    pub(super) fn prepare(self) -> Result<()> {
        shell::build(&["tenure"])?;
        install::client_of_the_tests(&self.path("prefix"))
    }

    /// Returns a command that finds the C client, and the `tenure` command in `TENURE`.
    pub(super) fn command(self, program: impl AsRef<OsStr>) -> Command {
        let mut command = command(program);
        let lib = self.path("prefix/lib");
        command.env("PKG_CONFIG_PATH", lib.join("pkgconfig")).env("LD_LIBRARY_PATH", lib);
        command.env("TENURE", target().join("debug/tenure"));
        command
    }
}
