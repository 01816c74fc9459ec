//! The local queue of a plain lock, in which the waiters of one process line up.
//!
//! These stores run on Tenure's thread, so the tests use real time.

use std::{
    cell::{Cell, RefCell},
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use futures_lite::future::poll_once;
use futures_util::future::join_all;
use tenure::{AcquireError, Client, ErrorKind, Guard, Lock, LockBuilder, Member, MultiLock, Store};
use tenure_core::{Role, Waiting};
use tenure_memory::{Fault, Gate, Kind, MemoryStore};
use tokio::{
    sync::Notify,
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{
    background::client,
    world::{MS, SECOND, World, is_busy, name},
    wrapped::Wrapped,
};

/// The kinds of store that have no queue, so that their waiters race for a free lock.
const WITHOUT_QUEUE: [Waiting; 2] = [Waiting::Poll, Waiting::PollAndWatch];
const HOUR: Duration = Duration::from_secs(3_600);

pub(crate) fn store(waiting: Waiting) -> (MemoryStore, Client) {
    let store = MemoryStore::builder().waiting(waiting).build();
    (store.clone(), client(&store))
}

/// Returns a builder whose polls and renewals are too rare to happen during a test.
fn builder(client: &Client) -> LockBuilder {
    Lock::builder(client.clone(), "a").ttl(HOUR).attempt_timeout(60 * SECOND).poll_pause(HOUR, HOUR)
}

pub(crate) fn lock(client: &Client) -> Lock {
    builder(client).build().unwrap()
}

pub(crate) async fn soon<F: Future>(future: F) -> F::Output {
    timeout(60 * SECOND, future).await.unwrap()
}

/// Starts an acquire, and returns its future once it has reported that the lock is taken.
async fn waiting(
    builder: LockBuilder,
) -> Pin<Box<impl Future<Output = Result<Guard, AcquireError>>>> {
    let waits = Arc::new(Notify::new());
    let report = Arc::clone(&waits);
    let lock = builder.on_contended(move |_| report.notify_one()).build().unwrap();
    let mut acquire = Box::pin(async move { lock.acquire().await });
    assert!(poll_once(&mut acquire).await.is_none());
    soon(waits.notified()).await;
    acquire
}

#[tokio::test]
async fn a_crowd_is_granted_in_order_with_two_requests_each() {
    let members: [fn(Lock) -> Member; 2] = [Member::from, Member::lazy_writer];
    for (kind, member) in
        WITHOUT_QUEUE.into_iter().flat_map(|kind| members.map(|member| (kind, member)))
    {
        let (store, client) = store(kind);
        let grants = RefCell::new(Vec::new());
        let task = async |number: u32| {
            let guard = MultiLock::from(member(lock(&client))).acquire().await.unwrap();
            grants.borrow_mut().push((number, guard.token("a")));
            sleep(MS).await;
            assert!(guard.release().await.confirmed);
        };

        soon(join_all((0..100).map(task))).await;
        // The callers' numbers and their tokens both rise.
        assert!(grants.take().is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1), "{kind:?}");
        let requests =
            [Kind::Acquire, Kind::Release, Kind::Watch].map(|request| store.requests(request));
        assert_eq!(requests, [100, 100, 0], "{kind:?}");
    }
}

#[tokio::test]
async fn a_broken_lease_is_noticed_by_a_try_after_a_poll_pause_and_within_a_timeout() {
    let (store, client) = store(Waiting::Poll);
    let _first = lock(&client).acquire().await.unwrap();
    let behind = waiting(builder(&client)).await;
    assert!(is_busy(lock(&client).try_acquire().await));

    // The local holder does not know that its lease is broken. A single try asks the store anyway.
    store.break_lease(&name("a"));
    let _second = lock(&client).try_acquire().await.unwrap();
    drop(behind);

    // So does a waiter without a timeout, after its poll pause.
    store.break_lease(&name("a"));
    let polling = builder(&client).poll_pause(MS, 50 * MS).build().unwrap();
    let _third = soon(polling.acquire()).await.unwrap();

    // A waiter whose poll pause is longer than its timeout also asks before it gives up.
    store.break_lease(&name("a"));
    assert!(lock(&client).acquire_timeout(6 * SECOND).await.is_ok());
}

#[tokio::test]
async fn a_cancellation_a_timeout_and_a_detach_each_admit_the_next() {
    let (store, client) = store(Waiting::Poll);
    let holder = lock(&client).acquire().await.unwrap();
    let lock = lock(&client);

    // Three waiters queue up: one that will be cancelled, one that is no longer polled, and one
    // that times out.
    let cancelled = waiting(builder(&client)).await;
    let mut unpolled = Box::pin(lock.acquire_timeout(100 * MS));
    drop(poll_once(&mut unpolled).await);
    let Err(AcquireError::Busy(busy)) = lock.acquire_timeout(200 * MS).await else { panic!() };
    assert_eq!(busy.holder, Some(holder.token()));

    // A fourth waits behind them. So far, only the holder has asked the store.
    let next = waiting(builder(&client)).await;
    drop(cancelled);
    assert_eq!(store.requests(Kind::Acquire), 1);

    // Once the holder detaches, the remaining waiter asks the store and gets the lock.
    store.break_lease(&name("a"));
    holder.detach().await.unwrap();
    assert!(soon(next).await.is_ok());
}

#[tokio::test]
async fn a_waiter_that_already_polls_asks_at_a_local_release() {
    let (store, client) = store(Waiting::Poll);
    let elsewhere = Lock::builder(store, "a").ttl(HOUR).build().unwrap().acquire().await.unwrap();
    let polling = waiting(builder(&client)).await;

    // The other process's release wakes no waiter, but a release in this process does.
    elsewhere.release().await;
    drop(lock(&client).try_acquire().await.unwrap());
    assert!(soon(polling).await.is_ok());
}

#[tokio::test]
async fn a_failing_store_is_reported_to_queued_waiters() {
    let (store, client) = store(Waiting::Poll);
    let failed = Arc::new(Notify::new());
    store.fail_all(Some(Fault::NotSent));
    let first = lock(&client);
    let report = Arc::clone(&failed);
    let second = builder(&client).on_failure(move |_| report.notify_one());
    let second = second.on_contended(|_| panic!("nobody holds it")).build().unwrap();

    // Only the first waiter asks the store. The second must still learn of the failure.
    let behind = tokio::select! {
        biased;
        first = first.acquire() => panic!("{first:?}"),
        behind = second.acquire_timeout(200 * MS) => behind,
    };
    assert_eq!(behind.unwrap_err().kind(), ErrorKind::Unreachable);
    soon(failed.notified()).await;
}

#[tokio::test]
async fn closing_the_store_ends_every_local_wait() {
    let (_, client) = store(Waiting::Poll);
    let _holder = lock(&client).acquire().await.unwrap();
    let waiters = [waiting(builder(&client)).await, waiting(builder(&client)).await];
    client.close().await;
    for waiter in waiters {
        assert_eq!(soon(waiter).await.unwrap_err().kind(), ErrorKind::Closed);
    }
}

/// The other process is so distant that it loses every race for a release.
#[tokio::test]
async fn a_crowd_does_not_starve_another_process() {
    for (kind, hold) in
        WITHOUT_QUEUE.into_iter().flat_map(|kind| [(kind, 50 * MS), (kind, 600 * MS)])
    {
        let world = World::new(kind);
        let done = Cell::new(false);
        let lock = builder(&client(&world.store)).poll_pause(20 * MS, 500 * MS).build().unwrap();
        let distant = Wrapped::new(&world).with_delay(20 * MS).builder(&world, "a");
        let distant = distant.poll_pause(80 * MS, 80 * MS).build().unwrap();

        let task = async |_| {
            while !done.get() {
                lock.with(async |_| sleep(hold).await).await.unwrap();
            }
        };
        let other = async {
            for _ in 0..3 {
                distant.acquire().await.unwrap().release().await;
            }
            done.set(true);
        };

        soon(async { tokio::join!(join_all((0..2).map(task)), other) }).await;
    }
}

#[tokio::test]
async fn a_writer_behind_a_plain_waiter_holds_off_readers() {
    for writer in [Member::lazy_writer, Member::writer] {
        let (store, client) = store(Waiting::Poll);
        let reader = MultiLock::from(Member::reader(lock(&client)).unwrap());
        let _reader = reader.acquire().await.unwrap();
        let _plain = waiting(builder(&client)).await;
        let writer = MultiLock::from(writer(lock(&client)));
        let mut writer = Box::pin(writer.acquire());
        let turnstile = name(&format!("a{}", Role::Turnstile));
        soon(async {
            while store.holder(&turnstile).is_none() {
                assert!(timeout(MS, &mut writer).await.is_err());
            }
        })
        .await;
        assert!(is_busy(reader.try_acquire().await));
    }
}

/// Calls `acquire_timeout` every 5 ms, until `is_done` accepts a result.
async fn flood(
    lock: &Lock,
    limit: Duration,
    mut is_done: impl FnMut(Result<(), AcquireError>) -> bool,
) {
    let mut callers = JoinSet::new();
    loop {
        while let Some(result) = callers.try_join_next() {
            if is_done(result.unwrap()) {
                return;
            }
        }

        let lock = lock.clone();
        callers.spawn(async move { lock.acquire_timeout(limit).await.map(drop) });
        sleep(5 * MS).await;
    }
}

#[tokio::test]
async fn grants_go_on_while_more_callers_come_than_can_be_served() {
    let store = Wrapped::new(&World::new(Waiting::Poll)).with_delay(50 * MS);
    let mut grants = 0;
    let count = |result: Result<(), _>| {
        if result.is_ok() {
            grants += 1;
        }
        grants == 30
    };
    soon(flood(&lock(&client(&store)), SECOND, count)).await;
}

#[tokio::test]
async fn a_store_that_goes_silent_does_not_stay_busy_for_callers_with_short_timeouts() {
    let (store, client) = store(Waiting::Poll);
    let _elsewhere = Lock::new(store.clone(), "a").unwrap().acquire().await.unwrap();
    let lock = builder(&client).attempt_timeout(SECOND).build().unwrap();

    // The store goes silent once a caller has found the lock busy.
    let mut is_silent = false;
    let is_failure = |result| {
        let is_busy = is_busy(result);
        if is_busy {
            is_silent = true;
        }
        if is_silent {
            store.fail_all(Some(Fault::HoldRequest(Gate::new())));
        }
        is_silent && !is_busy
    };
    soon(flood(&lock, 500 * MS, is_failure)).await;
}

#[tokio::test]
async fn a_waiter_does_not_time_out_on_a_refusal_from_before_its_call() {
    let (store, client) = store(Waiting::Poll);
    let elsewhere = Lock::builder(store, "a").ttl(HOUR).build().unwrap().acquire().await.unwrap();
    let first = waiting(builder(&client)).await;
    let lock = lock(&client);
    elsewhere.release().await;
    let first = async { first.await.unwrap().release().await };
    let behind = async { assert!(lock.acquire_timeout(6 * SECOND).await.is_ok()) };
    soon(async { tokio::join!(first, behind) }).await;
}

#[tokio::test]
async fn a_broken_lease_is_noticed_although_no_waiter_stays_for_a_poll_pause() {
    let (store, client) = store(Waiting::Poll);
    let lock = builder(&client).poll_pause(SECOND, SECOND).build().unwrap();
    let _holder = lock.acquire().await.unwrap();
    store.break_lease(&name("a"));
    let caller = async |offset| {
        sleep(offset).await;
        while store.requests(Kind::Acquire) == 1 {
            drop(timeout(200 * MS, lock.acquire()).await);
        }
    };
    soon(join_all([0, 70, 140].map(|offset| caller(offset * MS)))).await;
}

#[tokio::test]
async fn an_attempt_passes_to_the_next_waiter_unless_its_store_is_wrapped() {
    for is_wrapped in [false, true] {
        let (store, client) = store(Waiting::Poll);
        let gate = Gate::new();
        let first = lock(&client);
        let same: Arc<dyn Store> = Arc::clone(first.store());
        let next = if is_wrapped {
            Lock::builder(Arc::new(same), "a")
        } else {
            Lock::builder(Arc::new(client), "a")
        };
        let next =
            next.ttl(HOUR).attempt_timeout(60 * SECOND).poll_pause(HOUR, HOUR).build().unwrap();

        store.fail_next_of(Kind::Acquire, Fault::HoldRequest(gate.clone()));
        let mut cancelled = Box::pin(first.acquire());
        let mut waiting = Box::pin(next.acquire());
        while store.requests(Kind::Acquire) == 0 {
            assert!(timeout(MS, &mut cancelled).await.is_err());
        }
        assert!(poll_once(&mut waiting).await.is_none());
        drop(cancelled);

        if !is_wrapped {
            gate.open();
        }
        let guard = soon(waiting).await.unwrap();
        assert_eq!(store.requests(Kind::Acquire), if is_wrapped { 2 } else { 1 });
        assert_eq!([first.highest_token(), next.highest_token()], [None, Some(guard.token())]);
        gate.open();
    }
}

#[tokio::test]
async fn a_callback_that_panics_keeps_no_waiter_from_the_lock() {
    let (_, client) = store(Waiting::Poll);
    let holder = lock(&client).acquire().await.unwrap();
    let first = waiting(builder(&client)).await;
    let panics = builder(&client).on_contended(|_| panic!("on purpose")).build().unwrap();
    let mut second = Box::pin(panics.acquire());
    assert!(poll_once(&mut second).await.is_none());
    let third = waiting(builder(&client)).await;
    drop((first, holder));
    assert!(soon(second).await.is_ok());
    assert!(soon(third).await.is_ok());
}
