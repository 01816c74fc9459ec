//! Runs the chaos tests: processes write under a lock, while faults of every kind are injected.

use anyhow::Result;

use crate::{
    report::{self, Report},
    shell::{build, command, target},
};

/// Runs `cargo xtask chaos [sharing] [--store NAME] [--seed N] [--seconds N]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    report::of(|report| steps(report, args))
}

/// Adds the chaos tests. Without arguments, they run on every store.
pub(crate) fn steps(report: &mut Report, args: &[&str]) {
    report.step("chaos: what it needs", || build(&["tenure-chaos"]));
    let mut chaos = command(target().join("debug/tenure-chaos"));
    let clients = if args.first() == Some(&"sharing") { "readers and writers" } else { "writers" };
    report.tests(&format!("chaos: {clients} under faults"), chaos.args(args));
}
