//! `--close` and `--at-most`.

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};

use crate::support::{
    FIND_TENURE, Home, SETSID, boottime_ms, exists, exit, is_running, stderr, stdout, until_gone,
};

#[test]
fn close_releases_the_lock_and_lets_a_daemon_live() {
    let home = Home::new();
    for start in [SETSID, ""] {
        let script = format!("{start} sleep 100 >/dev/null 2>&1 & echo $!; exit 5");
        let output = home.output(["run", "-o", "n", "sh", "-c", &script]);
        assert_eq!((output.status.code(), stderr(&output)), (Some(5), String::new()));
        assert!(home.output(["run", "-n", "n", "true"]).status.success());
        let daemon = stdout(&output).trim().to_owned();
        assert!(is_running(&daemon));
        kill(Pid::from_raw(daemon.parse().unwrap()), Signal::SIGKILL).unwrap();
    }
}

#[test]
fn close_still_kills_everything_when_the_lock_is_lost() {
    let home = Home::new();
    let script = &format!("{SETSID} sh -c 'trap \"\" TERM; echo $$; exec sleep 100' & wait");
    let mut run = home.start(["run", "-o", "--grace", "3s", "n", "sh", "-c", script]);
    let daemon = run.line();
    std::fs::remove_file(home.folder.path().join("tenure/locks/n.lock")).unwrap();
    assert_eq!(run.code(), exit::LOST);
    assert!(!exists(&daemon));
}

#[test]
fn at_most_stops_a_hung_command_and_frees_the_lock() {
    let home = Home::new();
    for script in ["exec sleep 100", "trap '' TERM; sleep 100", "sleep 100 & exit 0"] {
        let started = boottime_ms();
        let output = home.output(["run", "--at-most", "1s", "n", "sh", "-c", script]);
        assert_eq!(output.status.code(), Some(exit::TIMED_OUT), "{script}: {}", stderr(&output));
        assert!(stderr(&output).contains("within --at-most 1s"), "{}", stderr(&output));
        // The run lasts about one second. The upper bound only shows that `sleep 100` was cut
        // short.
        assert!((900..90_000).contains(&(boottime_ms() - started)));
        assert!(home.output(["run", "-n", "n", "true"]).status.success());
    }
    assert_eq!(home.output(["run", "--at-most", "1h", "n", "false"]).status.code(), Some(1));
}

#[test]
fn the_watchdog_enforces_at_most_while_tenure_is_suspended() {
    let home = Home::new();
    let script = &format!("{FIND_TENURE}; kill -STOP $tenure; echo $$; exec sleep 1000");
    let mut run = home.start(["run", "--json", "--at-most", "4s", "n", "sh", "-c", script]);
    until_gone(&run.line());
    run.signal(Signal::SIGCONT);
    run.expect_event("timed_out", "at_most_ms:n held_ms:n");
    assert_eq!(run.code(), exit::TIMED_OUT);
}

#[test]
fn at_most_starts_at_the_last_grant() {
    let home = Home::new();
    for names in [&["n"][..], &["--also", "n", "a"]] {
        let mut holder = home.hold(&["n"]);
        let options = ["run", "--json", "--at-most", "1s"];
        let mut waiter = home.start([&options, names, &["sleep", "100"]].concat());
        waiter.expect_stderr("waiting");
        // This run only lets 1.2 s pass, which is longer than the waiter's `--at-most`.
        assert_eq!(home.output(["run", "-w", "1.2", "n", "true"]).status.code(), Some(exit::BUSY));
        holder.stop();

        let event: serde_json::Value =
            serde_json::from_str(&waiter.expect_stderr("timed_out")).unwrap();
        assert!(event["waited_ms"].as_u64() >= Some(1_200), "{event}");
        assert!(event["held_ms"].as_u64() >= Some(500), "{event}");
        assert_eq!(waiter.code(), exit::TIMED_OUT);
    }
}
