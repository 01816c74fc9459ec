//! The unpacked command, on a machine without Rust.

use std::{ffi::OsString, process::Command};

use tenure_servers::{output, postgres, redis, url};

use crate::{release::Unpacked, tls};

/// Returns the command with an empty environment, and only its own folder on `PATH`.
fn tenure(unpacked: &Unpacked, emulator: Option<&str>) -> Command {
    let mut args = Vec::from_iter(emulator.map(OsString::from));
    args.push(unpacked.path("bin/tenure").into());
    let mut command = Command::new(&args[0]);
    command.args(&args[1..]).env_clear().env("PATH", unpacked.path("bin"));
    command.env("HOME", unpacked.path(""));
    command
}

/// Runs a job twice, and expects a rising token.
fn runs_jobs(tenure: impl Fn() -> Command, store: &str) {
    let run = |args: &[&str]| output(tenure().args(args).env("TENURE_STORE", store)).unwrap();
    run(&["store", "init"]);
    let job = ["run", "nightly", "--", "/bin/sh", "-c", "echo $TENURE_TOKEN"];
    let [first, second] = [(); 2].map(|()| run(&job).parse::<u64>().unwrap());
    assert!(first < second, "{store}: token {first}, then {second}");
}

fn runs_jobs_on_each_store(arch: &str, emulator: Option<&str>) {
    let unpacked = Unpacked::command(arch);
    let tenure = || tenure(&unpacked, emulator);
    let redis = redis::start(&[]).unwrap();
    let postgres = postgres::start(&[]).unwrap();
    runs_jobs(tenure, &url("redis", &[redis.port()]));
    runs_jobs(tenure, &url("postgres", &[postgres.port()]));
    runs_jobs(tenure, &format!("sqlite://{}", unpacked.path("locks.db").display()));
    runs_jobs(tenure, &unpacked.path("locks").display().to_string());

    let (secure, authority) = tls::redis_as("127.0.0.1");
    let file = unpacked.path("ca.pem");
    std::fs::write(&file, authority).unwrap();
    let address = url("rediss", &[secure.peer_port()]);
    runs_jobs(tenure, &format!("{address}?cacert={}", file.display()));
}

#[test]
#[ignore = "needs the release files"]
fn it_runs_jobs() {
    runs_jobs_on_each_store("x86_64", None);
}

#[test]
#[ignore = "needs the release files"]
fn the_aarch64_build_runs_jobs_under_qemu() {
    runs_jobs_on_each_store("aarch64", Some("/usr/bin/qemu-aarch64"));
}

#[test]
#[ignore = "needs the release files"]
fn it_is_static_and_can_unwind() {
    for (arch, machine) in [("x86_64", "X86-64"), ("aarch64", "AArch64")] {
        let unpacked = Unpacked::command(arch);
        let mut readelf = Command::new("readelf");
        readelf.args(["--wide", "--headers", "--dynamic"]).arg(unpacked.path("bin/tenure"));
        let headers = output(&mut readelf).unwrap();
        assert!(headers.contains(machine), "{headers}");
        assert!(!headers.contains("INTERP") && !headers.contains("NEEDED"), "{headers}");
        assert!(headers.contains(".gcc_except_table") && headers.contains("GNU_EH_FRAME"));
    }
}
