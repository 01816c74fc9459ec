//! Tests `tenure elect` on real stores, while its leaders are killed, stopped and disconnected.

use anyhow::Result;

use crate::{
    report::{self, Report},
    shell::{build, command, target},
};

/// Runs `cargo xtask elections [--store NAME] [--rounds N]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    report::of(|report| steps(report, args))
}

/// Adds the election tests. Without arguments, they run on every store.
pub(crate) fn steps(report: &mut Report, args: &[&str]) {
    report.step("elections: what they need", || build(&["tenure", "tenure-chaos"]));
    let programs = target().join("debug");
    let mut elections = command(programs.join("tenure-chaos"));
    elections.arg("elections").args(args).env("TENURE", programs.join("tenure"));
    report.tests("elections: leaders under faults", &mut elections);
}
