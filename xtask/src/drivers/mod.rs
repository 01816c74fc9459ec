//! Runs `tenure-driver-check` on the example drivers and on each language's library, which must
//! pass. It also runs it on drivers with a *planted* (deliberate) mistake, which it must name.

mod variants;

use std::{ops::RangeInclusive, process::Command};

use anyhow::{Result, ensure};

use self::variants::{IN_CI, OTHERS, Variant};
use crate::{
    c,
    jobs::{Job, Queues},
    lanes,
    languages::{dotnet, go},
    python,
    report::Report,
    setup,
    shell::{self, cargo, command, root, target},
    wasm,
};

const CHECK: &str = "tenure-driver-check";
const CI_SEED: u32 = 1;
const LONG_SEEDS: [u32; 3] = [2, 3, 4];

/// How many checks run at once. Each runs several servers and programs, which mostly wait.
const LANES: usize = 3;

/// One run of the check, and the mistake that it must name, if any.
struct Test {
    name: String,
    check: Command,
    mistake: Option<&'static str>,
}

pub(crate) fn build(report: &mut Report) {
    report.step("drivers: the check and the Rust programs", || {
        shell::build(&[CHECK])?;
        for name in ["embedding-driver", "embassy-driver", "lite-driver"] {
            rust(name, "")?;
        }
        Ok(())
    });
    report.step("drivers: the WebAssembly module", || c::wasm::build().map(drop));
    report.step("drivers: the C programs", || {
        c::run_with(&["install", &variants::folder().to_string_lossy(), "--no-client"])?;
        IN_CI.iter().chain(OTHERS).try_for_each(Variant::compile)
    });
}

pub(crate) fn tests(queues: &mut Queues) -> Result<()> {
    // It runs alone, because its leases last only seconds.
    queues.alone.push(Job::xtask("programs drivers"));
    Ok(())
}

/// Runs `cargo xtask programs drivers`.
pub(crate) fn test_programs() -> Result<()> {
    run_all(embedded(IN_CI, CI_SEED)?)
}

pub(crate) fn long_steps(report: &mut Report) {
    if !report.passes(build) {
        return;
    }
    for seed in LONG_SEEDS {
        report.step(&format!("drivers: the examples and planted mistakes, seed {seed}"), || {
            run_all(embedded(IN_CI.iter().chain(OTHERS), seed)?)
        });
    }

    let mut library = |name, program: &dyn Fn() -> Result<Command>| {
        report.step(&format!("drivers: the {name} library"), || {
            let program = program()?;
            run_all(LONG_SEEDS.map(|seed| test(name, &program, seed, None)).into())
        });
    };
    let sources = root().join("tests/system/drivers/languages");
    library("Rust", &|| rust("library-driver", "library"));
    library("embassy (`run`)", &|| Ok(embassy("run")));
    library("Python", &|| python::program(&sources.join("driver.py")));
    library("JavaScript", &|| wasm::program(&sources.join("driver.mjs")));
    library("Go", &|| go::program(&sources.join("driver.go")));
    library(".NET", &|| dotnet::program(&sources.join("dotnet"), "Driver"));
}

/// Fails unless `program` passes the check on each seed.
pub(crate) fn passes(name: &str, program: &Command, seeds: RangeInclusive<u32>) -> Result<()> {
    shell::build(&[CHECK])?;
    run_all(seeds.map(|seed| test(name, program, seed, None)).collect())
}

/// Returns the tests of the Rust example, the WebAssembly host, the thin adapters and `variants`.
fn embedded(variants: impl IntoIterator<Item = &'static Variant>, seed: u32) -> Result<Vec<Test>> {
    let mut host = command(setup::python()?);
    host.arg("examples/embedding/driver.py").arg(c::wasm::path());
    let examples = [
        test("the WebAssembly example", &host, seed, None),
        test("the Rust example", &command(target().join("debug/embedding-driver")), seed, None),
        test("embassy (`run_with`)", &embassy("run_with"), seed, None),
        test("tenure-lite", &lite("socket"), seed, None),
        test("tenure-lite on redis-rs", &lite("redis-rs"), seed, None),
    ];
    let variants =
        variants.into_iter().map(|it| test(it.name, &command(it.program()), seed, it.mistake));
    Ok(examples.into_iter().chain(variants).collect())
}

/// Returns the program on `tenure-embassy` that calls this method of the runner.
fn embassy(method: &str) -> Command {
    let mut program = command(target().join("debug/embassy-driver"));
    program.arg(method);
    program
}

/// Returns the program on `tenure-lite` that uses this client.
fn lite(client: &str) -> Command {
    let mut program = command(target().join("debug/lite-driver"));
    program.arg(client);
    program
}

/// Returns a test that runs the check on `program`. Without a `mistake`, the program must pass.
fn test(name: &str, program: &Command, seed: u32, mistake: Option<&'static str>) -> Test {
    let check = target().join("debug").join(CHECK);
    let check =
        shell::under(&check.to_string_lossy(), &["--seed", &seed.to_string(), "--"], program);
    Test { name: format!("{name}, seed {seed}"), check, mistake }
}

fn run_all(tests: Vec<Test>) -> Result<()> {
    let outcomes = lanes::map(LANES, tests, |Test { name, mut check, mistake }| {
        let (code, expected) = match mistake {
            None => (0, "Passed".to_owned()),
            Some(mistake) => (1, format!("Likely mistake: {mistake}.")),
        };
        let output = check.output()?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        let is_right = output.status.code() == Some(code) && text.contains(&expected);
        ensure!(is_right, "{name}: expected `{expected}`, but got {}:\n{text}", output.status);
        println!("ok: {name}: {expected}");
        Ok(())
    });
    let failures: Vec<_> =
        outcomes.into_iter().filter_map(|it| Some(it.err()?.to_string())).collect();
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// Builds a program of `tests/system/drivers`, and returns the command that runs it.
fn rust(name: &str, features: &str) -> Result<Command> {
    if shell::is_build_shared() {
        shell::build(&[name])?;
    } else {
        let mut build = cargo(["build", "--quiet", "--locked", "--package=tenure-drivers"]);
        shell::run(build.args(["--bin", name, "--features", features]))?;
    }
    Ok(command(target().join("debug").join(name)))
}
