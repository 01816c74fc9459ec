//! Tests of locks against a simulated Redis server, on a mock clock.
//!
//! The array in `acquire([1; 16])` is the entropy, which must differ between attempts.
#![allow(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod connections;
mod diagnostics;
mod elections;
mod eviction;
mod guards;
mod options;
mod redis;
mod sleep;
mod slow_network;
mod time;

use std::{cell::Cell, future::pending};

use embassy_futures::{
    join::{join, join3},
    select::{Either, select},
};
use embassy_time::{Duration, Instant, Timer, with_timeout};
use tenure_core::{LeaseConfig, LeaseConfigBuilder};
use tenure_embassy::{DenyReason, Failure, Leases, Lock, LossReason, Options};

use crate::{
    redis::{Redis, XOFF},
    time::simulate,
};

const TTL: Duration = Duration::from_secs(10);

fn config() -> LeaseConfigBuilder {
    LeaseConfig::builder().ttl(TTL.into())
}

/// Runs `test` with locks of these names, while their runner runs.
fn with_locks<const N: usize>(
    redis: &Redis,
    names: [&str; N],
    test: impl AsyncFnOnce([Lock<'_>; N]),
) {
    let mut leases = Leases::new(config(), names).unwrap();
    let (locks, mut runner) = leases.split();
    simulate(async {
        match select(test(locks), runner.run(redis.clone())).await {
            Either::First(()) => {}
            Either::Second(never) => never,
        }
    });
}

/// Like [`with_locks`], for the lock `valve` under `run_with`.
fn with_options(redis: &Redis, options: Options<'_>, test: impl AsyncFnOnce(Lock<'_>)) {
    let mut leases = Leases::new(config(), ["valve"]).unwrap();
    let ([valve], mut runner) = leases.split();
    simulate(async {
        select(test(valve), runner.run_with(redis.clone(), options)).await;
    });
}

#[test]
fn a_lease_is_kept_until_it_is_released() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        assert_eq!(redis.holder("valve"), Some(guard.token()));
        Timer::after(TTL * 5).await;
        assert_eq!(guard.held().unwrap().token, guard.token());
        assert_eq!(redis.holder("valve"), Some(guard.token()));
        assert!(guard.release().await.confirmed);
        assert_eq!(redis.holder("valve"), None);
    });
}

#[test]
fn a_release_that_finds_another_holder_reports_the_loss() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        redis.free("valve");
        let other = redis.take("valve");
        let released = guard.release().await;
        assert!(released.found_gone && !released.confirmed, "{released:?}");
        assert_eq!(redis.holder("valve"), Some(other));
    });
}

#[test]
fn holders_exclude_each_other() {
    let redis = Redis::default();
    let other = redis.take("valve");
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let denied = valve.try_acquire([1; 16]).await.unwrap_err();
        assert_eq!(denied.reason, DenyReason::Busy);

        assert!(with_timeout(TTL, valve.acquire([2; 16])).await.is_err());
        redis.free("valve");
        let guard = valve.acquire([3; 16]).await.unwrap();
        assert!(guard.token() > other);
    });
}

#[test]
fn a_dropped_guard_and_a_cancelled_acquire_are_released() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        drop(valve.acquire([1; 16]).await.unwrap());
        redis.until_free("valve").await;

        // The server grants the lock, but the caller times out before the reply arrives.
        redis.hold_back(true);
        assert!(with_timeout(Duration::from_millis(10), valve.acquire([2; 16])).await.is_err());
        assert!(redis.holder("valve").is_some());
        redis.hold_back(false);
        redis.until_free("valve").await;
    });
}

#[test]
fn a_silent_server_ends_the_work_before_the_lease() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        let guard = valve.acquire([1; 16]).await.unwrap();

        // Cut off the server, and run work that never ends. It notes when it is told to stop.
        redis.cut(true);
        let warned = Cell::new(None);
        let work = async {
            guard.stopping().await;
            warned.set(Some(Instant::now()));
            pending::<()>().await
        };

        // The work is dropped while the server still has the lease, one grace period after the
        // warning.
        let lost = guard.run(work).await.unwrap_err();
        assert_eq!(lost.reason, LossReason::Expired);
        assert!(guard.held().is_none());
        assert_eq!(redis.holder("valve"), Some(guard.token()), "the server has expired it already");
        let grace = Instant::now() - warned.get().unwrap();
        assert_eq!(grace, Duration::from_secs(1));

        // The lock can be acquired again once the server is reachable.
        let old = guard.token();
        drop(guard);
        redis.cut(false);
        assert!(valve.acquire([2; 16]).await.unwrap().token() > old);
    });
}

#[test]
fn a_guard_signals_in_time_without_its_runner() {
    // Each case is a method of the guard, and about when it completes in ms.
    for (wait, millis) in [("stopping", 9_000), ("lost", 10_000), ("run", 10_000)] {
        let redis = Redis::default();
        let mut leases = Leases::new(config(), ["valve"]).unwrap();
        let ([mut valve], mut runner) = leases.split();
        simulate(async {
            let Either::First(guard) =
                select(valve.acquire([1; 16]), runner.run(redis.clone())).await;
            let guard = guard.unwrap();
            match wait {
                "stopping" => guard.stopping().await,
                "lost" => assert_eq!(guard.lost().await, LossReason::Expired),
                _ => assert!(guard.run(pending::<()>()).await.is_err()),
            }
            let now = Instant::now().as_millis();
            assert!((millis - 100..millis).contains(&now), "{wait} at {now} ms");
            assert!(!guard.release().await.confirmed);

            let Either::First(again) =
                select(valve.acquire([2; 16]), runner.run(redis.clone())).await;
            assert!(again.is_ok());
        });
    }
}

#[test]
fn a_late_reply_does_not_answer_the_next_request() {
    let redis = Redis::default();
    redis.take("pump");
    with_locks(&redis, ["valve", "pump"], async |[mut valve, mut pump]| {
        assert!(valve.acquire([1; 16]).await.unwrap().release().await.confirmed);

        // The valve is granted, but that reply arrives only when the pump is requested.
        redis.hold_back(true);
        // The acquire is retried on a new connection, which never becomes ready.
        let denied = valve.try_acquire([2; 16]).await.unwrap_err();
        assert_eq!(denied.reason, DenyReason::Failed(Failure::NotSent));
        assert!(redis.holder("valve").is_some());
        redis.hold_back(false);
        let denied = pump.try_acquire([3; 16]).await.unwrap_err();
        assert_eq!(denied.reason, DenyReason::Busy);
    });
}

#[test]
fn locks_share_a_connection() {
    let redis = Redis::default();
    with_locks(&redis, ["a", "b", "c"], async |[mut a, mut b, mut c]| {
        let a = a.acquire([1; 16]).await.unwrap();
        let b = b.acquire([2; 16]).await.unwrap();
        let c = c.acquire([3; 16]).await.unwrap();
        Timer::after(TTL * 3).await;
        redis.free("b");
        assert_eq!(b.lost().await, LossReason::Gone);
        assert!(a.held().is_some() && c.held().is_some());
    });
}

#[test]
fn a_request_waits_for_the_one_in_flight() {
    let redis = Redis::default();
    with_locks(&redis, ["a", "b"], async |[mut a, mut b]| {
        drop(a.acquire([1; 16]).await.unwrap());
        redis.until_free("a").await;
        redis.hold_back(true);
        let answer = async {
            Timer::after_millis(10).await;
            redis.hold_back(false);
        };
        let (a, b, ()) = join3(a.acquire([2; 16]), b.acquire([3; 16]), answer).await;
        assert!(a.is_ok() && b.is_ok());
        assert_eq!(redis.connections(), 1);
    });
}

#[test]
fn a_holder_is_warned_while_another_locks_request_hangs() {
    let redis = Redis::default();
    with_locks(&redis, ["valve", "pump"], async |[mut valve, mut pump]| {
        let guard = valve.acquire([1; 16]).await.unwrap();
        redis.cut(true);
        let warned = async {
            guard.stopping().await;
            let warned = Instant::now();
            guard.lost().await;
            Instant::now() - warned
        };
        let Either::First(grace) = select(warned, pump.acquire([2; 16])).await else {
            panic!("acquired without a server")
        };
        assert_eq!(grace, Duration::from_secs(1));
    });
}

#[test]
fn a_refused_connection_fails_a_try_and_expires_a_lease() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        redis.refuse(true);
        let denied = valve.try_acquire([1; 16]).await.unwrap_err();
        assert_eq!(denied.reason, DenyReason::Failed(Failure::NotSent));
        redis.refuse(false);

        let guard = valve.acquire([2; 16]).await.unwrap();
        redis.refuse(true);
        assert_eq!(guard.lost().await, LossReason::Expired);
    });
}

#[test]
fn a_connection_that_hangs_has_sent_nothing() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        redis.cut(true);
        let denied = valve.try_acquire([1; 16]).await.unwrap_err();
        assert_eq!(denied.reason, DenyReason::Failed(Failure::NotSent));
        assert_eq!(redis.connections(), 1);
    });
}

#[test]
fn only_a_permanent_refusal_ends_a_wait_at_once() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        for (entropy, refusal) in [
            ([1; 16], "NOPERM this user has no permissions to run the 'eval' command"),
            ([2; 16], "DENIED Redis is running in protected mode"),
        ] {
            redis.fail(refusal);
            let started = Instant::now();
            let denied = valve.acquire(entropy).await.unwrap_err();
            assert!(
                denied.to_string().starts_with("the server refused the request permanently"),
                "{denied}"
            );
            assert_eq!(Instant::now(), started);
        }

        redis.fail("LOADING Redis is loading the dataset in memory");
        let denied = valve.try_acquire([3; 16]).await.unwrap_err();
        assert!(
            denied.to_string().starts_with("the server refused the request temporarily"),
            "{denied}"
        );
        let loaded = async {
            Timer::after(TTL).await;
            redis.fail("");
        };
        let (acquired, ()) = join(valve.acquire([4; 16]), loaded).await;
        assert!(acquired.is_ok());
    });
}

#[test]
fn the_longest_refusal_is_understood() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        assert!(valve.acquire([1; 16]).await.unwrap().release().await.confirmed);
        redis.fail(
            "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to \
             persist to disk. Commands that may modify the data set are disabled, because this \
             instance is configured to report errors during writes if RDB snapshotting fails \
             (stop-writes-on-bgsave-error option). Please check the Redis logs for details about \
             the RDB error.",
        );
        let denied = valve.try_acquire([2; 16]).await.unwrap_err();
        assert!(
            denied.to_string().starts_with("the server refused the request temporarily"),
            "{denied}"
        );
        assert_eq!(redis.connections(), 1);
    });
}

/// A serial line with software flow control stops at the byte XOFF, so no command may contain it.
#[test]
fn commands_contain_no_xoff_byte() {
    let redis = Redis::default();
    with_locks(&redis, ["valve"], async |[mut valve]| {
        assert!(valve.try_acquire([XOFF; 16]).await.is_ok());
    });
}
