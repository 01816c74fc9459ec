//! The command line: invalid arguments exit 64, with a message that says how to correct them.

use std::os::unix::process::CommandExt;

use crate::support::{Home, exit, stderr, stdout};

#[test]
fn usage_errors_exit_64_with_a_hint() {
    let home = Home::new();
    let cases: [(&[&str], &str); 18] = [
        (&[], "Usage"),
        (&["fly"], "unrecognized subcommand"),
        (&["run"], "Usage"),
        (&["run", "n"], "<CMD>"),
        (&["run", "", "--", "true"], "a name of at least one byte"),
        (&["run", "--ttl", "-1s", "n", "--", "true"], "cannot be negative"),
        (&["run", "--ttl", "0s", "n", "--", "true"], "zero"),
        (&["run", "--ttl", "99999999999999999999s", "n", "--", "true"], "too long"),
        (&["run", "--wait", "soon", "n", "--", "true"], "write a duration as"),
        (&["run", "--wait", "1s", "--no-wait", "n", "--", "true"], "cannot be used with"),
        (&["run", "-E", "256", "n", "--", "true"], "256"),
        (&["run", "--store", "ftp://h", "n", "--", "true"], "no store for ftp://"),
        (&["run", "--store", "memory://", "n", "--", "true"], "would exclude nothing"),
        (&["run", "--store", "no url", "n", "--", "true"], "redis://HOST"),
        (&["run", "--ttl", "3s", "--grace", "3s", "n", "--", "true"], "grace"),
        (&["elect", "n"], "<CMD>"),
        (&["elect", "--no-wait", "n", "--", "true"], "unexpected argument"),
        (&["leader"], "<NAME>"),
    ];
    for (arguments, hint) in cases {
        let output = home.output(arguments);
        let errors = stderr(&output);
        assert_eq!(output.status.code(), Some(exit::USAGE), "{arguments:?}: {errors}");
        assert!(errors.contains(hint), "{arguments:?}: {errors}");
        assert_eq!(stdout(&output), "", "{arguments:?}");
    }
}

/// A missing secret leaves the variable empty. With the default store, each machine would then have
/// its own locks.
#[test]
fn empty_store_variable_is_refused() {
    let home = Home::new();
    let output = home.tenure(["status", "n"]).env("TENURE_STORE", "").output().unwrap();
    assert_eq!(output.status.code(), Some(exit::USAGE), "{}", stderr(&output));
    assert!(stderr(&output).contains("TENURE_STORE is empty"), "{}", stderr(&output));
}

#[test]
fn watchdog_cannot_be_started_by_hand() {
    let home = Home::new();
    for control in ["0", "77", "-1"] {
        let mut command = home.tenure(["--control", control, "--", "true"]);
        let output = command.arg0("tenure-watchdog").output().unwrap();
        assert_eq!(output.status.code(), Some(exit::USAGE), "{}", stderr(&output));
    }
}

#[test]
fn help_and_version_exit_0() {
    let home = Home::new();
    for arguments in [["--help"].as_slice(), &["--version"], &["run", "--help"], &["help", "run"]] {
        let output = home.output(arguments);
        assert_eq!(output.status.code(), Some(0), "{arguments:?}");
        assert_ne!(stdout(&output), "", "{arguments:?}");
        assert!(!stdout(&output).contains("watchdog --"), "{arguments:?}");
    }
}

#[test]
fn password_is_never_printed() {
    let home = Home::new();
    for url in ["redis://user:s3cret@127.0.0.1:1/0", "redis://user:s3cret@[", "nats://s3cret@h"] {
        let output = home.output(["run", "--store", url, "n", "--", "true"]);
        assert!(!stderr(&output).contains("s3cret"), "{}", stderr(&output));
        assert_ne!(output.status.code(), Some(0));
    }
    let output = home.output(["status", "n", "redis://user:s3cret@h"]);
    assert_eq!(output.status.code(), Some(exit::USAGE));
    assert!(!stderr(&output).contains("s3cret"), "{}", stderr(&output));
}

/// Users paste a password into a URL without escaping it.
#[test]
fn no_part_of_a_password_is_taken_for_a_host() {
    const SCHEMES: [&str; 9] = [
        "redis",
        "redlock",
        "postgres",
        "postgres+advisory",
        "mysql",
        "mysql+getlock",
        "etcd",
        "zookeeper",
        "azure-blob+http",
    ];
    let home = Home::new();
    let mut runs = Vec::new();
    for scheme in SCHEMES {
        for password in ["1@s3cret", "1/s3cret", "1#s3cret", "1?s3cret"] {
            let url = format!("{scheme}://user:{password}@127.0.0.1:1/a");
            let run = home.start(["run", "--store", &url, "-n", "n", "--", "true"]);
            runs.push((url, run));
        }
    }
    for (url, mut run) in runs {
        let errors = run.rest_of_stderr();
        assert!(!errors.is_empty() && !errors.concat().contains("s3cret"), "{url}: {errors:?}");
        assert_ne!(run.code(), 0);
    }
}

#[test]
fn man_pages_and_completions_are_printed() {
    let home = Home::new();
    let page = stdout(&home.output(["man"]));
    assert!(page.contains(".TH tenure 1"), "{page}");
    let page = stdout(&home.output(["man", "run"]));
    assert!(page.contains(".TH tenure-run 1"), "{page}");
    for word in
        ["TENURE_TOKEN", "\\-\\-grace", "\\-\\-once\\-per", "SYNOPSIS", ".SH \"EXIT STATUS\""]
    {
        assert!(page.contains(word), "{word} is not in {page}");
    }
    let page = stdout(&home.output(["man", "elect"]));
    assert!(page.contains("resigns") && page.contains(".SH SIGNALS"), "{page}");
    assert!(stdout(&home.output(["man", "break"])).contains(".SH RISK"));
    assert!(stdout(&home.output(["man", "period"])).contains("REPEATING A FINISHED PERIOD"));
    assert_eq!(home.output(["man", "watchdog"]).status.code(), Some(exit::USAGE));
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = stdout(&home.output(["completions", shell]));
        for word in ["no-wait", "once-per", "at-most", "limit", "also", "label", "list", "break"] {
            assert!(script.contains(word), "{shell} does not offer {word}");
        }
        assert!(!script.contains("watchdog"), "{shell} offers the hidden watchdog");
    }
}

#[cfg(feature = "servers")]
#[test]
fn a_store_that_cannot_be_reached_exits_69() {
    let home = Home::new();
    let url = "redis://127.0.0.1:1";
    for arguments in [
        ["run", "--store", url, "n", "--", "true"].as_slice(),
        &["status", "--store", url, "n"],
        &["elect", "--store", url, "n", "--", "true"],
        &["leader", "--store", url, "n"],
        &["doctor", url],
    ] {
        let output = home.output(arguments);
        assert_eq!(
            output.status.code(),
            Some(exit::UNAVAILABLE),
            "{arguments:?}: {}",
            stderr(&output)
        );
    }
    let output = home.output(["run", "--json", "--store", url, "n", "--", "true"]);
    assert_eq!(output.status.code(), Some(exit::UNAVAILABLE));
    let event: serde_json::Value = serde_json::from_slice(&output.stderr).unwrap();
    assert_eq!((&event["event"], &event["kind"]), (&"failed".into(), &"unreachable".into()));
}

#[test]
fn init_succeeds_where_nothing_is_needed() {
    let home = Home::new();
    let folder = home.folder.path().join("named").display().to_string();
    for store in [[&*folder].as_slice(), &["--store", &folder], &["--store-file", &folder]] {
        let init = home.output(["store", "init"].iter().chain(store));
        assert_eq!(init.status.code(), Some(0), "{}", stderr(&init));
        assert!(stdout(&init).starts_with("scope:") && stdout(&init).contains("named"));
    }
}

#[cfg(feature = "servers")]
#[test]
fn the_schema_is_printed_without_a_connection() {
    let home = Home::new();
    for (store, word) in [("postgresql", "bytea"), ("jdbc:mysql://127.0.0.1:1/app", "InnoDB")] {
        let sql = stdout(&home.output(["store", "schema", store]));
        assert!(sql.contains("tenure_v1_lease") && sql.contains(word), "{sql}");
    }
    let none = home.output(["store", "schema", "redis"]);
    assert_eq!((none.status.code(), stdout(&none)), (Some(exit::USAGE), String::new()));
}

#[test]
fn prune_needs_confirmation_and_keeps_tokens_rising() {
    let home = Home::new();
    let token = || stdout(&home.output(["run", "n", "--", "sh", "-c", "echo $TENURE_TOKEN"]));
    assert_eq!(token(), "1\n");
    let refused = home.output(["store", "prune"]);
    assert_eq!(refused.status.code(), Some(exit::USAGE));
    assert!(stderr(&refused).contains("token 1"), "{}", stderr(&refused));
    let pruned = home.output(["store", "prune", "--all-clients-upgraded"]);
    assert_eq!(stdout(&pruned), "removed 1 free lock\n", "{}", stderr(&pruned));
    assert!(token().trim().parse::<u64>().unwrap() > 1);
}

#[cfg(not(feature = "sqlserver"))]
#[test]
fn a_build_without_sql_server_names_the_feature() {
    let url = "sqlserver://127.0.0.1:1/app";
    let refused = Home::new().output(["run", "--store", url, "a lock", "--", "true"]);
    assert_eq!(refused.status.code(), Some(exit::USAGE));
    assert!(stderr(&refused).contains("--path cli --features sqlserver"), "{}", stderr(&refused));
}
