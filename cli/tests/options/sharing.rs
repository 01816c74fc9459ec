//! Tests `--shared`, `--limit` and `--also`, and their fences.
//!
//! A holder from `start_holder` prints `SLOT:TOKEN:READ_TOKEN`, with empty parts for what it lacks.
//! So `::1` is a reader with token 1, and `0:1:…` is the permit in slot 0 with token 1.

use nix::sys::signal::Signal;

use crate::support::{Home, Running, exit, stderr, stdout};

/// Tries once to run with `options`, and returns whether the lock was busy.
fn is_refused(home: &Home, options: &str) -> bool {
    let output = home.shell(&format!("tenure run -n {options} true")).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | exit::BUSY)), "{}", stderr(&output));
    !output.status.success()
}

#[test]
fn readers_run_together_with_tokens_of_their_own() {
    let home = Home::new();
    let mut first = home.start_holder(&["-s", "n"]);
    assert_eq!(first.line(), "::1");
    let mut second = home.start_holder(&["--shared", "n"]);
    assert_eq!(second.line(), "::2");

    // A writer is refused until both readers have ended, and then keeps readers out.
    assert!(is_refused(&home, "n"));
    first.stop();
    assert!(is_refused(&home, "n"));
    second.stop();
    let _writer = home.hold(&["n"]);
    assert!(is_refused(&home, "-s n"));
}

#[test]
fn a_waiting_writer_keeps_new_readers_out() {
    let home = Home::new();
    let mut reader = home.hold(&["-s", "n"]);
    let mut writer = home.start(["run", "n", "echo", "wrote"]);
    writer.expect_stderr("held by 1 reader: pid");
    let mut attempts = (0..500).map(|_| home.output(["run", "-n", "-s", "n", "true"]));
    let refused = attempts.find(|output| !output.status.success()).unwrap();
    assert!(stderr(&refused).contains("has a writer waiting"), "{}", stderr(&refused));
    reader.stop();
    assert_eq!(writer.rest(), ["wrote"]);
}

#[test]
fn a_run_that_waits_for_an_exclusive_holder_takes_no_other_lock() {
    let home = Home::new();
    let _holder = home.hold(&["n"]);
    let output = home.output(["run", "-v", "-w", "2", "n", "true"]);
    assert_eq!(output.status.code(), Some(exit::BUSY));
    let log = stderr(&output);
    assert!(log.contains("lock=n request=") && !log.contains("turnstile"), "{log}");
}

#[test]
fn limit_admits_that_many_and_excludes_an_exclusive_run() {
    let home = Home::new();
    let mut holders = [(); 2].map(|()| home.start_holder(&["--limit", "2", "n"]));
    let slots = holders.each_mut().map(|holder| holder.line()[..3].to_owned());
    assert!(slots == ["0:1", "1:1"] || slots == ["1:1", "0:1"], "{slots:?}");
    assert!(is_refused(&home, "--limit 2 n") && is_refused(&home, "n"));
    assert!(!is_refused(&home, "--limit 3 n"));

    // `status` shows each permit with its slot.
    let status = stdout(&home.output(["status", "n"]));
    assert!(status.starts_with("held by 2 permits:\n"), "{status}");
    for (holder, slot) in holders.iter().zip(&slots) {
        let line = status.lines().find(|line| line.contains(&format!("pid {} ", holder.pid())));
        assert!(line.unwrap().contains(&format!("(slot {}, token 1)", &slot[..1])), "{status}");
    }

    // A third holder waits, and then gets the freed slot with that slot's next token.
    let mut third = home.start_holder(&["--limit", "2", "n"]);
    third.expect_stderr("held by 2 permits");
    holders[0].stop();
    assert!(third.line().starts_with(&format!("{}:2:", &slots[0][..1])));
}

#[test]
fn a_newcomer_does_not_overtake_waiters() {
    let home = Home::new();
    let mut holder = home.hold(&["--limit", "1", "n"]);
    let mut waiter = home.start(["run", "--limit", "1", "n", "echo", "first"]);
    let is_first_in_line = || stdout(&home.output(["status", "n~queue~1"])).starts_with("held");
    assert!((0..5_000).any(|_| is_first_in_line()));

    // The permit becomes free while the waiter is stopped, but it is still the waiter's.
    waiter.signal(Signal::SIGSTOP);
    holder.stop();
    let newcomer = home.output(["run", "--limit", "1", "-w", "3", "n", "true"]);
    waiter.signal(Signal::SIGCONT);
    assert_eq!(newcomer.status.code(), Some(exit::BUSY), "{}", stderr(&newcomer));
    assert_eq!(waiter.rest(), ["first"]);
}

#[test]
fn also_takes_all_or_nothing_and_numbers_the_variables() {
    let home = Home::new();
    // This uses up the first token of `a`, so that its token differs from the others'.
    assert!(!is_refused(&home, "a"));
    let show = "tenure run --also a --also b c env | grep ^TENURE_ | sort | xargs";
    assert_eq!(
        stdout(&home.shell(show).output().unwrap()),
        "TENURE_NAME=c TENURE_NAME_2=a TENURE_NAME_3=b TENURE_TOKEN=1 TENURE_TOKEN_2=2 \
         TENURE_TOKEN_3=1\n"
    );

    // If one of the locks is busy, the other is not kept.
    let _holder = home.hold(&["b"]);
    let busy = home.output(["run", "-n", "--also", "b", "a", "true"]);
    assert!(stderr(&busy).contains(r#""b" is held by"#), "{}", stderr(&busy));
    assert!(!is_refused(&home, "a"));
}

#[test]
fn opposite_orders_do_not_deadlock() {
    let home = Home::new();
    let mut loops = ["--also a b", "--also b a"].map(|names| {
        let run = format!("tenure run -q {names} -c 'mkdir inside && sleep 0.02 && rmdir inside'");
        Running::of(
            &mut home.shell(&format!("for i in 1 2 3 4 5; do {run} || exit; done; echo done")),
        )
    });
    assert_eq!(loops.each_mut().map(Running::line), ["done", "done"]);
}

#[test]
fn losing_one_of_several_locks_stops_the_command() {
    let home = Home::new();
    let mut run = home.hold(&["--also", "b", "a"]);
    std::fs::remove_file(home.folder.path().join("tenure/locks/b.lock")).unwrap();
    run.expect_stderr(r#"the lease of "a" or "b" was lost"#);
    assert_eq!(run.code(), exit::LOST);
    assert!(!is_refused(&home, "a"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: reads /proc")]
fn the_watchdog_keeps_every_lock_file_open() {
    let home = Home::new();
    for (options, files) in [("-s n", "1"), ("--limit 1 n", "2"), ("--also a --also b n", "3")] {
        let line = format!("tenure run {options} -c 'readlink /proc/$PPID/fd/* | grep -c lock$'");
        assert_eq!(stdout(&home.shell(&line).output().unwrap()).trim(), files, "{options}");
    }
}

#[test]
fn an_enclosing_runs_variables_are_not_passed_on() {
    let home = Home::new();
    let line = "tenure run --limit 1 --also b a tenure run -s c env | grep ^TENURE_ | sort | xargs";
    assert_eq!(stdout(&home.shell(line).output().unwrap()), "TENURE_NAME=c TENURE_READ_TOKEN=1\n");
}

#[test]
fn fences_tell_readers_writers_and_slots_apart() {
    let home = Home::new();
    for (line, code) in [
        ("tenure run n tenure fence install r", 0),
        ("tenure run -s n tenure fence admit r", exit::USAGE),
        ("tenure run -s n tenure fence install --read r", 0),
        ("tenure fence admit --read r 2", 0),
        ("tenure fence admit r 1", exit::STALE),
        ("tenure run n tenure fence install r", 0),
        ("tenure fence admit --read r 3", exit::STALE),
        // The slot's first token is 1, which the lock's own fence would reject.
        ("tenure run --limit 1 n tenure fence install r", 0),
        ("tenure run --limit 1 n -c 'tenure fence install r $TENURE_TOKEN'", 0),
        ("tenure fence admit --slot 0 r 1", exit::STALE),
        ("tenure fence admit --slot 1 r 1", 0),
    ] {
        let output = home.shell(line).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {}", stderr(&output));
    }
}
