//! The time limit of `LockBuilder::at_most`.

use std::{future::pending, time::Duration};

use tenure::{ErrorKind, Lock, LossReason, Status, Tenancy, WithError};
use tenure_core::Waiting;
use tokio::time::sleep;

use crate::{
    store::{Behaviour, TestStore},
    time::{VirtualClock, eventually, on_time, soon},
};

const LIMIT: Duration = Duration::from_secs(25);
const GRACE: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn a_hung_holder_is_warned_and_then_released() {
    for tenancy in [Tenancy::Term, Tenancy::Session] {
        let store = TestStore::with(Waiting::Poll, tenancy);
        let clock = VirtualClock::new();
        let guard = store.builder(&clock).at_most(LIMIT).build().unwrap().acquire().await.unwrap();
        let status = guard.status();

        // One grace period before the limit, the holder is warned but still holds the lease.
        soon(guard.cancellation_token().cancelled()).await;
        assert!(on_time(clock.elapsed(), LIMIT - GRACE), "{:?}", clock.elapsed());
        assert!(matches!(status.borrow(), Status::Stopping { .. }));
        assert_eq!(guard.remaining(), Some(LIMIT - clock.elapsed()));
        assert!(guard.held().is_some() && !store.is_free());

        // At the limit, the lease is released although the guard still exists.
        eventually("released", || store.is_free()).await;
        assert!(on_time(clock.elapsed(), LIMIT), "{:?}", clock.elapsed());
        assert_eq!((guard.held(), guard.lost().await), (None, LossReason::TimeLimit));
        assert_eq!(status.borrow(), Status::Lost { reason: LossReason::TimeLimit });
    }
}

#[tokio::test(start_paused = true)]
async fn the_limit_counts_from_the_grant_and_needs_no_timer() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let first = store.lock(&clock).acquire().await.unwrap();
    let lock = store.builder(&clock).at_most(Duration::from_secs(2)).build().unwrap();

    // The wait of 60 s does not count towards the limit of 2 s.
    let (guard, _) = tokio::join!(lock.acquire(), async {
        sleep(Duration::from_secs(60)).await;
        first.release().await
    });
    let guard = guard.unwrap();

    // A suspend fires no timer, and the guard still notices the limit.
    clock.suspend(Duration::from_millis(1_999));
    assert!(guard.check().is_ok());
    clock.suspend(Duration::from_millis(1));
    assert_eq!(guard.held(), None);
    assert_eq!(guard.check().unwrap_err().reason, LossReason::TimeLimit);
}

#[tokio::test(start_paused = true)]
async fn a_scope_ends_at_the_limit_with_the_lock_free() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    store.set_latency(Duration::from_millis(10));
    let lock = store.builder(&clock).at_most(LIMIT).build().unwrap();
    let result = soon(lock.with(async |_| pending::<()>().await)).await;
    let Err(WithError::Lost { error, .. }) = result else { panic!("{result:?}") };
    assert_eq!(error.reason, LossReason::TimeLimit);
    assert!(store.is_free());
}

#[tokio::test(start_paused = true)]
async fn a_scope_awaits_the_retry_of_a_release_at_the_limit() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.builder(&clock).at_most(LIMIT).build().unwrap();

    // The store is unreachable from 10 ms before the limit until 10 ms after it.
    let outage = store.clone();
    tokio::spawn(async move {
        sleep(LIMIT - Duration::from_millis(10)).await;
        outage.set_behaviour(Behaviour::Unreachable("connection reset"));
        sleep(Duration::from_millis(20)).await;
        outage.set_behaviour(Behaviour::Healthy);
    });

    let result = soon(lock.with(async |_| pending::<()>().await)).await;
    let Err(WithError::Lost { error, .. }) = result else { panic!("{result:?}") };
    assert_eq!(error.reason, LossReason::TimeLimit);
    assert!(store.is_free(), "{:?}", store.requests());
}

#[tokio::test(start_paused = true)]
async fn the_limit_never_extends_a_lease() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.builder(&clock).at_most(LIMIT).build().unwrap().acquire().await.unwrap();
    store.set_behaviour(Behaviour::LosesRequests);
    assert_eq!(soon(guard.lost()).await, LossReason::Expired);
    assert!(clock.elapsed() < Duration::from_secs(10));
}

#[test]
fn the_limit_must_leave_room_for_the_grace_period() {
    let builder = |limit| Lock::builder(TestStore::new(), "lock").at_most(limit);
    let short = builder(Duration::from_secs(2)).build().unwrap();
    assert_eq!(short.config().grace(), Duration::from_secs(1));
    assert!(builder(Duration::MAX).build().is_ok());

    // A limit that is no longer than the grace period is rejected.
    for refused in [builder(Duration::ZERO), builder(GRACE).grace(GRACE)] {
        let error = refused.build().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidArgument);
        assert!(error.to_string().contains("at_most"), "{error}");
    }
}
