//! The Go module.

use std::{fs, process::Command};

use anyhow::{Result, ensure};

use super::{newcomer, workplace::Workplace};
use crate::{
    c,
    report::Report,
    setup,
    shell::{output, root, run},
};

const SOURCE: &str = "bindings-go";
const PLACE: Workplace = Workplace("go");

/// The steps that CI runs.
pub(crate) fn steps(report: &mut Report) {
    report.step("go: the C client and the command", || PLACE.prepare());
    report.step("go: gofmt and go vet", || {
        let unformatted = output(tool("gofmt")?.args(["-l", "."]))?;
        ensure!(unformatted.is_empty(), "run gofmt on {unformatted}");
        // With the tests' flag, so that both use one build of the standard library.
        run(tool("go")?.args(["vet", "-race", "./..."]))
    });
    report.step("go: tests, with the race detector", || {
        run(tool("go")?.args(["test", "-race", "-count=1", "-timeout=20m", "./..."]))
    });
    report.step("go: the example", || {
        let hold = PLACE.path("hold");
        run(tool("go")?.args(["build", "-race", "-o"]).arg(&hold).arg("./examples/hold"))?;
        c::test_example("Go", PLACE.command(hold))
    });
}

/// Follows the README in a new module outside the checkout.
pub(crate) fn install_step(report: &mut Report) {
    report.step("go: the README's example in a new module", || {
        PLACE.prepare()?;
        let outside = tempfile::tempdir()?;
        fs::write(outside.path().join("main.go"), newcomer::example(SOURCE, "go")?)?;
        let replace = format!("-replace=tenure={}", root().join(SOURCE).display());
        let edit = ["mod", "edit", "-require=tenure@v0.0.0", &replace];
        for args in [&["mod", "init", "nightly"][..], &edit, &["build"]] {
            run(tool("go")?.args(args).current_dir(&outside))?;
        }
        newcomer::waits_for_the_command(|| Ok(PLACE.command(outside.path().join("nightly"))))
    });
}

/// Returns a program of the toolchain, in the module's folder and without access to the network.
fn tool(name: &str) -> Result<Command> {
    let mut tool = PLACE.command(setup::GO.program()?.with_file_name(name));
    tool.current_dir(root().join(SOURCE)).env("GOCACHE", PLACE.path("cache"));
    tool.envs([("CC", "gcc"), ("CGO_ENABLED", "1"), ("GOFLAGS", "-buildvcs=false")]);
    tool.envs([("GOPROXY", "off"), ("GOTOOLCHAIN", "local")]).env_remove("GOROOT");
    Ok(tool)
}
