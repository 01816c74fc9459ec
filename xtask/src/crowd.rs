//! Runs 500 waiters on one lock, kills a tenth of them, and checks what they leave in the store.

use anyhow::Result;

use crate::{
    report::{self, Report},
    shell::{build, command, target},
};

/// Runs `cargo xtask crowd [--store NAME] [--seed N]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    report::of(|report| steps(report, args))
}

/// Adds the crowd tests. Without arguments, they run on every store.
pub(crate) fn steps(report: &mut Report, args: &[&str]) {
    report.step("crowd: what it needs", || build(&["tenure-chaos"]));
    let mut chaos = command(target().join("debug/tenure-chaos"));
    report.tests("crowd: nothing remains", chaos.arg("crowd").args(args));
}
