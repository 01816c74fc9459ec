//! Counts the round trips from the start of `tenure run` to its job.
//!
//! Each test passes two limits to `check`: the most round trips for a new lock name, and the most
//! for a name that has been held before.
//!
//! `cargo xtask bench round-trips` reads the lines that these tests print.

use std::{fs, os::unix::fs::PermissionsExt as _, time::Duration};

use tenure_servers::{Proxy, Server, mariadb, postgres};
use tokio::task::spawn_blocking;

use crate::{
    sql_clients::{mysql, psql, succeed},
    support::Home,
};

const MIN_ATTEMPTS: u32 = 2;
const MAX_ATTEMPTS: u32 = 15;

const POSTGRES_TLS: &str = "app:secret@HOST/postgres?sslmode=require";

#[tokio::test]
async fn postgres_without_tls() {
    let url = "postgres://postgres@HOST/postgres?sslmode=disable";
    check("postgres-plain", &postgres::start(&[]).unwrap(), url, [7, 9]).await;
}

#[tokio::test]
async fn postgres_lease_table() {
    let url = format!("postgres://{POSTGRES_TLS}");
    check("postgres-lease", &postgres_with_tls(), &url, [12, 14]).await;
}

#[tokio::test]
async fn postgres_advisory_lock() {
    let url = format!("postgres+advisory://{POSTGRES_TLS}");
    check("postgres-advisory", &postgres_with_tls(), &url, [12, 14]).await;
}

#[tokio::test]
async fn postgres_advisory_lock_behind_pgbouncer() {
    let server = postgres_with_tls();
    let file = |name| format!("{}/data/{name}", server.folder().display());
    let settings = [
        ("pool_mode", "session"),
        ("auth_type", "scram-sha-256"),
        ("auth_file", &file("users.txt")),
        ("client_tls_sslmode", "require"),
        ("client_tls_cert_file", &file("server.crt")),
        ("client_tls_key_file", &file("server.key")),
    ];
    let pooler = postgres::pool(server.port(), &settings).unwrap();
    check("pgbouncer", &pooler, &format!("postgres+advisory://{POSTGRES_TLS}"), [22, 24]).await;
}

#[tokio::test]
async fn mariadb_lease_table() {
    let url = "mysql://app:secret@HOST/app?ssl-mode=required";
    check("mariadb-lease", &mariadb_with_tls(), url, [14, 17]).await;
}

#[tokio::test]
async fn mariadb_get_lock() {
    let url = "mysql+getlock://app:secret@HOST/app?ssl-mode=required";
    check("mariadb-get-lock", &mariadb_with_tls(), url, [23, 27]).await;
}

/// Checks the `limits` for a new lock name, and for one that has been held before.
///
/// A slow machine adds to a count: a hedged connect, a ping, or an answer in the middle of a
/// pipeline. So the lowest count decides, and each attempt leaves more time for a pipeline.
async fn check(name: &str, server: &Server, url: &str, limits: [usize; 2]) {
    succeed(&mut Home::new().tenure(["store", "init", &at_port(url, server.port())]));
    let is_within = |counts: [usize; 2]| counts[0] <= limits[0] && counts[1] <= limits[1];
    let mut lowest = [usize::MAX; 2];
    for attempt in 1..=MAX_ATTEMPTS {
        // Both counts use the same name, so the second finds that it has been held before.
        for lowest in &mut lowest {
            *lowest = count(server, url, attempt).await.min(*lowest);
        }
        if attempt >= MIN_ATTEMPTS && is_within(lowest) {
            break;
        }
    }
    println!("round trips of {name}: {} {}", lowest[0], lowest[1]);
    assert!(is_within(lowest), "{lowest:?} round trips, but the limits are {limits:?}");
}

/// Runs `tenure run` through a proxy, and returns the round trips until its job starts.
#[expect(clippy::disallowed_methods, reason = "this test does not fork")]
async fn count(server: &Server, url: &str, attempt: u32) -> usize {
    let proxy = if url.starts_with("postgres") {
        Proxy::start_as_nat(server.port()).await.unwrap()
    } else {
        Proxy::start(server.port()).await.unwrap()
    };
    proxy.pause_before_answers(attempt * Duration::from_millis(5));
    let url = at_port(url, proxy.port());
    // The proxy does not count TCP's handshake, or the wait for a server that speaks first.
    let per_connection = if url.starts_with("mysql") { 2 } else { 1 };
    let run = move || {
        let home = Home::new();
        let mut run = home.hold(&["--store", &url, "--ttl", "1h", &format!("job-{attempt}")]);
        let count = proxy.round_trips() + per_connection * proxy.connections();
        run.stop();
        count
    };
    spawn_blocking(run).await.unwrap()
}

fn at_port(url: &str, port: u16) -> String {
    url.replace("HOST", &format!("127.0.0.1:{port}")) + "&connect_timeout=60"
}

/// Returns a certificate and its key.
fn pem() -> String {
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    made.cert.pem() + &made.signing_key.serialize_pem()
}

fn postgres_with_tls() -> Server {
    let logins = "host all postgres 127.0.0.1/32 trust\nhostssl all app all scram-sha-256\n";
    let pem = pem();
    let users = "\"app\" \"secret\"\n";
    let files = [
        ("server.crt", &*pem),
        ("server.key", &pem),
        ("pg_hba.conf", logins),
        ("users.txt", users),
    ];
    let settings = [("ssl", "on"), ("password_encryption", "scram-sha-256")];
    let server = postgres::start_with(&files, &settings).unwrap();
    psql(&server, "CREATE USER app PASSWORD 'secret'; GRANT ALL ON SCHEMA public TO app");
    server
}

fn mariadb_with_tls() -> Server {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, pem()).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
    let [cert, key] = ["cert", "key"].map(|part| format!("--ssl-{part}={}", file.path().display()));
    let server = mariadb::start(&[&cert, &key]).unwrap();
    mysql(&server, "CREATE DATABASE app; CREATE USER app IDENTIFIED BY 'secret'");
    mysql(&server, "GRANT ALL ON app.* TO app");
    server
}
