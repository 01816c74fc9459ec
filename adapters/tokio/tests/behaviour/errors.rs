//! The errors of building and acquiring a lock.

use std::time::Duration;

use tenure::{AcquireError, Fencing, Lock, LockError, Tenancy};

use crate::{
    store::{Behaviour, TestStore},
    time::{VirtualClock, eventually, on_time, soon},
};

#[tokio::test(start_paused = true)]
async fn a_refusal_includes_the_stores_message() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    store.set_behaviour(Behaviour::Refusing("no space left on /var/lock: free some"));
    let error = store.lock(&clock).acquire().await.unwrap_err();
    assert!(matches!(error, AcquireError::Failed(_)));
    assert!(error.to_string().contains("no space left on /var/lock: free some"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_timeout_includes_the_connection_error() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    store.set_behaviour(Behaviour::Unreachable("connection refused"));
    let error = lock.try_acquire().await.unwrap_err();
    assert!(error.to_string().contains("connection refused"), "{error}");

    // An acquire that retries until its timeout reports the same cause.
    let timeout = Duration::from_secs(30);
    let error = lock.acquire_timeout(timeout).await.unwrap_err();
    assert!(error.to_string().contains("connection refused"), "{error}");
    assert!(on_time(clock.elapsed(), timeout), "{:?}", clock.elapsed());
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_acquire_reports_no_answer() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    store.set_behaviour(Behaviour::LosesRequests);
    let error = store.lock(&clock).try_acquire().await.unwrap_err();
    assert!(error.to_string().contains("did not answer"), "{error}");
    eventually("no request is in flight", || store.in_flight() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_grant_timed_by_another_clock_is_rejected() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    store.set_behaviour(Behaviour::OnAnotherClock);
    let error = store.lock(&clock).try_acquire().await.unwrap_err();
    assert!(error.to_string().contains("another clock"), "{error}");
    eventually("the grant is released", || store.is_free()).await;
}

#[tokio::test(start_paused = true)]
async fn the_ttl_is_clamped_to_the_stores_range() {
    let clock = VirtualClock::new();
    let store = TestStore::new().with_ttl_range(Duration::from_secs(15), Duration::from_secs(60));
    for (requested, expected) in [(5, 15), (20, 20), (3_600, 60)] {
        let lock = store.builder(&clock).ttl(Duration::from_secs(requested)).build().unwrap();
        assert_eq!(lock.config().ttl(), Duration::from_secs(expected));
    }
    assert!(store.builder(&clock).ttl(Duration::ZERO).build().is_err());
}

#[test]
fn term_is_an_alias_of_ttl() {
    let store = TestStore::new().with_ttl_range(Duration::from_secs(15), Duration::from_secs(60));
    let builder = || store.builder(&VirtualClock::new());
    let requested = Duration::from_secs(5);
    let lock = builder().ttl(requested).build().unwrap();
    let blocking = tenure::blocking::LockBuilder::from(builder()).ttl(requested).build().unwrap();
    assert_eq!([lock.config().ttl(), blocking.config().ttl()], [Duration::from_secs(15); 2]);
}

#[tokio::test(start_paused = true)]
async fn build_rejects_unmet_requirements() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let strict = store.builder(&clock).require(Fencing::Durable).require(Tenancy::Term).build();
    let error = strict.unwrap_err();
    assert!(matches!(error, LockError::Unmet(_)));
    assert!(error.to_string().contains("fencing"), "{error}");

    let satisfiable = store.builder(&clock).require(Fencing::LostWithData).require(Tenancy::Term);
    assert!(satisfiable.build().is_ok());
}

#[test]
fn build_rejects_an_empty_name_and_a_long_grace_period() {
    let store = TestStore::new();
    assert!(matches!(Lock::new(store.clone(), ""), Err(LockError::Name(_))));
    let grace = Lock::builder(store, "lock").grace(Duration::from_secs(60)).build();
    let error = grace.unwrap_err();
    assert!(matches!(error, LockError::Config(_)));
    assert!(error.to_string().contains("shorter grace"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_lease_expires_on_time_if_the_store_panics() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_behaviour(Behaviour::Panicking);
    soon(guard.lost()).await;
    // The deadline is the TTL of 10 s, minus 10 ms for drift and 1 ms each for the store's clock
    // tick and the margin.
    assert!(on_time(clock.elapsed(), Duration::from_millis(9_988)), "{:?}", clock.elapsed());
}
