//! `--once-per` and `--at-least`.

use nix::sys::signal::Signal;

use crate::support::{Home, objects, stderr, stdout};

/// Runs a command that prints `ran` and exits with `code`. Returns whether it ran.
fn ran(home: &Home, options: &str, code: i32) -> bool {
    let line = format!("tenure run {options} job -c 'echo ran; exit {code}'");
    let output = home.shell(&line).output().unwrap();
    let ran = stdout(&output) == "ran\n";
    assert_eq!(output.status.code(), Some(if ran { code } else { 0 }), "{}", stderr(&output));
    assert_eq!(stderr(&output).contains("skipped"), !ran, "{}", stderr(&output));
    ran
}

#[test]
fn a_period_is_retried_until_it_succeeds() {
    let home = Home::new();
    let at = |time: &str, code| ran(&home, &format!("--once-per 1d --due 2020-03-{time}"), code);
    assert!(at("01T03:00:00Z", 3));
    assert!(at("01T03:00:05Z", 0));
    assert!(!at("01T02:59:00Z", 0));
    assert!(!at("02T00:59:59+01:00", 0));
    assert!(at("02T00:00:00Z", 0));
    assert!(!at("01T03:00:00Z", 0), "a period that is done stays done");
}

#[test]
fn the_clock_selects_the_period_by_default() {
    let home = Home::new();
    assert!(ran(&home, "--once-per 10000w", 0));
    let output = home.output(["run", "--json", "--once-per", "10000w", "job", "echo", "ran"]);
    assert_eq!((output.status.code(), stdout(&output)), (Some(0), String::new()));
    let events = objects(&stderr(&output));
    assert_eq!(events[1]["event"], "skipped");
    assert_eq!(events[1]["until"], "2161-08-27T00:00:00Z");
}

#[test]
fn offset_moves_the_boundary() {
    let home = Home::new();
    let at =
        |time: &str| ran(&home, &format!("--once-per 1d --offset 6h --due 2020-03-{time}Z"), 0);
    assert_eq!(["01T23:00:00", "02T05:59:59", "02T06:00:00"].map(at), [true, false, true]);
}

#[test]
fn no_retry_and_at_least_count_a_failed_run() {
    for options in ["--once-per 1d --no-retry --due 1600000000", "--at-least 1h"] {
        let home = Home::new();
        assert!(ran(&home, options, 3));
        assert!(!ran(&home, options, 0));
        assert_eq!(stdout(&home.output(["status", "job"])), "free\n", "no process lingers");
    }
}

#[test]
fn a_standby_runs_the_job_if_the_holder_is_killed_and_the_next_one_skips() {
    let home = Home::new();
    let options = ["--once-per", "1d", "--due", "1600000000", "job"];
    let holder = home.hold(&options);
    let mut standbys =
        [(); 2].map(|()| home.start([&["run"], &options[..], &["echo", "ran"]].concat()));
    standbys.iter_mut().for_each(|standby| drop(standby.tells("waiting for")));
    holder.signal(Signal::SIGKILL);
    assert_eq!(standbys.each_mut().map(|standby| standby.rest()).concat(), ["ran"]);
    assert_eq!(standbys.map(|mut standby| standby.code()), [0, 0]);
}

#[test]
fn a_run_that_is_stopped_is_not_recorded_even_if_it_exits_0() {
    let home = Home::new();
    let options = "--once-per 1d --due 1600000000";
    let line =
        format!("tenure run {options} --at-most 1s job -c 'trap \"exit 0\" TERM; sleep 100'");
    assert_eq!(home.shell(&line).output().unwrap().status.code(), Some(124));
    assert!(ran(&home, options, 0));
}

#[test]
fn a_record_from_a_clock_far_ahead_is_an_error() {
    let home = Home::new();
    let ahead = home.shell("tenure run --once-per 1d --due 9000-01-01T00:00Z job true").output();
    assert!(stderr(&ahead.unwrap()).contains("--due is in the future"));
    let output = home.output(["run", "--once-per", "1d", "job", "echo", "ran"]);
    assert_eq!((output.status.code(), stdout(&output)), (Some(69), String::new()));
    assert!(stderr(&output).contains("clock"), "{}", stderr(&output));
}
