//! A lease that is broken in the store before the holder's next renewal. The holder first learns of
//! the loss from the reply to its release, and must report it.

use std::time::Duration;

use tenure::{
    Election, Lock, LockName, LossReason, MultiLock, Period, Released, WithError, blocking,
};
use tenure_memory::{Fault, Kind, MemoryStore};

/// The value that the protected work returns.
const OUTPUT: u8 = 42;

/// Stands for work during which the lease of `name` is broken. Returns the work's output.
fn break_lease(store: &MemoryStore, name: &str) -> u8 {
    store.break_lease(&LockName::new(name).unwrap()).unwrap();
    OUTPUT
}

#[track_caller]
fn assert_lost(outcome: Result<u8, WithError<u8>>) {
    let Err(WithError::Lost { error, output }) = outcome else { panic!("{outcome:?}") };
    assert_eq!((error.reason, output), (LossReason::Gone, Some(OUTPUT)));
}

#[track_caller]
fn assert_gone(released: Released) {
    assert!(released.found_gone && !released.confirmed, "{released:?}");
}

#[tokio::test(start_paused = true)]
async fn scoped_forms_report_the_loss_and_keep_the_output() {
    let store = MemoryStore::new();
    let lock = |name| Lock::builder(store.clone(), name);
    let plain = lock("a").build().unwrap();
    assert_lost(plain.with(async |_| break_lease(&store, "a")).await);

    let limited = lock("a").at_most(Duration::from_secs(600)).build().unwrap();
    assert_lost(limited.with(async |_| break_lease(&store, "a")).await);

    let both = MultiLock::new([plain, lock("b").build().unwrap()]).unwrap();
    assert_lost(both.with(async |_| break_lease(&store, "b")).await);
}

#[test]
fn a_blocking_scope_reports_the_loss() {
    let store = MemoryStore::new();
    let lock = blocking::Lock::builder(store.clone(), "a").build().unwrap();
    assert_lost(lock.with(|_| break_lease(&store, "a")));
}

#[tokio::test(start_paused = true)]
async fn a_turn_and_a_leader_learn_of_the_loss() {
    let store = MemoryStore::new();
    let lock = Lock::builder(store.clone(), "a").build().unwrap();
    let turn = lock.once_per(Period::of(Duration::from_secs(3600))).await.unwrap().unwrap();
    break_lease(&store, "a");
    assert_gone(turn.done().await.unwrap());

    let leadership = Election::new(lock).unwrap().campaign("here").await.unwrap();
    break_lease(&store, "a");
    assert_gone(leadership.resign().await);
}

#[tokio::test(start_paused = true)]
async fn a_release_that_is_repeated_after_a_lost_reply_reports_no_loss() {
    let store = MemoryStore::new();
    let guard = Lock::builder(store.clone(), "a").build().unwrap().acquire().await.unwrap();
    store.fail_next_of(Kind::Release, Fault::LoseAnswer);
    let released = guard.release().await;
    assert!(released.confirmed && !released.found_gone, "{released:?}");
    assert_eq!(store.requests(Kind::Release), 2);
}
