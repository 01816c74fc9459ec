//! Tests nested runs. A run that would wait forever for a lock that one of its own ancestors holds
//! fails at once instead.

use crate::support::{Home, Running, exit};

#[test]
fn an_endless_wait_fails_and_says_why() {
    let home = Home::new();
    for line in [
        "tenure run n tenure run n echo RAN",
        "tenure run n tenure run -q -w 1h n echo RAN",
        "tenure run n tenure run other sh -c 'tenure run n echo RAN; exit $?'",
        "tenure run n env -i bin/tenure run --store-file tenure/../tenure/locks n echo RAN",
        "tenure run -o n tenure run n echo RAN",
        "tenure elect --store ~/tenure/locks n tenure run n echo RAN",
        "tenure run n tenure elect --store ~/tenure/locks n echo RAN",
        "tenure run --also n other tenure run --also n a echo RAN",
        "tenure run -s n tenure run n echo RAN",
        "tenure run n tenure run -s n echo RAN",
        "tenure run n tenure run --limit 2 n echo RAN",
        "tenure run --limit 2 n tenure run n echo RAN",
        "tenure run --limit 2 n tenure run --limit 2 n tenure run --limit 2 n echo RAN",
    ] {
        let mut run = Running::of(&mut home.shell(line));
        run.expect_stderr("the wait would never end");
        assert_eq!((run.rest(), run.code()), (vec![], exit::BUSY), "{line}");
    }
}

#[test]
#[cfg_attr(
    any(not(target_os = "linux"), tenure_portable),
    ignore = "needs Linux: finds the descriptor in /proc"
)]
fn an_inherited_flock_makes_the_wait_endless() {
    let home = Home::new();
    let line = "tenure run n true; flock tenure/locks/n.lock tenure run n echo RAN";
    let mut run = Running::of(&mut home.shell(line));
    run.expect_stderr("the wait would never end");
    assert_eq!((run.rest(), run.code()), (vec![], exit::BUSY));
}

#[test]
#[cfg_attr(
    any(not(target_os = "linux"), tenure_portable),
    ignore = "needs Linux: the watchdog adopts the orphan"
)]
fn a_waiter_in_the_background_would_keep_the_lock_too() {
    let home = Home::new();
    let mut run = Running::of(&mut home.shell("tenure run n -c 'tenure run n echo RAN &'"));
    run.expect_stderr("the wait would never end");
    assert_eq!((run.rest(), run.code()), (vec![], 0));
}

#[test]
fn nested_runs_that_do_not_conflict_work() {
    let home = Home::new();
    for line in [
        "tenure run -s n tenure run -s n echo RAN",
        "tenure run --limit 2 n tenure run --limit 2 n echo RAN",
        "tenure run n tenure run --store-file other n echo RAN",
        "tenure run -o n -c 'tenure run n echo RAN 2>log & until grep -qs waiting.for log; do sleep 0.05; done'",
    ] {
        assert_eq!(Running::of(&mut home.shell(line)).rest(), ["RAN"], "{line}");
    }
}

#[test]
fn the_same_name_and_token_in_another_store_are_waited_for() {
    let home = Home::new();
    let other = home.folder.path().join("other").display().to_string();
    let mut holder = home.hold(&["--store-file", &other, "n"]);
    let line = "tenure run n tenure run --store-file other n echo RAN";
    let mut run = Running::of(&mut home.shell(line));
    run.expect_stderr("waiting for");
    holder.stop();
    assert_eq!(run.rest(), ["RAN"]);
}
