//! Leases on a quorum whose servers are all healthy.

use std::{sync::Arc, time::Duration};

use tenure::{AcquireError, Status, Store as _};
use tenure_redis::Redlock;
use tokio::sync::Mutex;

use crate::servers::{Servers, lock, slot};

#[tokio::test]
async fn acquire_renew_release_leaves_only_membership() {
    let servers = Servers::start(5);
    let ttl = Duration::from_secs(12);
    let lock = lock(servers.store().await).ttl(ttl).build().unwrap();
    let guard = lock.acquire().await.unwrap();
    assert_eq!(guard.token().get(), 1);
    assert!(guard.remaining().unwrap() <= ttl);

    // Wait for a renewal, which changes the `basis` from which the deadline is computed.
    let mut status = guard.status();
    let Status::Held { basis: first } = status.borrow() else { panic!("not held") };
    let Status::Held { basis: second } = status.changed().await.unwrap() else {
        panic!("not renewed")
    };
    assert_ne!(first, second);
    assert_eq!(servers.locked().await, 5);

    let inspected = lock.store().inspect(lock.name()).await.unwrap();
    assert!(matches!(inspected, tenure::Inspection::Held { .. }), "{inspected:?}");
    assert!(guard.release().await.confirmed);
    servers.until_no_keys_are_left().await;
    assert_eq!(lock.store().inspect(lock.name()).await.unwrap(), tenure::Inspection::Free);

    // The membership key never expires, which `TTL` reports as -1.
    for server in servers.iter() {
        assert_eq!(server.raw::<i64>(&["TTL", "__tenure:1:quorum"]).await, -1);
    }
}

#[tokio::test]
async fn two_clients_exclude_each_other_and_tokens_rise_across_them() {
    let servers = Servers::start(5);
    let ours = servers.lock().await;
    let theirs = servers.lock().await;
    let mut last = 0;
    for (first, second) in [(&ours, &theirs), (&theirs, &ours), (&ours, &theirs)] {
        let guard = first.try_acquire().await.unwrap();
        assert!(guard.token().get() > last && guard.token_went_back().is_none());
        last = guard.token().get();
        let Err(AcquireError::Busy(contended)) = second.try_acquire().await else {
            panic!("two holders");
        };
        assert!(contended.remaining.is_some());
        assert!(guard.held().is_some());
        guard.release().await;
        servers.until_no_keys_are_left().await;
    }
}

#[tokio::test]
async fn acquire_takes_one_round_with_known_counter_and_otherwise_two() {
    // Each case is the servers' counter, the last token that the client knows (0 for none), and the
    // expected number of rounds of requests.
    for (counter, known, rounds) in [(0, 0, 1), (41, 41, 1), (41, 0, 2)] {
        let servers = Servers::start(5);
        let proxies = servers.proxies().await;
        let store = Redlock::connect(proxies.iter().map(|proxy| proxy.url())).await.unwrap();
        let ours = lock(store).build().unwrap();
        if counter > 0 {
            for server in servers.iter() {
                server
                    .raw::<()>(&["HSET", "__tenure:1:quorum", &slot(), &counter.to_string()])
                    .await;
            }
        }
        if let Some(token) = tenure::Token::new(known) {
            ours.remember(token);
        }

        let before: Vec<_> = proxies.iter().map(|proxy| proxy.round_trips()).collect();
        let guard = ours.acquire().await.unwrap();
        assert_eq!(guard.token().get(), counter + 1);
        let trips = proxies.iter().zip(before).map(|(proxy, before)| proxy.round_trips() - before);
        assert_eq!(trips.max(), Some(rounds));
    }
}

#[tokio::test]
async fn contending_clients_make_progress_despite_split_votes() {
    let servers = Servers::start(5);
    let tokens = Arc::new(Mutex::new(Vec::new()));
    let mut clients = tokio::task::JoinSet::new();
    for _ in 0..3 {
        let lock = servers.lock().await;
        let tokens = Arc::clone(&tokens);
        clients.spawn(async move {
            for _ in 0..3 {
                let guard = lock.acquire().await.unwrap();
                tokens.try_lock().expect("two holders").push(guard.token());
                guard.release().await;
            }
        });
    }
    let all = tokio::time::timeout(Duration::from_secs(100), clients.join_all()).await;
    all.expect("the clients make no progress");
    let tokens = tokens.lock().await;
    assert_eq!(tokens.len(), 9);
    assert!(tokens.is_sorted_by(|earlier, later| earlier < later), "{tokens:?}");
    servers.until_no_keys_are_left().await;
}

#[tokio::test]
async fn locks_with_different_names_are_independent() {
    let servers = Servers::start(3);
    let store = servers.store().await;
    let first = tenure::Lock::new(store.clone(), "a").unwrap();
    let second = tenure::Lock::new(store, "b").unwrap();
    let a = first.acquire().await.unwrap();
    let b = second.acquire().await.unwrap();
    assert!(a.held().is_some() && b.held().is_some());
}

#[tokio::test]
async fn a_plain_redlock_client_excludes_and_is_excluded() {
    let servers = Servers::start(5);
    let ours = servers.lock().await;
    let plain = async |server: &crate::support::Server| {
        server.raw::<Option<String>>(&["SET", "nightly", "plain", "NX", "PX", "60000"]).await
    };

    // While the plain client has a majority, Tenure finds the lock busy.
    for server in &servers[..3] {
        assert!(plain(server).await.is_some());
    }
    assert!(matches!(ours.try_acquire().await, Err(AcquireError::Busy(_))));
    assert_eq!(servers.locked().await, 3, "the minority that was locked must be released");
    for server in &servers[..3] {
        server.raw::<()>(&["DEL", "nightly"]).await;
    }

    // While Tenure holds the lock, the plain client gets no majority.
    let guard = ours.acquire().await.unwrap();
    let mut taken = 0;
    for server in servers.iter() {
        taken += usize::from(plain(server).await.is_some());
    }
    assert!(taken < 3, "{taken}");
    assert!(guard.release().await.confirmed);
    for server in servers.iter() {
        let value: Option<String> = server.raw(&["GET", "nightly"]).await;
        assert!(value.is_none_or(|value| value == "plain"), "not ours to delete");
    }
}
