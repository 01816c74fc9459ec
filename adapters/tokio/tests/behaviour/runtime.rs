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
fn locks_guards_and_their_futures_cross_threads() {
    fn crosses<T: Send>(_: &T) {}
    fn is_shared<T: Send + Sync + 'static>() {}
    is_shared::<Lock>();
    is_shared::<Guard>();
    let lock = lock(&TestStore::new());
    crosses(&lock.acquire());
    crosses(&lock.try_acquire());
    let runtime = runtime();
    let guard = runtime.block_on(lock.acquire()).unwrap();
    crosses(&guard.lost());
    crosses(&guard.run(async {}));
    crosses(&guard.release());
}

#[test]
fn a_guard_is_of_use_on_a_thread_without_a_runtime() {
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
    // The task that renewed does the release.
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
    assert!(guard.held().is_some(), "validity is asked from the clock");
    store.set_latency(Duration::from_millis(2));
    assert!(runtime().block_on(guard.release()).confirmed);
    assert!(store.is_free());
}

#[test]
fn a_lease_that_is_given_back_early_needs_no_task() {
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
fn whoever_blocks_after_a_drop_holds_up_no_release() {
    let (store, other) = (TestStore::new(), TestStore::new());
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_time().build().unwrap();
    let _kept = runtime.block_on(lock(&other).acquire()).unwrap();
    // The second time, the task that releases is there already.
    for _ in 0..2 {
        let guard = runtime.block_on(lock(&store).acquire()).unwrap();
        let (free, freed) = mpsc::channel();
        let blocks = runtime.spawn(async move {
            drop(guard);
            freed.recv_timeout(Duration::from_secs(10))
        });
        while !store.is_free() {
            thread::yield_now();
        }
        let _ = free.send(());
        runtime.block_on(blocks).unwrap().expect("released while the worker was blocked");
    }
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_panics_takes_no_other_lease_with_it() {
    let (store, clock) = (TestStore::new(), VirtualClock::new());
    let other = store.lock(&clock).acquire().await.unwrap();
    // At each of the readings in the life of a lease, whoever has it read.
    for reading in 1..100 {
        let lock = Lock::builder(TestStore::new(), "lock").ttl(Duration::from_secs(10));
        let lock = lock.clock(FaultyClock::panicking_at(reading)).build().unwrap();
        let life = tokio::spawn(async move {
            let _guard = lock.acquire().await;
            sleep(Duration::from_secs(9)).await;
        });
        let _ = life.await;
    }
    assert!(other.held().is_some());
}

#[test]
fn a_guard_dropped_without_a_runtime_is_left_to_its_term() {
    let store = TestStore::new();
    let runtime = runtime();
    let guard = runtime.block_on(lock(&store).acquire()).unwrap();
    let work = guard.cancellation_token();
    drop(runtime);
    drop(guard);
    assert!(work.is_cancelled() && !store.is_free());
}

#[test]
fn a_runtime_that_shuts_down_with_guards_in_its_tasks_does_so() {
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
    let (blocked, dropped) = (runtime(), runtime());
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

/// On the host's own clock; the term is longer than any test.
fn lock(store: &TestStore) -> Lock {
    Lock::builder(store.clone(), "lock").ttl(Duration::from_secs(3_600)).build().unwrap()
}
