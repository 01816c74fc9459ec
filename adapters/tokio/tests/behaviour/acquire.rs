//! Acquiring a plain lock: waiting, timeouts, cancellation and tokens.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure::{AcquireError, Contended, Tenancy, Token};
use tenure_core::Waiting;
use tokio::time::sleep;

use crate::{
    store::{Behaviour, TestStore},
    time::{VirtualClock, eventually, on_time, soon},
};

const HOUR: Duration = Duration::from_secs(3_600);

#[tokio::test(start_paused = true)]
async fn an_uncontended_acquire_and_release_are_one_request_each() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    assert!(guard.release().await.confirmed);
    assert_eq!(store.requests(), ["acquire", "release"]);
}

#[tokio::test(start_paused = true)]
async fn two_locks_of_one_name_exclude_each_other() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let ours = store.lock(&clock);
    let theirs = store.lock(&clock);
    let guard = ours.try_acquire().await.unwrap();
    let Err(AcquireError::Busy(contended)) = theirs.try_acquire().await else {
        panic!("two holders");
    };
    assert_eq!(contended.holder, Some(guard.token()));
    assert_eq!(contended.remaining, Some(Duration::from_secs(10)));

    guard.release().await;
    assert!(theirs.try_acquire().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_lock_is_not_reentrant() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    let _guard = lock.acquire().await.unwrap();
    assert!(matches!(lock.clone().try_acquire().await, Err(AcquireError::Busy(_))));
}

#[tokio::test(start_paused = true)]
async fn waiters_get_rising_tokens() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let tokens = Arc::new(Mutex::new(Vec::new()));
    let tasks: Vec<_> = (0..8)
        .map(|_| {
            let lock = store.lock(&clock);
            let tokens = Arc::clone(&tokens);
            tokio::spawn(async move {
                let guard = lock.acquire().await.unwrap();
                tokens.lock().unwrap().push(guard.token());
                sleep(Duration::from_millis(100)).await;
                assert!(guard.held().is_some());
                guard.release().await;
            })
        })
        .collect();

    for task in tasks {
        task.await.unwrap();
    }

    let tokens = tokens.lock().unwrap();
    assert_eq!(tokens.len(), 8);
    assert!(tokens.is_sorted_by(|earlier, later| earlier < later), "{tokens:?}");
}

#[tokio::test(start_paused = true)]
async fn a_timeout_ends_the_wait() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    let _guard = lock.acquire().await.unwrap();

    let before = clock.elapsed();
    let timeout = Duration::from_millis(2_500);
    assert!(matches!(lock.acquire_timeout(timeout).await, Err(AcquireError::Busy(_))));
    assert!(on_time(clock.elapsed() - before, timeout));
}

#[tokio::test(start_paused = true)]
async fn a_timeout_that_overflows_the_clock_is_accepted() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    assert!(store.lock(&clock).acquire_timeout(Duration::MAX).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_hint_wakes_the_waiter_before_its_next_poll() {
    let store = TestStore::with(Waiting::PollAndWatch, Tenancy::Term);
    let clock = VirtualClock::new();
    // The pause between polls is so long that only a wake-up can explain a prompt grant.
    let pause = HOUR;
    let guard = store.lock(&clock).acquire().await.unwrap();
    let waiting = store.builder(&clock).poll_pause(pause, pause).build().unwrap();
    let waiter = tokio::spawn(async move { waiting.acquire().await.map(|guard| guard.token()) });
    eventually("watched", || store.watchers() == 1).await;

    let before = clock.elapsed();
    guard.release().await;
    assert!(waiter.await.unwrap().is_ok());
    assert!(on_time(clock.elapsed() - before, Duration::ZERO));
    eventually("no watcher is left", || store.watchers() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_watch_slower_than_the_grant_is_removed() {
    let store = TestStore::with(Waiting::PollAndWatch, Tenancy::Term);
    let clock = VirtualClock::new();
    let pause = Duration::from_millis(100);
    let guard = store.lock(&clock).acquire().await.unwrap();
    let waiting = store.builder(&clock).poll_pause(pause, pause).build().unwrap();

    // The waiter's requests are slow, so its watch is still in flight when it gets the lock.
    store.set_latency(Duration::from_millis(500));
    let waiter = tokio::spawn(async move { waiting.acquire().await });

    eventually("a watch is requested", || store.requests().contains(&"watch")).await;
    store.set_latency(Duration::ZERO);
    guard.release().await;
    let _held = waiter.await.unwrap().unwrap();

    // The watch reaches the store after the grant, and must be removed again.
    sleep(Duration::from_secs(1)).await;
    assert_eq!(store.watchers(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_blocking_store_gets_one_acquire_per_caller() {
    let store = TestStore::with(Waiting::Block, Tenancy::Session);
    let clock = VirtualClock::new();
    let ours = store.lock(&clock);
    let theirs = store.lock(&clock);
    let guard = ours.acquire().await.unwrap();

    let waiter = tokio::spawn(async move { theirs.acquire().await.map(|guard| guard.token()) });
    sleep(HOUR).await;
    let token = guard.token();
    assert!(guard.release().await.confirmed);
    assert!(soon(waiter).await.unwrap().unwrap() > token);

    // However long the second caller waited, it sent only one acquire.
    let acquires = store.requests().into_iter().filter(|request| *request == "acquire");
    assert_eq!(acquires.count(), 2);
}

#[tokio::test(start_paused = true)]
async fn cancelling_a_blocked_acquire_disconnects() {
    let store = TestStore::with(Waiting::Block, Tenancy::Session);
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    let _guard = lock.acquire().await.unwrap();

    let abandoned = tokio::time::timeout(HOUR, lock.acquire()).await;
    assert!(abandoned.is_err());
    eventually("disconnected", || store.requests().contains(&"disconnect")).await;
    eventually("no request is in flight", || store.in_flight() == 0).await;
    assert!(!store.is_free(), "the holder has its own session");
}

#[tokio::test(start_paused = true)]
async fn on_contended_reports_the_holders_token() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();

    let reports = Arc::new(Mutex::new(Vec::<Contended>::new()));
    let lock = store
        .builder(&clock)
        .on_contended({
            let reports = Arc::clone(&reports);
            move |contended| reports.lock().unwrap().push(contended)
        })
        .build()
        .unwrap();

    let waiter = tokio::spawn(async move { lock.acquire().await.map(|guard| guard.token()) });
    eventually("the callback has run", || !reports.lock().unwrap().is_empty()).await;
    assert_eq!(reports.lock().unwrap()[0].holder, Some(guard.token()));
    guard.release().await;
    assert!(waiter.await.unwrap().is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_acquire_is_released_without_a_reply() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    store.set_behaviour(Behaviour::LosesReplies);

    let abandoned = tokio::time::timeout(Duration::from_millis(10), lock.acquire()).await;
    assert!(abandoned.is_err());
    assert!(!store.is_free(), "the store has granted it, but the reply is lost");

    store.set_behaviour(Behaviour::Healthy);
    let before = clock.elapsed();
    eventually("released", || store.is_free()).await;
    assert!(clock.elapsed() - before < Duration::from_secs(5), "the lease was left to expire");
    eventually("no request is in flight", || store.in_flight() == 0).await;
}

#[tokio::test(start_paused = true)]
async fn a_grant_after_a_cancellation_is_released() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    store.set_latency(Duration::from_millis(50));

    let abandoned = tokio::time::timeout(Duration::from_millis(10), lock.acquire()).await;
    assert!(abandoned.is_err());
    eventually("granted", || !store.is_free()).await;
    let before = clock.elapsed();
    eventually("released", || store.is_free()).await;
    assert!(clock.elapsed() - before < Duration::from_secs(1), "the lease was left to expire");
}

/// Cancels an acquire that takes half a second, so that its release reaches the store first.
async fn released_before_it_is_granted() -> (TestStore, VirtualClock) {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    store.set_latency(Duration::from_millis(500));
    let abandoned = tokio::time::timeout(Duration::from_millis(10), lock.acquire()).await;
    assert!(abandoned.is_err());
    store.set_latency(Duration::ZERO);
    eventually("released once", || store.requests() == ["acquire", "release"]).await;
    (store, clock)
}

#[tokio::test(start_paused = true)]
async fn a_grant_overtaken_by_its_release_is_released_again() {
    let (store, _) = released_before_it_is_granted().await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(store.requests(), ["acquire", "release", "release"]);
    assert!(store.is_free());
}

#[tokio::test(start_paused = true)]
async fn a_grant_after_the_timeout_is_released() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    store.set_latency(Duration::from_millis(500));

    let overtake = async {
        sleep(Duration::from_millis(5)).await;
        store.set_latency(Duration::ZERO);
    };
    let (denied, ()) = tokio::join!(lock.acquire_timeout(Duration::from_millis(10)), overtake);
    assert!(denied.is_err() && clock.elapsed() < Duration::from_millis(20));
    sleep(Duration::from_secs(1)).await;
    assert_eq!(store.requests(), ["acquire", "release", "release"]);
    assert!(store.is_free());
}

#[tokio::test(start_paused = true)]
async fn the_release_of_a_late_grant_is_retried() {
    let (store, clock) = released_before_it_is_granted().await;
    store.set_latency(Duration::from_millis(100));
    eventually("granted", || !store.is_free()).await;
    store.set_behaviour(Behaviour::Unreachable("connection refused"));
    sleep(Duration::from_millis(200)).await;
    store.set_behaviour(Behaviour::Healthy);
    let before = clock.elapsed();
    eventually("released", || store.is_free()).await;
    assert!(clock.elapsed() - before < Duration::from_secs(5), "the lease was left to expire");
}

#[tokio::test(start_paused = true)]
async fn cancelling_a_wait_removes_its_watch() {
    let store = TestStore::with(Waiting::PollAndWatch, Tenancy::Term);
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    let guard = lock.acquire().await.unwrap();
    let abandoned = tokio::time::timeout(Duration::from_secs(3), lock.acquire()).await;
    assert!(abandoned.is_err());
    eventually("no watcher is left", || store.watchers() == 0).await;
    guard.release().await;
    assert!(store.is_free());
}

#[tokio::test(start_paused = true)]
async fn guard_reports_a_token_that_went_back() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    lock.remember(Token::new(7).unwrap());
    let guard = lock.acquire().await.unwrap();
    let went_back = guard.token_went_back().unwrap();
    assert_eq!((went_back.seen.get(), went_back.got.get()), (7, 1));
    assert_eq!(lock.highest_token(), Token::new(7), "the highest token does not fall");
    guard.release().await;

    for _ in 0..6 {
        lock.acquire().await.unwrap().release().await;
    }
    let guard = lock.acquire().await.unwrap();
    assert_eq!((guard.token().get(), guard.token_went_back()), (8, None));
    assert_eq!(lock.highest_token(), Token::new(8));
}

#[tokio::test(start_paused = true)]
async fn the_next_grant_detects_a_flushed_store() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    for _ in 0..3 {
        lock.acquire().await.unwrap().release().await;
    }
    store.flush();
    let went_back = lock.acquire().await.unwrap().token_went_back().unwrap();
    assert_eq!((went_back.seen.get(), went_back.got.get()), (3, 1));
}
