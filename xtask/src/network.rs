//! Tests `tenure run` and the npm package behind a network that drops and delays packets.

use anyhow::Result;

use crate::{
    report::{self, Report},
    setup,
    shell::{build, command, target},
    wasm,
};

/// Runs `cargo xtask network [--deployment NAME] [--operation NAME] [--command PATH]`.
pub(crate) fn run_with(args: &[&str]) -> Result<()> {
    setup::require("network")?;
    report::of(|report| steps(report, args))
}

/// Adds the network tests. Without arguments, they run every fault on every deployment.
pub(crate) fn steps(report: &mut Report, args: &[&str]) {
    report.step("build: the command and its test", || build(&["tenure", "tenure-chaos"]));
    if !args.contains(&"--deployment") || args.contains(&"redis-node") {
        report.step("build: the npm package", wasm::package);
    }
    let mut network = command(target().join("debug/tenure-chaos"));
    report.tests("network: slow and lossy links cost no job", network.arg("network").args(args));
}
