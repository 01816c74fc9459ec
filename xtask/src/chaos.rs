//! Processes that write under a lock through every kind of fault.

use anyhow::Result;

use crate::{
    report::{self, Report},
    shell::{build, command, target},
};

/// Passes the arguments on: `[--store NAME] [--seed N] [--seconds N]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    report::of(|report| steps(report, args))
}

/// Runs it with these arguments; without any, for every store.
pub(crate) fn steps(report: &mut Report, args: &[&str]) {
    report.step("chaos: what it needs", || build(&["tenure-chaos"]));
    let mut chaos = command(target().join("debug/tenure-chaos"));
    report.tests("chaos: writers under faults", chaos.args(args));
}
