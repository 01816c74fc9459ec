//! The command as macOS gets it, built and tested on Linux with `--cfg tenure_portable`.

use std::{env, process::Command};

use crate::{
    report::Report,
    shell::{self, cargo, run, target},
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

/// Orphans must be reaped, as they are on macOS. A container's process 1 may not do that.
const RUNNER: [&str; 2] = [
    "--config",
    "target.'cfg(target_os = \"linux\")'.runner = ['tini', '-s', '--', 'timeout', '-k9', '900']",
];

pub(crate) fn steps(report: &mut Report) {
    report.step("portable command: lints", || {
        run(portable("clippy").args(["--all-targets", "--", "-D", "warnings"]))
    });
    report.tests("portable command: tests", portable("test").arg("--no-fail-fast").args(RUNNER));

    let mut tests = cargo(["test", "--locked", "--test=command"]);
    tests.args(shell::selection(&["--package=tenure-cli-tests".into()])).args(RUNNER);
    tests.arg("--").args(WITH_SERVERS).args(NEED_LINUX.map(|name| format!("--skip={name}")));
    tests.env("TENURE", target().join("portable/debug/tenure"));
    report.tests("portable command: tests with Redis and terminals", &mut tests);
}

fn portable(subcommand: &str) -> Command {
    let mut cargo = cargo([subcommand, "--locked", "--package=tenure-cli"]);
    cargo.args(["--no-default-features", "--features=redis"]);
    let flags = env::var("RUSTFLAGS").unwrap_or_default() + " --cfg tenure_portable";
    cargo.env("RUSTFLAGS", flags).env("CARGO_TARGET_DIR", target().join("portable"));
    cargo
}
