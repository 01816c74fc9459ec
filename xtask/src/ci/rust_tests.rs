//! Turns the workspace's test binaries into CI jobs.
//!
//! The binaries run without cargo, so that none waits for cargo's lock while clippy holds it.

use std::{fs, process::Command};

use anyhow::Result;

use super::binaries::Binary;
use crate::{
    behaviour::{LOAD_CASE, STORES},
    jobs::{Harness, Job, Queues, virtual_time},
    setup::{self, MYSQL},
    shell::{command, output},
    timing,
};

const BEHAVIOUR_SUITE: &str = "tenure-catalogue";
const SIMULATORS: [&str; 3] = ["tenure-sim", "tenure-sim-sharing", "tenure-model"];

/// The packages whose integration tests use real time, besides the stores' packages.
const REAL_TIME: [&str; 5] = ["catalogue", "cli", "cli-tests", "compat", "guide"];

/// The seconds after which a job of the behaviour suite counts as hung.
const BEHAVIOUR_LIMIT_SECONDS: u32 = 2_400;

/// Adds all tests of `binary`.
pub(super) fn add(queues: &mut Queues, binary: &Binary) {
    let all = job(binary, false);
    if binary.package == BEHAVIOUR_SUITE && binary.is_integration {
        let on_mysql = job(binary, true);
        for job in [all, on_mysql] {
            queues.heavy.push(job.select(["--skip", LOAD_CASE]).limit(BEHAVIOUR_LIMIT_SECONDS));
        }
    } else if SIMULATORS.contains(&&*binary.package) {
        queues.background.push(all);
    } else {
        queues.split(all, timing::tests_of(&binary.package, &binary.target));
    }
    if binary.package == "tenure-mysql" && binary.is_integration {
        queues.waiting.push(job(binary, true).select(["both_servers"]));
    }
}

/// If `binary` is the behaviour suite, adds its cases on the stores that need no server. The CI
/// tier runs them too, but not under the quick tests' limit of open files.
pub(super) fn add_quick_behaviour(queues: &mut Queues, binary: &Binary) {
    if binary.package != BEHAVIOUR_SUITE || !binary.is_integration {
        return;
    }
    for store in ["file", "memory"] {
        let mut job = job(binary, false).select([&format!("{store}::"), "--skip", LOAD_CASE]);
        job.name += &format!(", on {store}");
        queues.waiting.push(job);
    }
}

/// Adds the tests of `binary` whose names contain `text`.
pub(super) fn add_matching(queues: &mut Queues, binary: &Binary, text: &str) -> Result<()> {
    let list = output(test_command(binary).args(["--list", text]))?;
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    let names = names.filter(|name| !name.contains(LOAD_CASE));
    let timed = timing::tests_of(&binary.package, &binary.target);
    let (alone, others): (Vec<_>, Vec<_>) = names.partition(|name| timed.contains(name));

    let job = job(binary, false);
    queues.alone.extend(alone.into_iter().map(|test| job.only(test)));
    if !others.is_empty() {
        let queue =
            if binary.package == BEHAVIOUR_SUITE { &mut queues.heavy } else { &mut queues.waiting };
        let skipped = timed.iter().chain(&[LOAD_CASE]).flat_map(|test| ["--skip", test]);
        queue.push(job.select([text]).select(skipped));
    }
    Ok(())
}

/// Returns the job that runs a binary. With `on_mysql`, MySQL takes the place of MariaDB.
fn job(binary: &Binary, on_mysql: bool) -> Job {
    let target = if binary.is_integration { &binary.target } else { "unit tests" };
    let server = if on_mysql { format!(", on {}", MYSQL.name) } else { String::new() };
    let to_run = binary.clone();
    let to_inspect = binary.clone();
    let job = Job::new(format!("tests: {}, {target}{server}", binary.package), move || {
        let mut command = test_command(&to_run);
        if on_mysql {
            command.env("TENURE_TEST_FEATURE", MYSQL.store).env(MYSQL.selector, MYSQL.folder());
        }
        Ok(command)
    });
    job.repeatable(Harness::Libtest, move |test| uses_real_time(&to_inspect, test))
}

fn test_command(binary: &Binary) -> Command {
    let mut command = command(&binary.executable);
    command.current_dir(&binary.folder).env("TENURE_PYTHON", setup::python_program());
    // The behaviour suite sets its own number of threads.
    if binary.package != BEHAVIOUR_SUITE {
        command.arg("--test-threads=4");
    }
    command
}

/// Returns whether a test depends on the real clock, so that a slow machine can make it time out.
fn uses_real_time(binary: &Binary, test: &str) -> bool {
    let package = binary.package.trim_start_matches("tenure-");
    let is_virtual =
        |file| fs::read_to_string(file).is_ok_and(|text| virtual_time::in_rust(&text, test));
    binary.is_integration
        && (REAL_TIME.contains(&package) || (STORES.contains(&package) && package != "memory"))
        && binary.sources().is_ok_and(|sources| !sources.into_iter().any(is_virtual))
}
