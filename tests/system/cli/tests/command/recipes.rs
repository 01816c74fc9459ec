//! Runs the cron, systemd and container recipes as the guide prints them. `tests/system/guide`
//! runs its shell blocks.

use std::{fs, os::unix::fs::PermissionsExt as _};

use crate::{
    redis_server::Server,
    support::{Home, Running, stderr, stdout},
};

/// Returns the block in `language`, with the test's server and programs in place of the examples.
fn recipe(language: &str, server: &Server) -> String {
    let pages = concat!(
        include_str!("../../../../../docs/guide/scheduled-jobs.md"),
        include_str!("../../../../../docs/guide/recipes.md")
    );
    let (_, rest) = pages.split_once(&format!("```{language}\n")).unwrap();
    let (block, _) = rest.split_once("```").unwrap();
    block.replace("redis://redis.example", &server.url()).replace("/usr/local/bin/", "bin/")
}

/// Creates a home folder in which `bin/PROGRAM` runs `script`.
fn machine(program: &str, script: &str) -> Home {
    let home = Home::new();
    // The first shell creates the folder `bin`.
    assert!(home.shell("true").status().unwrap().success());
    let path = home.folder.path().join("bin").join(program);
    fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).unwrap();
    home
}

#[test]
fn the_crontab_runs_the_job_once_on_three_machines() {
    let server = Server::start(&[]);
    // The time is fixed, so that no period can end during the test.
    let crontab = recipe("crontab", &server).replace("--tz", "--due @1600000000 --tz");
    let (variable, entry) = crontab.trim().split_once('\n').unwrap();
    let (name, value) = variable.split_once('=').unwrap();
    // The command follows the five time fields.
    let command = entry.split_whitespace().skip(5).collect::<Vec<_>>().join(" ");
    let run = |script| {
        let output =
            machine("backup.sh", script).shell(&command).env(name, value).output().unwrap();
        (output.status.code(), stdout(&output) + &stderr(&output))
    };

    // The first machine fails, the second succeeds, and the third skips the job.
    assert_eq!(run("echo failed; exit 1"), (Some(1), "failed\n".to_owned()));
    assert_eq!(run("echo ran"), (Some(0), "ran\n".to_owned()));
    assert_eq!(run("echo ran"), (Some(0), String::new()));
}

#[test]
fn the_crontab_waits_out_a_failover_at_the_scheduled_minute() {
    let mut server = Server::start(&[]);
    let crontab = recipe("crontab", &server);
    // The command follows the variable's line and the five time fields.
    let command = crontab.split_whitespace().skip(6).collect::<Vec<_>>().join(" ");
    let home = machine("backup.sh", "echo ran");
    server.kill();
    let mut run = Running::of(home.shell(&command).env("TENURE_STORE", server.url()));
    run.expect_stderr("still waiting");
    server.restart().unwrap();
    assert_eq!((run.line(), run.code()), ("ran".to_owned(), 0));
}

#[test]
fn the_systemd_unit_hands_over_when_it_is_stopped() {
    let server = Server::start(&[]);
    let unit = recipe("ini", &server);
    let setting = |key| unit.lines().find_map(|line| line.strip_prefix(key)).unwrap();
    let (name, value) = setting("Environment=").split_once('=').unwrap();
    let homes = [(); 2].map(|()| machine("scheduler", "echo leading; exec sleep 1000"));
    let command = format!("exec {}", setting("ExecStart="));
    let start = |home: &Home| Running::of(home.shell(&command).env(name, value));

    // The second machine leads once the first has been stopped.
    let mut first = start(&homes[0]);
    assert_eq!(first.line(), "leading");
    let mut second = start(&homes[1]);
    second.expect_stderr("waiting for");
    first.stop();
    assert_eq!(setting("SuccessExitStatus="), "143");
    assert_eq!(second.line(), "leading");
}

#[test]
fn the_entry_point_waits_for_its_store() {
    let mut server = Server::start(&[]);
    let dockerfile = recipe("dockerfile", &server);
    let words = |key| {
        let line = dockerfile.lines().find_map(|line| line.strip_prefix(key)).unwrap();
        serde_json::from_str::<Vec<String>>(line).unwrap().join(" ")
    };
    let home = machine("worker", "echo working; exec sleep 1000");
    server.kill();
    let command = format!("exec {} {}", words("ENTRYPOINT "), words("CMD "));
    let mut container = Running::of(home.shell(&command).env("TENURE_STORE", server.url()));
    container.expect_stderr("still waiting");
    server.restart().unwrap();
    assert_eq!(container.line(), "working");
    container.stop();
}
