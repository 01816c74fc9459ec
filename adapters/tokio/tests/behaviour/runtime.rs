//! Guards across threads and runtimes, including runtimes that are blocked or shut down.

use std::{
    pin::pin,
    sync::mpsc,
    task::{Context, Poll, Waker},
    thread,
    time::Duration,
};

use tenure::{Guard, Lock, MultiGuard, blocking::Pending};
use tokio::{
    runtime::{Builder, Runtime},
    time::sleep,
};

use crate::{
    store::TestStore,
    time::{FaultyClock, VirtualClock},
};

#[test]
fn locks_guards_and_their_futures_are_send() {
    fn assert_send<T: Send>(_: &T) {}
    fn assert_send_and_sync<T: Send + Sync + 'static>() {}
    assert_send_and_sync::<Lock>();
    assert_send_and_sync::<Guard>();

    let lock = lock(&TestStore::new());
    assert_send(&lock.acquire());
    assert_send(&lock.try_acquire());

    let runtime = runtime();
    let guard = runtime.block_on(lock.acquire()).unwrap();
    assert_send(&guard.lost());
    assert_send(&guard.run(async {}));
    assert_send(&guard.release());
}

#[test]
fn a_guard_works_on_a_thread_without_a_runtime() {
    let store = TestStore::new();
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_time().build().unwrap();
    let guard = runtime.block_on(lock(&store).acquire()).unwrap();
    thread::spawn(move || {
        assert!(guard.held().is_some());
        assert!(guard.remaining().is_some());
        drop(guard);
    })
    .join()
    .unwrap();
    // The runtime that renewed the lease also releases it.
    runtime.block_on(async {
        while !store.is_free() {
            tokio::task::yield_now().await;
        }
    });
}

#[test]
fn a_release_that_is_answered_at_once_needs_no_runtime() {
    let store = TestStore::new();
    let guard = runtime().block_on(lock(&store).acquire()).unwrap();
    let released = pin!(guard.release()).poll(&mut Context::from_waker(Waker::noop()));
    assert!(matches!(released, Poll::Ready(release) if release.confirmed));
    assert!(store.is_free());
}

#[test]
fn a_guard_outlives_its_runtime_and_can_be_released_on_another() {
    let store = TestStore::new();
    let first = runtime();
    let guard = first.block_on(lock(&store).acquire()).unwrap();
    drop(first);
    assert!(guard.held().is_some(), "validity depends only on the clock");
    store.set_latency(Duration::from_millis(2));
    assert!(runtime().block_on(guard.release()).confirmed);
    assert!(store.is_free());
}

#[test]
fn a_short_lease_spawns_no_task() {
    let store = TestStore::new();
    let runtime = runtime();
    runtime.block_on(async {
        let guard = lock(&store).acquire().await.unwrap();
        let tasks = runtime.metrics().num_alive_tasks();
        assert!(guard.release().await.confirmed);
        assert_eq!((tasks, runtime.metrics().num_alive_tasks()), (0, 0));
    });
}

#[test]
fn blocking_after_a_drop_does_not_delay_the_release() {
    let store = TestStore::new();
    let other = TestStore::new();
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_time().build().unwrap();
    let _kept = runtime.block_on(lock(&other).acquire()).unwrap();
    // The first round may have to start the scheduler's task. In the second, it exists already.
    for _ in 0..2 {
        let guard = runtime.block_on(lock(&store).acquire()).unwrap();
        let (free_sender, free_receiver) = mpsc::channel();

        // A task drops the guard, and then blocks its worker thread until the lock is free.
        let blocked_task = runtime.spawn(async move {
            drop(guard);
            free_receiver.recv_timeout(Duration::from_secs(10))
        });
        while !store.is_free() {
            thread::yield_now();
        }
        let _ = free_sender.send(());
        runtime.block_on(blocked_task).unwrap().expect("released while the worker was blocked");
    }
}

#[tokio::test(start_paused = true)]
async fn a_panicking_clock_does_not_affect_other_leases() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let other = store.lock(&clock).acquire().await.unwrap();

    // Each round makes the clock panic at a later reading, whichever task reads it.
    for reading in 1..100 {
        let lock = Lock::builder(TestStore::new(), "lock").ttl(Duration::from_secs(10));
        let lock = lock.clock(FaultyClock::panicking_at(reading)).build().unwrap();
        let holder = tokio::spawn(async move {
            let _guard = lock.acquire().await;
            sleep(Duration::from_secs(9)).await;
        });
        let _ = holder.await;
    }
    assert!(other.held().is_some());
}

#[test]
fn a_guard_dropped_without_a_runtime_is_left_to_expire() {
    let store = TestStore::new();
    let runtime = runtime();
    let guard = runtime.block_on(lock(&store).acquire()).unwrap();
    let work = guard.cancellation_token();
    drop(runtime);
    drop(guard);
    assert!(work.is_cancelled() && !store.is_free());
}

#[test]
fn a_runtime_can_shut_down_with_guards_in_its_tasks() {
    let store = TestStore::new();
    let runtime = runtime();
    let lock = lock(&store);
    runtime.block_on(async {
        let guard = lock.acquire().await.unwrap();
        tokio::spawn(async move {
            guard.lost().await;
        });
        tokio::spawn(async move { lock.acquire().await.map(drop) });
        tokio::task::yield_now().await;
    });
    drop(runtime);
    assert!(!store.is_free());
}

#[test]
fn cancellation_tokens_do_not_need_the_runtime_that_renews() {
    let blocked = runtime();
    let dropped = runtime();
    let acquire = |runtime: &Runtime| {
        let lock = Lock::builder(TestStore::new(), "lock").ttl(Duration::from_secs(2));
        runtime.block_on(lock.build().unwrap().acquire()).unwrap()
    };
    let guards = (acquire(&blocked), MultiGuard::from(acquire(&blocked)), acquire(&dropped));
    let tokens = [
        guards.0.cancellation_token(),
        guards.1.cancellation_token(),
        guards.2.cancellation_token(),
    ];
    drop(dropped);
    for token in tokens {
        assert!(Pending::new(token.cancelled()).wait_timeout(Duration::from_secs(30)).is_some());
    }
}

#[tokio::test(start_paused = true)]
async fn the_cancellation_token_agrees_with_should_stop() {
    let clock = VirtualClock::new();
    let guard = TestStore::new().lock(&clock).acquire().await.unwrap();
    let token = guard.cancellation_token();
    clock.suspend(Duration::from_millis(9_500));
    assert!(guard.watch().should_stop() && guard.check().is_ok());
    assert!(token.is_cancelled());
}

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_time().build().unwrap()
}

/// Returns a lock on the system clock, with a TTL that is longer than any test.
fn lock(store: &TestStore) -> Lock {
    Lock::builder(store.clone(), "lock").ttl(Duration::from_secs(3_600)).build().unwrap()
}
