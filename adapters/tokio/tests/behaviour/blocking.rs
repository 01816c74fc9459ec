//! The blocking API, which threads use without an async runtime.

use std::{
    sync::{Arc, Mutex, mpsc},
    thread,
    time::Duration,
};

use tenure::{
    CancellationToken, ErrorKind, LossReason, Tenancy,
    blocking::{Election, Guard, Lock},
};
use tenure_core::Waiting;
use tenure_memory::MemoryStore;
use tokio::task::coop::{consume_budget, has_budget_remaining};

use crate::{background::wait_until, store::TestStore};

/// A timeout that should never be reached.
const LONG: Duration = Duration::from_secs(60);
/// A timeout that the tests expect to run out, and a small latency.
const SHORT: Duration = Duration::from_millis(20);

#[test]
fn a_drop_waits_for_the_release() {
    let (store, lock) = lock(Tenancy::Term);
    store.set_latency(SHORT);
    let guard = lock.acquire().unwrap();
    assert_eq!(lock.try_acquire().unwrap_err().kind(), ErrorKind::Busy);
    drop(guard);
    assert!(store.is_free());

    // The scoped form waits for the release too. Its grant is the second, so its token is 2.
    assert_eq!(lock.with(|guard| guard.token().get()).unwrap(), 2);
    assert!(store.is_free());
}

#[test]
fn another_thread_cancels_a_wait() {
    let (store, lock) = lock(Tenancy::Term);
    let _holder = lock.acquire().unwrap();
    let cancel = CancellationToken::new();
    thread::scope(|scope| {
        let waiter = scope.spawn(|| lock.begin_acquire(None).wait_or_cancel(&cancel));
        wait_until(|| store.watchers() == 1);
        cancel.cancel();
        assert!(waiter.join().unwrap().is_none());
    });
    wait_until(|| store.watchers() == 0);
}

#[test]
fn repeated_wait_timeout_continues_one_acquire() {
    let (store, lock) = lock(Tenancy::Term);
    let holder = lock.acquire().unwrap();
    let mut pending = lock.begin_acquire(None);

    // The caller stops waiting several times, while the acquire goes on.
    while store.watchers() == 0 {
        assert!(pending.wait_timeout(SHORT).is_none());
    }
    assert!(pending.wait_timeout(SHORT).is_none());

    // The same acquire gets the second token, and has needed only one watch.
    assert!(holder.release().confirmed);
    assert_eq!(pending.wait().unwrap().token().get(), 2);
    assert_eq!(store.requests().iter().filter(|request| **request == "watch").count(), 1);
}

#[test]
fn a_loss_reaches_callbacks_and_waits() {
    let (store, lock) = lock(Tenancy::Session);
    let guard = Arc::new(lock.acquire().unwrap());
    let (sender, received) = mpsc::channel();

    let callback_guard = Arc::clone(&guard);
    let stopping = sender.clone();
    // Each callback sends `true` if it sees what it should. A callback may use the guard and block.
    guard.on_lost(move |reason| sender.send(callback_guard.wait_lost() == reason).unwrap());
    guard.on_stopping(move |warning| stopping.send(warning.remaining.is_zero()).unwrap());
    let pending_loss = guard.begin_wait_lost();
    assert_eq!((guard.wait_lost_timeout(SHORT), guard.should_stop()), (None, false));

    // Every way of waiting for the loss reports it.
    store.end_session();
    assert_eq!(guard.wait_lost_timeout(LONG), Some(LossReason::SessionLost));
    assert_eq!(pending_loss.wait(), Some(LossReason::SessionLost));
    assert!(guard.should_stop() && guard.check().is_err());

    // Both callbacks have run.
    assert_eq!([(); 2].map(|()| received.recv_timeout(LONG)), [Ok(true); 2]);
}

#[test]
fn a_release_is_not_a_loss() {
    let (_, lock) = lock(Tenancy::Term);
    let guard = lock.acquire().unwrap();
    let (sender, received) = mpsc::channel();
    guard.on_lost(move |reason| sender.send(reason).unwrap());
    let lost = guard.begin_wait_lost();
    let stopping = guard.begin_wait_stopping();
    let waiter = thread::spawn(|| (lost.wait(), stopping.wait()));

    // The waits end without a result, and the callback is dropped without being called.
    drop(guard);
    assert_eq!(waiter.join().unwrap(), (None, None));
    assert_eq!(received.recv_timeout(LONG), Err(mpsc::RecvTimeoutError::Disconnected));
}

#[test]
fn work_that_exceeds_its_limit_is_warned_and_keeps_its_output() {
    let store = TestStore::new();
    let lock = Lock::builder(store.clone(), "lock").at_most(Duration::from_secs(1));
    let work = |guard: &Guard| {
        assert!(guard.wait_stopping().remaining <= Duration::from_millis(500));
        wait_until(|| store.is_free());
        guard.wait_lost()
    };
    let error = lock.build().unwrap().with(work).unwrap_err();
    assert_eq!(error.into_output(), Some(LossReason::TimeLimit));
}

#[test]
fn a_leader_is_observed_until_it_resigns() {
    let election = Election::new(Lock::new(MemoryStore::new(), "leader").unwrap()).unwrap();
    let mut leaders = election.observe();
    assert_eq!(leaders.changed_timeout(SHORT), None);

    // The observer sees the new leader, and a read of the store sees its changed value.
    let leadership = election.campaign("one").unwrap();
    assert_eq!(leaders.changed().unwrap().token, leadership.token());
    leadership.proclaim("two");
    wait_until(|| election.leader().unwrap().is_some_and(|leader| leader.value == b"two"));

    // A rival cannot be elected until the leader resigns.
    let rival = election.begin_campaign("three", Some(Duration::ZERO)).wait();
    assert_eq!(rival.unwrap_err().kind(), ErrorKind::Busy);
    assert!(leadership.resign().confirmed);
    assert_eq!(election.leader().unwrap(), None);
}

/// Tokio makes a task yield once it has used up its cooperative budget. A blocking call cannot
/// yield, so it must not depend on that budget.
#[tokio::test]
async fn it_works_inside_a_task_that_has_no_budget_left() {
    let (store, lock) = lock(Tenancy::Term);
    while has_budget_remaining() {
        consume_budget().await;
    }
    lock.inspect().unwrap();
    assert!(lock.acquire().unwrap().release().confirmed && store.is_free());
}

#[test]
fn a_wait_on_tenures_own_thread_is_refused() {
    let (store, other) = lock(Tenancy::Term);
    let _holder = other.acquire().unwrap();
    let message = Arc::new(Mutex::new(String::new()));
    let seen = Arc::clone(&message);

    // The callback runs on Tenure's thread, where a blocking acquire must fail.
    let lock = Lock::builder(store, "lock")
        .on_contended(move |_| *seen.lock().unwrap() = other.acquire().unwrap_err().to_string());
    assert!(lock.build().unwrap().try_acquire().is_err());
    assert!(message.lock().unwrap().contains("Tenure's own thread"), "{message:?}");
}

/// Returns a new store, and a lock on it. With `Tenancy::Term`, its leases have a TTL.
fn lock(tenancy: Tenancy) -> (TestStore, Lock) {
    let store = TestStore::with(Waiting::PollAndWatch, tenancy);
    (store.clone(), Lock::new(store, "lock").unwrap())
}
