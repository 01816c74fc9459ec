//! Five hundred at one lock, a tenth of them killed, and what remains of them in the store.

use anyhow::Result;

use crate::{
    report::{self, Report},
    shell::{build, command, target},
};

/// Passes the arguments on: `[--store NAME] [--seed N]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    report::of(|report| steps(report, args))
}

/// Runs it with these arguments; without any, for every store.
pub(crate) fn steps(report: &mut Report, args: &[&str]) {
    report.step("crowd: what it needs", || build(&["tenure-chaos"]));
    let mut chaos = command(target().join("debug/tenure-chaos"));
    report.tests("crowd: nothing remains", chaos.arg("crowd").args(args));
}
