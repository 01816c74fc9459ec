//! `tenure elect` and `tenure leader`, on the file store.

#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{fs, os::unix::process::ExitStatusExt as _};

use crate::support::{Home, Running, exists, stderr, stdout};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

const LEAD: &str = "echo $TENURE_NAME $TENURE_TOKEN; exec sleep 1000";

fn candidate(home: &Home, value: &str, script: &str) -> Running {
    let options = ["elect", "--ttl", "60s", "--value", value, "office"];
    home.start(options.iter().chain(&["--", "sh", "-c", script]))
}

/// Who leads, as soon as that is shown.
fn leader(home: &Home) -> String {
    let mut watch = home.start(["leader", "--watch", "office"]);
    let first = watch.line();
    if first == "-" { watch.line() } else { first }
}

/// The store loses the lock that everybody has.
fn depose(home: &Home) {
    for file in fs::read_dir(home.folder.path().join("tenure/locks")).unwrap() {
        let path = file.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "lock") {
            fs::remove_file(path).unwrap();
        }
    }
}

#[test]
fn the_command_runs_on_the_leader_alone_and_then_on_the_next() {
    let home = Home::new();
    let mut first = candidate(&home, "a:1", LEAD);
    assert_eq!(first.line(), "office 1");
    first.tells(r#"leading "office" (token 1)"#);
    assert_eq!(leader(&home), "1 a:1");
    let mut second = candidate(&home, "b:2", LEAD);
    second.tells(r#"waiting for "office": held by "#);

    first.signal(Signal::SIGTERM);
    assert_eq!(first.code(), 143, "the command's own code");
    assert_eq!(second.line(), "office 2");
    assert_eq!(leader(&home), "2 b:2");
}

#[test]
fn who_has_no_command_any_more_resigns_and_exits_with_its_code() {
    let home = Home::new();
    let mut first = candidate(&home, "a", "echo led; read line; exit 7");
    assert_eq!((first.line(), first.code()), ("led".to_owned(), 7));
    let none = home.output(["leader", "office"]);
    assert_eq!((none.status.code(), stdout(&none)), (Some(1), String::new()));
    assert_eq!(stderr(&none), "tenure: nobody leads \"office\"\n");
    let missing = home.output(["elect", "office", "--", "/no/such/command"]);
    assert_eq!(missing.status.code(), Some(127));
}

#[test]
fn a_candidate_that_waits_ends_when_it_is_told_to() {
    let home = Home::new();
    let mut first = candidate(&home, "a", LEAD);
    first.line();
    let mut second = candidate(&home, "b", LEAD);
    second.tells("waiting");
    second.signal(Signal::SIGTERM);
    assert_eq!((second.code(), second.rest()), (143, Vec::new()));
}

#[test]
fn a_command_whose_office_is_lost_is_stopped_and_started_again_in_the_next() {
    let home = Home::new();
    let mut leader = candidate(&home, "a", "echo $TENURE_TOKEN; echo $$; exec sleep 1000");
    for token in ["1", "2"] {
        assert_eq!(leader.line(), token);
        let command = leader.line();
        assert!(exists(&command));
        depose(&home);
        leader.tells("was lost: the store no longer has it");
        leader.tells("leading");
        assert!(!exists(&command), "the one before is gone first");
    }
}

#[test]
fn who_was_told_to_end_is_no_candidate_again() {
    let home = Home::new();
    let script = "trap 'echo told' TERM; echo led; while :; do sleep 0.05; done";
    let mut leader = candidate(&home, "a", script);
    leader.line();
    leader.signal(Signal::SIGTERM);
    assert_eq!(leader.line(), "told");
    depose(&home);
    assert_eq!(leader.code(), 143);
}

#[test]
fn the_value_is_this_hosts_name_by_default() {
    let home = Home::new();
    let mut first = home.start(["elect", "office", "--", "sh", "-c", LEAD]);
    first.line();
    let host = nix::unistd::gethostname().unwrap().into_string().unwrap();
    assert_eq!(leader(&home), format!("1 {host}"));
}

#[test]
fn a_watch_tells_each_change() {
    let home = Home::new();
    let mut watch = home.start(["leader", "--watch", "office"]);
    let mut objects = home.start(["leader", "--watch", "--json", "office"]);
    let mut told = || {
        let object: Value = serde_json::from_str(&objects.line()).unwrap();
        (watch.line(), object["token"].clone(), object["value"].clone())
    };
    assert_eq!(told(), ("-".to_owned(), Value::Null, Value::Null));
    let mut leader = candidate(&home, "a value\nof two lines", LEAD);
    leader.line();
    assert_eq!(
        told(),
        (r"1 a value\nof two lines".to_owned(), json!(1), json!("a value\nof two lines"))
    );
    leader.signal(Signal::SIGINT);
    assert_eq!(told(), ("-".to_owned(), Value::Null, Value::Null));
    assert_eq!(leader.wait().signal(), Some(2));
}

#[test]
fn processes_left_by_the_command_are_stopped_before_the_next_leader_starts() {
    crate::support::check_leftovers_are_stopped(&[]);
}

#[test]
fn a_command_that_exited_is_not_restarted_if_the_lock_is_lost_during_the_cleanup() {
    let home = Home::new();
    let script = "trap '' TERM; sleep 100 & echo led; exit 7";
    let mut leader = home.start(["elect", "--grace", "2s", "office", "--", "sh", "-c", script]);
    leader.tells("still runs");
    depose(&home);
    assert_eq!((leader.line(), leader.next_line()), ("led".to_owned(), None));
    assert_eq!(leader.code(), 7);
}
