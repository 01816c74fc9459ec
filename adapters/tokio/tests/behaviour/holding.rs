//! Holding a lease: renewals, the status, the warning and the loss.

use std::{
    cell::Cell,
    future::{pending, poll_fn},
    pin::pin,
    sync::atomic::{AtomicBool, Ordering},
    task::{Context, Poll, Waker},
    time::Duration,
};

use tenure::{AcquireError, Basis, LossReason, Status, StatusReceiver, Tenancy};
use tenure_core::Waiting;
use tokio::{sync::watch, time::sleep};

use crate::{
    store::{Behaviour, TestStore},
    time::{FaultyClock, VirtualClock, on_time, soon},
};

/// The deadline of a lease granted at time 0: the TTL of 10 s, minus 10 ms for drift (1,000 ppm),
/// and 1 ms each for the store's clock tick and the safety margin.
const DEADLINE: Duration = Duration::from_millis(9_988);
const GRACE: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn renewals_keep_the_lease_for_many_ttls() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    let token = guard.token();

    // Hold the lease for 100 s, which is ten TTLs.
    for _ in 0..100 {
        sleep(Duration::from_secs(1)).await;
        assert_eq!(guard.held().unwrap().token, token);
        assert!(guard.remaining().unwrap() > Duration::from_secs(6));
        assert!(!store.is_free());
    }

    let renewals = store.requests().iter().filter(|request| **request == "renew").count();
    assert!((29..=31).contains(&renewals), "expected three per TTL: {renewals}");
}

#[tokio::test(start_paused = true)]
async fn the_status_reports_every_renewal() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    let mut status = guard.status();
    let mut last = Duration::ZERO;

    // Each renewal moves the deadline later.
    for _ in 0..5 {
        let update = soon(status.changed()).await;
        let Some(Status::Held { basis: Basis::Term { until } }) = update else {
            panic!("not held: {update:?}");
        };
        let until = Duration::from_micros(until.as_micros());
        assert!(until > last);
        last = until;
    }

    // Reading the status must not block the next update.
    if let Status::Held { .. } = status.borrow() {
        assert!(guard.release().await.confirmed);
    }
    assert_eq!(soon(status.changed()).await, Some(Status::Released));
    assert_eq!(soon(status.changed()).await, None);
}

/// Waits for a status that `wanted` accepts.
async fn until(status: &mut StatusReceiver, wanted: impl Fn(Status) -> bool) {
    while !wanted(soon(status.changed()).await.unwrap()) {}
}

/// Renewals may be delayed to share a batch, but the warning never is, whatever the grace period.
#[tokio::test(start_paused = true)]
async fn the_warning_is_on_time() {
    // These grace periods are not round, so the warning's time is not round either.
    for grace in [3_007, 3_041].map(Duration::from_millis) {
        let store = TestStore::new();
        let clock = VirtualClock::new();
        let lock = store.builder(&clock).ttl(Duration::from_secs(30)).grace(grace);
        let guard = lock.build().unwrap().acquire().await.unwrap();
        let remaining = guard.remaining().unwrap();
        store.set_behaviour(Behaviour::LosesRequests);
        soon(guard.cancellation_token().cancelled()).await;
        assert!(on_time(clock.elapsed(), remaining - grace), "{:?}", clock.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_store_stops_the_holder_at_its_deadline() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    let mut status = guard.status();
    let token = guard.cancellation_token();
    store.set_behaviour(Behaviour::LosesRequests);

    // First a renewal times out. The lease is at risk, but the work may go on.
    until(&mut status, |status| status == Status::AtRisk).await;
    assert!(guard.held().is_some() && !token.is_cancelled());

    // Then the grace period begins, and the work is asked to stop.
    let stopping = soon(guard.stopping()).await;
    assert!(on_time(clock.elapsed(), DEADLINE - GRACE), "{:?}", clock.elapsed());
    assert!(stopping.remaining <= GRACE && stopping.remaining > GRACE * 9 / 10);
    assert!(guard.held().is_some());
    token.cancelled().await;

    // Finally the deadline passes.
    assert_eq!(soon(guard.lost()).await, LossReason::Expired);
    assert!(on_time(clock.elapsed(), DEADLINE), "{:?}", clock.elapsed());
    assert_eq!((guard.held(), guard.remaining()), (None, None));
    assert_eq!(guard.stopping().await.remaining, Duration::ZERO);
    until(&mut status, |status| status == Status::Lost { reason: LossReason::Expired }).await;
    assert_eq!(soon(status.changed()).await, None, "a loss is final while the guard exists");
}

#[tokio::test(start_paused = true)]
async fn the_lease_survives_a_short_outage() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let (failures, last_failure) = watch::channel(String::new());
    let lock = store.builder(&clock);
    let lock = lock.on_failure(move |error| drop(failures.send_replace(error.to_string())));
    let guard = lock.build().unwrap().acquire().await.unwrap();
    let mut status = guard.status();

    store.set_behaviour(Behaviour::Unreachable("connection refused"));
    until(&mut status, |status| status == Status::AtRisk).await;
    assert_eq!(*last_failure.borrow(), "connection refused");

    // The store comes back before the grace period, and the renewals resume.
    store.set_behaviour(Behaviour::Healthy);
    until(&mut status, |status| matches!(status, Status::Held { .. })).await;
    sleep(Duration::from_secs(60)).await;
    assert!(guard.held().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_flushed_lease_is_lost_at_the_next_renewal() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.flush();
    assert_eq!(soon(guard.lost()).await, LossReason::Gone);
    // The first renewal is due after a third of the TTL. It may be delayed a little to share a
    // batch.
    let third = Duration::from_secs(10) / 3;
    assert!((third..third + Duration::from_millis(65)).contains(&clock.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn run_returns_the_works_output() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    let work = async {
        sleep(Duration::from_secs(60)).await;
        42
    };
    assert_eq!(soon(guard.run(work)).await, Ok(42));
}

#[tokio::test(start_paused = true)]
async fn run_drops_the_work_when_the_lease_is_lost() {
    struct Dropped<'a>(&'a AtomicBool);
    impl Drop for Dropped<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::SeqCst);
        }
    }

    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_behaviour(Behaviour::LosesRequests);
    let dropped = AtomicBool::new(false);
    let work = Dropped(&dropped);
    let outcome = soon(guard.run(async move {
        let _work = work;
        pending::<()>().await;
    }))
    .await;
    assert_eq!(outcome.unwrap_err().reason, LossReason::Expired);
    assert!(dropped.load(Ordering::SeqCst));
    assert!(on_time(clock.elapsed(), DEADLINE), "{:?}", clock.elapsed());
}

#[tokio::test(start_paused = true)]
async fn run_checks_the_deadline_before_each_poll() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    let polls = Cell::new(0);
    let mut run = pin!(guard.run(poll_fn(|_| {
        polls.set(polls.get() + 1);
        Poll::<()>::Pending
    })));

    let mut cx = Context::from_waker(Waker::noop());
    assert!(run.as_mut().poll(&mut cx).is_pending());
    assert!(run.as_mut().poll(&mut cx).is_pending());
    clock.suspend(DEADLINE);
    assert!(matches!(run.as_mut().poll(&mut cx), Poll::Ready(Err(_))));
    assert_eq!(polls.get(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_renewal_counts_although_its_reply_is_read_after_the_timeout() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_latency(Duration::from_millis(20));
    while !store.requests().contains(&"renew") {
        sleep(Duration::from_millis(1)).await;
    }

    // A second renewal would not be answered.
    store.set_latency(Duration::from_secs(60));
    clock.suspend(Duration::from_secs(3));
    sleep(Duration::from_millis(50)).await;
    let remaining = guard.remaining().unwrap();
    assert!(clock.elapsed() + remaining > DEADLINE + Duration::from_secs(3), "{remaining:?}");
}

#[tokio::test(start_paused = true)]
async fn a_suspend_ends_the_lease_and_soon_wakes_waiters() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    let mut status = guard.status();
    tokio::task::yield_now().await;
    clock.suspend(Duration::from_secs(3_600));
    assert_eq!(guard.held(), None);

    let resumed = clock.elapsed();
    until(&mut status, |status| matches!(status, Status::Lost { .. })).await;
    assert!(clock.elapsed() - resumed <= Duration::from_secs(2), "{:?}", clock.elapsed());
    assert_eq!(soon(guard.lost()).await, LossReason::Expired);
}

#[tokio::test(start_paused = true)]
async fn a_suspend_is_detected_at_any_clock_reading() {
    for reading in 0..40 {
        let store = TestStore::new();
        let clock = VirtualClock::new();
        let lock = store.builder(&clock).clock(FaultyClock::suspended_at(reading)).build().unwrap();
        let outcome = soon(lock.try_acquire()).await;
        println!("suspended at reading {reading}: {outcome:?}");
        match outcome {
            // Before the request was sent, a suspend does no harm.
            Ok(guard) if reading < 2 => assert!(guard.held().is_some()),
            Ok(guard) => assert_eq!(soon(guard.lost()).await, LossReason::Expired),
            Err(AcquireError::TooLate | AcquireError::Failed(_)) => {}
            Err(error) => panic!("{error}"),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_session_ends_the_lease_at_once() {
    let store = TestStore::with(Waiting::Poll, Tenancy::Session);
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    assert!(matches!(guard.held().unwrap().basis, Basis::Session { .. }));
    assert_eq!(guard.remaining(), None);

    let before = clock.elapsed();
    store.end_session();
    assert_eq!(guard.held(), None, "the store may free the lock before the lease's next step");
    assert_eq!(soon(guard.lost()).await, LossReason::SessionLost);
    assert!(on_time(clock.elapsed() - before, Duration::ZERO));
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_session_stops_the_holder() {
    let store = TestStore::with(Waiting::Poll, Tenancy::Session);
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_behaviour(Behaviour::Unreachable("connection refused"));
    let stopping = soon(guard.stopping()).await;
    assert!(stopping.remaining > Duration::ZERO && stopping.remaining <= GRACE, "{stopping:?}");
    assert!(guard.held().is_some());
    assert_eq!(soon(guard.lost()).await, LossReason::Expired);
}

#[tokio::test(start_paused = true)]
async fn several_tasks_can_wait_for_the_loss() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let guard = store.lock(&clock).acquire().await.unwrap();
    store.set_behaviour(Behaviour::LosesRequests);
    let (first, second, third) = tokio::join!(guard.lost(), guard.lost(), guard.stopping());
    assert_eq!((first, second), (LossReason::Expired, LossReason::Expired));
    assert!(third.remaining > Duration::ZERO);
}
