//! Checks that the first release's command line, environment, exit codes and JSON still work.
//!
//! Remove an entry only with an upgrade step in the changelog. The events that need a server are
//! checked in `tests/system/cli`.

use std::fs;

use crate::support::{Home, Running, SCHEMES, assert_fields, stderr, stdout};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};

/// The flags that select a store.
const STORE: &str = "--store=file:///locks --store-file=locks";
/// The flags that `run` and `elect` share.
const LEASE: &str = "--ttl=1m30s --grace=500ms --json -q --quiet";

fn hold(home: &Home, verb: &str, script: &str) -> Running {
    home.start([verb, &home.named_store(), "--json", "--ttl", "15s", "n", "--", "sh", "-c", script])
}

/// The parser rejects an unknown flag or a bad value before it reaches `--help`. So a flag that
/// becomes a hidden alias passes.
#[test]
fn every_subcommand_and_flag_is_accepted() {
    let home = Home::new();
    let waiting = "-w=2h --wait=5s -n --no-wait -E=0 --conflict-exit-code=255";
    for (command, flags) in [
        ("", String::new()),
        ("run", format!("{STORE} {LEASE} {waiting}")),
        ("elect", format!("{STORE} {LEASE} --value=-v")),
        ("leader", format!("{STORE} --watch --json")),
        ("status", format!("{STORE} --json")),
        ("doctor", "--json file:///locks".to_owned()),
        ("fence", String::new()),
        ("fence install", STORE.to_owned()),
        ("fence admit", STORE.to_owned()),
        ("store", String::new()),
        ("store init", "file:///locks".to_owned()),
        ("demo", String::new()),
        ("man", "run".to_owned()),
        ("completions", "bash elvish fish powershell zsh".to_owned()),
    ] {
        let words = || command.split_whitespace();
        for flag in flags.split_whitespace().chain(["-h", "-V", "--version"]) {
            let output = home.output(words().chain(flag.split('=')).chain(["--help"]));
            assert!(output.status.success(), "{command} {flag}: {}", stderr(&output));
        }
        assert!(home.output(["help"].into_iter().chain(words())).status.success(), "{command}");
    }
}

#[test]
fn every_scheme_is_known() {
    let home = Home::new();
    let refusal = |scheme: &str| {
        stderr(&home.output(["doctor", &format!("{scheme}://[")])).replace(scheme, "SCHEME")
    };
    let unknown = refusal("unheard-of");
    for scheme in SCHEMES {
        let unknown = unknown.replace(scheme, "SCHEME");
        assert_ne!(refusal(scheme), unknown, "{scheme}");
    }
}

#[test]
fn defaults_and_environment_variables_are_unchanged() {
    let home = Home::new();
    for verb in ["run", "elect"] {
        let help = stdout(&home.output([verb, "--help"]));
        assert!(help.contains("[default: 30s]"), "{help}");
    }

    // The default folder is below `XDG_STATE_HOME`, or else below `HOME`.
    let base = home.folder.path();
    let show = ["run", "n", "--", "sh", "-c", "echo $TENURE_NAME $TENURE_TOKEN $TENURE_STORE"];
    assert_eq!(stdout(&home.output(show)), "n 1\n");
    assert!(base.join("tenure/locks/n.lock").exists());
    home.tenure(show).env_remove("XDG_STATE_HOME").env("HOME", base).output().unwrap();
    assert!(base.join(".local/state/tenure/locks/n.lock").exists());

    // `TENURE_STORE` selects the store, but its value is not passed on to the command.
    let url = format!("file://{}/named", base.display());
    let named = home.tenure(show).env("TENURE_STORE", url).output().unwrap();
    assert_eq!(stdout(&named), "n 1 withheld://\n");
    assert!(base.join("named/n.lock").exists());

    // `fence` reads its token from `TENURE_TOKEN`.
    let fence = home.tenure(["fence", "install", "r"]).env("TENURE_TOKEN", "5").output().unwrap();
    assert!(fence.status.success());
}

#[test]
fn exit_codes_are_unchanged() {
    let home = Home::new();
    let mut holder = hold(&home, "run", "echo $PPID; exec sleep 1000");
    let watchdog = Pid::from_raw(holder.line().parse().unwrap());
    for (code, line) in [
        (0, "status free"),
        (0, "fence install r 5"),
        (1, "leader free"),
        (1, "run free -- false"),
        (9, "run -n -E 9 n -- true"),
        (64, "run"),
        (64, "store init ftp://h"),
        (69, "status --store-file /dev/null n"),
        (75, "status n"),
        (75, "run -n n -- true"),
        (75, "run -w 2s n -- true"),
        (77, "fence admit r 4"),
        (126, "run free -- /"),
        (127, "run free -- /no/such/command"),
    ] {
        assert_eq!(home.output(line.split(' ')).status.code(), Some(code), "{line}");
    }
    kill(watchdog, Signal::SIGKILL).unwrap();
    assert_eq!(holder.code(), 71);
}

#[test]
fn json_fields_are_unchanged() {
    // Each field is written as `name:type`; see `assert_fields`.
    const HELD: &str = "held:b token:n holder:s remaining_ms:n?";
    let home = Home::new();
    let answer = |line: &str, fields| assert_fields(&stdout(&home.output(line.split(' '))), fields);
    answer("status --json n", "name:s held:b");
    answer("leader --json n", "name:s token:? value:?");
    answer(
        "doctor --json",
        "store:s fencing:s tenancy:s failover:s fairness:s findings:a round_trip_us:n \
         clock/resolution_ns:n clock/suspended_ms:n clock/wall_ppm:n",
    );
    home.start(["run", "--json", "", "--", "true"]).expect_event("failed", "text:s");
    hold(&home, "run", "true").expect_event("released", "confirmed:b");

    // The events and answers while a lock is held.
    let mut holder = hold(&home, "run", "sleep 1000 &");
    holder.expect_event("acquired", "token:n remaining_ms:n?");
    holder.expect_event("still_running", "");
    answer("status --json n", HELD);
    home.start(["run", "--json", "-n", "n", "--", "true"]).expect_event("busy", HELD);
    let mut next = hold(&home, "elect", "echo; exec sleep 1000");
    next.expect_event("waiting", HELD);

    // Deleting the lock file makes the holder lose its lock, and the candidate is elected.
    fs::remove_file(home.folder.path().join("tenure/locks/n.lock")).unwrap();
    holder.expect_event("lost", "reason:s");
    assert_eq!(holder.code(), 70);
    next.line();
    answer("leader --json n", "name:s token:n value:s");
}
