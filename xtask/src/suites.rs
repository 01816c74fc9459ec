//! Everything that must pass, at two lengths.

use anyhow::Result;

use crate::{
    bench, c, chaos, check,
    cross::{self, Compiler},
    crowd, determinism, elections, firmware, fuzz, interop, model, readme,
    report::{self, Report},
    sabotage, setup,
    shell::cargo,
    sim, wasm,
};

/// How long the suites run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    /// For every change: within 35 minutes on two cores.
    Short,
    /// For a night.
    Full,
}

/// Installs what is missing, then runs everything.
pub(crate) fn run(length: Length) -> Result<()> {
    setup::run()?;
    report::of(|report| steps(report, length))
}

fn steps(report: &mut Report, length: Length) {
    check::steps(report);
    cross::steps(report, Compiler::find());
    readme::steps(report);
    let workspace = ["test", "--workspace", "--all-features", "--no-fail-fast", "--locked"];
    let mut workspace = cargo(workspace);
    // A test that hangs is stopped, with the servers that it started, and the others go on.
    workspace
        .args(["--config", "target.'cfg(unix)'.runner = ['timeout', '--kill-after=9', '900']"]);
    workspace.env("TENURE_PYTHON", setup::python_program());
    if length == Length::Full {
        workspace.env("TENURE_BEHAVIOUR_SECONDS", "60");
    }
    report.tests("tests: the workspace", &mut workspace);
    let core = ["test", "--package", "tenure-core", "--no-default-features", "--locked"];
    report.tests("tests: the core without features", &mut cargo(core));
    sim::step(report, if length == Length::Full { 1_000_000 } else { 10_000 });
    sabotage::steps(report);
    model::step(report);
    determinism::step(report, Compiler::find());
    firmware::steps(report, Compiler::find());
    interop::steps(report);
    chaos::steps(report, &["--seconds", if length == Length::Full { "60" } else { "15" }]);
    crowd::steps(report, &[]);
    elections::steps(report, &["--rounds", if length == Length::Full { "50" } else { "3" }]);
    c::steps(report, if length == Length::Full { 10_000_000 } else { c::CALLS });
    wasm::steps(report);
    if length == Length::Full {
        check::dependencies(report);
        fuzz::steps(report, 1_800);
        bench::steps(report);
    }
}
