//! `tenure period reset`, when something happens between its read and its write.

use std::{
    process::Output,
    sync::{Arc, Mutex},
};

use tenure_servers::Proxy;

use crate::{
    redis_server::Server,
    support::{Home, exit, stderr, stdout},
};

/// The record before the reset, in Unix seconds.
const OLD: &str = "1700000000";
/// The record that the reset writes.
const NEW: &str = "1600000000";

/// Resets a record from `OLD` to `NEW`. When the first write is on its way, the record becomes
/// `meanwhile`, and the command gets `reply` in the server's place, if there is one. Returns the
/// command's output and the final record.
#[expect(clippy::disallowed_methods, reason = "this test does not fork")]
async fn reset(meanwhile: &'static str, reply: Option<&'static [u8]>) -> (Output, String) {
    let home = Home::new();
    let server = Arc::new(Server::start(&[]));
    assert!(
        home.output(["fence", "install", "--store", &server.url(), "n~done", OLD]).status.success()
    );

    // Intercept the first request that contains the new time.
    let proxy = Proxy::start(server.port()).await.unwrap();
    let once = Mutex::new(Some(Arc::clone(&server)));
    proxy.intercept(move |request| {
        let is_write = String::from_utf8_lossy(request).contains(&format!("\n{NEW}\r"));
        if !is_write {
            return None;
        }
        let server = once.lock().unwrap().take()?;
        let script = "return redis.call('SET',redis.call('KEYS','*~done')[1],ARGV[1])";
        assert_eq!(server.ask(&format!("EVAL {script:?} 0 {meanwhile}")), "+OK");
        reply.map(<[u8]>::to_vec)
    });

    // Reset the record through the proxy, and then read it directly.
    let url = format!("redis://127.0.0.1:{}", proxy.port());
    let run = tokio::task::spawn_blocking(move || {
        let output = home.output(["period", "reset", "--store", &url, "n", "--until", NEW]);
        let shown = home.objects(&["period", "show", "--json", "--store", &server.url(), "n"]);
        (output, shown[0]["until_unix"].to_string())
    });
    run.await.unwrap()
}

#[tokio::test]
async fn a_write_with_an_unknown_outcome_is_retried() {
    // The first write either had no effect (`OLD`) or was executed (`NEW`).
    for executed in [OLD, NEW] {
        let (output, record) = reset(executed, Some(b"not a reply\r\n")).await;
        assert_eq!((output.status.code(), &*record), (Some(0), NEW), "{output:?}");
        assert!(stderr(&output).contains("retrying"), "{output:?}");
        assert!(stdout(&output).starts_with("was: done until 2023-11-14T"), "{output:?}");
    }
}

#[tokio::test]
async fn a_record_that_has_changed_since_the_read_stays() {
    let (output, record) = reset("1800000000", None).await;
    assert_eq!((output.status.code(), &*record), (Some(exit::STALE), "1800000000"), "{output:?}");
}
