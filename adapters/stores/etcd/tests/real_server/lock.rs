//! The store used through `tenure::Lock`: with `etcdctl lock`, under contention, and with failures.

use std::{pin::pin, process::Stdio, time::Duration};

use futures_util::{FutureExt as _, future::maybe_done};
use tenure::{Lock, LossReason};
use tenure_core::{Reply, RequestKind};
use tenure_etcd::EtcdStore;
use tenure_servers::{Server, etcd};
use tenure_store::{Inspection, Store as _};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, Command},
    time::{Instant, sleep, timeout},
};

use crate::{asking::*, tap::Tap};

/// Starts `etcdctl lock NAME`, which waits for the lock and then prints its key.
fn etcdctl_lock(port: u16, name: &str) -> Child {
    let mut command = Command::from(etcd::etcdctl(port));
    command.args(["lock", name]).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap()
}

/// Waits until `etcdctl lock` has the lock, and returns its key.
async fn until_acquired(child: &mut Child) -> String {
    let mut lines = BufReader::new(child.stdout.as_mut().unwrap()).lines();
    lines.next_line().await.unwrap().unwrap()
}

/// Sends SIGINT, on which `etcdctl lock` releases the lock.
fn interrupt(child: &Child) {
    let pid = child.id().unwrap().to_string();
    stdout_of(std::process::Command::new("kill").args(["-INT", &pid]));
}

/// Waits until the lock has `count` holders and waiters in total.
async fn until_queued(server: &Server, lock: &str, count: usize) {
    while keys(server, lock).len() != count {
        sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn etcdctl_and_tenure_wait_in_one_queue() {
    let server = server();
    let store = store(&server).await;
    let lock = Lock::new(store.clone(), "deploy/site").unwrap();

    // etcdctl holds the lock, so Tenure finds it busy.
    let mut first = etcdctl_lock(server.port(), "deploy/site");
    let key = until_acquired(&mut first).await;
    assert!(key.starts_with("deploy/site/"), "{key}");
    let held = store.inspect(lock.name()).await.unwrap();
    let Inspection::Held { token: Some(first_token), remaining: Some(_), holder: None } = held
    else {
        panic!("{held:?}")
    };
    assert!(lock.try_acquire().await.is_err());
    // The failed attempt's key is removed in the background.
    until_queued(&server, "deploy/site", 1).await;

    // Tenure joins the queue, and another etcdctl joins behind it.
    let second = tokio::spawn({
        let lock = lock.clone();
        async move { lock.acquire().await.unwrap() }
    });
    until_queued(&server, "deploy/site", 2).await;
    let mut third = etcdctl_lock(server.port(), "deploy/site");
    until_queued(&server, "deploy/site", 3).await;

    // They get the lock in that order.
    interrupt(&first);
    let second = second.await.unwrap();
    assert!(second.token() > first_token);
    assert_eq!(keys(&server, "deploy/site").len(), 2);
    assert!(second.release().await.confirmed);
    assert!(until_acquired(&mut third).await.starts_with("deploy/site/"));
    interrupt(&third);
    third.wait().await.unwrap();
    assert!(lock.acquire().await.unwrap().token() > first_token);
}

/// A contended acquire sends an enqueue, two reads of its predecessor, a watch, a read that checks
/// whether the watch started in time, and a claim.
#[tokio::test]
async fn contended_acquire_takes_six_requests_and_reuses_key() {
    let server = server();
    let tap = Tap::start(server.port()).await;
    // No poll happens during the test, however late the server confirms the watch.
    let pause = Duration::from_secs(600);
    let next = Lock::builder(EtcdStore::connect(&url(tap.port)).await.unwrap(), "deploy");
    let next = next.poll_pause(pause, pause).build().unwrap();
    let first = Lock::new(store(&server).await, "deploy").unwrap();
    let mut used_keys = Vec::new();
    for _ in 0..3 {
        // Each attempt leaves its etcd lease for the next one to reuse.
        let guard = next.acquire().await.unwrap();
        used_keys.push(keys(&server, "deploy"));
        assert!(guard.release().await.confirmed);
    }
    assert_eq!(used_keys, vec![used_keys[0].clone(); 3]);

    // Count the requests of an acquire that has to wait.
    let before = tap.requests();
    let started = Instant::now();
    let held = first.acquire().await.unwrap();
    let waiter = tokio::spawn(async move { next.acquire().await.unwrap() });
    // Wait until all requests before the claim are answered. A release that overtakes the fifth
    // would cost another request.
    while tap.requests() < before + 5 || !tap.latest_is_answered() {
        sleep(Duration::from_millis(1)).await;
    }
    assert!(held.release().await.confirmed);
    let guard = waiter.await.unwrap();
    // A waiter checks its watch at most every 2.5 s, and renews less often than that.
    let periodic = 2 * usize::try_from(started.elapsed().as_millis() / 2_500).unwrap();
    let requests = tap.requests() - before;
    assert!(requests <= 6 + periodic, "{requests} requests in {:?}", started.elapsed());
    assert!(guard.release().await.confirmed);
}

#[tokio::test]
async fn a_waiter_with_a_watch_stops_polling() {
    let server = server();
    let tap = Tap::start(server.port()).await;
    let pause = Duration::from_millis(10);
    let next = Lock::builder(EtcdStore::connect(&url(tap.port)).await.unwrap(), "deploy");
    let next = next.poll_pause(pause, pause).build().unwrap();
    let held = Lock::new(store(&server).await, "deploy").unwrap().acquire().await.unwrap();
    let waiter = tokio::spawn(async move { next.acquire().await.unwrap() });
    until_queued(&server, "deploy", 2).await;

    // Wait for a span of 50 poll intervals without any request.
    let mut quiet = false;
    for _ in 0..60 {
        let before = tap.requests();
        sleep(50 * pause).await;
        quiet = tap.requests() == before;
        if quiet {
            break;
        }
    }
    assert!(quiet, "it still polls");
    assert!(held.release().await.confirmed);
    assert!(waiter.await.unwrap().release().await.confirmed);
}

#[tokio::test]
async fn etcdctl_waits_for_tenure() {
    let server = server();
    let lock = Lock::new(store(&server).await, "deploy").unwrap();
    let guard = lock.acquire().await.unwrap();
    let mut other = etcdctl_lock(server.port(), "deploy");
    until_queued(&server, "deploy", 2).await;
    let none = timeout(Duration::from_millis(300), until_acquired(&mut other)).await;
    assert!(none.is_err(), "{none:?}");
    guard.release().await;
    until_acquired(&mut other).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_hundred_waiters_each_acquire_once() {
    let server = server();
    let lock = Lock::new(store(&server).await, "nightly").unwrap();
    let held = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(false));
    let waiters: Vec<_> = (0..200)
        .map(|_| {
            let lock = lock.clone();
            let held = held.clone();
            tokio::spawn(async move {
                let guard = lock.acquire().await.unwrap();
                assert!(!held.swap(true, std::sync::atomic::Ordering::SeqCst), "two hold it");
                let token = guard.token();
                held.store(false, std::sync::atomic::Ordering::SeqCst);
                guard.release().await;
                token
            })
        })
        .collect();

    let mut tokens = Vec::new();
    for waiter in waiters {
        tokens.push(waiter.await.unwrap());
    }
    tokens.sort();
    tokens.dedup();
    assert_eq!(tokens.len(), 200);
    assert_eq!(keys(&server, "nightly"), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_are_held_over_one_connection() {
    let server = server();
    let tap = Tap::start(server.port()).await;
    let store = EtcdStore::connect(&url(tap.port)).await.unwrap();
    let connections = tap.connections();
    let acquiring: Vec<_> = (0..1_000)
        .map(|number| {
            let lock = Lock::builder(store.clone(), format!("lock-{number}"));
            let lock = lock.ttl(Duration::from_secs(60)).build().unwrap();
            tokio::spawn(async move { lock.acquire().await.unwrap() })
        })
        .collect();
    let mut guards = Vec::new();
    for acquiring in acquiring {
        guards.push(acquiring.await.unwrap());
    }

    let taken: Vec<_> = guards.iter().map(|guard| guard.held().unwrap()).collect();
    while guards.iter().zip(&taken).any(|(guard, taken)| guard.held() == Some(*taken)) {
        sleep(Duration::from_millis(50)).await;
    }
    assert!(guards.iter().all(|guard| guard.held().is_some()));
    assert_eq!(tap.connections(), connections);
    for releasing in
        guards.into_iter().map(|guard| tokio::spawn(guard.release())).collect::<Vec<_>>()
    {
        assert!(releasing.await.unwrap().confirmed);
    }
}

#[tokio::test]
async fn holder_loses_lease_when_its_key_is_deleted() {
    let server = server();
    let lock = Lock::builder(store(&server).await, "nightly").ttl(Duration::from_secs(12));
    let guard = lock.build().unwrap().acquire().await.unwrap();
    etcdctl(server.port(), &["del", "--prefix", "nightly/"]);
    assert_eq!(guard.lost().await, LossReason::Gone);
}

#[tokio::test]
async fn tokens_rise_over_a_restart_of_the_server() {
    let mut server = server();
    let lock = Lock::new(store(&server).await, "nightly").unwrap();
    let before = lock.acquire().await.unwrap();
    let token = before.token();
    assert!(before.release().await.confirmed);
    server.restart().unwrap();
    let after = lock.acquire().await.unwrap();
    assert!(after.token() > token);
    assert_eq!(after.token_went_back(), None);
}

/// After a backup is restored without a revision bump, tokens continue from the backup's revision.
#[tokio::test]
async fn tokens_that_went_back_are_noticed() {
    let old = server();
    etcdctl(old.port(), &["put", "a", "1"]);
    let snapshot = old.folder().join("snapshot");
    etcdctl(old.port(), &["snapshot", "save", snapshot.to_str().unwrap()]);
    let lock = Lock::new(store(&old).await, "nightly").unwrap();
    for _ in 0..5 {
        lock.acquire().await.unwrap().release().await;
    }
    let restored = etcd::start_from(&snapshot).unwrap();
    let again = Lock::new(store(&restored).await, "nightly").unwrap();
    again.remember(lock.highest_token().unwrap());
    let guard = again.acquire().await.unwrap();
    let went_back = guard.token_went_back().unwrap();
    assert!(went_back.got < went_back.seen, "{went_back:?}");
}

#[tokio::test]
async fn a_waiter_with_a_live_watch_polls_once_per_ttl() {
    let server = server();
    let tap = Tap::start(server.port()).await;
    let store = EtcdStore::connect(&url(tap.port)).await.unwrap();
    for request in [enqueue(1), enqueue(2), watch(2)] {
        send(&store, &name("deploy"), request).await.unwrap();
    }
    let before = tap.requests();
    for (term, requests) in [(TTL, 0), (TTL, 0), (Duration::ZERO, 1)] {
        let reply =
            send(&store, &name("deploy"), RequestKind::Claim { nonce: nonce(2), term }).await;
        assert!(matches!(reply, Ok(Reply::NotYet { .. })), "{reply:?}");
        assert_eq!(tap.requests() - before, requests);
    }
}

#[tokio::test]
async fn a_release_at_any_step_of_setting_up_a_watch_is_noticed() {
    let server = server();
    let lock = name("deploy");
    let store = store(&server).await;
    let pause = Duration::from_millis(20);
    for steps in 0..6 {
        let holder = 2 * steps + 1;
        let waiter = 2 * steps + 2;
        send(&store, &lock, enqueue(holder)).await.unwrap();
        send(&store, &lock, enqueue(waiter)).await.unwrap();
        let mut watching = pin!(maybe_done(send(&store, &lock, watch(waiter))));
        for _ in 0..steps {
            (&mut watching).now_or_never();
            sleep(pause).await;
        }
        send(&store, &lock, release(holder)).await.unwrap();
        watching.await;
        let claim = RequestKind::Claim { nonce: nonce(waiter), term: TTL };
        let granted = async {
            while !matches!(send(&store, &lock, claim).await, Ok(Reply::Granted { .. })) {
                sleep(pause).await;
            }
        };
        assert!(timeout(TTL * 2 / 3, granted).await.is_ok(), "after {steps} steps");
        send(&store, &lock, release(waiter)).await.unwrap();
    }
}
