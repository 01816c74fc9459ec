//! Waiting in a store's own queue.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use tenure::Lock;
use tenure_core::Waiting;
use tenure_memory::MemoryStore;
use tokio::time::sleep;

use crate::time::{VirtualClock, eventually, soon};

#[tokio::test(start_paused = true)]
async fn waiters_are_served_in_fifo_order() {
    let (store, clock) = store();
    let guard = lock(&store, &clock).acquire().await.unwrap();

    // Five waiters arrive 10 ms apart.
    let served = Arc::new(Mutex::new(Vec::new()));
    let mut waiters = Vec::new();
    for number in 0..5 {
        let lock = lock(&store, &clock);
        let served = Arc::clone(&served);
        waiters.push(tokio::spawn(async move {
            let guard = lock.acquire().await.unwrap();
            served.lock().unwrap().push((number, guard.token()));
            guard.release().await;
        }));
        sleep(Duration::from_millis(10)).await;
    }

    // This is longer than a queue entry lasts without renewals.
    sleep(Duration::from_secs(60)).await;
    let first = guard.token();
    guard.release().await;
    for waiter in waiters {
        soon(waiter).await.unwrap();
    }

    // They were served in that order, each with a higher token than the one before.
    eventually("nothing is left", || store.is_empty()).await;
    let served = served.lock().unwrap();
    assert!(served.is_sorted() && served.len() == 5, "{served:?}");
    assert!(served.iter().map(|(_, token)| *token).is_sorted_by(|one, next| one < next));
    assert!(served[0].1 > first);
}

#[tokio::test(start_paused = true)]
async fn on_contended_runs_only_behind_another_entry() {
    let (store, clock) = store();
    let reports = Arc::new(AtomicU32::new(0));
    let counting = {
        let reports = Arc::clone(&reports);
        Lock::builder(store.clone(), "lock")
            .clock(clock.clone())
            .on_contended(move |_| {
                reports.fetch_add(1, Ordering::SeqCst);
            })
            .build()
            .unwrap()
    };

    let guard = counting.acquire().await.unwrap();
    assert_eq!(reports.load(Ordering::SeqCst), 0);

    // The second acquire is behind the holder's entry.
    assert!(counting.acquire_timeout(Duration::from_secs(1)).await.is_err());
    assert!(reports.load(Ordering::SeqCst) > 0);
    guard.release().await;
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_acquire_leaves_the_queue() {
    let (store, clock) = store();
    let guard = lock(&store, &clock).acquire().await.unwrap();
    let waiting = lock(&store, &clock);
    let abandoned = tokio::time::timeout(Duration::from_secs(3), waiting.acquire()).await;
    assert!(abandoned.is_err());
    guard.release().await;
    eventually("nothing is left", || store.is_empty()).await;
    assert!(clock.elapsed() < Duration::from_secs(5), "the entry was left to expire");
}

fn store() -> (MemoryStore, VirtualClock) {
    let clock = VirtualClock::new();
    (MemoryStore::builder().waiting(Waiting::Queue).clock(clock.clone()).build(), clock)
}

fn lock(store: &MemoryStore, clock: &VirtualClock) -> Lock {
    Lock::builder(store.clone(), "lock")
        .ttl(Duration::from_secs(10))
        .clock(clock.clone())
        .build()
        .unwrap()
}
