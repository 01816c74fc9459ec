//! The start of `.ci/run`: the tools, and the checks that need no build of the workspace.

use crate::{check, report::Report, setup, shell::plain_cargo_test};

type Steps = fn(&mut Report);

const PHASES: [(&str, Steps); 4] = [
    ("installing the linters", |report| report.step("setup: linters", || setup::run(&["linters"]))),
    ("the checks that compile nothing", check::quick_steps),
    ("the command without stores", command_without_stores),
    ("installing the other tools", |report| report.step("setup: ci", || setup::run(&["ci"]))),
];

/// Runs `cargo xtask prepare`, up to the first phase that fails.
pub(crate) fn steps(report: &mut Report) {
    for (name, steps) in PHASES {
        if !report.phase(name, |report| report.passes(steps)) {
            return;
        }
    }
}

/// Checks the generated reference, and what only a build without some stores prints. The README's
/// first command reuses this build.
fn command_without_stores(report: &mut Report) {
    let mut tests = plain_cargo_test(&["--package=tenure-cli", "--no-default-features"]);
    tests.args(["--bin=tenure", "--test=integration", "--", "reference::", "usage::"]);
    report.tests("tests: the command without stores", &mut tests);
}
