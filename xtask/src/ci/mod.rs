//! The CI tier: one build of the workspace, and then its tests and all other checks as jobs.
//!
//! Test binaries are run directly, so that none waits for cargo's lock while the linter holds it.

mod binaries;

use std::env;

use self::binaries::Binary;
use crate::{
    behaviour::LOAD_CASE,
    report::{Job, Report},
    setup,
    shell::{self, SHARED_BUILD, WORKSPACE, cargo_test, command},
};

/// The packages whose tests need no server.
pub(crate) const QUICK_PACKAGES: [&str; 10] = [
    "tenure-core",
    "tenure-dialects",
    "tenure-store",
    "tenure-memory",
    "tenure-file",
    "tenure",
    "tenure-cli",
    "tenure-behaviour",
    "tenure-vectors",
    "tenure-fuzz-replay",
];

/// Returns the cargo arguments that select the quick tests. The command does not build on Windows.
pub(crate) fn quick_selection(windows: bool) -> Vec<String> {
    let packages = QUICK_PACKAGES.into_iter().filter(|name| !(windows && *name == "tenure-cli"));
    let packages = packages.chain(["tenure-catalogue"]).map(|name| format!("--package={name}"));
    let features = "--features=tenure/file,tenure-core/heapless,tenure-core/serde";
    packages.chain(["--no-default-features".into(), features.into()]).collect()
}

/// How many jobs run at once, and how many tests in each. They mostly wait for servers and TTLs.
const LANES: usize = 3;
const TEST_THREADS: &str = "--test-threads=4";

/// The seconds after which a test binary that hangs is stopped.
const LIMIT: &str = "2400";

/// Builds the workspace, and runs the tests of [`QUICK_PACKAGES`].
pub(crate) fn quick_steps(report: &mut Report) {
    let binaries = build(report);
    let jobs = binaries.iter().filter(|binary| is_quick(binary)).map(test_job).collect();
    report.jobs([(LANES, jobs)]);
}

/// Builds the workspace, and runs every test and check. `quick_has_run` leaves out what
/// [`quick_steps`] runs.
pub(crate) fn steps(report: &mut Report, quick_has_run: bool, seeds: u32) {
    let mut binaries = build(report);
    if binaries.is_empty() {
        return;
    }
    binaries.retain(|binary| !(quick_has_run && is_quick(binary)));
    let simulations: Vec<_> = binaries.extract_if(.., |binary| only_computes(binary)).collect();
    // The longest come first.
    binaries.sort_by_key(|binary| (!is_behaviour_suite(binary), !binary.is_integration));
    let mut tests = binaries.iter().map(test_job);
    let mut jobs: Vec<_> = tests.next().into_iter().collect();
    jobs.push(doc_tests());
    jobs.extend(
        ["wasm --docs", "c", "test python", "test portable", "test dotnet", "test go"].map(xtask),
    );
    jobs.extend(binaries.iter().filter_map(on_mysql));
    jobs.extend(tests);

    // These never wait and depend on no timing, so they take the time that the tests leave.
    let (seeds, sharing_seeds) = (format!("sim --seeds {seeds}"), seeds / 50);
    let computing = ["check --ci", &seeds, &format!("sim-sharing --seeds {sharing_seeds}")];
    let computing = computing.map(xtask).into_iter().chain(simulations.iter().map(test_job));
    report.jobs([(LANES, jobs), (1, computing.map(at_lowest_priority).collect())]);
}

fn build(report: &mut Report) -> Vec<Binary> {
    let mut built = Vec::new();
    report.step("build: the workspace and its tests", || {
        built = binaries::build()?;
        Ok(())
    });
    built
}

fn is_quick(binary: &Binary) -> bool {
    QUICK_PACKAGES.contains(&&*binary.package)
}

fn only_computes(binary: &Binary) -> bool {
    ["tenure-sim", "tenure-sim-sharing", "tenure-model"].contains(&&*binary.package)
}

fn is_behaviour_suite(binary: &Binary) -> bool {
    binary.package == "tenure-catalogue"
}

fn test_job(binary: &Binary) -> Job {
    let mut command = command("timeout");
    command.args(["--kill-after=9", LIMIT]).arg(&binary.executable).current_dir(&binary.folder);
    if is_behaviour_suite(binary) {
        // It sets its own number of threads.
        command.args(["--skip", LOAD_CASE]);
    } else {
        command.arg(TEST_THREADS);
    }
    command.env("TENURE_PYTHON", setup::python_program());
    let target = if binary.is_integration { &binary.target } else { "unit tests" };
    Job { name: format!("tests: {}, {target}", binary.package), command }
}

/// Returns the job that repeats a binary's tests for MariaDB on MySQL, if it has any.
fn on_mysql(binary: &Binary) -> Option<Job> {
    let Job { name, mut command } = test_job(binary);
    if is_behaviour_suite(binary) {
        command.env("TENURE_TEST_FEATURE", setup::MYSQL.store);
    } else if binary.package == "tenure-mysql" && binary.is_integration {
        command.arg("both_servers");
    } else {
        return None;
    }
    command.env(setup::MYSQL.selector, setup::MYSQL.folder());
    Some(Job { name: format!("{name}, on {}", setup::MYSQL.name), command })
}

fn doc_tests() -> Job {
    let mut command = cargo_test(&WORKSPACE);
    command.arg("--doc");
    Job { name: "tests: the documentation".into(), command }
}

/// Returns the job of `cargo xtask ARGS`.
fn xtask(args: &str) -> Job {
    let mut command = command(env::current_exe().unwrap_or_default());
    command.args(args.split(' ')).env(SHARED_BUILD, shell::ALREADY_BUILT);
    Job { name: format!("xtask {args}"), command }
}

fn at_lowest_priority(Job { name, command: inner }: Job) -> Job {
    let mut command = command("nice");
    command.args(["-n", "19"]).arg(inner.get_program()).args(inner.get_args());
    command.envs(inner.get_envs().filter_map(|(name, value)| Some((name, value?))));
    if let Some(folder) = inner.get_current_dir() {
        command.current_dir(folder);
    }
    Job { name, command }
}
