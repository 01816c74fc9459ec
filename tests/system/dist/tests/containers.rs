//! The command in an image that has nothing else.

use std::{fs, process::Command};

use tenure_servers::output;

use crate::{
    release::{self, Unpacked},
    root::Root,
    support::stderr,
    tls,
};

const VERSION_AS_A_JOB: [&str; 6] = ["tenure", "run", "nightly", "--", "tenure", "--version"];

#[test]
#[ignore = "needs the release files"]
fn tls_needs_only_the_authorities_and_a_host_name_only_etc_hosts() {
    let root = Root::new();
    let (server, authority) = tls::redis_as("locks.test");
    root.write("/etc/hosts", "127.0.0.1 locks.test\n");
    let store = format!("rediss://locks.test:{}", server.peer_port());
    let job = || {
        let mut job = root.command(&VERSION_AS_A_JOB);
        job.env("TENURE_STORE", &store);
        job
    };
    let untrusted = job().output().unwrap();
    assert_eq!(untrusted.status.code(), Some(69), "{}", stderr(&untrusted));
    assert!(stderr(&untrusted).contains("certificate"), "{}", stderr(&untrusted));

    let version = format!("tenure {}", release::VERSION);
    root.write("/ca.pem", &authority);
    assert_eq!(output(job().env("SSL_CERT_FILE", "/ca.pem")).unwrap(), version);
    root.write("/etc/ssl/certs/ca-certificates.crt", &authority);
    assert_eq!(output(&mut job()).unwrap(), version);
}

#[test]
#[ignore = "needs the release files"]
fn a_named_time_zone_needs_no_files() {
    let root = Root::new();
    root.add_script("/job", "echo $TENURE_PERIOD_START $TENURE_PERIOD_END");
    root.write("/data/.keep", "");
    let mut job = root.command(&["tenure", "run", "--store", "sqlite:///data/locks.db"]);
    job.args(["--schedule", "0 3 * * *", "--tz", "Europe/London", "--due", "2024-03-30T03:00:00Z"]);
    // Summer time began during this period.
    let period = output(job.args(["nightly", "--", "/job"])).unwrap();
    assert_eq!(period, "2024-03-30T03:00:00Z 2024-03-31T02:00:00Z");
}

#[test]
#[ignore = "needs the release files"]
fn run_says_so_if_proc_is_missing() {
    let root = Root::new();
    let mut job = Command::new("unshare");
    job.arg("--map-root-user").arg("--root").arg(root.path()).args(VERSION_AS_A_JOB);
    job.env_clear().env("PATH", "/usr/local/bin:/usr/bin:/bin").env("TENURE_STORE", "/locks");
    let failed = job.output().unwrap();
    assert!(!failed.status.success() && failed.stdout.is_empty());
    assert!(stderr(&failed).contains("/proc"), "{}", stderr(&failed));
}

#[test]
#[ignore = "needs the release files"]
fn the_dockerfile_copies_the_archives_executable_to_where_these_tests_put_it() {
    let dockerfile = fs::read_to_string(release::source("examples/containers/Dockerfile")).unwrap();
    let copy = dockerfile.lines().find_map(|line| line.strip_prefix("COPY ")).unwrap();
    let (from, to) = copy.split_once(' ').unwrap();
    let unpacked = Unpacked::command("x86_64");
    let root = Root::new();
    let installed = fs::read(root.path().join(to.trim_start_matches('/'))).unwrap();
    assert!(fs::read(unpacked.path(from)).unwrap() == installed);
}
