//! Tests the commands that refuse the default store, because it excludes no other machine.

use std::process::Output;

use crate::support::{Home, exit, objects, stderr, stdout};

const POD: &str = "unset XDG_STATE_HOME; KUBERNETES_SERVICE_HOST=unused";
const SCHEDULES: [&str; 3] = ["--schedule @daily", "--once-per 1d", "--at-least 1h"];

/// Runs the shell line `start`, with a lock's name and a command that prints `ran`.
fn run(home: &Home, start: &str) -> Output {
    home.shell(&format!("{start} job echo ran")).output().unwrap()
}

/// Checks that `start` is refused, and that it runs with the option that the error advises.
fn assert_needs_a_store(home: &Home, start: &str, folder: &str) {
    let refused = run(home, start);
    assert_eq!(refused.status.code(), Some(exit::USAGE), "{start}");
    assert_eq!(stdout(&refused), "", "{start}");

    let option = format!("--store-file {}/{folder}", home.folder.path().display());
    assert!(stderr(&refused).trim_end().ends_with(&option), "{start}: {}", stderr(&refused));
    assert_eq!(stdout(&run(home, &format!("{start} {option}"))), "ran\n", "{start}");
}

#[test]
fn elect_refuses_it_even_if_it_exists() {
    let home = Home::new();
    assert_needs_a_store(&home, "tenure elect", "tenure/locks");
    assert_eq!(stdout(&run(&home, "tenure run")), "ran\n");
    assert_needs_a_store(&home, "tenure elect", "tenure/locks");

    let events = objects(&stderr(&run(&home, "tenure elect --json")));
    assert_eq!(events[0]["event"], "failed");
    assert_eq!(stdout(&run(&home, "TENURE_STORE=$HOME/tenure/locks tenure elect")), "ran\n");
}

#[test]
fn a_scheduled_run_in_a_pod_refuses_it_even_if_it_exists() {
    for schedule in SCHEDULES {
        for state in ["", "XDG_STATE_HOME=", "XDG_STATE_HOME=relative"] {
            let home = Home::new();
            assert_eq!(stdout(&run(&home, &format!("{POD} tenure run"))), "ran\n");
            let start = format!("{POD} {state} tenure run {schedule}");
            assert_needs_a_store(&home, &start, ".local/state/tenure/locks");
        }
    }
}

#[test]
fn a_scheduled_run_uses_it_outside_a_pod_or_in_a_chosen_folder() {
    for schedule in SCHEDULES {
        for environment in ["unset XDG_STATE_HOME;", &format!("{POD} XDG_STATE_HOME=$HOME")] {
            let output = run(&Home::new(), &format!("{environment} tenure run {schedule}"));
            assert_eq!(stdout(&output), "ran\n", "{environment} {schedule}");
        }
    }
}
