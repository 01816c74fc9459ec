//! Tests that Tenure and other projects' clients exclude each other on the same lock.

use crate::{
    report::Report,
    setup,
    shell::{build, command, target},
};

/// Runs the tests against every other project.
pub(crate) fn steps(report: &mut Report) {
    report.step("interop: what it needs", || {
        setup::require("long")?;
        build(&["tenure", "tenure-interop"])
    });
    let programs = target().join("debug");
    let mut tests = command(programs.join("tenure-interop"));
    // The tests mostly wait for a dead holder's TTL to expire, so many can run at once.
    tests.args(["--test-threads", "8"]).env("TENURE", programs.join("tenure"));
    tests.env("TENURE_PYTHON", setup::python_program());
    tests.env("NODE_PATH", setup::node_packages());
    report.tests("interop: other projects' locks", &mut tests);
}
