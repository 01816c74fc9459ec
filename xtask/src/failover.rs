//! Tests `tenure run` on replicated deployments during switchovers, restarts and similar
//! operations.

use anyhow::Result;

use crate::{
    report::{self, Report},
    setup,
    shell::{build, command, target},
};

/// Runs `cargo xtask failover [--deployment NAME] [--operation NAME] [--command PATH]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    setup::require("failover")?;
    report::of(|report| steps(report, args))
}

/// Adds the failover tests. Without arguments, they run every operation on every deployment.
pub(crate) fn steps(report: &mut Report, args: &[&str]) {
    report.step("build: the command and its test", || build(&["tenure", "tenure-chaos"]));
    let mut failover = command(target().join("debug/tenure-chaos"));
    report.tests("failover: ordinary operations cost no job", failover.arg("failover").args(args));
}
