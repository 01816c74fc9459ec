//! `Lock::with` and its variants.

use std::{error::Error, future::pending, time::Duration};

use tenure::{ErrorKind, Guard, LossReason, WithError};
use tokio::time::{sleep, timeout};

use crate::{
    store::{Behaviour, TestStore},
    time::{VirtualClock, eventually, on_time, soon},
};

#[tokio::test(start_paused = true)]
async fn the_release_is_awaited_whatever_the_work_does() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    store.set_latency(Duration::from_millis(100));
    let lock = store.lock(&clock);

    // The work returns an error.
    let failed = lock.with(async |_| Err::<(), _>("no disk space")).await;
    assert_eq!(failed.unwrap(), Err("no disk space"));
    assert!(store.is_free());

    // The work panics.
    let panicked = tokio::spawn(async move { lock.with(async |_| panic!("a bug")).await });
    assert!(panicked.await.unwrap_err().is_panic());
    assert!(store.is_free());
}

#[tokio::test(start_paused = true)]
async fn work_that_borrows_can_be_spawned() {
    async fn write(guard: &Guard, rows: &[&str], log: &mut Vec<String>) -> Result<usize, String> {
        sleep(Duration::from_secs(1)).await;
        log.extend(rows.iter().map(|row| format!("{row}@{}", guard.token())));
        Ok(log.len())
    }

    // Mainly, this must compile: the closures borrow local data inside a spawned task.
    let lock = TestStore::new().lock(&VirtualClock::new());
    let task = tokio::spawn(async move {
        let name = String::from("a");
        let mut log = Vec::new();
        let rows = [name.as_str()];
        let lock = &lock;
        lock.with(async |guard| write(guard, &rows, &mut log).await).await??;
        lock.try_with(async |guard| write(guard, &rows[..], &mut log).await).await??;
        let rows = &rows;
        let shared = &mut log;
        let work = async move |guard: &Guard| write(guard, rows, shared).await;
        lock.with_timeout(Duration::ZERO, work).await??;
        Ok::<_, Box<dyn Error + Send + Sync>>(log)
    });

    // Each entry is the row and the token of one grant.
    assert_eq!(task.await.unwrap().unwrap(), ["a@1", "a@2", "a@3"]);
}

#[tokio::test(start_paused = true)]
async fn a_busy_lock_starts_no_work() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    let _holder = lock.acquire().await.unwrap();
    let error = lock.try_with(async |_| unreachable!()).await.unwrap_err();
    assert_eq!((error.kind(), clock.elapsed()), (ErrorKind::Busy, Duration::ZERO));

    let wait = Duration::from_secs(2);
    let error = lock.with_timeout(wait, async |_| unreachable!()).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Busy);
    assert!(on_time(clock.elapsed(), wait), "{:?}", clock.elapsed());
}

#[tokio::test(start_paused = true)]
async fn work_that_outlasts_its_lease_keeps_its_output() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let paused = async |_: &Guard| {
        clock.suspend(Duration::from_secs(60));
        42
    };
    let error = store.lock(&clock).with(paused).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::LeaseLost);
    assert!(error.to_string().contains("completed"), "{error}");
    assert_eq!(error.into_output(), Some(42));
}

#[tokio::test(start_paused = true)]
async fn a_loss_drops_the_work_and_does_not_wait_for_a_silent_store() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    let cut_off = lock.with(async |_| {
        store.set_behaviour(Behaviour::LosesRequests);
        pending::<()>().await;
    });
    let Err(WithError::Lost { error, output: None }) = soon(cut_off).await else {
        panic!("not lost");
    };
    assert_eq!(error.reason, LossReason::Expired);
    assert!(!error.to_string().contains("stopped"), "{error}");
    assert!(clock.elapsed() < Duration::from_secs(10), "{:?}", clock.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_scope_releases_in_the_background() {
    let store = TestStore::new();
    let clock = VirtualClock::new();
    let lock = store.lock(&clock);
    let endless = lock.with(async |_| pending::<()>().await);
    assert!(timeout(Duration::from_secs(1), endless).await.is_err());
    eventually("released", || store.is_free()).await;
    assert!(on_time(clock.elapsed(), Duration::from_secs(1)), "{:?}", clock.elapsed());
}
