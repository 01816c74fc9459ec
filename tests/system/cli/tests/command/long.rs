//! The tests of `cargo xtask long command`.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    process::Stdio,
    thread::{self, sleep},
    time::Duration,
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tenure_catalogue::find;

use crate::{
    redis_server::Server,
    support::{Home, Running, exit, stderr},
};

const PERIOD_SECONDS: u64 = 4;

/// The Unix time at which the first period starts.
const FIRST_PERIOD_START: u64 = 1_600_000_000;

/// How late each machine's clock is. They differ by up to a quarter of a period.
const SKEWS_MS: [u64; 5] = [0, 250, 500, 750, 1_000];

/// The outcomes of the successive attempts in a period. The periods cycle through these entries.
/// `killed` dies before it finishes, and `unrecorded` dies between finishing and recording its
/// success.
const OUTCOMES: [&str; 7] = [
    "success",
    "failure success",
    "killed success",
    "failure failure failure failure success",
    "unrecorded success",
    "success",
    "failure killed success",
];

/// A job that logs and simulates the next outcome in its arguments. It logs `extra` if none is
/// left, which means that it should not have run.
const JOB: &str = r#"
    log=$1; shift; touch "$log"; shift $(wc -l < "$log"); fate=${1:-extra}
    sleep 0.3; echo $fate >> "$log"
    case $fate in
        failure) exit 1 ;;
        killed | unrecorded) read _ _ _ tenure _ < /proc/$PPID/stat; kill -KILL $tenure; sleep 100 ;;
    esac"#;

#[test]
#[ignore = "part of the long suite"]
fn five_machines_succeed_once_in_each_of_twenty_periods() {
    thread::scope(|scope| {
        for store in ["redis", "postgres", "etcd", "file"] {
            thread::Builder::new()
                .name(store.to_owned())
                .spawn_scoped(scope, || periods(store))
                .unwrap();
        }
    });
}

/// Runs the job on five simulated machines in each of twenty periods, and checks its log.
///
/// A machine whose clock is late starts its job later, and reads the scheduled time, which `--due`
/// supplies. The schedule pauses until a period's runs have ended, so a slow machine only takes
/// longer.
fn periods(store: &str) {
    let deployment = find(store).unwrap().start().unwrap();
    let url = deployment.url();
    let machines = SKEWS_MS.map(|_| Home::new());
    assert!(machines[0].output(["store", "init", &url]).status.success());
    for (period, outcomes) in (0..20).zip(OUTCOMES.iter().cycle()) {
        let log = machines[0].folder.path().join(format!("period-{period}"));
        let run = |home: &Home, skew: u64, second: u64| {
            sleep(Duration::from_millis(skew));
            let due = FIRST_PERIOD_START + period * PERIOD_SECONDS + second;
            let line = format!(
                "run -q --ttl 10s --once-per {PERIOD_SECONDS} --due {due} --store {url} job"
            );
            let mut run = home.tenure(line.split(' ').chain(["sh", "-c", JOB, "job"]));
            let output = run.arg(&log).args(outcomes.split(' ')).output().unwrap();
            assert!(matches!(output.status.code(), None | Some(0 | 1)), "{}", stderr(&output));
        };

        // All machines start the job for the period's first second.
        thread::scope(|scope| {
            for (home, skew) in machines.iter().zip(SKEWS_MS) {
                scope.spawn(move || run(home, skew, 0));
            }
        });
        // A start in the period's last second finds the job done, too.
        run(&machines[0], 0, PERIOD_SECONDS - 1);
        let attempts = fs::read_to_string(&log).unwrap();
        assert_eq!(attempts.trim().replace('\n', " "), *outcomes, "{store}, period {period}");
    }
}

#[test]
#[ignore = "part of the long suite"]
fn list_reads_100_000_locks_in_bounded_memory() {
    let server = Server::start(&["--appendfsync", "no"]);
    let home = Home::new();
    let url = server.url();
    let _original = home.hold(&["--store", &url, "--ttl", "1h", "original"]);
    let copy = "for i = 1, 100000 do redis.call('COPY', 'original', 'copy-' .. i) end";
    tenure_servers::redis::cli(&server, &["EVAL", copy, "0"]).unwrap();
    for (format, headings) in [(None, 1), (Some("--json"), 0)] {
        let mut list = home.tenure(["list", "--store", &url, "copy-"].into_iter().chain(format));
        let mut list = list.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(list.stdout.take().unwrap()).lines();
        // Reads `count` lines, and returns the process's peak memory in kB. The remaining lines do
        // not fit in the pipe, so the process is still there to be measured.
        let mut peak_after = |count| {
            assert_eq!(lines.by_ref().take(count).count(), count);
            let status = fs::read_to_string(format!("/proc/{}/status", list.id())).unwrap();
            let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
            peak.trim_end_matches("kB").trim().parse::<u64>().unwrap()
        };
        let early = peak_after(5_000);
        let late = peak_after(90_000);
        println!("{format:?}: {early} kB after 5,000 locks, {late} kB after 95,000");
        assert!(late < early + 4_000 && late < 64_000, "from {early} kB to {late} kB");
        assert_eq!(lines.count(), 5_000 + headings);
        assert!(list.wait().unwrap().success());
    }
}

#[test]
#[ignore = "part of the long suite, because it needs the right to create a PID namespace"]
fn process_1_reaps_orphans_and_forwards_signals() {
    let home = Home::new();
    let _holder = home.hold(&["held"]);
    // The orphans do not descend from the command, like those of a container's health check.
    let orphans = "(read go < fifo; for i in 1 2 3; do (sleep 0.1 & echo $!); done; echo made) &";
    for (name, started) in [("free", "executing"), ("held", "waiting for")] {
        let script = format!("{orphans} exec tenure run -v {name} sleep 1000");
        let line = format!(
            "rm -f fifo; mkfifo fifo; exec unshare -rpf --mount-proc --kill-child sh -c '{script}'"
        );
        let mut container = Running::of(&mut home.shell(&line));
        container.expect_stderr(started);
        fs::write(home.folder.path().join("fifo"), "\n").unwrap();
        while container.line() != "made" {}

        let first = children(container.pid().as_raw()).remove(0);
        let is_reaped = |_| {
            sleep(Duration::from_millis(100));
            children(first).len() == 1
        };
        assert!((0..600).any(is_reaped), "{name}: {:?}", children(first));
        kill(Pid::from_raw(first), Signal::SIGTERM).unwrap();
        assert_eq!(container.code(), exit::TERMINATED, "{name}");
    }
}

/// Returns the children of `parent`, including zombies.
fn children(parent: i32) -> Vec<i32> {
    let list = fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"));
    list.unwrap().split_whitespace().map(|pid| pid.parse().unwrap()).collect()
}
