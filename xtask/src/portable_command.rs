//! The command as macOS gets it, built and tested on Linux with `--cfg tenure_portable`.

use std::{env, fs, path::PathBuf, process::Command};

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::{
    jobs::{Harness, Job, Queues},
    report::Report,
    shell::{self, cargo, command, output, root, run, target},
    timing,
};

/// The modules of `tests/cli` that exercise signals, terminals and deadlines.
const WITH_SERVERS: [&str; 3] = ["redis::", "signals::", "terminal::"];

/// Their tests whose job starts a new session. Those of `cli/tests` are marked `ignore` instead.
const NEED_LINUX: [&str; 4] = [
    "redis::a_silent_server_ends_the_command_by_the_deadline",
    "redis::a_stopped_tenure_does_not_outlive_its_lease",
    "redis::a_stopped_watchdog_is_replaced_by_tenure_itself",
    "redis::processes_left_by_a_leader_are_stopped",
];

pub(crate) fn build(report: &mut Report) {
    report.step("portable command: lints", || {
        run(portable("clippy").args(["--all-targets", "--", "-D", "warnings"]))
    });
    report.step("portable command: the build of its tests", || {
        let mut with_servers = cargo(["test", "--locked", "--test=command"]);
        with_servers.args(shell::selection(&["--package=tenure-cli-tests".into()]));
        let built = [executables(portable("test"))?, executables(with_servers)?].concat();
        Ok(fs::write(list(), serde_json::to_vec(&built)?)?)
    });
}

pub(crate) fn tests(queues: &mut Queues) -> Result<()> {
    for (name, executable) in serde_json::from_slice::<Vec<(String, PathBuf)>>(&fs::read(list())?)?
    {
        let has_servers = name == "command";
        let job = Job::new(format!("tests: portable command, {name}"), move || {
            // Orphans must be reaped, as they are on macOS. A container's process 1 may not do that.
            let mut tests = command("tini");
            tests.args(["-s", "--"]).arg(&executable).arg("--test-threads=4");
            tests.current_dir(root().join(if has_servers { "tests/cli" } else { "cli" }));
            tests.env("TENURE", target().join("portable/debug/tenure"));
            Ok(tests)
        });
        if has_servers {
            let job = job.repeatable(Harness::Libtest, |_| true).select(WITH_SERVERS);
            let timed = timing::WITH_SERVERS.into_iter().filter(|test| !NEED_LINUX.contains(test));
            queues.split(
                job.select(NEED_LINUX.map(|test| format!("--skip={test}"))),
                &timed.collect::<Vec<_>>(),
            );
        } else {
            let is_integration = name == "integration";
            let job = job.repeatable(Harness::Libtest, move |_| is_integration);
            queues.split(job, timing::tests_of("tenure-cli", &name));
        }
    }
    Ok(())
}

/// The file in which [`build`] lists the test binaries, so that running them needs no cargo.
fn list() -> PathBuf {
    target().join("portable/tests.json")
}

/// Builds the binaries of `cargo test`, and returns the name and path of each.
fn executables(mut cargo: Command) -> Result<Vec<(String, String)>> {
    let messages = output(cargo.args(["--no-run", "--message-format=json-render-diagnostics"]))?;
    let built = messages.lines().filter_map(|line| {
        let message: Value = serde_json::from_str(line).ok()?;
        let (name, path) = (message["target"]["name"].as_str()?, message["executable"].as_str()?);
        (message["profile"]["test"] == true).then(|| (name.into(), path.into()))
    });
    let built: Vec<_> = built.collect();
    ensure!(!built.is_empty(), "cargo built no test");
    Ok(built)
}

fn portable(subcommand: &str) -> Command {
    let mut cargo = cargo([subcommand, "--locked", "--package=tenure-cli"]);
    cargo.args(["--no-default-features", "--features=redis"]);
    let flags = env::var("RUSTFLAGS").unwrap_or_default() + " --cfg tenure_portable";
    cargo.env("RUSTFLAGS", flags).env("CARGO_TARGET_DIR", target().join("portable"));
    cargo
}
