//! Runs Go's toolchain and the programs that it builds.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result};

use super::workplace::WorkFolder;
use crate::{setup, shell::root};

pub(crate) const SOURCE: &str = "bindings-go";
pub(super) const WORK_FOLDER: WorkFolder = WorkFolder("go");

/// Returns the module's path in the checkout at `root`. `cargo xtask repository` changes it.
pub(crate) fn module_path(root: &Path) -> Result<String> {
    let file = Path::new(SOURCE).join("go.mod");
    let text = fs::read_to_string(root.join(&file)).with_context(|| file.display().to_string())?;
    let path = text.lines().find_map(|line| line.strip_prefix("module "));
    Ok(path.context("go.mod names no module")?.to_owned())
}

/// Returns a program of the toolchain, in the module's folder and without access to the network.
pub(super) fn tool(name: &str) -> Result<Command> {
    Ok(in_module(&setup::GO.program()?.with_file_name(name)))
}

/// Returns a command that runs in the module's folder, with cgo and without downloads.
pub(super) fn in_module(program: &Path) -> Command {
    let mut tool = WORK_FOLDER.command(program);
    tool.current_dir(root().join(SOURCE)).env("GOCACHE", WORK_FOLDER.path("cache"));
    tool.envs([("CC", "gcc"), ("CGO_ENABLED", "1"), ("GOFLAGS", "-buildvcs=false")]);
    tool.envs([("GOPROXY", "off"), ("GOTOOLCHAIN", "local")]).env_remove("GOROOT");
    tool
}
