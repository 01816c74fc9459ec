//! The start of `.ci/run`: it installs the tools and runs the quick checks while the workspace builds.

use std::process::Stdio;

use anyhow::{Context as _, bail};

use super::binaries;
use crate::{check, report::Report, setup, shell};

/// Runs `cargo xtask prepare`. A failed installation or check stops the build.
pub(crate) fn steps(report: &mut Report) {
    // The build needs some of these, and apt may replace the linker.
    let has_system_packages = report.phase("the system's packages", |report| {
        report.passes(|report| report.step("setup: system", || setup::system_packages(&["ci"])))
    });
    if !has_system_packages {
        return;
    }
    let mut command = shell::under("nice", &["-n", "19"], binaries::build_command().arg("--quiet"));
    let build = command.stdout(Stdio::null()).spawn().context("cannot start the build");
    let is_sound = report.phase("the other tools and the quick checks", |report| {
        report.passes(|report| report.step("setup: tools", || setup::tools_of(&["ci"])))
            && report.passes(check::quick_steps)
    });
    report.phase("the rest of the workspace's build", |report| {
        report.step("build: the workspace and its tests", || {
            let mut build = build?;
            if !is_sound {
                build.kill()?;
                build.wait()?;
                bail!("stopped, because an earlier step failed");
            }
            shell::success(&command, build.wait()?)
        });
    });
}
