//! Requests when the connection or the server fails, or the request times out.

use std::time::Duration;

use tenure_core::{Failure, Reply};
use tenure_etcd::EtcdStore;
use tenure_servers::{Proxy, etcd};
use tenure_store::{ConnectError, Renewal, Store as _};

use crate::{asking::*, tap::Tap};

/// Gives the client time to notice that its connection has closed.
async fn let_client_notice_disconnect() {
    tokio::time::sleep(Duration::from_millis(200)).await;
}

#[tokio::test]
async fn reused_lease_saves_a_round_trip() {
    let server = server();
    let tap = Tap::start(server.port()).await;
    let store = EtcdStore::connect(&url(tap.port)).await.unwrap();
    let lock = name("nightly");
    let connections = tap.connections();

    // Each case is a request, and the number of gRPC requests that it takes.
    for (request, expected) in [
        (enqueue(1), 2),
        (renew(1), 2),
        (release(1), 1),
        (enqueue(2), 1),
        (release(2), 1),
        (enqueue(3), 1),
        (enqueue(4), 2),
        // The enqueue's response already showed that this client must wait.
        (claim(4), 0),
        (release(3), 1),
        (claim(4), 1),
        (release(4), 1),
    ] {
        let before = tap.requests();
        send(&store, &lock, request).await.unwrap();
        assert_eq!(tap.requests() - before, expected, "{request:?}");
    }
    assert_eq!(tap.connections(), connections);
}

/// A connection tolerates only a limited number of HTTP/2 streams that are reset before their end,
/// so renewals must end theirs normally.
#[tokio::test]
async fn renewals_reset_no_streams() {
    let server = server();
    let tap = Tap::start(server.port()).await;
    let store = EtcdStore::connect(&url(tap.port)).await.unwrap();
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    for _ in 0..100 {
        assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TTL }));
    }
    assert_eq!(tap.resets(), 0);
}

#[tokio::test]
async fn renewals_are_batched_with_separate_replies() {
    // The first `HELD` attempts acquire their locks. The others are renewed without having
    // acquired.
    const HELD: u8 = 96;
    const ALL: u8 = HELD + 16;
    // If etcd rejects a transaction with so many reads, each renewal is sent alone.
    for (flags, requests_per_lock) in [(&[][..], 0.25), (&["--max-txn-ops", "4"], 2.5)] {
        let server = etcd::start(flags).unwrap();
        let tap = Tap::start(server.port()).await;
        let store = EtcdStore::connect(&url(tap.port)).await.unwrap();
        let locks: Vec<_> = (1..=ALL).map(|byte| name(format!("lock-{byte}"))).collect();
        for (byte, lock) in (1..=HELD).zip(&locks) {
            grant(send(&store, lock, enqueue(byte)).await);
        }

        // Attempt 7 loses its key, and attempt 9 its etcd lease.
        etcdctl(server.port(), &["del", "lock-7/707070707070707"]);
        etcdctl(server.port(), &["lease", "revoke", "909090909090909"]);

        // Renew all attempts at once.
        let renewal = |(byte, lock)| Renewal { lock, nonce: nonce(byte), term: TTL };
        let renewals: Vec<_> = (1..).zip(&locks).map(renewal).collect();
        let before = tap.requests();
        let replies = store.renewals().unwrap().renew(&renewals, Duration::from_secs(60)).await;
        let requests = u32::try_from(tap.requests() - before).unwrap();
        assert!(f64::from(requests) <= f64::from(ALL) * requests_per_lock, "{requests} requests");
        assert_eq!(replies.len(), renewals.len());

        for (byte, reply) in (1..).zip(replies) {
            let gone = byte == 7 || byte == 9 || byte > HELD;
            let expected = if gone { Reply::Gone } else { Reply::Renewed { term: TTL } };
            assert_eq!(reply.unwrap(), expected, "{byte}");
        }
    }
}

#[tokio::test]
async fn request_to_stopped_server_is_not_sent_and_restart_recovers() {
    let mut server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);

    // While the server is down, requests fail as not sent. After its restart, the lease is intact.
    server.kill();
    let_client_notice_disconnect().await;
    let timeout = Duration::from_secs(10);
    assert_eq!(send_with_timeout(&store, &lock, renew(1), timeout).await, Err(Failure::NotSent));
    assert_eq!(send_with_timeout(&store, &lock, enqueue(2), timeout).await, Err(Failure::NotSent));
    server.restart().unwrap();
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TTL }));

    // Connecting to a stopped server fails, and the error names the server.
    let address = url(server.port());
    drop(server);
    let refused = EtcdStore::connect(&address).await;
    let Err(ConnectError::Unreachable(error)) = refused else { panic!("{refused:?}") };
    assert_eq!(error.failure(), Failure::NotSent);
    assert!(error.to_string().contains(address.trim_start_matches("etcd://")), "{error}");
}

#[tokio::test]
async fn idle_disconnect_fails_no_request() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = EtcdStore::connect(&url(proxy.port())).await.unwrap();
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    for _ in 0..3 {
        proxy.cut();
        let_client_notice_disconnect().await;
        assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TTL }));
    }
}

#[tokio::test]
async fn timeout_is_unknown_and_replaces_connection() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = EtcdStore::connect(&url(proxy.port())).await.unwrap();
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    let before = proxy.connections();

    // The proxy holds back the response, so the release times out.
    proxy.hold(true);
    let short_timeout = Duration::from_millis(200);
    assert_eq!(
        send_with_timeout(&store, &lock, release(1), short_timeout).await,
        Err(Failure::Unknown)
    );
    proxy.hold(false);
    // The release was executed, although the client could not know that.
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Gone));
    assert_eq!(proxy.connections(), before + 1);
}

/// A missing response within so short a time is no evidence against a shared connection.
#[tokio::test]
async fn very_short_timeout_keeps_connection() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = EtcdStore::connect(&url(proxy.port())).await.unwrap();
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    let keeps_connection = async || {
        let before = proxy.connections();
        proxy.hold(true);
        let tiny_timeout = Duration::from_millis(10);
        assert_eq!(
            send_with_timeout(&store, &lock, renew(1), tiny_timeout).await,
            Err(Failure::Unknown)
        );
        proxy.hold(false);
        assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TTL }));
        proxy.connections() == before
    };
    // On a busy machine the request may wait longer than its timeout, but not every time.
    let mut tries = 0;
    while !keeps_connection().await {
        tries += 1;
        assert!(tries < 10, "the connection was replaced every time");
    }
}

#[tokio::test]
async fn interrupted_request_is_unknown_and_not_resent() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = EtcdStore::connect(&url(proxy.port())).await.unwrap();
    let lock = name("nightly");
    // Leave a reusable lease, so that the next enqueue's first request creates the key.
    grant(send(&store, &name("other"), enqueue(1)).await);
    assert_eq!(send(&store, &name("other"), release(1)).await, Ok(Reply::Released));

    proxy.hold(true);
    let request = send(&store, &lock, enqueue(2));
    let cutting = async {
        while keys(&server, "nightly").is_empty() {
            tokio::task::yield_now().await;
        }
        proxy.cut();
        proxy.hold(false);
    };
    assert_eq!(tokio::join!(request, cutting).0, Err(Failure::Unknown));
    let output = etcdctl(server.port(), &["get", "--prefix", "nightly/", "-w", "fields"]);
    assert!(output.contains("\"Version\" : 1"), "{output}");

    // A retry finds the grant. Its lease is not reused, because the lost request may still arrive.
    grant(send(&store, &lock, enqueue(2)).await);
    assert_eq!(send(&store, &lock, release(2)).await, Ok(Reply::Released));
    let leases = etcdctl(server.port(), &["lease", "list"]);
    assert!(leases.starts_with("found 0 leases"), "{leases}");
}

#[tokio::test]
async fn cancelled_attempt_is_undone_by_release() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let store = EtcdStore::connect(&url(proxy.port())).await.unwrap();
    let lock = name("nightly");
    for byte in 1..=20 {
        proxy.hold(byte % 2 == 0);
        let request = send(&store, &lock, enqueue(byte));
        tokio::select! {
            _ = request => {}
            () = proxy.heard() => {}
        }
        proxy.hold(false);
        let released = send(&store, &lock, release(byte)).await;
        assert!(matches!(released, Ok(Reply::Released | Reply::Gone)), "{released:?}");
    }
    // A request that was in flight during its release found no lease to attach its key to.
    grant(send(&store, &lock, enqueue(99)).await);
    assert_eq!(send(&store, &lock, release(99)).await, Ok(Reply::Released));
    assert_eq!(keys(&server, "nightly"), [""; 0]);
}

#[tokio::test]
async fn request_to_frozen_server_ends_at_its_timeout() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    server.freeze();
    let short_timeout = Duration::from_millis(200);
    assert_eq!(
        send_with_timeout(&store, &lock, renew(1), short_timeout).await,
        Err(Failure::Unknown)
    );
    let again = send_with_timeout(&store, &lock, renew(1), short_timeout).await;
    assert!(matches!(again, Err(Failure::Unknown | Failure::NotSent)), "{again:?}");
    server.thaw();
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TTL }));
}
