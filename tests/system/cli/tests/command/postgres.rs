//! The command on PostgreSQL.

use std::process::Command;

use tenure_servers::postgres;

use crate::support::{Home, exit, leaks, stderr};

/// A session lock has no deadline until its renewals fail, and is released at that deadline.
#[test]
fn a_session_that_cannot_be_renewed_stops_the_command_in_time() {
    let server = postgres::start(&[]).unwrap();
    let database = format!("127.0.0.1:{}/postgres", server.port());
    let home = Home::new();
    let admin = format!("postgres://postgres@{database}");
    assert!(home.output(["store", "init", &admin]).status.success());
    let execute = |sql| {
        let done = Command::new("psql").args([&admin, "-c", sql]).output().unwrap();
        assert!(done.status.success(), "{}", stderr(&done));
    };
    execute("CREATE USER app SUPERUSER");

    let store = format!("postgres+advisory://app@{database}");
    let script = "trap 'echo told; exit' TERM; echo up; while :; do sleep 0.01; done";
    let options = ["run", "--json", "--ttl", "12s", "--grace", "3s", "--store", &store, "n"];
    let mut run = home.start(options.iter().chain(&["--", "sh", "-c", script]));
    assert_eq!(run.line(), "up");

    // A renewal calls this function, so it fails from now on.
    execute("REVOKE EXECUTE ON FUNCTION pg_backend_pid FROM PUBLIC; ALTER USER app NOSUPERUSER");
    assert_eq!((run.line(), run.code()), ("told".to_owned(), exit::LOST));
    let events = run.rest_of_stderr();
    assert!(!events.iter().any(|line| line.contains(r#""event":"lost""#)), "{events:#?}");
}

#[test]
fn an_accepted_password_is_never_shown() {
    let server = postgres::start(&[]).unwrap();
    let home = Home::new();
    // The server trusts every password.
    for password in leaks::passwords().iter().filter(|password| password.contains('#')).take(1) {
        let url = format!("postgres://postgres:{password}@127.0.0.1:{}/postgres", server.port());
        for arguments in leaks::with_store(&url).iter().rev() {
            let output = leaks::run(&home, arguments, None);
            assert!(
                matches!(output.status.code(), Some(0 | 1 | exit::STALE)),
                "{}",
                stderr(&output)
            );
        }
    }
}

#[test]
fn init_succeeds_where_locking_is_refused() {
    let server = postgres::start(&[]).unwrap();
    let pooler = postgres::pool(server.port(), &[("pool_mode", "transaction")]).unwrap();
    let home = Home::new();
    let url = tenure_servers::url("postgres+advisory", &[pooler.port()]);
    let init = home.output(["store", "init", &url]);
    assert_eq!(init.status.code(), Some(0), "{}", stderr(&init));
    assert!(stderr(&init).contains("scope cannot be shown"), "{}", stderr(&init));
}
