//! Using locks from an executor other than tokio. The store then runs on Tenure's own background
//! thread, behind a `Client`.

use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Waker},
    thread,
    time::Duration,
};

use futures_lite::future::{block_on, zip};
use tenure::{Client, Election, ErrorKind, Inspection, Lock, LossReason, Store};
use tenure_core::Waiting;
use tenure_memory::MemoryStore;

use crate::store::{Behaviour, TestStore};

#[test]
fn locks_need_no_tokio_runtime() {
    let store = TestStore::with(Waiting::PollAndWatch, tenure::Tenancy::Term);
    // The latency is a tokio timer, which panics anywhere but in a runtime.
    store.set_latency(Duration::from_millis(1));
    // The client must still use Tenure's thread when its type is erased to `dyn Store`.
    let erased: Arc<dyn Store> = Arc::new(client(&store));
    let lock = Lock::new(erased, "lock").unwrap();

    block_on(async {
        let first = lock.acquire().await.unwrap();
        let timed_out = lock.acquire_timeout(Duration::from_millis(300)).await;
        assert!(timed_out.is_err());
        let (second, released) = zip(lock.with(async |guard| guard.token()), first.release()).await;
        assert!(released.confirmed && second.unwrap().get() > 1);
    });
    assert!(store.is_free());
}

#[test]
fn a_loss_wakes_a_task_of_any_executor() {
    let store = TestStore::with(Waiting::Poll, tenure::Tenancy::Session);
    let lock = Lock::new(client(&store), "lock").unwrap();
    let guard = block_on(lock.acquire()).unwrap();
    let (lost, ()) = block_on(zip(guard.lost(), async { store.end_session() }));
    assert_eq!(lost, LossReason::SessionLost);
}

#[test]
fn elections_and_inspection_need_no_tokio_runtime() {
    let lock = Lock::new(client(&MemoryStore::new()), "leader").unwrap();
    let election = Election::new(lock.clone()).unwrap();
    block_on(async {
        let mut leaders = election.observe();
        let (seen, leadership) = zip(leaders.changed(), election.campaign("here")).await;
        assert_eq!(seen.unwrap().value, b"here");
        assert_eq!(election.leader().await.unwrap().unwrap().value, b"here");
        assert_ne!(lock.store().inspect(lock.name()).await.unwrap(), Inspection::Free);
        leadership.unwrap().resign().await;
        assert_eq!(leaders.changed().await, None);
    });
}

#[test]
fn an_acquire_goes_on_while_its_caller_is_not_polled() {
    let store = TestStore::new();
    store.set_latency(Duration::from_millis(1));
    let lock = Lock::new(client(&store), "lock").unwrap();

    // The acquire is polled only once, and the store still grants the lock.
    {
        let mut acquire = pin!(lock.acquire());
        let _first_poll = acquire.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        wait_until(|| !store.is_free());
    }

    // Dropping the future releases that grant.
    wait_until(|| store.requests().contains(&"release") && store.is_free());
}

#[test]
fn install_fence_is_unsupported_without_fences() {
    let lock = Lock::new(client(&TestStore::new()), "lock").unwrap();
    let error = block_on(lock.with(async |guard| guard.install_fence().await)).unwrap();
    assert_eq!(error.unwrap_err().kind(), ErrorKind::Unsupported);
}

#[test]
fn a_callback_that_panics_ends_no_other_lease() {
    let store = client(&TestStore::new());
    let guard = block_on(Lock::new(store.clone(), "lock").unwrap().acquire()).unwrap();
    let faulty = Lock::builder(store, "lock").on_contended(|_| panic!("a callback with a bug"));
    let error = block_on(faulty.build().unwrap().try_acquire()).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Busy, "{error}");
    assert!(block_on(guard.release()).confirmed);
}

#[test]
fn a_callback_that_panics_does_not_hide_the_error() {
    let store = TestStore::new();
    store.set_behaviour(Behaviour::Refusing("no permission"));
    let faulty = Lock::builder(client(&store), "lock").on_failure(|_| panic!("a bug"));
    let error = block_on(faulty.build().unwrap().try_acquire()).unwrap_err();
    assert!(error.to_string().contains("no permission"), "{error}");
}

/// Returns a client that runs `store` on Tenure's thread.
pub(crate) fn client(store: &(impl Store + Clone)) -> Client {
    let store = store.clone();
    block_on(tenure::connect_with(move || std::future::ready(Ok(store.clone())))).unwrap()
}

/// Waits until another thread makes `condition` true. Fails the test after about a minute.
pub(crate) fn wait_until(condition: impl Fn() -> bool) {
    for _ in 0..60_000 {
        if condition() {
            return;
        }
        thread::sleep(Duration::from_millis(1));
    }
    panic!("the condition never became true");
}
