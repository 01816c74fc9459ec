//! Runs the released command beside the current one, on every store.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result};
use tempfile::TempDir;

use crate::{
    report::Report,
    shell::{build, cargo, command, run, target},
};

/// The commit whose API and stored data every later version must keep working.
pub(crate) const RELEASED: &str = "09fa933";

/// Checks that the two exclude each other, and that tokens rise across both.
pub(crate) fn steps(report: &mut Report) {
    report.step(&format!("compat: build {RELEASED} and the current command"), || {
        build_released()?;
        build(&["tenure", "tenure-compat"])
    });
    let programs = target().join("debug");
    let mut compat = command(programs.join("tenure-compat"));
    compat.env("TENURE", programs.join("tenure")).env("TENURE_RELEASED", released());
    report.tests("compat: released and current clients together", &mut compat);
}

/// Unpacks the released commit into a temporary folder.
pub(crate) fn released_source() -> Result<TempDir> {
    // Outside the checkout, where cargo does not take it for a part of this workspace.
    let source = tempfile::tempdir()?;
    let archive = source.path().join("source.tar");
    run(command("git").args(["archive", RELEASED, "--output"]).arg(&archive))
        .with_context(|| format!("this needs a clone whose history contains {RELEASED}"))?;
    run(command("tar").arg("-xf").arg(&archive).current_dir(source.path()))?;
    Ok(source)
}

fn build_released() -> Result<()> {
    if released().exists() {
        return Ok(());
    }
    let source = released_source()?;
    let mut build = cargo(["build", "--quiet", "--locked", "--package=tenure-cli"]);
    run(build.current_dir(source.path()).env("CARGO_TARGET_DIR", source.path().join("target")))?;
    fs::create_dir_all(target().join(RELEASED))?;
    fs::copy(source.path().join("target/debug/tenure"), released())?;
    Ok(())
}

fn released() -> PathBuf {
    target().join(RELEASED).join("tenure")
}
