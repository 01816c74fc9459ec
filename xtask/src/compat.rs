//! Runs each released command beside the current one, on every store.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;

use crate::{
    releases,
    report::Report,
    shell::{build, command, plain_cargo, run, target},
};

/// Checks that each released command and the current one exclude each other, and that tokens rise
/// across both.
pub(crate) fn steps(report: &mut Report) {
    report.step("compat: build the released commands and the current one", || {
        // The releases share most of their dependencies.
        let builds = tempfile::tempdir()?;
        for commit in releases::ALL {
            if !released(commit).exists() {
                build_released(commit, builds.path())?;
            }
        }
        build(&["tenure", "tenure-compat"])
    });

    let programs = target().join("debug");
    for commit in releases::ALL {
        let mut compat = command(programs.join("tenure-compat"));
        compat.env("TENURE", programs.join("tenure")).env("TENURE_RELEASED", released(commit));
        report.tests(&format!("compat: {commit} and the current command together"), &mut compat);
    }
}

fn build_released(commit: &str, builds: &Path) -> Result<()> {
    let source = releases::unpack(commit)?;
    let mut build = plain_cargo(["build", "--quiet", "--locked", "--package=tenure-cli"]);
    run(build.current_dir(source.path()).env("CARGO_TARGET_DIR", builds))?;
    fs::create_dir_all(target().join(commit))?;
    fs::copy(builds.join("debug/tenure"), released(commit))?;
    Ok(())
}

/// Returns where the command that was built from `commit` is kept.
fn released(commit: &str) -> PathBuf {
    target().join(commit).join("tenure")
}
