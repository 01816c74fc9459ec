//! A new user's machine: a fresh clone, an empty home folder, and only chosen tools on the `PATH`.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

use crate::{
    setup,
    shell::{self, command, output, root, run},
};

/// Rust and a C toolchain, which the build of xtask itself needs.
const RUST_TOOLS: [&str; 6] = ["cargo", "rustc", "cc", "ar", "as", "ld"];

/// The programs that a build must not call. Each is replaced by a stub that logs the call and
/// fails.
const FORBIDDEN: [&str; 3] = ["sudo", "apt-get", "micromamba"];

/// The variables that keep the real user's toolchains, registry settings and download caches, each
/// with its default below the real home folder.
const KEPT: [(&str, &str); 4] = [
    ("CARGO_HOME", ".cargo"),
    ("RUSTUP_HOME", ".rustup"),
    ("NPM_CONFIG_USERCONFIG", ".npmrc"),
    ("NPM_CONFIG_CACHE", ".npm"),
];

/// A temporary folder that holds the clone, the home folder, the project and the `PATH` folder.
pub(super) struct Machine(TempDir);

impl Machine {
    /// Clones the last commit.
    pub(super) fn new() -> Result<Self> {
        // The builds are large, and `/tmp` may be in memory.
        let machine = Self(tempfile::tempdir_in("/var/tmp")?);
        run(command("git").args(["clone", "--quiet"]).arg(root()).arg(machine.checkout()))?;
        Ok(machine)
    }

    pub(super) fn checkout(&self) -> PathBuf {
        self.path("clone")
    }

    /// Returns the folder of the user's own project.
    pub(super) fn project(&self) -> PathBuf {
        self.path("project")
    }

    /// Empties the home folder and the project, and leaves only Rust on the `PATH`.
    pub(super) fn reset(&self) -> Result<()> {
        for folder in [self.path("bin"), self.path("home"), self.project()] {
            if folder.exists() {
                fs::remove_dir_all(&folder)?;
            }
            fs::create_dir(folder)?;
        }

        let script = format!("#!/bin/sh\necho \"$0 $*\" >>{:?}\nexit 1\n", self.path("calls"));
        fs::write(self.path("calls"), "")?;
        for name in FORBIDDEN {
            let stub = self.path("bin").join(name);
            fs::write(&stub, &script)?;
            run(command("chmod").arg("+x").arg(stub))?;
        }

        self.add_tools(&RUST_TOOLS)
    }

    pub(super) fn add_tools(&self, names: &[&str]) -> Result<()> {
        for name in names {
            run(command("ln").arg("-s").arg(find(name)?).arg(self.path("bin").join(name)))?;
        }
        Ok(())
    }

    /// Returns the command that runs a shell's `line` in `folder`.
    pub(super) fn shell(&self, folder: &Path, line: &str) -> Result<Command> {
        let mut shell = command("/bin/sh");
        shell.args(["-ec", line]).current_dir(folder);

        shell::forget_own_package(&mut shell);
        for name in ["CARGO", "CARGO_TARGET_DIR", "LD_LIBRARY_PATH", "PKG_CONFIG_PATH"] {
            shell.env_remove(name);
        }
        for (name, _) in env::vars_os() {
            if name.to_string_lossy().starts_with("TENURE") {
                shell.env_remove(name);
            }
        }

        let real_home = env::home_dir().context("HOME is not set")?;
        for (name, default) in KEPT {
            if env::var_os(name).is_none() {
                shell.env(name, real_home.join(default));
            }
        }
        shell.env("HOME", self.path("home")).env("PATH", self.path("bin"));
        Ok(shell)
    }

    /// Checks that a build has called no package manager of the system, changed no source, and
    /// created only these `folders` in the home folder.
    pub(super) fn ensure_only_created(&self, folders: &[&str]) -> Result<()> {
        let calls = fs::read_to_string(self.path("calls"))?;
        ensure!(calls.is_empty(), "the build has called:\n{calls}");

        let mut status = command("git");
        let changes = output(status.args(["status", "--porcelain"]).current_dir(self.checkout()))?;
        ensure!(changes.is_empty(), "the build has changed the sources:\n{changes}");

        for entry in fs::read_dir(self.path("home"))? {
            let name = entry?.file_name().display().to_string();
            ensure!(folders.contains(&&*name), "the build has created ~/{name}");
        }
        Ok(())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }
}

/// Finds a tool of the real machine.
fn find(name: &str) -> Result<PathBuf> {
    let program = if name == "dotnet" { setup::DOTNET.program()? } else { name.into() };
    let path = env::var_os("PATH").unwrap_or_default();
    let mut candidates = env::split_paths(&path).map(|folder| folder.join(&program));
    candidates.find(|file| file.is_file()).with_context(|| format!("{name} is not on the PATH"))
}
