//! The store's requests to etcd, and its replies.

use std::time::Duration;

use tenure_core::{Promise, Reply, Token};
use tenure_store::{Inspection, Store as _};

use crate::asking::*;

#[tokio::test]
async fn waiters_are_granted_in_order() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");

    // Attempt 1 gets the lock, and attempts 2 and 3 wait.
    let (first, promise) = grant(send(&store, &lock, enqueue(1)).await);
    assert_eq!(promise, Promise::Term(TTL));
    let enqueued =
        |attempt| Ok(Reply::Enqueued { nonce: nonce(attempt), term: TTL, retry_after: None });
    assert_eq!(send(&store, &lock, enqueue(2)).await, enqueued(2));
    assert_eq!(send(&store, &lock, enqueue(3)).await, enqueued(3));
    assert_eq!(send(&store, &lock, claim(2)).await, Ok(Reply::NotYet { retry_after: None }));
    assert_eq!(send(&store, &lock, renew(2)).await, Ok(Reply::Renewed { term: TTL }));

    // After the release, only attempt 2 can claim it. `Promise::Place` means that its lease lasts
    // as long as its queue entry.
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));
    assert_eq!(send(&store, &lock, claim(3)).await, Ok(Reply::NotYet { retry_after: None }));
    let (second, promise) = grant(send(&store, &lock, claim(2)).await);
    assert_eq!(promise, Promise::Place);
    assert!(second > first);

    // The released attempt is gone.
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Gone));
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Gone));
    assert_eq!(send(&store, &lock, claim(1)).await, Ok(Reply::Gone));
}

#[tokio::test]
async fn repeated_enqueue_returns_same_grant() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    let grants = [
        grant(send(&store, &lock, enqueue(1)).await),
        grant(send(&store, &lock, enqueue(1)).await),
        // Another process, which knows only the nonce.
        grant(send(&self::store(&server).await, &lock, enqueue(1)).await),
    ];
    assert_eq!(grants, [grants[0]; 3]);
    assert_eq!(keys(&server, "nightly"), ["nightly/101010101010101"]);
    let held = store.inspect(&lock).await.unwrap();
    let Inspection::Held { token, remaining, holder } = held else { panic!("{held:?}") };
    assert_eq!((token, holder), (Some(grants[0].0), Some(nonce(1).to_string())));
    assert!(remaining.unwrap() <= TTL);
}

#[tokio::test]
async fn failed_try_leaves_no_key_or_lease() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    let (token, _) = grant(send(&store, &lock, acquire(1)).await);
    let busy = Ok(Reply::Busy { retry_after: None, holder: Some(token) });
    assert_eq!(send(&store, &lock, acquire(2)).await, busy);
    assert_eq!(keys(&server, "nightly"), ["nightly/101010101010101"]);
    // The output is a heading and the holder's lease.
    assert_eq!(etcdctl(server.port(), &["lease", "list"]).lines().count(), 2);
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));
    assert!(grant(send(&store, &lock, acquire(2)).await).0 > token);
}

#[tokio::test]
async fn a_release_touches_no_other_holder() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));
    // This attempt reuses the first one's etcd lease.
    grant(send(&store, &lock, enqueue(2)).await);
    // The output is a heading and that one lease.
    assert_eq!(etcdctl(server.port(), &["lease", "list"]).lines().count(), 2);
    for store in [&store, &self::store(&server).await] {
        assert_eq!(send(store, &lock, release(1)).await, Ok(Reply::Gone));
        assert_eq!(send(store, &lock, release(3)).await, Ok(Reply::Gone));
    }
    assert_eq!(send(&store, &lock, renew(2)).await, Ok(Reply::Renewed { term: TTL }));

    // A process that knows only the nonce can release an attempt on its own etcd lease, but not one
    // on a reused lease.
    let other = self::store(&server).await;
    assert_eq!(send(&other, &lock, release(2)).await, Ok(Reply::Gone));
    assert_eq!(send(&store, &lock, release(2)).await, Ok(Reply::Released));
    grant(send(&other, &lock, enqueue(4)).await);
    assert_eq!(send(&store, &lock, release(4)).await, Ok(Reply::Released));
    assert_eq!(keys(&server, "nightly"), [""; 0]);
}

/// etcd's minimum TTL is one and a half times its election timeout, in whole seconds.
#[tokio::test]
async fn promise_is_ttl_that_server_granted() {
    let server = tenure_servers::etcd::start(&["--election-timeout=8000"]).unwrap();
    let store = store(&server).await;
    let lock = name("nightly");
    let minimum = Duration::from_secs(12);

    // A TTL below the minimum is raised to it.
    let (_, promise) = grant(send(&store, &lock, enqueue_for(1, Duration::from_millis(300))).await);
    assert_eq!(promise, Promise::Term(minimum));
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: minimum }));

    // A TTL is rounded up to whole seconds.
    let (_, promise) =
        grant(send(&store, &name("b"), enqueue_for(2, Duration::from_millis(12_001))).await);
    assert_eq!(promise, Promise::Term(Duration::from_secs(13)));

    // A long TTL is granted, up to etcd's limit of 9,000,000,000 s.
    let year = Duration::from_secs(365 * 24 * 60 * 60);
    let (_, promise) = grant(send(&store, &name("c"), enqueue_for(3, year)).await);
    assert_eq!(promise, Promise::Term(year));
    let too_long = Duration::from_secs(9_000_000_001);
    assert_eq!(send(&store, &name("d"), enqueue_for(4, too_long)).await, Err(REFUSED));
}

#[tokio::test]
async fn deleted_key_is_gone_although_its_lease_lives() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    etcdctl(server.port(), &["del", "nightly/101010101010101"]);
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Gone));

    // A key of the same name, put there later, is not ours.
    etcdctl(server.port(), &["put", "nightly/101010101010101", "x"]);
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Gone));
    assert_eq!(send(&store, &lock, claim(1)).await, Ok(Reply::Gone));
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Gone));
    assert_eq!(send(&store, &lock, enqueue(1)).await, Err(REFUSED_FOR_NOW));
    assert_eq!(keys(&server, "nightly"), ["nightly/101010101010101"]);
}

#[tokio::test]
async fn revoked_lease_is_gone() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    etcdctl(server.port(), &["lease", "revoke", "101010101010101"]);
    assert_eq!(send(&store, &lock, renew(1)).await, Ok(Reply::Gone));
    assert_eq!(send(&store, &lock, claim(1)).await, Ok(Reply::Gone));
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Gone));
}

/// The next attempt finds that the reusable lease has ended, and creates a new one.
#[tokio::test]
async fn revoked_reusable_lease_does_not_fail_next_attempt() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));
    etcdctl(server.port(), &["lease", "revoke", "101010101010101"]);
    let (_, promise) = grant(send(&store, &lock, enqueue(2)).await);
    assert_eq!(promise, Promise::Term(TTL));
    assert_eq!(send(&store, &lock, renew(2)).await, Ok(Reply::Renewed { term: TTL }));
    assert_eq!(send(&store, &lock, release(2)).await, Ok(Reply::Released));
}

/// The keys of `jobs/ad` have the same prefix as those of `jobs`.
#[tokio::test]
async fn locks_with_common_prefix_are_independent() {
    let server = server();
    let store = store(&server).await;
    let long = name("jobs/ad");
    let short = name("jobs");
    grant(send(&store, &long, enqueue(1)).await);
    etcdctl(server.port(), &["put", "jobs/config", "x"]);
    grant(send(&store, &short, enqueue(2)).await);
    grant(send(&store, &name("jobs/"), enqueue(3)).await);

    let enqueued = Ok(Reply::Enqueued { nonce: nonce(4), term: TTL, retry_after: None });
    assert_eq!(send(&store, &short, enqueue(4)).await, enqueued);
    assert_eq!(send(&store, &short, claim(4)).await, Ok(Reply::NotYet { retry_after: None }));
    let (notices, mut hint_receiver) = hints();
    let watching = execute(&store, &short, watch(4), &notices, TTL).await.unwrap();
    assert_eq!(watching.reply, Reply::Watching);
    assert_eq!(send(&store, &short, release(2)).await, Ok(Reply::Released));
    hint_receiver.recv().await.unwrap();
    grant(send(&store, &short, claim(4)).await);

    let Inspection::Held { holder, .. } = store.inspect(&short).await.unwrap() else { panic!() };
    assert_eq!(holder, Some(nonce(4).to_string()));
    assert_eq!(send(&store, &short, release(4)).await, Ok(Reply::Released));
    assert_eq!(store.inspect(&short).await.unwrap(), Inspection::Free);
    assert!(matches!(store.inspect(&long).await.unwrap(), Inspection::Held { .. }));
}

#[tokio::test]
async fn names_may_be_any_bytes() {
    let server = server();
    let store = store(&server).await;
    let long = vec![b'x'; 4096];
    let names: [&[u8]; 8] =
        [b"\0", b"/", b"a", b"A", b"\xff\xfe/", "Ä/ä 🔒".as_bytes(), b"%2F", &long];
    let mut tokens: Vec<Token> = Vec::new();
    for (attempt, bytes) in (1..).zip(names) {
        tokens.push(grant(send(&store, &name(bytes), enqueue(attempt)).await).0);
    }
    assert!(tokens.is_sorted());
    for (attempt, bytes) in (1..).zip(names) {
        let renewed = Ok(Reply::Renewed { term: TTL });
        assert_eq!(send(&store, &name(bytes), renew(attempt)).await, renewed);
        assert_eq!(send(&store, &name(bytes), release(attempt)).await, Ok(Reply::Released));
    }
}

#[tokio::test]
async fn waiter_that_left_is_skipped() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    for attempt in [2, 3] {
        assert!(matches!(send(&store, &lock, enqueue(attempt)).await, Ok(Reply::Enqueued { .. })));
    }

    let (notices, mut hint_receiver) = hints();
    assert_eq!(
        execute(&store, &lock, watch(3), &notices, TTL).await.unwrap().reply,
        Reply::Watching
    );
    assert_eq!(send(&store, &lock, release(2)).await, Ok(Reply::Released));
    hint_receiver.recv().await.unwrap();
    assert_eq!(send(&store, &lock, claim(3)).await, Ok(Reply::NotYet { retry_after: None }));
    assert_eq!(
        execute(&store, &lock, watch(3), &notices, TTL).await.unwrap().reply,
        Reply::Watching
    );
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));
    hint_receiver.recv().await.unwrap();
    grant(send(&store, &lock, claim(3)).await);
}

#[tokio::test]
async fn unwatch_stops_hints() {
    let server = server();
    let store = store(&server).await;
    let lock = name("nightly");
    grant(send(&store, &lock, enqueue(1)).await);
    let mut receivers = Vec::new();
    for attempt in [2, 3] {
        assert!(matches!(send(&store, &lock, enqueue(attempt)).await, Ok(Reply::Enqueued { .. })));
        let (notices, hint_receiver) = hints();
        let watching = execute(&store, &lock, watch(attempt), &notices, TTL).await;
        assert_eq!(watching.unwrap().reply, Reply::Watching);
        receivers.push(hint_receiver);
    }

    assert_eq!(send(&store, &lock, unwatch(3)).await, Ok(Reply::Released));
    assert_eq!(send(&store, &lock, release(2)).await, Ok(Reply::Released));
    assert_eq!(send(&store, &lock, release(1)).await, Ok(Reply::Released));
    receivers[0].recv().await.unwrap();
    // The watch is gone, and with it the only sender. The server drops the watch too.
    assert_eq!(receivers[1].recv().await, None);
    while metric(&server, "etcd_debugging_mvcc_watcher_total") > 0.0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
