//! Other projects' locks as opponents on the same lock.

use crate::{
    report::Report,
    setup,
    shell::{build, command, target},
};

/// Runs every opponent.
pub(crate) fn steps(report: &mut Report) {
    report.step("interop: what it needs", || {
        setup::require("long")?;
        build(&["tenure", "tenure-interop"])
    });
    let programs = target().join("debug");
    let mut opponents = command(programs.join("tenure-interop"));
    // Most of the time they wait for a dead holder's term to pass.
    opponents.args(["--test-threads", "8"]).env("TENURE", programs.join("tenure"));
    opponents.env("TENURE_PYTHON", setup::python_program());
    opponents.env("NODE_PATH", setup::node_packages());
    report.tests("interop: other projects' locks", &mut opponents);
}
