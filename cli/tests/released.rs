//! Checks that the released flags and JSON fields in `tests/released/command` still exist.
//!
//! Remove a line there only with an upgrade step in the changelog. With `TENURE_RECORD=1`, the tests
//! add what this build has.
#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{collections::BTreeSet, env, fs, path::Path};

use serde_json::Value;

use crate::support::{Home, stderr, stdout};

/// Returns the lines of `listing`, after adding `current` to it if that is asked for.
fn released(listing: &str, current: &BTreeSet<String>) -> BTreeSet<String> {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/command").join(listing);
    let text = fs::read_to_string(&path).unwrap();
    let mut lines: BTreeSet<_> = text.lines().map(String::from).collect();
    assert!(!lines.is_empty(), "{listing} is empty");

    if env::var_os("TENURE_RECORD").is_some() {
        lines.extend(current.iter().cloned());
        fs::write(path, lines.iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    }
    lines
}

/// Adds each flag that the help of `command` and its subcommands shows, after the command's words.
fn flags(home: &Home, command: &str, found: &mut BTreeSet<String>) {
    let help = stdout(&home.output(command.split_whitespace().chain(["-h"])));

    // Visit the subcommands.
    let subcommands = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let subcommands = subcommands.map_while(|line| line.strip_prefix("  ")?.split(' ').next());
    for name in subcommands.filter(|name| !matches!(*name, "help" | "")) {
        flags(home, &format!("{command}{name} "), found);
    }

    // Add the flags at the start of each option's line.
    for line in help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"))
    {
        let names = line.split_whitespace().take_while(|word| word.starts_with('-'));
        found.extend(names.map(|flag| format!("{command}{}", flag.trim_end_matches([',', '.']))));
    }

    // Add the flags in notes such as `[aliases: --nonblock, --nb]`.
    let aliases = help.split("[alias").skip(1).filter_map(|rest| Some(rest.split_once(']')?.0));
    let aliases = aliases.flat_map(str::split_whitespace).filter(|word| word.starts_with('-'));
    found.extend(aliases.map(|flag| format!("{command}{}", flag.trim_end_matches(','))));
}

/// A flag that is hidden from the help passes, if the parser still knows it.
#[test]
fn every_released_flag_is_known() {
    let home = Home::new();
    let mut shown = BTreeSet::new();
    flags(&home, "", &mut shown);
    let is_unknown = |line: &str| {
        let message = stderr(&home.output(line.split(' ').chain(["--help"])));
        message.contains("unexpected argument") || message.contains("unrecognized subcommand")
    };
    assert!(is_unknown("run --unheard-of") && is_unknown("unheard-of -h"));
    let released = released("flags.txt", &shown);
    let gone: Vec<_> = released.difference(&shown).filter(|line| is_unknown(line)).collect();
    assert!(gone.is_empty(), "{gone:#?}");
}

/// Adds the path and type of each field of `value`.
fn fields(path: &str, value: &Value, found: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Object(object) => {
            for (name, field) in object {
                fields(&format!("{path}.{name}"), field, found);
            }
            "object"
        }
        Value::Array(items) => {
            for item in items {
                fields(&format!("{path}[]"), item, found);
            }
            "array"
        }
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
    };
    // Whether this machine's file system has findings is no part of the interface.
    if !path.ends_with("findings[]") {
        found.insert(format!("{path}: {kind}"));
    }
}

#[test]
fn every_released_json_field_keeps_its_type() {
    let home = Home::new();
    let mut found = BTreeSet::new();
    let _holders = [
        home.hold(&["--label", "text", "writer"]),
        home.hold(&["--shared", "readers"]),
        home.hold(&["--limit", "1", "permits"]),
    ];
    for name in ["writer", "readers", "permits"] {
        wait_until_described(&home, &[name]);
    }
    for line in [
        "doctor --json",
        "status --json free",
        "status --json writer",
        "status --json readers",
        "status --json permits",
        "list --json",
        "leader --json free",
        "run --json free -- true",
        "run --json --shared readers -- true",
        "run --json --limit 2 permits -- true",
        "run --json --also other free -- true",
        "run --json -n writer -- true",
        "run --json --at-most 3s free -- sleep 1000",
        "run --json --at-least 1d once -- true",
        "run --json --at-least 1d once -- false",
        "run --json --schedule @daily --due @1600000000 daily -- true",
        "run --json --schedule @daily --due @1600000000 daily -- false",
        "period show --json free",
        "period show --json daily",
        "period reset --json daily --until @1500000000",
        "run --json -w 4s writer -- true",
        "run --json --store unheard-of://host free -- true",
        "run --json /var/lock/job -- true",
        "run --json --store-file f free -- sh -c 'rm -r f; exec sleep 1000'",
        "elect --json --store-file e free --value v -- true",
    ] {
        printed_fields(&home, line, &mut found);
    }
    assert_kept("json.txt", &found);
}

/// The file store cannot break a lock.
#[cfg(feature = "sqlite")]
#[test]
fn every_released_json_field_of_break_keeps_its_type() {
    let home = Home::new();
    let mut found = BTreeSet::new();
    let url = format!("sqlite://{}", home.folder.path().join("db").display());
    let _holder = home.hold(&["--store", &url, "job"]);
    wait_until_described(&home, &["--store", &url, "job"]);
    for line in [
        "break --json --store sqlite://$PWD/db job --token 2",
        "break --json --store sqlite://$PWD/db job --token 1",
    ] {
        printed_fields(&home, line, &mut found);
    }
    assert_kept("json-break.txt", &found);
}

/// The file store has no tickets.
#[cfg(feature = "sqlite")]
#[test]
fn every_released_json_field_of_tickets_keeps_its_type() {
    let home = Home::new();
    let mut found = BTreeSet::new();
    for line in [
        "acquire --json --store sqlite:db --ttl 1h job > ticket",
        "extend --json --store sqlite:db < ticket",
    ] {
        printed_fields(&home, line, &mut found);
    }
    assert_kept("json-tickets.txt", &found);
}

/// Waits until the lock's holder has recorded its identity, which it does while its command starts.
fn wait_until_described(home: &Home, lock: &[&str]) {
    let is_described = |_| {
        let status = home.objects(&[&["status", "--json"], lock].concat()).remove(0);
        status["holders"].as_array().is_some_and(|all| all.len() == 1 && all[0]["pid"].is_u64())
    };
    assert!((0..1_000).any(is_described), "{lock:?}");
}

/// Adds the fields of each object that the command prints for the shell words in `line`.
fn printed_fields(home: &Home, line: &str, found: &mut BTreeSet<String>) {
    let output = home.shell(&format!("tenure {line}")).output().unwrap();
    for text in (stdout(&output) + &stderr(&output)).lines() {
        let object: Value = serde_json::from_str(text).expect(text);
        let event = object["event"].as_str().unwrap_or("answer");
        fields(&format!("{line} | {event}"), &object, found);
    }
}

fn assert_kept(listing: &str, found: &BTreeSet<String>) {
    let released = released(listing, found);
    let gone: Vec<_> = released.difference(found).collect();
    assert!(gone.is_empty(), "{gone:#?}");
}
