//! What a guard reports, and which tasks it wakes.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Context, Poll, Waker},
};

use embassy_futures::{join::join, poll_once, yield_now};
use embassy_time::{Duration, Instant, MockDriver, Timer};
use tenure_embassy::{DenyReason, LossReason};

use crate::{TTL, redis::Redis, time::Woken, with_locks};

/// A future that is polled by hand, and only after it was woken.
struct Task<F> {
    future: Pin<Box<F>>,
    woken: Arc<Woken>,
    polls: u32,
    finished_at: Option<Instant>,
}

impl<F: Future> Task<F> {
    fn new(future: F) -> Self {
        let woken = Arc::new(Woken(true.into()));
        Self { future: Box::pin(future), woken, polls: 0, finished_at: None }
    }

    fn poll_if_woken(&mut self) {
        if self.finished_at.is_some() || !self.woken.0.swap(false, Relaxed) {
            return;
        }

        let waker = Waker::from(Arc::clone(&self.woken));
        self.polls += 1;
        if self.future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
            self.finished_at = Some(Instant::now());
        }
    }
}

#[test]
fn all_tasks_on_one_guard_see_the_loss_without_spinning() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        redis.free("valve");
        redis.server().read_time = Duration::from_millis(50);

        // Six tasks wait for the loss, which the first renewal reveals.
        let mut tasks = [(); 6].map(|()| Task::new(guard.lost()));
        while Instant::now().as_secs() < 5 {
            for task in &mut tasks {
                task.poll_if_woken();
            }
            Timer::after_millis(1).await;
        }

        // A guard has room for four wakers. The other tasks poll every 20 ms.
        let first_finished_at = tasks[0].finished_at.unwrap();
        for (index, Task { polls, finished_at, .. }) in tasks.iter().enumerate() {
            let max_polls = if index < 4 { 10 } else { 200 };
            assert!(*polls < max_polls, "task {index}: {polls} polls");
            assert!(finished_at.unwrap() - first_finished_at <= Duration::from_millis(20));
        }
    });
}

#[test]
fn work_that_blocks_past_the_deadline_is_not_polled_again() {
    with_locks(&Redis::default(), ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        let work = async {
            MockDriver::get().advance(TTL);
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
        // Block the executor for a whole TTL as soon as the server has granted the lock.
        let block = poll_fn(|_| match redis.holder("valve") {
            Some(_) => {
                MockDriver::get().advance(TTL);
                Poll::Ready(())
            }
            None => Poll::Pending,
        });
        let ((), acquired) = join(block, valve.acquire([1; 16])).await;
        assert_eq!(acquired.unwrap_err().reason, DenyReason::TooLate);
    });
}

#[test]
fn a_token_that_went_back_is_reported_for_that_grant_only() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        // Each case is the granted token, and the higher one that is reported as seen before.
        for (token, higher_seen) in [(7, None), (3, Some(7)), (8, None)] {
            redis.server().next_reply = Some(format!("granted {token}"));
            let guard = valve.acquire([token; 16]).await.unwrap();
            assert_eq!(guard.token_went_back().map(|token| token.get()), higher_seen);
            guard.release().await;
        }
    });
}

#[test]
fn a_loss_that_a_renewal_reveals_during_the_release_is_reported() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();

        // Remove the lease, and start the release while the reply to a renewal is on its way.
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

#[test]
fn a_renewal_counts_although_its_reply_is_read_after_the_timeout() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        // The first renewal loads the script.
        Timer::after_secs(4).await;
        let first = guard.held().unwrap().basis;
        redis.hold_back(true);
        let sent = redis.server().commands.len();
        while redis.server().commands.len() == sent {
            Timer::after_millis(1).await;
        }

        // The reply arrives while another task blocks the executor.
        redis.hold_back(false);
        MockDriver::get().advance(Duration::from_secs(3));
        Timer::after_millis(1).await;
        assert_ne!(guard.held().unwrap().basis, first);
        assert_eq!(redis.server().commands.len(), sent + 1);
    });
}
