//! actionlint, which checks the workflow files, from conda-forge.

use std::path::PathBuf;

use anyhow::{Result, ensure};

use super::conda;
use crate::shell::{command, succeeds, tools};

/// Returns the folder that contains `actionlint`, and `shellcheck` for the workflows' scripts.
pub(crate) fn actionlint_folder() -> Result<PathBuf> {
    let folder = tools().join("actionlint/bin");
    ensure!(folder.join("actionlint").exists(), "actionlint is missing");
    Ok(folder)
}

pub(super) fn install() -> Result<()> {
    ensure!(succeeds(command("micromamba").arg("--version")), "actionlint needs micromamba");
    conda::create("actionlint", &["actionlint=1.7", "shellcheck"])
}
