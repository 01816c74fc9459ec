//! What becomes of a request when the connection, the server or the machine's patience ends.

use std::time::Duration;

use tenure_core::{Failure, Reply};
use tenure_etcd::EtcdStore;
use tenure_servers::{Proxy, etcd};
use tenure_store::{ConnectError, Renewal, Store as _};

use crate::{asking::*, tap::Tap};

/// Lets everything that is under way in this host come to an end.
async fn notice() {
    tokio::time::sleep(Duration::from_millis(200)).await;
}

#[tokio::test]
async fn a_kept_lease_saves_the_first_round_trip() {
    let server = server();
    let tap = Tap::before(server.port()).await;
    let (store, lock) = (EtcdStore::connect(&url(tap.port)).await.unwrap(), name("nightly"));
    let connections = tap.connections();
    for (request, wanted) in [
        (enqueue(1), 2),
        (renew(1), 2),
        (release(1), 1),
        (enqueue(2), 1),
        (release(2), 1),
        (enqueue(3), 1),
        (enqueue(4), 2),
        // That it has to wait was in the answer before.
        (claim(4), 0),
        (release(3), 1),
        (claim(4), 1),
        (release(4), 1),
    ] {
        let before = tap.requests();
        ask(&store, &lock, request).await.unwrap();
        assert_eq!(tap.requests() - before, wanted, "{request:?}");
    }
    assert_eq!(tap.connections(), connections);
}

/// A connection bears only so many streams that are left before their end.
#[tokio::test]
async fn a_renewal_leaves_no_stream_before_its_end() {
    let server = server();
    let tap = Tap::before(server.port()).await;
    let (store, lock) = (EtcdStore::connect(&url(tap.port)).await.unwrap(), name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    for _ in 0..100 {
        assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TERM }));
    }
    assert_eq!(tap.resets(), 0);
}

#[tokio::test]
async fn renewals_go_together_and_each_has_its_own_answer() {
    const HELD: u8 = 96;
    const ALL: u8 = HELD + 16;
    // Where etcd takes no transaction of so many reads, each goes alone.
    for (flags, each) in [(&[][..], 0.25), (&["--max-txn-ops", "4"], 2.5)] {
        let server = etcd::start(flags).unwrap();
        let tap = Tap::before(server.port()).await;
        let store = EtcdStore::connect(&url(tap.port)).await.unwrap();
        let locks: Vec<_> = (1..=ALL).map(|byte| name(format!("lock-{byte}"))).collect();
        for (byte, lock) in (1..=HELD).zip(&locks) {
            grant(ask(&store, lock, enqueue(byte)).await);
        }
        etcdctl(server.port(), &["del", "lock-7/707070707070707"]);
        etcdctl(server.port(), &["lease", "revoke", "909090909090909"]);

        let renewal = |(byte, lock)| Renewal { lock, nonce: nonce(byte), term: TERM };
        let renewals: Vec<_> = (1..).zip(&locks).map(renewal).collect();
        let before = tap.requests();
        let replies = store.renewals().unwrap().renew(&renewals, Duration::from_secs(60)).await;
        let requests = u32::try_from(tap.requests() - before).unwrap();
        assert!(f64::from(requests) <= f64::from(ALL) * each, "{requests} requests");
        assert_eq!(replies.len(), renewals.len());
        for (byte, reply) in (1..).zip(replies) {
            let gone = byte == 7 || byte == 9 || byte > HELD;
            let wanted = if gone { Reply::Gone } else { Reply::Renewed { term: TERM } };
            assert_eq!(reply.unwrap(), wanted, "{byte}");
        }
    }
}

#[tokio::test]
async fn a_server_that_is_down_was_sent_nothing_and_is_found_again() {
    let mut server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    server.kill();
    notice().await;
    let patience = Duration::from_secs(10);
    assert_eq!(ask_for(&store, &lock, renew(1), patience).await, Err(Failure::NotSent));
    assert_eq!(ask_for(&store, &lock, enqueue(2), patience).await, Err(Failure::NotSent));
    server.restart().unwrap();
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TERM }));

    let address = url(server.port());
    drop(server);
    let refused = EtcdStore::connect(&address).await;
    let Err(ConnectError::Unreachable(error)) = refused else { panic!("{refused:?}") };
    assert_eq!(error.failure(), Failure::NotSent);
    assert!(error.to_string().contains(address.trim_start_matches("etcd://")), "{error}");
}

#[tokio::test]
async fn a_connection_that_ended_while_idle_costs_no_request() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (EtcdStore::connect(&url(proxy.port())).await.unwrap(), name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    for _ in 0..3 {
        proxy.cut();
        notice().await;
        assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TERM }));
    }
}

#[tokio::test]
async fn silence_is_unknown_and_another_connection_is_made() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (EtcdStore::connect(&url(proxy.port())).await.unwrap(), name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    let before = proxy.connections();
    proxy.hold(true);
    let soon = Duration::from_millis(200);
    assert_eq!(ask_for(&store, &lock, release(1), soon).await, Err(Failure::Unknown));
    proxy.hold(false);
    // It was executed, which the machine could not know.
    assert_eq!(ask(&store, &lock, release(1)).await, Ok(Reply::Gone));
    assert_eq!(proxy.connections(), before + 1);
}

/// That no answer came within so little says nothing of a connection that others use.
#[tokio::test]
async fn who_hardly_waits_leaves_the_connection_to_the_others() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (EtcdStore::connect(&url(proxy.port())).await.unwrap(), name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    let is_left = async || {
        let before = proxy.connections();
        proxy.hold(true);
        let at_once = Duration::from_millis(10);
        assert_eq!(ask_for(&store, &lock, renew(1), at_once).await, Err(Failure::Unknown));
        proxy.hold(false);
        assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TERM }));
        proxy.connections() == before
    };
    // A busy machine may let it wait for longer than it wants to; not each time.
    let mut turns = 0;
    while !is_left().await {
        turns += 1;
        assert!(turns < 10, "each time another connection");
    }
}

#[tokio::test]
async fn what_was_cut_off_may_have_been_executed_and_was_not_sent_twice() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (EtcdStore::connect(&url(proxy.port())).await.unwrap(), name("nightly"));
    // Sits on a lease already, so that the first request is the one that takes the place.
    grant(ask(&store, &name("other"), enqueue(1)).await);
    assert_eq!(ask(&store, &name("other"), release(1)).await, Ok(Reply::Released));

    proxy.hold(true);
    let asking = ask(&store, &lock, enqueue(2));
    let cutting = async {
        while keys(&server, "nightly").is_empty() {
            tokio::task::yield_now().await;
        }
        proxy.cut();
        proxy.hold(false);
    };
    assert_eq!(tokio::join!(asking, cutting).0, Err(Failure::Unknown));
    let said = etcdctl(server.port(), &["get", "--prefix", "nightly/", "-w", "fields"]);
    assert!(said.contains("\"Version\" : 1"), "{said}");

    // The same attempt finds out; and the lease it may still come back to is not passed on.
    grant(ask(&store, &lock, enqueue(2)).await);
    assert_eq!(ask(&store, &lock, release(2)).await, Ok(Reply::Released));
    let leases = etcdctl(server.port(), &["lease", "list"]);
    assert!(leases.starts_with("found 0 leases"), "{leases}");
}

#[tokio::test]
async fn an_attempt_that_was_dropped_is_undone_by_its_nonce() {
    let server = server();
    let proxy = Proxy::start(server.port()).await.unwrap();
    let (store, lock) = (EtcdStore::connect(&url(proxy.port())).await.unwrap(), name("nightly"));
    for byte in 1..=20 {
        proxy.hold(byte % 2 == 0);
        let asking = ask(&store, &lock, enqueue(byte));
        tokio::select! {
            _ = asking => {}
            () = proxy.heard() => {}
        }
        proxy.hold(false);
        let released = ask(&store, &lock, release(byte)).await;
        assert!(matches!(released, Ok(Reply::Released | Reply::Gone)), "{released:?}");
    }
    // What was on its way when it was released found no lease to sit on.
    grant(ask(&store, &lock, enqueue(99)).await);
    assert_eq!(ask(&store, &lock, release(99)).await, Ok(Reply::Released));
    assert_eq!(keys(&server, "nightly"), [""; 0]);
}

#[tokio::test]
async fn a_server_that_stands_still_is_not_waited_for_longer_than_the_machine_does() {
    let server = server();
    let (store, lock) = (store(&server).await, name("nightly"));
    grant(ask(&store, &lock, enqueue(1)).await);
    server.freeze();
    let soon = Duration::from_millis(200);
    assert_eq!(ask_for(&store, &lock, renew(1), soon).await, Err(Failure::Unknown));
    let again = ask_for(&store, &lock, renew(1), soon).await;
    assert!(matches!(again, Err(Failure::Unknown | Failure::NotSent)), "{again:?}");
    server.thaw();
    assert_eq!(ask(&store, &lock, renew(1)).await, Ok(Reply::Renewed { term: TERM }));
}
