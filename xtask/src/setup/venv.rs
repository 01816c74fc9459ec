//! Python environments for tools that only some suites need.

use std::{env::consts::EXE_SUFFIX, fs, path::PathBuf};

use anyhow::Result;

use crate::shell::{command, root, run, tools};

/// A Python environment in the tools folder.
#[derive(Clone, Copy)]
pub(crate) struct Venv {
    name: &'static str,
    requirements: &'static str,
}

pub(super) const MOTO: Venv =
    Venv { name: "moto", requirements: "tests/support/servers/requirements.txt" };

/// maturin and zig, which build the release files.
pub(crate) const DIST_TOOLS: Venv =
    Venv { name: "dist", requirements: "xtask/src/dist/requirements.txt" };

/// The solver of the proofs.
pub(crate) const Z3: Venv =
    Venv { name: "z3", requirements: "tests/verification/proof/requirements.txt" };

impl Venv {
    /// Returns the folder of its programs.
    pub(crate) fn folder(self) -> PathBuf {
        tools().join(self.name).join(if cfg!(windows) { "Scripts" } else { "bin" })
    }

    pub(crate) fn program(self, name: &str) -> PathBuf {
        self.folder().join(format!("{name}{EXE_SUFFIX}"))
    }

    pub(super) fn is_installed(self) -> bool {
        let lists = fs::read(self.stamp()).ok().zip(fs::read(root().join(self.requirements)).ok());
        lists.is_some_and(|(installed, wanted)| installed == wanted)
    }

    pub(super) fn install(self) -> Result<()> {
        let python = if cfg!(windows) { "python" } else { "python3" };
        run(command(python).args(["-m", "venv"]).arg(tools().join(self.name)))?;
        let mut pip = command(self.program("python"));
        pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check"]);
        run(pip.args(["--requirement", self.requirements]))?;
        fs::copy(root().join(self.requirements), self.stamp())?;
        Ok(())
    }

    /// Returns the file that holds the list that was installed.
    fn stamp(self) -> PathBuf {
        tools().join(self.name).join(".installed")
    }
}
