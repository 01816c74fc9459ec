//! The CI tier: one build of the workspace, and then its tests and all other checks as jobs.
//!
//! The *quick* tests are a subset that needs no server. `.ci/run` runs them first, in a separate
//! process, and both processes share one allowance of [flaky] tests.

mod binaries;
mod options;
pub(crate) mod prepare;
mod rust_tests;
mod schedule;

use std::{fs, path::PathBuf};

use anyhow::{Result, ensure};

use self::binaries::Binary;
pub(crate) use self::options::Options;
use crate::{
    bindings, budgets, check,
    jobs::{self, Job, Queues, flaky},
    report::Report,
    shell::{WORKSPACE, cargo_test, target},
};

/// The packages whose tests need no server.
pub(crate) const QUICK_PACKAGES: [&str; 13] = [
    "tenure-core",
    "tenure-dialects",
    "tenure-fenced",
    "tenure-pauses",
    "tenure-store",
    "tenure-memory",
    "tenure-file",
    "tenure",
    "tenure-cli",
    "tenure-behaviour",
    "tenure-vectors",
    "tenure-fuzz-replay",
    "tenure-monitor",
];

/// The package whose tests take longest. If they started late, they would end alone.
const SLOWEST_PACKAGE: &str = "tenure-cli-tests";

/// Returns the cargo arguments that select the quick tests. The command does not build on Windows.
pub(crate) fn quick_selection(windows: bool) -> Vec<String> {
    let packages = QUICK_PACKAGES.into_iter().filter(|name| !(windows && *name == "tenure-cli"));
    let packages = packages.chain(["tenure-catalogue"]).map(|name| format!("--package={name}"));
    let features = "--features=tenure/file,tenure-core/heapless,tenure-core/serde";
    packages.chain(["--no-default-features".into(), features.into()]).collect()
}

/// Builds the workspace, and runs the tests of [`QUICK_PACKAGES`] and the behaviour suite without
/// servers.
pub(crate) fn quick_steps(report: &mut Report, strict: bool) {
    let Some(binaries) = build(report) else { return };
    let mut queues = Queues::default();
    for binary in &binaries {
        rust_tests::add_quick_behaviour(&mut queues, binary);
        if is_quick(binary) {
            rust_tests::add(&mut queues, binary);
        }
    }
    remove_logs();
    let finished = schedule::run(report, queues, &[], Options::default());
    let timed_out = flaky::report(report, finished, if strict { 0 } else { flaky::LIMIT });
    if timed_out > 0 {
        report.step("record the timeouts", || {
            Ok(fs::write(quick_timeouts(), timed_out.to_string())?)
        });
    }
}

/// Builds the workspace, and runs the tests and checks that `options` select. With `quick_has_run`,
/// it continues the run that [`prepare`] and [`quick_steps`] began.
pub(crate) fn steps(report: &mut Report, options: Options<'_>, quick_has_run: bool, seeds: u32) {
    if options.is_whole_tier() && !quick_has_run && !report.passes(check::quick_steps) {
        return;
    }
    let Some(mut binaries) = build(report) else { return };
    if quick_has_run {
        binaries.retain(|binary| !is_quick(binary));
    } else if options.is_whole_tier() {
        remove_logs();
    }

    let is_selected = |name| options.filter.is_none_or(|filter| filter == name);
    let bindings: Vec<_> =
        bindings::ALL.iter().filter(|binding| is_selected(binding.name)).collect();
    let mut queues = if options.is_whole_tier() { checks(seeds) } else { Queues::default() };
    if options.filter.is_none() || bindings.is_empty() {
        report.step("select the Rust tests", || select(&mut queues, &binaries, options.filter));
    }

    let finished = schedule::run(report, queues, &bindings, options);

    // Tests that timed out in the quick run have used up a part of the allowance.
    let used = if quick_has_run { read_quick_timeouts() } else { 0 };
    let allowed = if options.strict { 0 } else { flaky::LIMIT.saturating_sub(used) };
    flaky::report(report, finished, allowed);

    if options.is_whole_tier() {
        report.phase("the budgets", budgets::check_built);
    }
}

/// Builds the test binaries, and returns them with the slowest first. Returns `None` if that fails.
fn build(report: &mut Report) -> Option<Vec<Binary>> {
    let mut built = None;
    let build = || {
        let mut binaries = binaries::build()?;
        // Besides the integration tests, the behaviour suite's example is slow.
        let is_slow = |it: &Binary| it.is_integration || it.package == "tenure-behaviour";
        binaries.sort_by_key(|binary| (binary.package != SLOWEST_PACKAGE, !is_slow(binary)));
        built = Some(binaries);
        Ok(())
    };
    report.phase("the workspace's build", |report| {
        report.step("build: the workspace and its tests", build)
    });
    built
}

/// Returns whether a binary belongs to the quick tests. Those of the C libraries do, so that the
/// generated headers are compared before anything is built with them.
fn is_quick(binary: &Binary) -> bool {
    QUICK_PACKAGES.contains(&&*binary.package)
        || ["tenure-c", "tenure-c-client"].contains(&&*binary.package)
}

/// Adds the jobs of the tests that match `filter`, which is a package or a part of a test's name.
fn select(queues: &mut Queues, binaries: &[Binary], filter: Option<&str>) -> Result<()> {
    for binary in binaries {
        match filter {
            Some(text) if text != binary.package => rust_tests::add_matching(queues, binary, text)?,
            _ => rust_tests::add(queues, binary),
        }
    }
    ensure!(
        !queues.is_empty(),
        "no binding, package or test matches `{}`",
        filter.unwrap_or_default()
    );
    Ok(())
}

/// Returns the jobs that belong to no test binary or binding.
fn checks(seeds: u32) -> Queues {
    // The simulator of shared locks is much slower, so it gets fewer seeds.
    let sim = format!("sim --seeds {seeds}");
    let sharing = format!("sim-sharing --seeds {}", seeds / 50);
    let waiting = format!("sim-sharing --waiting --seeds {}", (seeds / 3).min(30_000));
    let scenarios = "sim-sharing --scenarios";
    let background =
        ["check --compiling", "proof", &sim, &sharing, &waiting, scenarios, "docs --pages"]
            .map(Job::xtask)
            .into();

    // These run alone, because rustdoc compiles them while it runs them.
    let doc_tests = Job::new("tests: the documentation", || {
        let mut tests = cargo_test(&WORKSPACE);
        // The examples' lock folders in `/tmp` could belong to another user.
        tests.env("TMPDIR", target().join("tmp"));
        Ok(tests)
    });
    // The released examples also need every binding, and those are built by then.
    let alone = vec![doc_tests.select(["--doc"]), Job::xtask("released-docs")];
    Queues { background, alone, ..Queues::default() }
}

fn remove_logs() {
    // The folder does not exist before the first run.
    let _ = fs::remove_dir_all(jobs::logs());
}

fn read_quick_timeouts() -> usize {
    fs::read_to_string(quick_timeouts()).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Returns the file that says how many quick tests timed out. They count towards the run's limit.
fn quick_timeouts() -> PathBuf {
    jobs::logs().join("quick-timeouts")
}
