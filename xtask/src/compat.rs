//! Runs each released command beside the current one, on every store.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use crate::{
    releases,
    report::Report,
    shell::{build, command, plain_cargo, run, target},
};

/// Checks that each released command and the current one exclude each other, and that tokens rise
/// across both.
pub(crate) fn steps(report: &mut Report) {
    let mut commits = Vec::new();
    report.step("compat: build the released commands and the current one", || {
        commits = releases::all()?;
        commits.iter().try_for_each(|commit| build_released(commit))?;
        build(&["tenure", "tenure-compat"])
    });
    let programs = target().join("debug");
    for commit in commits {
        let mut compat = command(programs.join("tenure-compat"));
        compat.env("TENURE", programs.join("tenure")).env("TENURE_RELEASED", released(&commit));
        report.tests(&format!("compat: {commit} and the current command together"), &mut compat);
    }
}

/// Unpacks a released commit into a temporary folder.
fn released_source(commit: &str) -> Result<TempDir> {
    // Outside the checkout, where cargo does not take it for a part of this workspace.
    let source = tempfile::tempdir()?;
    let archive = source.path().join("source.tar");
    run(command("git").args(["archive", commit, "--output"]).arg(&archive))
        .with_context(|| format!("this needs a clone whose history contains {commit}"))?;
    run(command("tar").arg("-xf").arg(&archive).current_dir(source.path()))?;
    Ok(source)
}

fn build_released(commit: &str) -> Result<()> {
    if released(commit).exists() {
        return Ok(());
    }
    let source = released_source(commit)?;
    let mut build = plain_cargo(["build", "--quiet", "--locked", "--package=tenure-cli"]);
    run(build.current_dir(source.path()).env("CARGO_TARGET_DIR", source.path().join("target")))?;
    fs::create_dir_all(target().join(commit))?;
    fs::copy(source.path().join("target/debug/tenure"), released(commit))?;
    Ok(())
}

/// Returns where the command that was built from `commit` is kept.
fn released(commit: &str) -> PathBuf {
    target().join(commit).join("tenure")
}
