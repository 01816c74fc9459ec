//! Releasing a lease, explicitly or by dropping its guard.

use std::time::Duration;

use tenure::Status;
use tokio::time::{sleep, timeout};

use crate::{
    store::{Behaviour, TestStore},
    time::{VirtualClock, eventually, on_time, soon},
};

#[tokio::test(start_paused = true)]
async fn a_dropped_guard_releases_in_the_background() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    let status = guard.status();
    let token = guard.cancellation_token();

    drop(guard);
    eventually("released", || store.is_free()).await;
    assert!(on_time(clock.elapsed(), Duration::ZERO), "{:?}", clock.elapsed());
    assert_eq!(store.requests(), ["acquire", "release"]);
    eventually("the status is updated", || status.borrow() == Status::Released).await;
    assert!(token.is_cancelled());
}

#[tokio::test(start_paused = true)]
async fn the_work_is_cancelled_before_the_release_is_sent() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    store.set_latency(Duration::from_millis(100));
    let lock = store.lock(&clock);

    // Dropping the guard cancels the work at once.
    let guard = lock.acquire().await.unwrap();
    let work = guard.cancellation_token();
    drop(guard);
    assert!(work.is_cancelled() && !store.is_free());

    // An explicit release also cancels the work before its request has reached the store.
    let guard = lock.acquire().await.unwrap();
    let work = guard.cancellation_token();
    assert!(timeout(Duration::from_millis(10), guard.release()).await.is_err());
    assert!(work.is_cancelled() && !store.is_free());
}

#[tokio::test(start_paused = true)]
async fn a_guard_dropped_during_an_outage_is_released_after_it() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_behaviour(Behaviour::Unreachable("connection refused"));
    drop(guard);

    sleep(Duration::from_secs(1)).await;
    assert!(!store.is_free());
    store.set_behaviour(Behaviour::Healthy);
    eventually("released", || store.is_free()).await;
    assert!(clock.elapsed() < Duration::from_secs(5), "the lease was left to expire");
}

#[tokio::test(start_paused = true)]
async fn a_refused_renewal_and_a_refused_release_are_retried() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let (sender, failures) = std::sync::mpsc::channel();
    let report = move |error: &tenure::StoreError| sender.send(error.to_string()).unwrap();
    let lock = store.builder(&clock).on_release_failure(report).build().unwrap();
    let ttl = lock.config().ttl();
    let guard = lock.acquire().await.unwrap();

    // A refused renewal puts the lease at risk, and a retry recovers it.
    store.set_behaviour(Behaviour::Refusing("wrong password"));
    sleep(ttl / 2).await;
    assert_eq!(guard.status().borrow(), Status::AtRisk);
    store.set_behaviour(Behaviour::Healthy);
    sleep(ttl).await;
    assert!(guard.check().is_ok() && failures.try_recv().is_err());

    // A refused release is reported, and a retry frees the lock long before it would expire.
    store.set_behaviour(Behaviour::Refusing("wrong password"));
    drop(guard);
    sleep(ttl / 8).await;
    assert!(failures.try_recv().unwrap().contains("wrong password"));
    store.set_behaviour(Behaviour::Healthy);
    sleep(ttl / 8).await;
    assert!(store.is_free());
}

#[tokio::test(start_paused = true)]
async fn a_dropped_release_goes_on_in_the_background() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_latency(Duration::from_millis(100));
    assert!(timeout(Duration::from_millis(10), guard.release()).await.is_err());
    assert!(!store.is_free());
    eventually("released", || store.is_free()).await;
    assert!(on_time(clock.elapsed(), Duration::from_millis(100)), "{:?}", clock.elapsed());
    assert_eq!(store.requests(), ["acquire", "release"]);
}

#[tokio::test(start_paused = true)]
async fn an_unpolled_release_still_releases() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    drop(guard.release());
    eventually("released", || store.is_free()).await;
}

#[tokio::test(start_paused = true)]
async fn a_release_does_not_wait_behind_a_hung_renewal() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_behaviour(Behaviour::LosesRenewals);
    eventually("renewing", || store.requests().contains(&"renew")).await;

    let before = clock.elapsed();
    assert!(guard.release().await.confirmed);
    assert_eq!(clock.elapsed(), before);
    assert!(store.is_free());
    eventually("the renewal is dropped too", || store.in_flight() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_release_ends_with_the_ttl() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_behaviour(Behaviour::LosesRequests);
    assert!(!guard.release().await.confirmed);
    assert!(store.is_free(), "the TTL has passed");
    assert!(clock.elapsed() < Duration::from_secs(11), "{:?}", clock.elapsed());
}

#[tokio::test(start_paused = true)]
async fn releasing_a_lost_lease_does_not_affect_its_successor() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_behaviour(Behaviour::LosesRequests);
    soon(guard.lost()).await;
    store.set_behaviour(Behaviour::Healthy);
    sleep(Duration::from_secs(1)).await;

    // Another client has the lock when the old holder releases.
    let successor = store.lock(&clock).acquire().await.unwrap();
    assert!(!guard.release().await.confirmed);
    assert!(successor.held().is_some());
    assert!(!store.is_free());
}
