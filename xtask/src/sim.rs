//! Builds and runs the simulators.

use std::path::PathBuf;

use anyhow::Result;

use crate::{
    report::Report,
    shell::{build, command, run, target},
};

/// Runs the main simulator with these arguments.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    build(&["tenure-sim"])?;
    run_built(args)
}

/// Runs the main simulator as it was last built.
pub(crate) fn run_built(args: &[&str]) -> Result<()> {
    run(command(target().join("debug/tenure-sim")).args(args))
}

/// Simulates `seeds` seeds. Every invariant must hold in each.
pub(crate) fn step(report: &mut Report, seeds: u32) {
    let name = format!("simulation: {seeds} seeds");
    report.step(&name, || run_with(&["--seeds", &seeds.to_string()]));
}

/// Runs `seeds` seeds of the simulations of periods, time limits, transfers and drivers.
pub(crate) fn rule_steps(report: &mut Report, seeds: u32) {
    for flag in ["--periods", "--time-limits", "--hand-over", "--drivers"] {
        let name = format!("simulation: {flag}, {seeds} seeds");
        report.step(&name, || run_with(&[flag, "--seeds", &seeds.to_string()]));
    }
}

/// Runs the simulator of shared locks, semaphores and multi-locks with these arguments.
pub(crate) fn sharing_with(args: &[&str]) -> Result<()> {
    run(command(build_sharing()?).args(args))
}

/// Builds that simulator, and returns its path.
pub(crate) fn build_sharing() -> Result<PathBuf> {
    build(&["tenure-sim-sharing"])?;
    Ok(target().join("debug/tenure-sim-sharing"))
}
