//! How readers, writers, semaphores and multi-locks wait, also when the store or a member fails.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use futures_util::future::join_all;
use tenure::{AcquireError, Failure, Lock, LockBuilder, MultiLock, RwLock, Semaphore};
use tenure_core::Waiting;
use tenure_memory::{Fault, Gate, Kind};
use tokio::time::sleep;

use crate::{
    time::{eventually, on_time, soon},
    world::{ALL, MS, SECOND, TTL, World, is_busy, name},
    wrapped::{Wrapped, elsewhere},
};

/// Builds a lock whose random choices depend only on `seed`, and whose nonces still differ.
fn seeded(builder: LockBuilder, seed: u32) -> Lock {
    let calls = AtomicU32::new(0);
    // The entropy has the call's number in its high half, and the seed in its low half.
    let next = move || (u128::from(calls.fetch_add(1, Ordering::SeqCst)) << 64) | u128::from(seed);
    builder.entropy(move || next().to_le_bytes()).build().unwrap()
}

/// Returns the lock `a`, and a function that returns how often it has reported contention.
fn counting_contention(world: &World) -> (Lock, impl Fn() -> u32 + use<>) {
    let reports = Arc::new(AtomicU32::new(0));
    let counted = Arc::clone(&reports);
    let builder = world.builder("a").on_contended(move |_| {
        counted.fetch_add(1, Ordering::SeqCst);
    });
    (builder.build().unwrap(), move || reports.load(Ordering::SeqCst))
}

#[tokio::test(start_paused = true)]
async fn a_reader_that_cannot_see_the_turnstile_does_not_pass_it() {
    let throttled = Failure::Refused { permanent: false, retry_after: None };
    for failure in [Failure::NotSent, Failure::Unknown, throttled] {
        let world = World::new(Waiting::Poll);
        let store = Wrapped::new(&world);
        let lock = RwLock::from_lock(store.builder(&world, "a").build().unwrap()).unwrap();

        // A reader inspects the turnstile first. While that fails, it must send no acquire.
        store.fail_inspections(Some(failure));
        let result = lock.try_read().await;
        assert!(matches!(result, Err(AcquireError::Failed(_))), "{failure:?}: {result:?}");

        // A waiting reader gets the lock once the inspections succeed again.
        let (reader, ()) = tokio::join!(soon(lock.read()), async {
            sleep(TTL).await;
            let sent = [Kind::Acquire, Kind::Release].map(|kind| world.store.requests(kind));
            assert_eq!(sent, [0, 0], "{failure:?}");
            store.fail_inspections(None);
        });
        assert!(reader.is_ok(), "{failure:?}: {reader:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reader_needs_no_turnstile_whose_name_the_store_refuses() {
    let world = World::new(Waiting::Poll);
    let store = Wrapped::new(&world);
    let lock = RwLock::from_lock(store.builder(&world, "a").build().unwrap()).unwrap();
    store.fail_inspections(Some(Failure::Refused { permanent: true, retry_after: None }));
    assert!(lock.try_read().await.unwrap().release().await.confirmed);

    // The reader is still excluded by a writer.
    let _writer = world.lock("a").acquire().await.unwrap();
    assert!(is_busy(lock.try_read().await));
}

#[tokio::test(start_paused = true)]
async fn the_time_limit_does_not_apply_to_the_turnstile() {
    let world = World::new(Waiting::Poll);
    let _reader = world.rw_lock().read().await.unwrap();
    let limited = world.builder("a").at_most(4 * SECOND).build().unwrap();
    let lock = RwLock::from_lock(limited).unwrap();
    let (writer, ()) = tokio::join!(lock.write_timeout(TTL), async {
        sleep(SECOND).await;
        let first = world.store.holder(&name("a~turnstile")).unwrap();
        // Long after the limit of 4 s, the writer still has the same grant of the turnstile.
        sleep(TTL / 2).await;
        assert_eq!(world.store.holder(&name("a~turnstile")), Some(first));
    });
    assert!(is_busy(writer));
}

#[tokio::test(start_paused = true)]
async fn a_semaphore_reports_contention_once_and_only_when_it_is_full() {
    for waiting in ALL {
        for limit in [1, 3, 9] {
            let world = World::new(waiting);
            let (lock, reports) = counting_contention(&world);
            let semaphore = Semaphore::from_lock(lock, limit).unwrap();
            let mut permits = Vec::new();
            for _ in 0..limit {
                permits.push(semaphore.acquire().await.unwrap());
            }
            assert_eq!(reports(), 0, "{waiting:?}, {limit}");

            // This process holds every permit, so the waiter waits in the local queue.
            let wait = || semaphore.acquire_timeout(5 * SECOND);
            assert!(is_busy(wait().await));
            assert_eq!(reports(), 1, "behind local holders: {waiting:?}, {limit}");

            // Another process holds every permit, so the store refuses the waiter.
            let other = elsewhere(&world, limit);
            for permit in permits {
                permit.release().await;
            }
            let _others = join_all((0..limit).map(|_| other.acquire())).await;
            assert!(is_busy(wait().await));
            assert_eq!(reports(), 2, "at the store: {waiting:?}, {limit}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_timeout_after_a_taken_slot_means_busy_and_not_a_failure() {
    let world = World::new(Waiting::Poll);
    let semaphore = world.semaphore(2);
    let _permits = (semaphore.acquire().await.unwrap(), semaphore.acquire().await.unwrap());

    // The first slot's refusal arrives after half a second, and the second slot's never does.
    let slow = Gate::new();
    let silent = Gate::new();
    world.store.fail_next_of(Kind::Acquire, Fault::HoldAnswer(slow.clone()));
    world.store.fail_next_of(Kind::Acquire, Fault::HoldAnswer(silent));

    let waiter = elsewhere(&world, 2);
    let (result, ()) = tokio::join!(waiter.acquire_timeout(SECOND), async {
        sleep(SECOND / 2).await;
        slow.open();
    });
    assert!(matches!(result, Err(AcquireError::Busy(_))), "{result:?}");
    assert!(on_time(world.clock.elapsed(), SECOND), "{:?}", world.clock.elapsed());
}

#[tokio::test(start_paused = true)]
async fn new_clients_do_not_all_ask_for_the_same_slot_first() {
    let world = World::new(Waiting::Poll);
    let mut slots = BTreeSet::new();
    for seed in 0..20 {
        let semaphore = Semaphore::slots_only(seeded(world.builder("a"), seed), 4).unwrap();
        slots.insert(semaphore.with(async |permit| permit.slot()).await.unwrap());
    }
    assert_eq!(slots, [0, 1, 2, 3].into());
}

#[tokio::test(start_paused = true)]
async fn a_multi_lock_starts_again_after_one_to_ten_shortest_polls() {
    let mut pauses = BTreeSet::new();
    for seed in 0..20 {
        // A blocking store has session locks, whose loss is noticed at once.
        let world = World::new(Waiting::Block);
        let _rival = world.lock("b").acquire().await.unwrap();
        let first = seeded(world.builder("a").poll_pause(SECOND / 10, TTL), seed);
        let both = MultiLock::new([first, world.lock("b")]).unwrap();

        // While the multi-lock waits for `b`, it loses `a`. Measure how long it pauses before it
        // acquires `a` again.
        let pause = async {
            sleep(SECOND).await;
            world.store.end_session(world.store.holder(&name("a")).unwrap().0);
            eventually("it starts again", || world.is_held("a")).await;
            world.clock.elapsed() - SECOND
        };
        tokio::select! {
            result = both.acquire() => panic!("{result:?}"),
            pause = pause => pauses.insert(pause.as_millis() / 100),
        };
    }
    assert_eq!(pauses, (1..=10).collect());
}

#[tokio::test(start_paused = true)]
async fn a_member_that_expires_unnoticed_before_the_last_grant_is_acquired_again() {
    let world = World::new(Waiting::PollAndWatch);
    let long = || world.builder("b").ttl(10 * TTL).build().unwrap();
    let rival = long().acquire().await.unwrap();
    let both = MultiLock::new([world.lock("a"), long()]).unwrap();
    let (guard, _) = tokio::join!(soon(both.acquire()), async {
        sleep(SECOND / 4).await;
        // No timer fires during a suspension.
        world.clock.suspend(2 * TTL);
        rival.release().await
    });
    let guard = guard.unwrap();
    assert_eq!((guard.check(), guard.token("a").get()), (Ok(()), 2));
}

#[tokio::test(start_paused = true)]
async fn a_held_lock_in_a_distant_store_is_busy_whenever_the_wait_ends() {
    let timeouts = || (70..700).step_by(13);
    let cases = ALL.into_iter().flat_map(|waiting| timeouts().map(move |limit| (waiting, limit)));
    for (waiting, limit) in cases {
        let world = World::new(waiting);
        let semaphore = world.semaphore(2);
        let _permits = (semaphore.acquire().await.unwrap(), semaphore.acquire().await.unwrap());
        let failures = Arc::new(AtomicU32::new(0));
        let store = Wrapped::new(&world);
        let counted = Arc::clone(&failures);
        let builder = store.with_delay(30 * MS).builder(&world, "a").on_failure(move |_| {
            counted.fetch_add(1, Ordering::SeqCst);
        });

        let lock = builder.build().unwrap();
        let limit = limit * MS;
        let writer = RwLock::from_lock(lock.clone()).unwrap().write_timeout(limit).await;
        assert!(is_busy(writer), "writer, {waiting:?}, {limit:?}");
        let permit = Semaphore::from_lock(lock, 2).unwrap().acquire_timeout(limit).await;
        assert!(is_busy(permit), "permit, {waiting:?}, {limit:?}");
        assert_eq!(failures.load(Ordering::SeqCst), 0, "{waiting:?}, {limit:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dead_waiter_does_not_block_an_idle_semaphore_for_its_ttl() {
    for waiting in [Waiting::Poll, Waiting::PollAndWatch, Waiting::Queue] {
        let world = World::new(waiting);
        let semaphore = |store: &Wrapped| {
            let lock = store.builder(&world, "a").ttl(100 * TTL).build().unwrap();
            Semaphore::from_lock(lock, 1).unwrap()
        };
        let permit = world.semaphore(1).acquire().await.unwrap();
        let dead = Wrapped::new(&world);
        let waiter = semaphore(&dead);
        tokio::join!(async { drop(waiter.acquire_timeout(2 * SECOND).await) }, async {
            sleep(SECOND).await;
            dead.kill();
        });
        permit.release().await;
        let next = semaphore(&Wrapped::new(&world)).acquire_timeout(20 * SECOND).await;
        assert!(next.unwrap().remaining() > Some(90 * TTL), "{waiting:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dead_writer_does_not_hold_off_readers_for_its_ttl() {
    let world = World::new(Waiting::Poll);
    let _reader = world.rw_lock().read().await.unwrap();
    let dead = Wrapped::new(&world);
    let writer = RwLock::from_lock(dead.builder(&world, "a").ttl(100 * TTL).build().unwrap());
    tokio::join!(async { drop(writer.unwrap().write_timeout(2 * SECOND).await) }, async {
        sleep(SECOND).await;
        dead.kill();
    });
    assert!(world.is_held("a~turnstile"));
    assert!(world.rw_lock().read_timeout(20 * SECOND).await.is_ok());
}
