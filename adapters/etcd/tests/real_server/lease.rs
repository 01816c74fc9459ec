//! What the store asks of etcd, and what it makes of the answers.

use std::time::Duration;

use tenure_core::{Promise, Reply, Token};
use tenure_store::{Inspection, Store as _};

use crate::asking::*;

#[tokio::test]
async fn one_holds_and_the_others_wait_in_turn() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    let (first, promise) = grant(ask(&store, &lock, enqueue(1)).await);
    assert_eq!(promise, Promise::Term(TERM));
    let enqueued = |byte| Ok(Reply::Enqueued { nonce: nonce(byte), term: TERM, retry_after: None });
    assert_eq!(ask(&store, &lock, enqueue(2)).await, enqueued(2));
    assert_eq!(ask(&store, &lock, enqueue(3)).await, enqueued(3));
    assert_eq!(ask(&store, &lock, claim(2)).await, Ok(Reply::NotYet { retry_after: None }));
    assert_eq!(ask(&store, &lock, renew(2)).await, Ok(Reply::Renewed { term: TERM }));

    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Released));
    assert_eq!(ask(&store, &lock, claim(3)).await, Ok(Reply::NotYet { retry_after: None }));
    let (second, promise) = grant(ask(&store, &lock, claim(2)).await);
    assert_eq!(promise, Promise::Place);
    assert!(second > first);
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Gone));
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Gone));
    assert_eq!(ask(&store, &lock, claim(1)).await, Ok(Reply::Gone));
}

#[tokio::test]
async fn asked_again_the_same_attempt_gets_the_same_grant() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    let grants = [
        grant(ask(&store, &lock, enqueue(1)).await),
        grant(ask(&store, &lock, enqueue(1)).await),
        // A process that forgot everything but the nonce.
        grant(ask(&self::store(&server).await, &lock, enqueue(1)).await),
    ];
    assert_eq!(grants, [grants[0]; 3]);
    assert_eq!(keys(&server, "nightly"), ["nightly/101010101010101"]);
    let held = store.inspect(&lock).await.unwrap();
    let Inspection::Held { token, remaining, holder } = held else { panic!("{held:?}") };
    assert_eq!((token, holder), (Some(grants[0].0), Some(nonce(1).to_string())));
    assert!(remaining.unwrap() <= TERM);
}

#[tokio::test]
async fn a_try_that_fails_leaves_nothing_behind() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    let (token, _) = grant(ask(&store, &lock, acquire(1)).await);
    let busy = Ok(Reply::Busy { retry_after: None, holder: Some(token) });
    assert_eq!(ask(&store, &lock, acquire(2)).await, busy);
    assert_eq!(keys(&server, "nightly"), ["nightly/101010101010101"]);
    assert_eq!(etcdctl(server.port(), &["lease", "list"]).lines().count(), 2);
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Released));
    assert!(grant(ask(&store, &lock, acquire(2)).await).0 > token);
}

#[tokio::test]
async fn a_release_touches_no_other_holder() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Released));
    // On the lease that the first one left.
    grant(ask(&store, &lock, enqueue(2)).await);
    assert_eq!(etcdctl(server.port(), &["lease", "list"]).lines().count(), 2);
    for store in [&store, &self::store(&server).await] {
        assert_eq!(ask(store, &lock, release(1)).await, Ok(Reply::Gone));
        assert_eq!(ask(store, &lock, release(3)).await, Ok(Reply::Gone));
    }
    assert_eq!(ask(&store, &lock, renew(2)).await, Ok(Reply::Renewed { term: TERM }));
    // Another process, which knows the nonce alone, finds an attempt on its own lease, and no other.
    let other = self::store(&server).await;
    assert_eq!(ask(&other, &lock, release(2)).await, Ok(Reply::Gone));
    assert_eq!(ask(&store, &lock, release(2)).await, Ok(Reply::Released));
    grant(ask(&other, &lock, enqueue(4)).await);
    assert_eq!(ask(&store, &lock, release(4)).await, Ok(Reply::Released));
    assert_eq!(keys(&server, "nightly"), [""; 0]);
}

/// etcd's least term is one and a half times its election timeout, in whole seconds.
#[tokio::test]
async fn a_term_is_what_the_server_granted() {
    let server = tenure_servers::etcd::start(&["--election-timeout=8000"]).unwrap();
    let (store, lock) = (store(&server).await, name("nightly"));
    let least = Duration::from_secs(12);
    let (_, promise) = grant(ask(&store, &lock, enqueue_for(1, Duration::from_millis(300))).await);
    assert_eq!(promise, Promise::Term(least));
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: least }));
    let (_, promise) =
        grant(ask(&store, &name("b"), enqueue_for(2, Duration::from_millis(12_001))).await);
    assert_eq!(promise, Promise::Term(Duration::from_secs(13)));
    let year = Duration::from_secs(365 * 24 * 60 * 60);
    let (_, promise) = grant(ask(&store, &name("c"), enqueue_for(3, year)).await);
    assert_eq!(promise, Promise::Term(year));
    let ages = Duration::from_secs(9_000_000_001);
    assert_eq!(ask(&store, &name("d"), enqueue_for(4, ages)).await, Err(REFUSED));
}

#[tokio::test]
async fn a_key_that_somebody_deletes_is_gone_though_the_lease_lives() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    etcdctl(server.port(), &["del", "nightly/101010101010101"]);
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Gone));

    // A key of the same name, put there later, is not ours.
    etcdctl(server.port(), &["put", "nightly/101010101010101", "x"]);
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Gone));
    assert_eq!(ask(&store, &lock, claim(1)).await, Ok(Reply::Gone));
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Gone));
    assert_eq!(ask(&store, &lock, enqueue(1)).await, Err(REFUSED_FOR_NOW));
    assert_eq!(keys(&server, "nightly"), ["nightly/101010101010101"]);
}

#[tokio::test]
async fn a_lease_that_somebody_revokes_is_gone() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    etcdctl(server.port(), &["lease", "revoke", "101010101010101"]);
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Gone));
    assert_eq!(ask(&store, &lock, claim(1)).await, Ok(Reply::Gone));
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Gone));
}

/// The next attempt finds that the lease it was to sit on has ended, and gets one of its own.
#[tokio::test]
async fn a_lease_that_ended_while_it_was_left_over_costs_no_attempt() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Released));
    etcdctl(server.port(), &["lease", "revoke", "101010101010101"]);
    let (_, promise) = grant(ask(&store, &lock, enqueue(2)).await);
    assert_eq!(promise, Promise::Term(TERM));
    assert_eq!(ask(&store, &lock, renew(2)).await, Ok(Reply::Renewed { term: TERM }));
    assert_eq!(ask(&store, &lock, release(2)).await, Ok(Reply::Released));
}

/// Its keys begin as those of the shorter name's do.
#[tokio::test]
async fn locks_do_not_wait_for_those_whose_names_begin_alike() {
    let server = server();
    let store = store(&server).await;
    let (long, short) = (name("jobs/ad"), name("jobs"));
    grant(ask(&store, &long, enqueue(1)).await);
    etcdctl(server.port(), &["put", "jobs/config", "x"]);
    grant(ask(&store, &short, enqueue(2)).await);
    grant(ask(&store, &name("jobs/"), enqueue(3)).await);
    let enqueued = Ok(Reply::Enqueued { nonce: nonce(4), term: TERM, retry_after: None });
    assert_eq!(ask(&store, &short, enqueue(4)).await, enqueued);
    assert_eq!(ask(&store, &short, claim(4)).await, Ok(Reply::NotYet { retry_after: None }));
    let (notices, mut hinted) = hints();
    let watching = answer(&store, &short, watch(4), &notices, TERM).await.unwrap();
    assert_eq!(watching.reply, Reply::Watching);
    assert_eq!(ask(&store, &short, release(2)).await, Ok(Reply::Released));
    hinted.recv().await.unwrap();
    grant(ask(&store, &short, claim(4)).await);
    let Inspection::Held { holder, .. } = store.inspect(&short).await.unwrap() else { panic!() };
    assert_eq!(holder, Some(nonce(4).to_string()));
    assert_eq!(ask(&store, &short, release(4)).await, Ok(Reply::Released));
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
    for (byte, bytes) in (1..).zip(names) {
        tokens.push(grant(ask(&store, &name(bytes), enqueue(byte)).await).0);
    }
    assert!(tokens.is_sorted());
    for (byte, bytes) in (1..).zip(names) {
        let renewed = Ok(Reply::Renewed { term: TERM });
        assert_eq!(ask(&store, &name(bytes), renew(byte)).await, renewed);
        assert_eq!(ask(&store, &name(bytes), release(byte)).await, Ok(Reply::Released));
    }
}

#[tokio::test]
async fn whoever_left_the_queue_is_not_waited_for() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    for byte in [2, 3] {
        assert!(matches!(ask(&store, &lock, enqueue(byte)).await, Ok(Reply::Enqueued { .. })));
    }
    let (notices, mut hinted) = hints();
    assert_eq!(
        answer(&store, &lock, watch(3), &notices, TERM).await.unwrap().reply,
        Reply::Watching
    );
    assert_eq!(ask(&store, &lock, release(2)).await, Ok(Reply::Released));
    hinted.recv().await.unwrap();
    assert_eq!(ask(&store, &lock, claim(3)).await, Ok(Reply::NotYet { retry_after: None }));
    assert_eq!(
        answer(&store, &lock, watch(3), &notices, TERM).await.unwrap().reply,
        Reply::Watching
    );
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Released));
    hinted.recv().await.unwrap();
    grant(ask(&store, &lock, claim(3)).await);
}

#[tokio::test]
async fn who_stopped_waiting_is_not_hinted() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    let mut heard = Vec::new();
    for byte in [2, 3] {
        assert!(matches!(ask(&store, &lock, enqueue(byte)).await, Ok(Reply::Enqueued { .. })));
        let (notices, hinted) = hints();
        let watching = answer(&store, &lock, watch(byte), &notices, TERM).await;
        assert_eq!(watching.unwrap().reply, Reply::Watching);
        heard.push(hinted);
    }
    assert_eq!(ask(&store, &lock, unwatch(3)).await, Ok(Reply::Released));
    assert_eq!(ask(&store, &lock, release(2)).await, Ok(Reply::Released));
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Released));
    heard[0].recv().await.unwrap();
    // Its watch, and with it the only sender, is gone; and so it is at the server.
    assert_eq!(heard[1].recv().await, None);
    while metric(&server, "etcd_debugging_mvcc_watcher_total") > 0.0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
