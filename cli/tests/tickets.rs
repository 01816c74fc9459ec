//! `tenure acquire`, `extend` and `release`, on SQLite.
#![cfg(feature = "sqlite")]
#![allow(clippy::unwrap_used, reason = "a test fails by its panic")]

use std::process::Output;

use crate::support::{Home, exit, objects, stderr, stdout};

/// Runs a shell line whose store is a database in `home`.
fn run(home: &Home, line: &str) -> Output {
    home.shell(line).env("TENURE_STORE", "sqlite:locks.db").output().unwrap()
}

/// Runs `line` and checks its exit code. Standard error must contain `text`, and no part of the
/// file `ticket`. Returns standard output.
#[track_caller]
fn expect(home: &Home, line: &str, code: i32, text: &str) -> String {
    let output = run(home, line);
    let errors = stderr(&output);
    assert_eq!(output.status.code(), Some(code), "{line}: {errors}");
    assert!(errors.contains(text), "{line}: {errors}");
    assert!(!errors.contains("Nonce"), "{line}: {errors}");
    let ticket = std::fs::read_to_string(home.folder.path().join("ticket")).unwrap_or_default();
    // The first 8 characters are the prefix `tenure1_`, which is no secret.
    assert!(ticket.get(8..24).is_none_or(|secret| !errors.contains(secret)), "{line}: {errors}");
    stdout(&output)
}

#[test]
fn a_lock_outlasts_acquire_and_ends_with_release() {
    let home = Home::new();
    // `acquire` prints a ticket, and the lock stays held after it exits.
    let ticket = expect(&home, "tenure -v acquire --ttl 1h --label step-1 job | tee ticket", 0, "");
    assert!(ticket.starts_with("tenure1_") && ticket.lines().count() == 1, "{ticket}");
    assert_eq!(expect(&home, "tenure acquire -n job", exit::BUSY, "step-1"), "");
    expect(&home, "tenure acquire -w 10ms -E 3 job", 3, "step-1");

    // `extend` prints the seconds left: between one and two hours. A shorter TTL takes none away.
    let left = expect(&home, "tenure -v extend --ttl 2h < ticket", 0, "");
    assert!((3_600..7_200).contains(&left.trim().parse().unwrap()), "{left}");
    let json = expect(&home, "TENURE_TICKET=$(cat ticket) tenure extend --json --ttl 1s", 0, "");
    let object = &objects(&json)[0];
    assert_eq!((&object["name"], &object["token"]), (&"job".into(), &1.into()));
    assert!(object["remaining_ms"].as_u64() > Some(3_600_000), "{json}");

    // After the release, the old ticket has no effect on the next holder.
    assert_eq!(expect(&home, "tenure -v release < ticket", 0, ""), "");
    expect(&home, "tenure acquire -n --ttl 1h job", 0, "");
    expect(&home, "tenure extend < ticket", exit::LOST, "has ended");
    expect(&home, "tenure release < ticket", exit::LOST, "had already ended");
    expect(&home, "tenure status job", exit::BUSY, "");
}

#[test]
fn lock_is_released_if_its_ticket_cannot_be_printed() {
    let home = Home::new();
    let full = cfg!(target_os = "linux").then_some(">/dev/full");
    for redirect in full.into_iter().chain(["1</dev/null", ">&-"]) {
        expect(
            &home,
            &format!("tenure acquire -n --ttl 1h job {redirect}"),
            exit::SYSTEM,
            "was released",
        );
        expect(&home, "tenure status job", 0, "");
    }
}

#[test]
fn with_a_ticket_in_the_variable_standard_input_is_left_unread() {
    let home = Home::new();
    expect(&home, "tenure acquire --ttl 1h job > ticket; echo line > text", 0, "");
    for file in ["text", "ticket"] {
        let line = format!("(TENURE_TICKET=$(cat ticket) tenure extend && cmp - {file}) < {file}");
        expect(&home, &line, 0, "");
    }
}

#[test]
fn mistakes_are_named_and_never_show_the_ticket() {
    let home = Home::new();
    expect(&home, "tenure acquire --ttl 1h job > ticket", 0, "");
    for (line, text) in [
        ("tenure release $(cat ticket)", "TENURE_TICKET"),
        ("tenure extend --ttl $(cat ticket)", "(hidden)"),
        ("tenure release --store $(cat ticket) < ticket", ""),
        ("tenure $(cat ticket)", "(hidden)"),
        ("tenure acquire $(cat ticket)", "contains a ticket"),
        ("tenure status $(cat ticket)", "contains a ticket"),
        ("tenure fence admit $(cat ticket) 1", "contains a ticket"),
        ("tenure run --label \"step=$(cat ticket), 2\" other -- true", "contains a ticket"),
        ("TENURE_TICKET=$(tenure acquire other) tenure release < ticket", "different tickets"),
        ("tenure release", "standard input has no ticket"),
        ("TENURE_TICKET= tenure release < ticket", "TENURE_TICKET has no ticket"),
        ("cut -c-50 ticket | tenure release", "truncated"),
        ("cut -c2- ticket | tenure extend", "not a ticket"),
        ("tenure extend --ttl 366d < ticket", "365 days"),
        ("tenure release --store sqlite:other.db < ticket", "from another store"),
        ("tenure release --store ./folder < ticket", "does not support tickets"),
        ("tenure acquire --store ./folder job", "does not support tickets"),
    ] {
        assert_eq!(expect(&home, line, exit::USAGE, text), "");
    }
    expect(&home, "ln -s locks.db link.db; tenure release --store sqlite:link.db < ticket", 0, "");
}

#[test]
fn the_default_ttl_is_announced_and_no_example_relies_on_it() {
    let home = Home::new();
    expect(&home, "tenure acquire job > ticket", 0, "without --ttl, the lock ends after 30s");
    assert_eq!(stderr(&run(&home, "tenure acquire --ttl 30s other")), "");
    let help = expect(&home, "tenure acquire --help", 0, "");
    let mut examples = help.lines().filter(|line| line.contains("tenure acquire -"));
    assert!(examples.all(|line| line.contains("--ttl")), "{help}");
}

#[test]
fn a_ticket_is_not_shown_as_a_process() {
    let home = Home::new();
    expect(&home, "tenure acquire --ttl 1h --label step-1 job > ticket", 0, "");
    let text = expect(&home, "tenure status job", exit::BUSY, "");
    assert!(text.starts_with("held by a ticket issued on") && text.contains("step-1"), "{text}");
    let object = &objects(&expect(&home, "tenure status --json job", exit::BUSY, ""))[0];
    assert!(object["pid"].is_null() && object["detached"] == true, "{object}");
    assert!(expect(&home, "tenure list", 0, "").contains(" ticket "));
}

#[test]
fn the_attempt_timeout_must_fit_the_ttl() {
    let home = Home::new();
    expect(
        &home,
        "tenure acquire --attempt-timeout 20s job",
        exit::USAGE,
        "with --attempt-timeout 20s",
    );
    expect(&home, "tenure acquire --attempt-timeout 20s --ttl 1h job > ticket", 0, "");
    expect(&home, "tenure release --attempt-timeout 20s < ticket", 0, "");
}
