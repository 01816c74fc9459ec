//! Both Redis backends on a real server that has restarted.
//!
//! A *hold* is the time for which acquires are held back. Only the shortest is waited for.
#![expect(clippy::unwrap_used, reason = "helpers fail their test")]

use std::time::Duration;

use tenure_lite::{DenyReason, Error, Failure, Locks, LossReason, RedisOptions, Store, Tokio};
use tenure_servers::{
    Server,
    redis::{cli, start, start_sentinel},
};
use tokio::time::{Instant, timeout};

use crate::eventually;

const LIMIT: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3_600);
const LONGEST_HOLD: Duration = Duration::from_secs(30);

#[derive(Clone, Copy)]
enum Backend {
    Socket,
    RedisRs,
}

fn on_a_socket(server: &Server, ttl: Duration) -> Locks<Tokio, impl Store + use<>> {
    let locks = tenure_lite::redis(&format!("127.0.0.1:{}", server.port()), RedisOptions::new());
    locks.unwrap().configure(|lease| lease.ttl(ttl).attempt_timeout(ttl / 4)).unwrap()
}

/// Tries a lock once, with a new client.
async fn try_once(backend: Backend, server: &Server, ttl: Duration) -> Result<(), Error> {
    match backend {
        Backend::Socket => on_a_socket(server, ttl).try_with("job", async |_| ()).await,
        Backend::RedisRs => {
            let client = redis::Client::open(("127.0.0.1", server.port())).unwrap();
            let config = redis::AsyncConnectionConfig::new()
                .set_connection_timeout(None)
                .set_response_timeout(None);
            let connection = client.get_multiplexed_async_connection_with_config(&config).await;
            let locks = tenure_lite::redis_rs(connection.unwrap(), RedisOptions::new())?;
            let locks = locks.configure(|lease| lease.ttl(ttl).attempt_timeout(ttl / 4))?;
            locks.try_with("job", async |_| ()).await
        }
    }
}

/// Restarts the server, and returns an instant before its new start.
fn restart(server: &mut Server) -> Instant {
    let before = Instant::now();
    server.restart().unwrap();
    before
}

/// Checks the result of a try on a server that holds it back until the uptime reaches `hold`. On a
/// slow machine that time may have passed.
#[track_caller]
fn assert_held_back(result: Result<(), Error>, hold: Duration, restarted: Instant) {
    let at_least = hold.saturating_sub(restarted.elapsed());
    match result {
        Err(Error::Denied {
            reason:
                DenyReason::Failed(Failure::Refused { permanent: false, retry_after: Some(left) }),
            cause: Some(cause),
            ..
        }) => {
            assert!((at_least..=hold).contains(&left), "{left:?} of {hold:?}");
            assert!(cause.contains("has restarted"), "{cause}");
        }
        other => assert!(at_least.is_zero(), "{other:?} with {at_least:?} left"),
    }
}

#[tokio::test]
async fn each_ttl_is_held_back_for_its_own_time_after_a_restart_from_a_snapshot() {
    for backend in [Backend::Socket, Backend::RedisRs] {
        // A new server holds nothing back.
        let mut server = start(&[]).unwrap();
        assert_eq!(try_once(backend, &server, HOUR).await, Ok(()));
        cli(&server, &["SAVE"]).unwrap();
        let restarted = restart(&mut server);

        // A grant with a short TTL comes once that TTL has passed, and does not end the others' hold.
        let short = Duration::from_secs(2);
        while try_once(backend, &server, short).await.is_err() {
            assert!(restarted.elapsed() < LIMIT, "a short TTL is still held back");
            crate::world::sleep(100).await;
        }
        assert!(restarted.elapsed() >= short);

        let medium = Duration::from_secs(20);
        assert_held_back(try_once(backend, &server, medium).await, medium, restarted);
        assert_held_back(try_once(backend, &server, HOUR).await, LONGEST_HOLD, restarted);
    }
}

#[tokio::test]
async fn a_holder_learns_of_a_restart_at_once_and_tells_new_clients_of_an_empty_server() {
    let mut server = start(&[]).unwrap();
    let mut locks = on_a_socket(&server, HOUR);

    // Its first renewal would be due after 20 minutes.
    let mut restarted = Instant::now();
    let call = locks.with("job", async |_| {
        restarted = restart(&mut server);
        std::future::pending::<()>().await;
    });
    let result = timeout(LIMIT, call).await.unwrap();
    assert!(matches!(result, Err(Error::Lost { reason: LossReason::Gone, .. })), "{result:?}");

    // The run that it knew also survives `configure`.
    let mut locks = locks.configure(|lease| lease).unwrap();
    assert_held_back(locks.try_with("job", async |_| ()).await, LONGEST_HOLD, restarted);
    assert_held_back(try_once(Backend::RedisRs, &server, HOUR).await, LONGEST_HOLD, restarted);
}

#[tokio::test]
async fn nothing_is_held_back_if_every_write_is_kept_or_info_is_denied() {
    let durable = ["--appendonly", "yes", "--appendfsync", "always"];
    for (settings, rights) in [(&durable[..], "+info"), (&[], "-info")] {
        let mut server = start(settings).unwrap();
        assert_eq!(try_once(Backend::Socket, &server, HOUR).await, Ok(()));
        cli(&server, &["SAVE"]).unwrap();
        restart(&mut server);
        cli(&server, &["ACL", "SETUSER", "default", rights]).unwrap();

        for backend in [Backend::Socket, Backend::RedisRs] {
            assert_eq!(try_once(backend, &server, HOUR).await, Ok(()), "with {rights}");
        }
    }
}

#[tokio::test]
async fn redis_rs_does_not_check_a_server_that_a_sentinel_watches() {
    let server = start(&[]).unwrap();
    let _sentinel = start_sentinel(&server).unwrap();
    let subscribers = || cli(&server, &["PUBSUB", "NUMSUB", "__sentinel__:hello"]).unwrap();
    eventually(|| subscribers().ends_with('1')).await;

    cli(&server, &["SET", "__tenure:1:run", "that of the last primary"]).unwrap();
    assert_eq!(try_once(Backend::RedisRs, &server, HOUR).await, Ok(()));
}
