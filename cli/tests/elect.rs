//! `tenure elect` and `tenure leader`, on the file store.

#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{fs, os::unix::process::ExitStatusExt as _};

use crate::support::{Home, Running, exists, exit, stderr, stdout};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

/// A leader's job: it prints the election's name and its token, and keeps running.
const LEAD: &str = "echo $TENURE_NAME $TENURE_TOKEN; exec sleep 1000";

/// Starts a candidate for the election `office`, which publishes `value` and runs `script`.
fn candidate(home: &Home, value: &str, script: &str) -> Running {
    let options = ["elect", &home.named_store(), "--ttl", "60s", "--value", value, "office"];
    home.start(options.iter().chain(&["--", "sh", "-c", script]))
}

/// Waits until there is a leader, and returns its token and value.
fn leader(home: &Home) -> String {
    let mut watch = home.start(["leader", "--watch", "office"]);
    let first = watch.line();
    if first == "-" { watch.line() } else { first }
}

/// Deletes every lock file, so that the leader loses its lock.
fn delete_lock_files(home: &Home) {
    for file in fs::read_dir(home.folder.path().join("tenure/locks")).unwrap() {
        let path = file.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "lock") {
            fs::remove_file(path).unwrap();
        }
    }
}

#[test]
fn command_runs_only_on_the_current_leader() {
    let home = Home::new();
    let mut first = candidate(&home, "a:1", LEAD);
    assert_eq!(first.line(), "office 1");
    first.expect_stderr(r#"leading "office" (token 1)"#);
    assert_eq!(leader(&home), "1 a:1");
    let mut second = candidate(&home, "b:2", LEAD);
    second.expect_stderr(r#"waiting for "office": held by "#);

    // When the first leader stops, the second is elected with the next token.
    first.signal(Signal::SIGTERM);
    assert_eq!(first.code(), exit::TERMINATED, "the command's own code");
    assert_eq!(second.line(), "office 2");
    assert_eq!(leader(&home), "2 b:2");
}

#[test]
fn leader_resigns_and_exits_with_its_commands_code() {
    let home = Home::new();
    let mut first = candidate(&home, "a", "echo led; read line; exit 7");
    assert_eq!((first.line(), first.code()), ("led".to_owned(), 7));
    let none = home.output(["leader", "office"]);
    assert_eq!((none.status.code(), stdout(&none)), (Some(1), String::new()));
    assert_eq!(stderr(&none), "tenure: nobody leads \"office\"\n");
    let missing = home.output(["elect", &home.named_store(), "office", "--", "/no/such/command"]);
    assert_eq!(missing.status.code(), Some(127));
}

#[test]
fn waiting_candidate_exits_on_term() {
    let home = Home::new();
    let mut first = candidate(&home, "a", LEAD);
    first.line();
    let mut second = candidate(&home, "b", LEAD);
    second.expect_stderr("waiting");
    second.signal(Signal::SIGTERM);
    assert_eq!((second.code(), second.rest()), (exit::TERMINATED, Vec::new()));
}

#[test]
fn command_is_stopped_on_loss_and_restarted_on_reelection() {
    let home = Home::new();
    let mut leader = candidate(&home, "a", "echo $TENURE_TOKEN; echo $$; exec sleep 1000");
    for token in ["1", "2"] {
        assert_eq!(leader.line(), token);
        let command = leader.line();
        assert!(exists(&command));
        delete_lock_files(&home);
        leader.expect_stderr("was lost: the store no longer has it");
        leader.expect_stderr("leading");
        assert!(!exists(&command), "the previous command ends first");
    }
}

#[test]
fn leader_that_got_term_does_not_campaign_again() {
    let home = Home::new();
    let script = "trap 'echo told' TERM; echo led; while :; do sleep 0.05; done";
    let mut leader = candidate(&home, "a", script);
    leader.line();
    leader.signal(Signal::SIGTERM);
    assert_eq!(leader.line(), "told");
    delete_lock_files(&home);
    assert_eq!(leader.code(), exit::TERMINATED);
}

#[test]
fn the_value_is_this_hosts_name_by_default() {
    let home = Home::new();
    let mut first = home.start(["elect", &home.named_store(), "office", "--", "sh", "-c", LEAD]);
    first.line();
    let host = nix::unistd::gethostname().unwrap().into_string().unwrap();
    assert_eq!(leader(&home), format!("1 {host}"));
}

#[test]
fn watch_prints_each_change() {
    let home = Home::new();
    let mut watch = home.start(["leader", "--watch", "office"]);
    let mut objects = home.start(["leader", "--watch", "--json", "office"]);
    let mut next_change = || {
        let object: Value = serde_json::from_str(&objects.line()).unwrap();
        (watch.line(), object["token"].clone(), object["value"].clone())
    };

    // The watchers report no leader, then the elected one, and then none again.
    assert_eq!(next_change(), ("-".to_owned(), Value::Null, Value::Null));
    let mut leader = candidate(&home, "a value\nof two lines", LEAD);
    leader.line();
    assert_eq!(
        next_change(),
        (r"1 a value\nof two lines".to_owned(), json!(1), json!("a value\nof two lines"))
    );
    leader.signal(Signal::SIGINT);
    assert_eq!(next_change(), ("-".to_owned(), Value::Null, Value::Null));
    assert_eq!(leader.wait().signal(), Some(Signal::SIGINT as i32));
}

#[test]
fn processes_left_by_the_command_are_stopped_before_the_next_leader_starts() {
    let shared = Home::new();
    crate::support::check_leftovers_are_stopped(&[&shared.named_store()]);
}

#[test]
fn a_command_that_exited_is_not_restarted_if_the_lock_is_lost_during_the_cleanup() {
    let home = Home::new();
    let script = "trap '' TERM; sleep 100 & echo led; exit 7";
    let store = home.named_store();
    let mut leader = home.start(["elect", &store, "--grace=2s", "office", "sh", "-c", script]);
    leader.expect_stderr("still runs");
    delete_lock_files(&home);
    assert_eq!((leader.line(), leader.next_line()), ("led".to_owned(), None));
    assert_eq!(leader.code(), 7);
}
