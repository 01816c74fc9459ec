//! The only waiter for a lock, which has no local queue until its attempt meets an obstacle.
//!
//! These stores run on Tenure's thread, so the tests use real time.

use std::pin::pin;

use futures_lite::future::poll_once;
use tenure::{AcquireError, Lock};
use tenure_core::Waiting;
use tenure_memory::{Fault, Gate, Kind};
use tokio::{task::JoinSet, time::sleep};

use crate::{
    background::wait_until,
    plain_queue::{lock, soon, store},
    world::{MS, SECOND},
};

#[tokio::test]
async fn a_second_waiter_takes_over_the_attempt_of_the_first() {
    let (store, client) = store(Waiting::Poll);
    let lock = lock(&client);
    let answer = Gate::new();
    store.fail_next(Fault::HoldAnswer(answer.clone()));

    let mut first = Box::pin(lock.acquire());
    let mut second = pin!(lock.acquire());
    assert!(poll_once(&mut first).await.is_none());
    assert!(poll_once(&mut second).await.is_none());
    drop(first);
    answer.open();

    let _guard = soon(second).await.unwrap();
    assert_eq!(store.requests(Kind::Acquire), 1);
}

#[tokio::test]
async fn a_release_that_ends_before_its_refusal_arrives_is_not_missed() {
    let (store, client) = store(Waiting::Poll);
    let lock = lock(&client);
    let [grant, refusal] = [Gate::new(), Gate::new()];
    for answer in [&grant, &refusal] {
        store.fail_next_of(Kind::Acquire, Fault::HoldAnswer(answer.clone()));
    }

    // The process does not know of the holder yet when the waiter asks.
    let mut holder = pin!(lock.try_acquire());
    assert!(poll_once(&mut holder).await.is_none());
    soon(grant.arrived(1)).await;
    let mut waiter = pin!(lock.acquire());
    assert!(poll_once(&mut waiter).await.is_none());
    soon(refusal.arrived(1)).await;

    grant.open();
    assert!(soon(holder).await.unwrap().release().await.confirmed);
    refusal.open();
    // The next poll is an hour away.
    assert!(soon(waiter).await.is_ok());
}

#[tokio::test]
async fn the_late_failure_of_a_cancelled_attempt_does_not_hide_a_later_holder() {
    let (store, client) = store(Waiting::Poll);
    let lock = lock(&client);

    // This request never reaches the store, and times out after its caller has left.
    let lost = Gate::new();
    store.fail_next_of(Kind::Acquire, Fault::HoldRequest(lost.clone()));
    let hasty = Lock::builder(client.clone(), "a").attempt_timeout(SECOND).build().unwrap();
    let mut cancelled = Box::pin(hasty.acquire());
    assert!(poll_once(&mut cancelled).await.is_none());
    soon(lost.arrived(1)).await;
    drop(cancelled);

    let _guard = soon(lock.acquire()).await.unwrap();
    let obstacle = lock.track_obstacle();
    let mut waiter = pin!(lock.acquire());
    assert!(poll_once(&mut waiter).await.is_none());
    wait_until(|| obstacle().is_some());

    sleep(2 * SECOND).await;
    assert!(matches!(obstacle(), Some(Ok(_))), "{:?}", obstacle());
}

#[tokio::test]
async fn the_timeout_ends_a_wait_whose_request_has_no_reply() {
    let (store, client) = store(Waiting::Poll);
    store.fail_all(Some(Fault::HoldAnswer(Gate::new())));
    let lock = Lock::builder(client, "a").ttl(3_600 * SECOND).attempt_timeout(600 * SECOND);

    let result = soon(lock.build().unwrap().acquire_timeout(200 * MS)).await;
    assert!(matches!(result, Err(AcquireError::Failed(_))), "{result:?}");
}

#[tokio::test]
async fn every_caller_of_a_burst_is_woken() {
    const CALLERS: usize = 100;
    let (store, client) = store(Waiting::Poll);
    let answers = Gate::new();
    store.fail_all(Some(Fault::HoldAnswer(answers.clone())));

    let mut callers = JoinSet::new();
    for number in 0..CALLERS {
        let lock = Lock::builder(client.clone(), number.to_string()).ttl(3_600 * SECOND);
        let lock = lock.attempt_timeout(600 * SECOND).build().unwrap();
        callers.spawn(async move { lock.acquire().await.unwrap().release().await.confirmed });
    }
    soon(answers.arrived(CALLERS)).await;
    answers.open();

    assert_eq!(soon(callers.join_all()).await, [true; CALLERS]);
}

#[tokio::test]
async fn a_blocked_and_a_cancelled_caller_delay_no_renewal() {
    let (store, client) = store(Waiting::Poll);
    let lock = |name| Lock::builder(client.clone(), name).ttl(12 * SECOND).build().unwrap();
    let held = lock("held").acquire().await.unwrap();

    let unpolled = lock("unpolled");
    let cancelled = lock("cancelled");
    for _ in [&unpolled, &cancelled] {
        store.fail_next_of(Kind::Acquire, Fault::HoldAnswer(Gate::new()));
    }
    assert!(poll_once(cancelled.acquire()).await.is_none());
    let mut acquire = pin!(unpolled.acquire());
    assert!(poll_once(&mut acquire).await.is_none());

    // This blocks the callers' only thread.
    wait_until(|| store.requests(Kind::Renew) > 0);
    assert!(held.check().is_ok());
}
