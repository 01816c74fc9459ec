//! Tests the subcommands that only show something: `status`, `doctor` and `demo`.

use crate::support::{Home, exit, stdout};
use serde_json::Value;

#[test]
fn status_shows_the_holder() {
    let home = Home::new();
    let free = home.output(["status", "n"]);
    assert_eq!((free.status.code(), stdout(&free)), (Some(0), "free\n".to_owned()));

    let mut holder = home.start(["run", "n", "--", "sh", "-c", "echo held; sleep 1000"]);
    assert_eq!(holder.line(), "held");
    let held = home.output(["status", "n"]);
    assert_eq!(held.status.code(), Some(exit::BUSY));
    let text = stdout(&held);
    assert!(text.starts_with("held by "), "{text}");
    assert!(text.contains(&holder.pid().to_string()), "{text}");
    assert!(text.contains("(token 1)"), "{text}");

    let json: Value =
        serde_json::from_slice(&home.output(["status", "--json", "n"]).stdout).unwrap();
    assert_eq!(
        (&json["held"], &json["token"], &json["name"]),
        (&true.into(), &1.into(), &"n".into())
    );
}

#[test]
fn doctor_shows_the_guarantees() {
    let home = Home::new();
    let text = stdout(&home.output(["doctor"]));
    let clock = if cfg!(target_os = "linux") { "CLOCK_BOOTTIME" } else { "CLOCK_MONOTONIC" };
    for word in ["file store", "fencing:", "expiry:   no TTL", clock, "µs to read a lock"] {
        assert!(text.contains(word), "{word} is not in {text}");
    }
    let json: Value = serde_json::from_slice(&home.output(["doctor", "--json"]).stdout).unwrap();
    assert!(text.contains("storage format 2") && json["storage_format"] == 2, "{text}{json}");
    assert_eq!(json["tenancy"], "a session, no term");
    assert!(json["round_trip_us"].is_u64(), "{json}");
    assert!(json["clock"]["resolution_ns"].is_u64(), "{json}");
}

/// A folder in memory gets a warning that repeats its path.
#[cfg(target_os = "linux")]
#[test]
fn doctor_escapes_control_characters_in_the_address_and_the_warnings() {
    let memory = tempfile::tempdir_in("/dev/shm").unwrap();
    let folder = format!("{}/red\x1b[31m", memory.path().display());

    let text = stdout(&Home::new().output(["doctor", &folder]));

    assert!(!text.contains('\x1b'), "{text:?}");
    for start in ["store:", "warning:"] {
        let line = text.lines().find(|line| line.starts_with(start)).unwrap();
        assert!(line.contains(r"red\u{1b}[31m"), "{line}");
    }
}

#[test]
fn the_demo_shows_the_three_scenes() {
    let home = Home::new();
    let text = stdout(&home.output(["demo"]));
    assert!(!text.contains('\x1b'), "colours are only for a terminal");
    let scenes: Vec<&str> = text.split("\n\n").collect();
    // The scenes have no fence, a fence, and a fence that is installed too late.
    let [_, without, fenced, late, _] = scenes[..] else { panic!("{text}") };
    assert!(without.contains("A writes 110, replacing 130"), "{without}");
    assert!(without.contains("The balance is 110"), "{without}");
    assert!(fenced.contains("rejected (stale token 33: 34 is installed)"), "{fenced}");
    assert!(fenced.contains("The balance is 130"), "{fenced}");
    assert!(late.contains("A writes 110 with token 33, replacing 100"), "{late}");
    assert!(late.contains("B writes 130 with token 34, replacing 110"), "{late}");
    assert_eq!(text, stdout(&home.output(["demo"])), "the text is the same on every run");
}

#[test]
fn doctor_and_init_show_the_resolved_folder() {
    let home = Home::new();
    let base = home.folder.path().canonicalize().expect("the folder should exist");
    std::os::unix::fs::symlink(&base, base.join("link")).expect("the link should be new");
    let url = format!("file://{}/link/locks", base.display());
    let scope = format!("folder {}/locks on ", base.display());
    for arguments in [["doctor", &url].as_slice(), &["store", "init", &url]] {
        let text = stdout(&home.output(arguments));
        assert!(text.contains(&format!("scope:    {scope}")), "{text}");
    }
    let json: Value =
        serde_json::from_slice(&home.output(["doctor", "--json", &url]).stdout).unwrap();
    assert!(json["scope"].as_str().is_some_and(|text| text.starts_with(&scope)), "{json}");
}

#[test]
fn a_file_url_with_options_or_a_fragment_is_refused() {
    let home = Home::new();
    for suffix in ["?prefix=a", "#2"] {
        let url = format!("file://{}/locks{suffix}", home.folder.path().display());
        assert_eq!(home.output(["doctor", &url]).status.code(), Some(exit::USAGE), "{url}");
    }
}

#[test]
fn status_shows_what_is_in_the_way_of_a_permit() {
    let home = Home::new();
    // A waiter for a permit holds `NAME~queue~LIMIT`. The second lock belongs to the name `n~x`.
    let _queues = ["n~queue~3", "n~x~queue~2"].map(|name| home.hold(&[name]));
    let status = home.output(["status", "n"]);
    let text = stdout(&status);
    assert!(text.starts_with("free\na waiter is first in line for --limit 3: pid "), "{text}");
    assert_eq!((status.status.code(), text.lines().count()), (Some(0), 2));
    assert_eq!(home.objects(&["status", "--json", "n"])[0]["waiting_permits"][0]["limit"], 3);

    // A slot is the lock `NAME~slot~NUMBER`. Held without the name's shared lock, it is reserved.
    let _slot = home.hold(&["n~slot~1"]);
    let status = home.output(["status", "n"]);
    assert!(stdout(&status).starts_with("free\na slot is reserved: ") && status.status.success());
    assert_eq!(home.objects(&["status", "--json", "n"])[0]["reserved_slots"][0]["slot"], 1);
}
