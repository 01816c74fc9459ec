//! Processes that write under a lock through every kind of fault.

use anyhow::Result;

use crate::{
    report::{self, Report},
    shell::{build, command, target},
};

/// Passes the arguments on: `[sharing] [--store NAME] [--seed N] [--seconds N]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    report::of(|report| steps(report, args))
}

/// Runs it with these arguments; without any, for every store.
pub(crate) fn steps(report: &mut Report, args: &[&str]) {
    report.step("chaos: what it needs", || build(&["tenure-chaos"]));
    let mut chaos = command(target().join("debug/tenure-chaos"));
    let who = if args.first() == Some(&"sharing") { "readers and writers" } else { "writers" };
    report.tests(&format!("chaos: {who} under faults"), chaos.args(args));
}
