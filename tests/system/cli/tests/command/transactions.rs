//! What `tenure status` and `tenure break` say about the transactions of PostgreSQL.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, Command, Stdio},
};

use tenure_servers::postgres;

use crate::support::{Home, exit, stdout};

/// The number of the name `nightly`.
const NUMBER: i64 = 3_043_134_503_785_307_926;

/// A session of `psql` that is idle in a transaction.
struct Transaction {
    psql: Child,
    backend: String,
}

impl Transaction {
    fn begin(url: &str, statement: &str) -> Self {
        let mut psql = Command::new("psql");
        psql.args(["-XAtq", "-v", "ON_ERROR_STOP=1", url]).env("PGAPPNAME", "shop");
        let mut psql = psql.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let input = psql.stdin.as_mut().unwrap();
        writeln!(input, "BEGIN; {statement}; SELECT 'backend ' || pg_backend_pid();").unwrap();

        let mut lines = BufReader::new(psql.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
        let backend = lines.find(|line| line.starts_with("backend ")).unwrap();
        Self { psql, backend }
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        writeln!(self.psql.stdin.take().unwrap(), "ROLLBACK;").unwrap();
        self.psql.wait().unwrap();
    }
}

fn status(home: &Home, store: &str, name: &str) -> (i32, String) {
    let output = home.output(["status", "--store", store, name]);
    (output.status.code().unwrap(), stdout(&output))
}

#[test]
fn a_transactions_lock_is_shown_with_or_without_the_tables() {
    let server = postgres::start(&[]).unwrap();
    let home = Home::new();
    let store =
        tenure_servers::url("postgres", &[server.port()]).replace("postgres://", "postgresql://");

    for has_tables in [false, true] {
        if has_tables {
            assert!(home.output(["store", "init", &store]).status.success());
        }
        assert_eq!(status(&home, &store, "nightly"), (0, "free\n".into()));

        let holder = Transaction::begin(&store, &format!("SELECT pg_advisory_xact_lock({NUMBER})"));
        let (code, shown) = status(&home, &store, "nightly");
        let start = format!("held by a transaction: {}, application \"shop\", ", holder.backend);
        assert!(code == exit::BUSY && shown.starts_with(&start), "{code}: {shown}");
        assert_eq!(shown.lines().count(), 1, "{shown}");
        assert_eq!(status(&home, &store, "other"), (0, "free\n".into()));
        drop(holder);

        // The number of the name `a` is negative.
        let share = "SELECT pg_advisory_xact_lock_shared(-3848465438864589366)";
        let _readers = [Transaction::begin(&store, share), Transaction::begin(&store, share)];
        let output = home.output(["status", "--json", "--store", &store, "a"]);
        let object: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let modes = object["transactions"].as_array().unwrap().iter().map(|it| &it["mode"]);
        assert_eq!(modes.collect::<Vec<_>>(), ["shared", "shared"]);
        assert_eq!((output.status.code(), &object["held"]), (Some(exit::BUSY), &true.into()));
    }
}

#[test]
fn the_backend_that_blocks_the_fence_is_named() {
    let server = postgres::start(&[]).unwrap();
    let home = Home::new();
    let store = tenure_servers::url("postgres", &[server.port()]);
    assert!(home.output(["store", "init", &store]).status.success());
    assert!(home.output(["fence", "install", "--store", &store, "nightly", "7"]).status.success());
    let _lease = home.hold(&["--store", &store, "--ttl", "10min", "nightly"]);
    let hung = Transaction::begin(&store, "SELECT FROM tenure_v1_fence FOR UPDATE");
    let blocks = format!("a transaction blocks the fence: {}, ", hung.backend);

    let (code, shown) = status(&home, &store, "nightly");
    assert!(code == exit::BUSY && shown.lines().nth(1).unwrap().starts_with(&blocks), "{shown}");

    let output = home.output(["status", "--json", "--store", &store, "nightly"]);
    let token =
        serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["token"].to_string();
    let broken = stdout(&home.output(["break", "--store", &store, "nightly", "--token", &token]));
    let remedy = format!("pg_terminate_{})", hung.backend.replace(' ', "("));
    assert!(broken.starts_with("freed") && broken.trim_end().ends_with(&remedy), "{broken}");

    let (code, shown) = status(&home, &store, "nightly");
    assert!(code == 0 && shown.starts_with(&format!("free\n{blocks}")), "{shown}");
    drop(hung);
    assert_eq!(status(&home, &store, "nightly"), (0, "free\n".into()));
}
