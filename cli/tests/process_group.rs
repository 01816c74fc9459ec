//! Tests the behaviour that differs on platforms where the watchdog cannot follow descendants, so
//! that a job is only the command's process group.

use nix::{
    sys::signal::{Signal, kill, killpg},
    unistd::Pid,
};

use crate::support::{Home, Running, is_running};

fn pid(line: &str) -> Pid {
    Pid::from_raw(line.parse().expect("a process ID"))
}

#[test]
fn a_process_that_leaves_the_group_does_not_keep_the_lock() {
    let home = Home::new();
    let script = "set -m; sleep 100 >/dev/null 2>&1 & echo $!";
    let mut run = home.start(["run", "n", "--", "bash", "-c", script]);
    let left = run.line();
    assert_eq!(run.code(), 0);
    assert!(is_running(&left));
    assert!(home.output(["run", "-n", "n", "true"]).status.success());
    kill(pid(&left), Signal::SIGKILL).unwrap();
}

#[test]
fn killing_tenure_and_its_watchdog_ends_the_whole_group_before_the_lock_is_free() {
    let home = Home::new();
    let script = "echo $PPID; echo $$; sleep 100 & echo $!; wait";
    let mut holder = home.start(["run", "n", "--", "sh", "-c", script]);
    let watchdog = holder.line();
    let command = holder.line();
    let child = holder.line();
    let check = format!("ps -o stat= -p {command},{child} | grep -v Z || echo gone");
    let mut next = home.start(["run", "n", "--", "sh", "-c", &check]);
    next.expect_stderr("waiting for");
    holder.signal(Signal::SIGSTOP);
    kill(pid(&watchdog), Signal::SIGKILL).unwrap();
    holder.signal(Signal::SIGKILL);
    assert_eq!(next.rest(), ["gone"]);
}

#[test]
fn a_run_that_has_left_the_group_waits_for_the_enclosing_run() {
    let home = Home::new();
    let job = "set -m; tenure run n echo RAN 2>log & until grep -qs . log; do sleep 0.05; done";
    let mut run = Running::of(&mut home.shell(&format!("tenure run n bash -c '{job}'")));
    assert_eq!(run.rest(), ["RAN"]);
}

/// A script that prints the process ID of the sentinel. That is the watchdog's other child, which
/// kills the job's process group if the watchdog dies.
const SENTINEL: &str = "ps -A -o ppid= -o pid= | while read parent id; do \
    [ $parent = $PPID ] && [ $id != $$ ] && echo $id; done; true";

#[test]
fn a_command_that_has_ended_leaves_no_helper_process() {
    let home = Home::new();
    let mut run = home.start(["run", "n", "--", "sh", "-c", SENTINEL]);
    let sentinel = run.line();
    assert_eq!(run.code(), 0);
    assert!(killpg(pid(&sentinel), None).is_err());
}

#[test]
fn tenure_kills_the_group_if_the_watchdog_and_its_sentinel_are_killed() {
    let home = Home::new();
    // The signal that tenure passes on shows that the watchdog has finished starting the job.
    let script = format!(
        "trap 'echo $PPID; echo $$; exec sleep 100' USR1; {SENTINEL}; while :; do sleep 0.05; done"
    );
    let mut run = home.start(["run", "n", "--", "sh", "-c", &script]);
    let sentinel = run.line();
    run.signal(Signal::SIGUSR1);
    let watchdog = run.line();
    let command = run.line();
    kill(pid(&sentinel), Signal::SIGKILL).unwrap();
    kill(pid(&watchdog), Signal::SIGKILL).unwrap();
    assert_eq!(run.code(), 71);
    assert!(!is_running(&command));
}
