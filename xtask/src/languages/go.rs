//! Builds and tests the Go module.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

use super::{
    go_databases,
    go_toolchain::{SOURCE, WORK_FOLDER, in_module, module_path, tool},
    newcomer,
};
use crate::{
    c,
    jobs::{Harness, Job, Queues},
    report::Report,
    setup,
    shell::{command, output, root, run},
};

/// Where the static client is installed, in the work folder.
const STATIC_PREFIX: &str = "static";

pub(crate) fn build(report: &mut Report) {
    report.step("go: the C client and the command", || WORK_FOLDER.prepare());
    report.step("go: go vet", || {
        // `-race` matches the tests, so that both use one build of the standard library.
        run(tool("go")?.args(["vet", "-race", "./..."]))
    });
    report.step("go: a build without cgo names the cause", || {
        let built = tool("go")?.arg("build").env("CGO_ENABLED", "0").output()?;
        let errors = String::from_utf8(built.stderr)?;
        ensure!(errors.contains("CGO_ENABLED=1") && !errors.contains("undefined"), "{errors}");
        Ok(())
    });
    report.step("go: the tests and the example, with the race detector", || {
        let mut tests = tool("go")?;
        run(tests
            .args(["test", "-race", "-c", "-o"])
            .arg(WORK_FOLDER.emptied("tests")?)
            .arg("./..."))?;
        let mut example = tool("go")?;
        run(example
            .args(["build", "-race", "-o"])
            .arg(WORK_FOLDER.path("hold"))
            .arg("./examples/hold"))
    });
    report.step("go: the tests for databases", go_databases::build);
}

pub(crate) fn tests(queues: &mut Queues) -> Result<()> {
    let tested = "-f={{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}";
    for line in output(tool("go")?.args(["list", tested, "./..."]))?.lines() {
        let (package, folder) = line.split_once(' ').context("go listed no folder")?;
        let name = package.rsplit('/').next().unwrap_or(package);
        let job = |title: &str, filter: String| {
            let program = WORK_FOLDER.path(&format!("tests/{name}.test"));
            let folder = folder.to_owned();
            let job = Job::new(format!("tests: go, {title}"), move || {
                let mut tests = in_module(&program);
                tests.current_dir(&folder).args([
                    "-test.timeout=19m",
                    "-test.paniconexit0",
                    &filter,
                ]);
                Ok(tests)
            });
            job.repeatable(Harness::Go, |_| true)
        };

        // These tests count threads, so they run alone. Go's runtime and the file store start more
        // threads when other processes delay theirs.
        let alone = "NeedFewThreads";
        queues.waiting.push(job(package, format!("-test.skip={alone}")));
        if package == module_path(root())? {
            queues.alone.push(job("the number of threads", format!("-test.run={alone}")));
        }
    }
    go_databases::tests(queues);
    c::add_programs(queues, "go");
    Ok(())
}

/// Runs `cargo xtask programs go`.
pub(crate) fn test_example(args: &[&str]) -> Result<()> {
    c::test_example("Go", WORK_FOLDER.command(WORK_FOLDER.path("hold")), args)
}

/// Vets and builds a file that imports the module, and returns the command that runs it.
pub(crate) fn program(source: &Path) -> Result<Command> {
    WORK_FOLDER.prepare()?;
    run(tool("go")?.args(["vet", "-race"]).arg(source))?;
    run(tool("go")?.args(["build", "-race", "-o"]).arg(WORK_FOLDER.path("program")).arg(source))?;
    Ok(WORK_FOLDER.command(WORK_FOLDER.path("program")))
}

/// Runs the part `go` of the long suite.
pub(crate) fn long_steps(report: &mut Report) {
    go_databases::long_steps(report);
    install_step(report);
}

/// Follows the README in a new module outside the checkout.
fn install_step(report: &mut Report) {
    report.step("go: the README's example in a new module", || {
        WORK_FOLDER.prepare()?;
        let outside = new_module()?;
        run(tool("go")?.arg("build").current_dir(&outside))?;
        newcomer::waits_for_the_command(|| Ok(WORK_FOLDER.command(outside.path().join("nightly"))))
    });
    report.step("go: the README's static executable", static_executable);
    report.step("go: a static executable with the application's SQLite", || {
        go_databases::shares_a_file_when_static(&WORK_FOLDER.path(STATIC_PREFIX))
    });
}

/// Builds the example with the README's command for a static executable, and runs it.
fn static_executable() -> Result<()> {
    let readme = fs::read_to_string(root().join(SOURCE).join("README.md"))?;
    let recipe =
        readme.lines().find(|line| line.starts_with("go build") && line.contains("-static"));
    let recipe = recipe.context("the README has no static build")?;

    let outside = new_module()?;
    let prefix = WORK_FOLDER.emptied(STATIC_PREFIX)?;
    c::install::client(&prefix, &c::install::Options::parse(&[])?)?;
    let mut build = in_module(Path::new("sh"));
    build.args(["-c", &recipe.replacen("go", "\"$0\"", 1)]).arg(setup::GO.program()?);
    // Go's cache would keep what pkg-config said about the other prefix.
    build.env("GOCACHE", prefix.join("cache")).env("PKG_CONFIG_PATH", prefix.join("lib/pkgconfig"));
    run(build.current_dir(&outside))?;

    let program = outside.path().join("nightly");
    let headers = output(command("readelf").args(["--segments", "--dynamic"]).arg(&program))?;
    ensure!(!headers.contains("INTERP") && !headers.contains("NEEDED"), "not static: {headers}");
    // Only a build of the client alone shows which stores it includes.
    run(command(&program).arg("memory://"))?;
    newcomer::waits_for_the_command(|| Ok(command(&program)))
}

/// Returns a module with the README's example.
fn new_module() -> Result<TempDir> {
    let outside = tempfile::tempdir()?;
    fs::write(outside.path().join("main.go"), newcomer::example(SOURCE, "go")?)?;
    init_module(outside.path())?;
    Ok(outside)
}

/// Builds what a program that imports the module needs.
pub(crate) fn prepare() -> Result<()> {
    WORK_FOLDER.prepare()
}

/// Makes `folder` a module that depends on the one in this checkout.
pub(crate) fn init_module(folder: &Path) -> Result<()> {
    let module = module_path(root())?;
    let require = format!("-require={module}@v0.0.0");
    let replace = format!("-replace={module}={}", root().join(SOURCE).display());
    let edit = ["mod", "edit", &require, &replace];
    for args in [&["mod", "init", "nightly"][..], &edit] {
        run(tool("go")?.args(args).current_dir(folder))?;
    }
    Ok(())
}

/// Type-checks and vets the package in `folder`.
pub(crate) fn vet(folder: &Path) -> Result<()> {
    run(tool("go")?.args(["vet", "-race"]).current_dir(folder))
}
