//! The holder of a session lock stops before the server gives the lock away.

use std::sync::mpsc::channel;

use tenure_mock_sqlserver::MockServer;
use tenure_servers::{Proxy, Server, mariadb, postgres, url};
use tokio::task::spawn_blocking;

use crate::{
    sql_clients::mysql,
    support::{Home, exit, stderr, stdout},
};

/// Runs `tenure store init` on the server, and returns the store's URL.
fn initialised(home: &Home, scheme: &str, server: &Server) -> String {
    let url = url(scheme, &[server.port()]);
    let output = home.output(["store", "init", &url]);
    assert!(output.status.success(), "{}", stderr(&output));
    url
}

/// Holds back the server's replies long before the first renewal, and checks that the lock stays
/// held while the job stops.
///
/// `limit` is a session setting that the client must have sent. It makes the server keep a silent
/// connection open for the job's grace period of ten minutes.
#[expect(clippy::disallowed_methods, reason = "this test does not fork")]
async fn keeps_the_lock_while_it_stops(scheme: &'static str, server: Server, limit: &'static str) {
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (sent, requests) = channel();
    proxy.intercept(move |request| {
        let _ = sent.send(String::from_utf8_lossy(request).into_owned());
        None
    });
    let test = move || {
        let home = Home::new();
        let direct = initialised(&home, scheme, &server);
        // The proxy must be able to read the requests.
        let store = url(scheme, &[proxy.port()]) + "?ssl=false";
        let options = ["run", "--ttl", "1h", "--grace", "10m", "--store", &store, "n", "-c"];
        let job = "trap 'echo TERM' TERM; echo up; while :; do sleep 0.1; done";
        let mut run = home.start(options.iter().chain(&[job]));
        assert_eq!(run.line(), "up");

        // Without replies, the job is asked to stop. It ignores TERM, and keeps running.
        proxy.hold(true);
        assert_eq!(run.line(), "TERM");
        proxy.hold(false);

        // Another client still finds the lock held.
        let next = home.output(["run", "-w", "2s", "--store", &direct, "n", "true"]);
        assert_eq!(next.status.code(), Some(exit::BUSY), "{}", stderr(&next));
        assert!(requests.try_iter().collect::<String>().contains(limit));
    };
    spawn_blocking(test).await.unwrap();
}

#[tokio::test]
async fn an_advisory_lock_outlasts_the_grace_period() {
    let server = postgres::start(&[]).unwrap();
    keeps_the_lock_while_it_stops("postgres+advisory", server, "'tcp_user_timeout', '625s'").await;
}

#[tokio::test]
async fn a_get_lock_outlasts_the_grace_period() {
    let server = mariadb::start(&[]).unwrap();
    keeps_the_lock_while_it_stops("mysql+getlock", server, "wait_timeout = 616").await;
}

/// Checks that the longest grace period on `store` is `seconds`.
fn shortens_the_grace_period(home: &Home, store: &str, seconds: u64) {
    let warnings = |grace: u64| {
        let line = format!("tenure run -q --ttl 1h --grace {grace} n true");
        let output = home.shell(&line).env("TENURE_STORE", store).output().unwrap();
        assert!(output.status.success(), "{}", stderr(&output));
        stderr(&output)
    };
    assert_eq!(warnings(seconds), "");
    let warning = warnings(seconds + 1);
    assert!(warning.contains(&format!("--grace is shortened to {seconds}")), "{warning}");
}

#[test]
fn the_grace_period_fits_the_keepalive_of_sql_server() {
    let home = Home::new();
    let server = MockServer::start().unwrap();
    let store = server.url("sqlserver+applock");
    assert!(home.output(["store", "init", &store]).status.success());
    shortens_the_grace_period(&home, &store, 14);
}

#[test]
fn the_grace_period_fits_the_keepalive_of_mariadb() {
    let home = Home::new();
    let server = mariadb::start(&[]).unwrap();
    if mysql(&server, "SELECT VERSION()").contains("MariaDB") {
        mysql(
            &server,
            "SET GLOBAL tcp_keepalive_time = 20, tcp_keepalive_interval = 2, tcp_keepalive_probes = 3",
        );
        shortens_the_grace_period(&home, &initialised(&home, "mysql+getlock", &server), 10);
    }
}

#[test]
fn advisory_locks_behind_a_pooler_get_a_warning() {
    let home = Home::new();
    let server = postgres::start(&[]).unwrap();
    let pooler = postgres::pool(server.port(), &[("pool_mode", "session")]).unwrap();
    for (scheme, at, warns) in [
        ("postgres+advisory", &server, false),
        ("postgres+advisory", &pooler, true),
        ("postgres", &pooler, false),
    ] {
        let report = stdout(&home.output(["doctor", &initialised(&home, scheme, at)]));
        assert_eq!(report.contains("tcp_keepidle"), warns, "{report}");
    }
}
