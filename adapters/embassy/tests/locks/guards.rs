//! What a guard reports, and to whom.

use std::{
    future::poll_fn,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Context, Poll, Waker},
};

use embassy_futures::{join::join, poll_once, yield_now};
use embassy_time::{Duration, Instant, MockDriver, Timer};
use tenure_embassy::{DenyReason, LossReason};

use crate::{TERM, redis::Redis, time::Woken, with_locks};

#[test]
fn tasks_that_wait_on_one_guard_do_not_spin_and_all_hear_of_the_loss() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        redis.free("valve");
        redis.server().read_time = Duration::from_millis(50);
        let mut tasks =
            [(); 6].map(|()| (Box::pin(guard.lost()), Arc::new(Woken(true.into())), 0, None));
        while Instant::now().as_secs() < 5 {
            for (task, woken, polls, end) in &mut tasks {
                if end.is_none() && woken.0.swap(false, Relaxed) {
                    let waker = Waker::from(Arc::clone(woken));
                    *polls += 1;
                    *end = task
                        .as_mut()
                        .poll(&mut Context::from_waker(&waker))
                        .is_ready()
                        .then(Instant::now);
                }
            }
            Timer::after_millis(1).await;
        }
        for (index, (_, _, polls, end)) in tasks.iter().enumerate() {
            assert!(*polls < if index < 4 { 10 } else { 200 }, "task {index}: {polls} polls");
            assert!(end.unwrap() - tasks[0].3.unwrap() <= Duration::from_millis(20));
        }
    });
}

#[test]
fn work_that_blocks_past_the_deadline_is_not_polled_again() {
    with_locks(&Redis::default(), ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        let work = async {
            MockDriver::get().advance(TERM);
            assert_eq!(guard.held(), None);
            yield_now().await;
        };
        assert_eq!(guard.run(work).await.unwrap_err().reason, LossReason::Expired);
        assert!(guard.run(async {}).await.is_err());
        assert!(poll_once(guard.stopping()).is_ready());
    });
}

#[test]
fn a_grant_that_expired_before_it_was_seen_is_denied() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let block = poll_fn(|_| match redis.holder("valve") {
            Some(_) => {
                MockDriver::get().advance(TERM);
                Poll::Ready(())
            }
            None => Poll::Pending,
        });
        assert_eq!(
            join(block, valve.acquire([1; 16])).await.1.unwrap_err().reason,
            DenyReason::TooLate
        );
    });
}

#[test]
fn a_token_that_went_back_is_reported_for_that_grant_only() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        for (token, seen) in [(7, None), (3, Some(7)), (8, None)] {
            redis.server().next_reply = Some(format!("granted {token}"));
            let guard = valve.acquire([token; 16]).await.unwrap();
            assert_eq!(guard.token_went_back().map(|it| it.get()), seen);
            guard.release().await;
        }
    });
}

#[test]
fn a_loss_that_a_renewal_reveals_during_the_release_is_reported() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        Timer::after_secs(4).await;
        redis.free("valve");
        redis.server().read_time = Duration::from_millis(500);
        while redis.server().answers.is_empty() {
            Timer::after_millis(1).await;
        }
        let released = guard.release().await;
        assert!(released.found_gone && !released.confirmed, "{released:?}");
        assert!(valve.acquire([2; 16]).await.unwrap().release().await.confirmed);
    });
}
