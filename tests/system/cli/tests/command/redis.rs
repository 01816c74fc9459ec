//! `tenure run` on Redis: what happens to the command when the server or `tenure` itself fails.

use std::{thread::sleep, time::Duration};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use serde_json::Value;

use crate::{
    redis_server::Server,
    support::{Home, Running, boottime_ms, exit, stderr, stdout, until_gone},
};

/// A script that prints heartbeats until it is killed, as does a grandchild in its own session. It
/// reports TERM, but keeps running. Standard output ends when the last process is gone.
///
/// Descriptor 9 never has anything to read: a timed read of it is cheaper than running `sleep`.
const HEARTBEAT_SCRIPT: &str = "\
    beat() { while :; do read now _ </proc/uptime; echo beat $now; read -t 0.02 -u 9; done; }; \
    export -f beat; exec 9<> <(:); \
    trap 'read now _ </proc/uptime; echo TERM $now' TERM; \
    setsid bash -c \"trap '' TERM; beat\" & beat";

/// Returns [`HEARTBEAT_SCRIPT`] with the grandchild in the command's process group.
fn heartbeat_script_in_one_group() -> String {
    HEARTBEAT_SCRIPT.replace("setsid ", "")
}

/// How long a shell on a busy machine may take to handle TERM and print the time, in milliseconds.
const SLOW_SHELL: u64 = 500;

/// The time from a request to its deadline with `--ttl 4s`, at most, in milliseconds.
const KILL_BY: u64 = 4_000;

/// The time from a request to TERM with `--ttl 4s --grace 1s`, at most, in milliseconds.
const TERM_BY: u64 = 3_000;

/// Returns the arguments for `tenure run` on `server`.
fn run<'a>(server: &Server, options: &[&'a str], command: &[&'a str]) -> Vec<String> {
    run_on(server.url(), options, command)
}

/// Like [`run`], with tokens that go back when the server loses its data.
fn run_counting<'a>(server: &Server, options: &[&'a str], command: &[&'a str]) -> Vec<String> {
    run_on(server.url() + "?tokens=counter", options, command)
}

fn run_on<'a>(url: String, options: &[&'a str], command: &[&'a str]) -> Vec<String> {
    let words = ["run".to_owned(), "--store".to_owned(), url];
    let rest = options.iter().chain(&["--"]).chain(command).map(ToString::to_string);
    words.into_iter().chain(rest).collect()
}

/// Parses the time in "beat 12.34" or "TERM 12.34", as milliseconds of the clock that times leases.
fn time_of(line: &str) -> u64 {
    let seconds = line.split_once(' ').and_then(|(_, seconds)| seconds.parse::<f64>().ok());
    (seconds.expect("a line should be a word and a time") * 1_000.0) as u64
}

/// Reads heartbeats until the job is gone. Returns the times of the first TERM and the last line.
fn read_heartbeats(run: &mut Running) -> (Option<u64>, u64) {
    let mut term = None;
    let mut last = 0;
    let give_up = boottime_ms() + 20_000;
    while let Some(line) = run.next_line() {
        let time = time_of(&line);
        assert!(time < give_up, "nothing stopped it");
        if line.starts_with("TERM") {
            term = term.or(Some(time));
        }
        last = time.max(last);
    }
    (term, last)
}

#[test]
fn command_may_run_longer_than_the_ttl() {
    let server = Server::start(&[]);
    let home = Home::new();
    let options = ["--ttl", "12s", "job"];
    let output = home.output(run(&server, &options, &["sh", "-c", "sleep 25; echo done"]));
    assert_eq!((output.status.code(), stdout(&output)), (Some(0), "done\n".to_owned()));
}

#[test]
fn a_silent_server_ends_the_command_by_the_deadline() {
    check_silent_server(HEARTBEAT_SCRIPT);
}

#[test]
fn a_silent_server_ends_a_process_group_by_the_deadline() {
    check_silent_server(&heartbeat_script_in_one_group());
}

fn check_silent_server(heartbeats: &str) {
    let server = Server::start(&[]);
    let home = Home::new();
    let options = ["--ttl", "4s", "--grace", "1s", "--json", "job"];
    let mut holder = home.start(run(&server, &options, &["bash", "-c", heartbeats]));
    holder.line();

    let silent = boottime_ms();
    server.freeze();
    let (term, last) = read_heartbeats(&mut holder);
    // Every acknowledged request was sent before the server froze, so the deadline is at most 4 s
    // after that.
    let term = term.expect("TERM should come before KILL");
    assert!(term <= silent + TERM_BY + SLOW_SHELL, "TERM came after {} ms", term - silent);
    assert!(last <= silent + KILL_BY, "it still ran after {} ms", last - silent);
    assert!(last > term, "there was no grace after TERM");

    assert_eq!(holder.code(), exit::LOST);
    let text = holder.rest_of_stderr().join("\n");
    for event in ["acquired", "at_risk", "stopping"] {
        assert!(text.contains(&format!(r#""event":"{event}""#)), "{event} is not in {text}");
    }
}

#[test]
fn a_stopped_tenure_does_not_outlive_its_lease() {
    check_stopped_tenure(HEARTBEAT_SCRIPT);
}

#[test]
fn a_stopped_tenures_process_group_does_not_outlive_its_lease() {
    check_stopped_tenure(&heartbeat_script_in_one_group());
}

fn check_stopped_tenure(heartbeats: &str) {
    let server = Server::start(&[]);
    let home = Home::new();
    let options = ["--ttl", "4s", "--grace", "1s", "job"];
    let mut holder = home.start(run(&server, &options, &["bash", "-c", heartbeats]));
    holder.line();

    // While `tenure run` is stopped, the watchdog alone ends the job.
    let stopped = boottime_ms();
    holder.signal(Signal::SIGSTOP);
    let (term, last) = read_heartbeats(&mut holder);
    let term = term.expect("TERM should come before KILL");
    assert!(term <= stopped + TERM_BY + SLOW_SHELL, "TERM came after {} ms", term - stopped);
    assert!(last <= stopped + KILL_BY, "it still ran after {} ms", last - stopped);
    holder.signal(Signal::SIGCONT);
    assert_eq!(holder.code(), exit::LOST);
}

#[test]
fn a_stopped_watchdog_is_replaced_by_tenure_itself() {
    check_stopped_watchdog(HEARTBEAT_SCRIPT);
}

#[test]
fn a_stopped_watchdogs_process_group_is_killed_by_the_deadline() {
    check_stopped_watchdog(&heartbeat_script_in_one_group());
}

fn check_stopped_watchdog(heartbeats: &str) {
    let server = Server::start(&[]);
    let home = Home::new();
    let options = ["--ttl", "4s", "--grace", "1s", "job"];
    let script = format!("echo $PPID; {heartbeats}");
    let mut holder = home.start(run(&server, &options, &["bash", "-c", &script]));
    let watchdog = Pid::from_raw(holder.line().parse().unwrap());

    // While the watchdog is stopped, `tenure run` itself kills the job.
    let silent = boottime_ms();
    kill(watchdog, Signal::SIGSTOP).unwrap();
    server.freeze();
    let (_, last) = read_heartbeats(&mut holder);
    assert!(last <= silent + KILL_BY, "it still ran after {} ms", last - silent);
    assert_eq!(holder.code(), exit::LOST);
}

#[test]
fn command_that_handles_term_ends_in_the_grace_period() {
    let server = Server::start(&[]);
    let home = Home::new();
    let script = "trap 'echo bye; exit 0' TERM; echo held; while :; do sleep 0.01; done";
    let options = ["--ttl", "12s", "--grace", "3s", "job"];
    let mut holder = home.start(run(&server, &options, &["bash", "-c", script]));
    assert_eq!(holder.line(), "held");
    // From here on each renewal is refused.
    assert_eq!(server.ask("ACL SETUSER default -evalsha -eval"), "+OK");
    for event in ["a renewal failed", "stopping the command"] {
        let text = holder.expect_stderr(event);
        assert!(text.contains("NOPERM"), "{text}");
    }
    assert_eq!(holder.line(), "bye");
    assert_eq!(holder.code(), exit::LOST, "it was stopped, whatever its own exit code");
}

#[test]
fn killed_holders_lease_expires_after_its_ttl() {
    let server = Server::start(&[]);
    let home = Home::new();
    let options = ["--ttl", "12s", "job"];
    let script = "echo $TENURE_TOKEN; sleep 1000 & echo $!; echo $$; wait";
    let mut holder = home.start(run(&server, &options, &["bash", "-c", script]));
    let token: u64 = holder.line().parse().unwrap();
    let pids = [holder.line(), holder.line()];
    let mut next = home.start(run(&server, &options, &["sh", "-c", "echo $TENURE_TOKEN"]));
    let waiting = next.expect_stderr("waiting for \"job\": held by pid");
    assert!(waiting.contains(&format!("(token {token})")), "{waiting}");
    holder.signal(Signal::SIGKILL);
    assert_eq!(holder.rest(), [""; 0], "the command ends with tenure, not after the TTL");
    for pid in &pids {
        until_gone(pid);
    }
    assert!(next.line().parse::<u64>().unwrap() > token);
}

#[test]
fn lease_survives_a_script_flush_and_a_restart() {
    let mut server = Server::start(&[]);
    let home = Home::new();
    let options = ["--ttl", "12s", "--json", "job"];
    let mut holder = home.start(run(&server, &options, &["sh", "-c", "echo held; sleep 1000"]));
    holder.line();
    assert_eq!(server.ask("SCRIPT FLUSH"), "+OK");
    server.kill();
    sleep(Duration::from_secs(3));
    server.restart().unwrap();

    // Wait for a renewal, which raises the key's TTL.
    let mut left = server.time_to_live("job");
    loop {
        let now = server.time_to_live("job");
        assert!(now > 0, "the lease is gone");
        if now > left {
            break;
        }
        left = now;
        sleep(Duration::from_millis(20));
    }

    holder.signal(Signal::SIGTERM);
    assert_eq!(holder.code(), exit::TERMINATED);
    assert_eq!(server.time_to_live("job"), -2, "and it was released");
}

#[test]
fn data_loss_is_reported_to_the_next_holder() {
    let server = Server::start(&[]);
    let home = Home::new();
    let options = ["--ttl", "12s", "--json", "job"];
    let before = home.output(run_counting(&server, &options, &["true"]));
    assert_eq!(before.status.code(), Some(0), "{}", stderr(&before));
    let mut holder =
        home.start(run_counting(&server, &options, &["sh", "-c", "echo held; sleep 1000"]));
    holder.line();
    assert_eq!(server.ask("FLUSHALL"), "+OK");
    let lost: Value = serde_json::from_str(&holder.expect_stderr(r#""event":"lost""#)).unwrap();
    assert_eq!(lost["reason"], "gone");
    assert_eq!(holder.code(), exit::LOST);

    let next = home.output(run_counting(&server, &options, &["true"]));
    let events = stderr(&next);
    let event = events.lines().find(|line| line.contains("token_went_back")).expect(&events);
    let event: Value = serde_json::from_str(event).unwrap();
    assert_eq!((&event["seen"], &event["got"]), (&2.into(), &1.into()));
    assert_eq!(next.status.code(), Some(0));
    let warned = home.output(run_counting(&server, &["-q", "job"], &["true"]));
    assert_eq!(stderr(&warned).lines().count(), 1, "{}", stderr(&warned));
    assert!(stderr(&warned).contains("warning"), "{}", stderr(&warned));

    let file = event["file"].as_str().unwrap();
    assert!(stderr(&warned).contains(file), "{}", stderr(&warned));
    std::fs::remove_file(file).unwrap();
    let accepted = home.output(run_counting(&server, &["-q", "job"], &["true"]));
    assert_eq!((accepted.status.code(), stderr(&accepted)), (Some(0), String::new()));
}

#[test]
fn unwritable_state_folder_does_not_prevent_a_run() {
    let server = Server::start(&[]);
    let home = Home::new();
    let output = home
        .tenure(run(&server, &["job"], &["echo", "run"]))
        .env("XDG_STATE_HOME", "/proc/none")
        .output()
        .unwrap();
    assert_eq!(stdout(&output), "run\n");
}

#[test]
fn a_plain_client_and_tenure_exclude_each_other() {
    let server = Server::start(&[]);
    let home = Home::new();
    assert_eq!(server.ask("SET job somebody NX PX 60000"), "+OK");
    let busy = home.output(run(&server, &["-n", "job"], &["true"]));
    assert_eq!(busy.status.code(), Some(exit::BUSY));
    assert!(stderr(&busy).contains("a client that shows no token"), "{}", stderr(&busy));
    assert_eq!(server.ask("DEL job"), ":1");
    let mut holder = home.start(run(&server, &["job"], &["sh", "-c", "echo held; sleep 1000"]));
    holder.line();
    assert_eq!(server.ask("SET job somebody NX PX 60000"), "$-1");
}

#[test]
fn password_is_not_leaked() {
    let server = Server::start(&["--requirepass", "s3cret"]);
    let home = Home::new();
    let show = "tr '\\0' '\\n' </proc/$PPID/environ; tr '\\0' '\\n' </proc/$PPID/cmdline; env; \
        find $XDG_STATE_HOME; find $XDG_STATE_HOME -type f -exec cat {} +";
    let url = format!("redis://:s3cret@127.0.0.1:{}", server.port());
    let output = home
        .tenure(["run", "--json", "job", "--", "sh", "-c", show])
        .env("TENURE_STORE", &url)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(stdout(&output).contains("TENURE_TOKEN="));
    assert!(stdout(&output).contains("tenure/seen/"), "{}", stdout(&output));
    for text in [stdout(&output), stderr(&output)] {
        assert!(!text.contains("s3cret"), "{text}");
    }
    let wrong = format!("redis://:wr0ng@127.0.0.1:{}", server.port());
    let refused = home.output(["doctor", &wrong]);
    assert_eq!(refused.status.code(), Some(exit::UNAVAILABLE), "{}", stderr(&refused));
    assert!(!stderr(&refused).contains("wr0ng"), "{}", stderr(&refused));
}

#[test]
fn doctor_and_status_query_the_server() {
    let server = Server::start(&[]);
    let home = Home::new();
    let text = stdout(&home.output(["doctor", &server.url()]));
    assert!(text.contains("expiry:   a lock expires after its TTL"), "{text}");
    let mut holder =
        home.start(run(&server, &["job"], &["sh", "-c", "echo $TENURE_TOKEN; sleep 1000"]));
    let token: u64 = holder.line().parse().unwrap();
    let held = home.output(["status", "--json", "--store", &server.url(), "job"]);
    assert_eq!(held.status.code(), Some(exit::BUSY));
    let held: Value = serde_json::from_slice(&held.stdout).unwrap();
    assert_eq!((&held["held"], &held["token"]), (&true.into(), &token.into()));
    assert!(held["remaining_ms"].as_u64().unwrap() <= 30_000, "{held}");
}

#[test]
fn refused_writes_are_reported_while_waiting() {
    let server = Server::start(&["--min-replicas-to-write", "1"]);
    let home = Home::new();
    let mut waiting = home.start(run(&server, &["--quiet", "job"], &["echo", "done"]));
    waiting.expect_stderr("waiting for \"job\"");
    server.ask("CONFIG SET min-replicas-to-write 0");
    assert_eq!(waiting.line(), "done");
    assert_eq!(waiting.rest_of_stderr(), [""; 0], "it is reported only once");
}

#[test]
fn processes_left_by_a_leader_are_stopped() {
    let server = Server::start(&[]);
    crate::support::check_leftovers_are_stopped(&["--store", &server.url()]);
}

#[test]
fn doctor_shows_the_database_and_ignored_options() {
    let server = Server::start(&[]);
    let text = stdout(&Home::new().output(["doctor", &format!("{}/3?queu=fair", server.url())]));
    let scope = text.lines().find(|line| line.starts_with("scope:")).expect(&text);
    assert!(scope.contains("database 3"), "{text}");
    assert!(text.lines().any(|it| it.starts_with("warning:") && it.contains("`queu`")), "{text}");
}

/// The part of `cli/tests/compatibility.rs` that needs a server.
#[test]
fn json_fields_are_unchanged() {
    let server = Server::start(&[]);
    let home = Home::new();
    let start = |ttl| {
        home.start(run_counting(&server, &["--json", "--ttl", ttl, "job"], &["sleep", "1000"]))
    };
    let mut holder = start("12s");
    holder.expect_event("acquired", "token:n remaining_ms:n");
    server.ask("CONFIG SET min-replicas-to-write 1");
    holder.expect_event("at_risk", "remaining_ms:n text:s");
    server.ask("CONFIG SET min-replicas-to-write 0");
    holder.expect_event("recovered", "remaining_ms:n");
    server.ask("CONFIG SET min-replicas-to-write 1");
    holder.expect_event("stopping", "remaining_ms:n text:s?");
    holder.wait();
    server.ask("CONFIG SET min-replicas-to-write 0");
    server.ask("FLUSHALL");
    server.ask("CONFIG SET min-replicas-to-write 1");
    let mut next = start("30s");
    next.expect_event("no_answer", "text:s");
    server.ask("CONFIG SET min-replicas-to-write 0");
    next.expect_event("token_went_back", "seen:n got:n file:s");
}

#[test]
fn run_warns_of_an_ignored_url_option_and_refuses_one_after_a_hash() {
    let home = Home::new();
    let server = Server::start(&[]);
    let run = |suffix: &str| {
        let store = format!("{}{suffix}", server.url());
        home.output(["run", "--store", &store, "job", "--", "echo", "ran"])
    };
    let ignored = run("?queu=fair");
    assert_eq!(stdout(&ignored), "ran\n");
    assert!(stderr(&ignored).contains("`queu`"), "{}", stderr(&ignored));
    for suffix in ["#db=3", "?dbNumber=3", "?rootCA=/x"] {
        assert_eq!(run(suffix).status.code(), Some(exit::USAGE), "{suffix}");
    }
}
