//! Builds and tests the macOS variant of the command on Linux, with `--cfg tenure_portable`.

use std::{fs, path::PathBuf, process::Command};

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::{
    jobs::{Harness, Job, Queues},
    report::Report,
    shell::{self, cargo, command, output, root, target},
    timing,
};

/// The modules of `tests/system/cli` that exercise signals, terminals and deadlines.
const WITH_SERVERS: [&str; 3] = ["redis::", "signals::", "terminal::"];

/// The tests in those modules whose job starts a new session, which the variant cannot follow. Such
/// tests in `cli/tests` are marked `ignore` instead.
const NEED_LINUX: [&str; 4] = [
    "redis::a_silent_server_ends_the_command_by_the_deadline",
    "redis::a_stopped_tenure_does_not_outlive_its_lease",
    "redis::a_stopped_watchdog_is_replaced_by_tenure_itself",
    "redis::processes_left_by_a_leader_are_stopped",
];

pub(crate) fn build(report: &mut Report) {
    report.step("portable command: the build of its tests", || {
        let own = ["--package=tenure-cli", "--no-default-features", "--features=redis"];
        let mut own_tests = cargo(["test", "--locked", "--bin=tenure", "--test=integration"]);
        make_portable(own_tests.args(shell::selection(&own.map(String::from))));
        let mut with_servers = cargo(["test", "--locked", "--test=command"]);
        with_servers.args(shell::selection(&["--package=tenure-cli-tests".into()]));

        let own = compile(own_tests)?;
        let with_servers = compile(with_servers)?;
        // The tests would also pass on the Linux variant, so check which one was built.
        let is_portable = own.contains(r#""cfgs":["tenure_portable"]"#);
        ensure!(is_portable, "cli/build.rs did not select the portable variant");
        let built =
            [executables(&own, "cli")?, executables(&with_servers, "tests/system/cli")?].concat();
        Ok(fs::write(list(), serde_json::to_vec(&built)?)?)
    });
}

/// Changes a cargo command so that it compiles the portable command. The dependencies are those of
/// the ordinary build, and the program goes into `target/portable`.
pub(crate) fn make_portable(cargo: &mut Command) -> &mut Command {
    // A different profile setting makes cargo keep this variant's files apart from those of the
    // ordinary build. The value is arbitrary.
    cargo.arg("--config=profile.dev.package.tenure-cli.codegen-units=64");
    cargo.env("CARGO_BUILD_BUILD_DIR", target()).env("CARGO_TARGET_DIR", target().join("portable"));
    cargo.env("TENURE_TEST_PORTABLE_BUILD", "1")
}

/// Adds a job for each test binary that [`build`] has listed.
pub(crate) fn tests(queues: &mut Queues) -> Result<()> {
    let binaries: Vec<(String, PathBuf)> = serde_json::from_slice(&fs::read(list())?)?;
    for (name, executable) in binaries {
        let has_servers = name == "command";
        let job = Job::new(format!("tests: portable command, {name}"), move || {
            // Orphans must be reaped, as they are on macOS. A container's process 1 may not do
            // that.
            let mut tests = command("tini");
            tests.args(["-s", "--"]).arg(&executable).arg("--test-threads=4");
            tests.current_dir(root().join(if has_servers { "tests/system/cli" } else { "cli" }));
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

/// Returns the file in which [`build`] lists the test binaries, so that running them needs no
/// cargo.
fn list() -> PathBuf {
    target().join("portable/tests.json")
}

/// Builds the binaries of `cargo test`, and returns cargo's messages.
fn compile(mut cargo: Command) -> Result<String> {
    output(cargo.args(["--no-run", "--message-format=json-render-diagnostics"]))
}

/// Returns the name and path of each test binary of the package in `folder`.
fn executables(messages: &str, folder: &str) -> Result<Vec<(String, String)>> {
    let manifest = root().join(folder).join("Cargo.toml");
    let built = messages.lines().filter_map(|line| {
        let message: Value = serde_json::from_str(line).ok()?;
        let name = message["target"]["name"].as_str()?;
        let path = message["executable"].as_str()?;
        let is_wanted = manifest.to_str() == message["manifest_path"].as_str();
        (is_wanted && message["profile"]["test"] == true).then(|| (name.into(), path.into()))
    });
    let built: Vec<_> = built.collect();
    ensure!(!built.is_empty(), "cargo built no test");
    Ok(built)
}
