//! Many waiters of one process in a store's own queue.
//!
//! Every waiter has an entry in that queue. Only the first four entries of a process are *active*:
//! they watch and poll. The others are *dormant* until they move up. A `Wrapped` store stands for
//! another process.

use std::{cell::RefCell, pin::pin};

use fastrand::Rng;
use futures_lite::future::{poll_once, zip};
use futures_util::future::join_all;
use tenure::{AcquireError, Lock, RwLock};
use tenure_core::Waiting;
use tenure_memory::{Fault, Gate, Kind};
use tokio::time::{sleep, timeout};

use crate::{
    time::soon,
    world::{MS, SECOND, TTL, World, is_busy},
    wrapped::Wrapped,
};

/// Acquires and releases `lock`.
async fn acquire_and_release(lock: Lock) {
    lock.acquire().await.unwrap().release().await;
}

#[tokio::test(start_paused = true)]
async fn only_the_first_few_watch_and_poll_and_the_order_among_processes_is_kept() {
    let world = World::new(Waiting::Queue);
    let order = RefCell::new(Vec::new());
    let here = world.lock("a");
    let other = Wrapped::new(&world).builder(&world, "a").build().unwrap();
    let holder = here.acquire().await.unwrap();

    // The waiters arrive 1 ms apart, and every 50th belongs to the other process.
    let task = async |number: u32| {
        sleep(MS * number).await;
        let lock = if number % 50 == 49 { &other } else { &here };
        lock.with(async |_| order.borrow_mut().push(number)).await.unwrap();
    };
    let release = async {
        sleep(2 * TTL).await;
        // Each of the two processes has four active entries, and activates one more meanwhile.
        assert_eq!(world.store.requests(Kind::Watch), 2 * (4 + 1), "one more for each TTL");
        assert!(world.store.requests(Kind::Claim) < 2_000);
        holder.release().await;
    };

    tokio::join!(join_all((0..300).map(task)), release);
    assert!(world.clock.elapsed() < 2 * TTL + SECOND, "a hand-off waited for a poll");
    assert!(order.take().into_iter().eq(0..300));
    // The 300 waiters and the first holder have each enqueued once.
    assert_eq!(world.store.requests(Kind::Enqueue), 301);
    world.assert_becomes_empty().await;
}

#[tokio::test(start_paused = true)]
async fn a_silent_store_gets_few_enqueues_at_first_and_after_the_entries_have_expired() {
    // The store stops replying before the waiters have enqueued (0 s), or afterwards (1 s).
    for silent_from in [0, 1] {
        let world = World::new(Waiting::Queue);
        let gate = Gate::new();
        let _holder = world.lock("a").acquire().await.unwrap();

        let crowd = async {
            sleep(MS).await;
            soon(join_all((0..300).map(|_| acquire_and_release(world.lock("a"))))).await;
        };
        let outage = async {
            sleep(silent_from * SECOND).await;
            world.store.fail_all(Some(Fault::HoldRequest(gate.clone())));
            let before = world.store.requests(Kind::Enqueue);
            sleep(2 * TTL).await;
            let enqueues = world.store.requests(Kind::Enqueue) - before;
            // A process sends at most 8 enqueues at a time, and repeats them after their timeout.
            assert!((8..=8 * 12).contains(&enqueues), "{enqueues}");

            // A waiter behind those reports the store's failure, and not a busy lock.
            let behind = world.lock("a").acquire_timeout(SECOND).await;
            assert!(matches!(behind, Err(AcquireError::Failed(_))), "{behind:?}");
            world.store.fail_all(None);
        };

        tokio::join!(crowd, outage);
    }
}

#[tokio::test(start_paused = true)]
async fn waiters_that_time_out_are_busy_and_activate_those_behind() {
    let world = World::new(Waiting::Queue);
    let lock = Wrapped::new(&world).with_delay(100 * MS).builder(&world, "a").build().unwrap();
    let holder = lock.acquire().await.unwrap();

    let short_timeouts = async {
        let results = join_all((0..200).map(|_| lock.acquire_timeout(SECOND))).await;
        assert!(results.into_iter().all(is_busy));
        holder.release().await;
    };
    let last = async {
        sleep(MS).await;
        lock.acquire_timeout(3 * SECOND).await
    };

    let ((), acquired) = tokio::join!(short_timeouts, last);
    assert!(acquired.is_ok());
}

#[tokio::test(start_paused = true)]
async fn waiters_that_are_no_longer_polled_do_not_block_the_others() {
    for delay in [0, 10] {
        let world = World::new(Waiting::Queue);
        let lock =
            Wrapped::new(&world).with_delay(delay * MS).builder(&world, "a").build().unwrap();
        let holder = lock.acquire().await.unwrap();

        // Twenty waiters are polled once, and never again.
        let mut forgotten: Vec<_> = (0..20).map(|_| Box::pin(lock.acquire())).collect();
        for waiter in &mut forgotten {
            assert!(poll_once(waiter).await.is_none());
        }

        holder.release().await;
        assert!(lock.acquire_timeout(2 * TTL).await.is_ok(), "{delay}");
    }
}

#[tokio::test(start_paused = true)]
async fn many_readers_are_granted_in_few_round_trips() {
    let world = World::new(Waiting::Queue);
    let lock = Wrapped::new(&world).with_delay(10 * MS).builder(&world, "a").build().unwrap();
    let lock = RwLock::from_lock(lock).unwrap();

    // A round trip takes 10 ms, and 15 of them must be enough for 300 readers.
    let readers = timeout(15 * 10 * MS, join_all((0..300).map(|_| lock.read()))).await.unwrap();
    assert!(readers.iter().all(Result::is_ok));
}

#[tokio::test(start_paused = true)]
async fn an_enqueue_that_is_repeated_after_a_late_reply_stays_first() {
    let world = World::new(Waiting::Queue);
    let gate = Gate::new();
    let holder = world.lock("a").acquire().await.unwrap();
    world.store.fail_next_of(Kind::Enqueue, Fault::HoldAnswer(gate.clone()));

    // The first waiter is not polled for a while, so it reads its reply too late and enqueues
    // again.
    let late = async {
        let mut first = pin!(acquire_and_release(world.lock("a")));
        assert!(poll_once(&mut first).await.is_none());
        gate.open();
        sleep(TTL / 5).await;
        assert!(timeout(TTL / 5, &mut first).await.is_err());
        // The holder has enqueued once, the late waiter twice, and the six others once each.
        assert_eq!(world.store.requests(Kind::Enqueue), 1 + 2 + 6);
        holder.release().await;
        first.await;
    };

    let others = join_all((0..6).map(|_| acquire_and_release(world.lock("a"))));
    timeout(TTL, zip(late, others)).await.expect("the queue has stalled");
}

#[tokio::test(start_paused = true)]
async fn the_queue_empties_after_random_faults_and_pauses() {
    for seed in 0..100 {
        let world = World::new(Waiting::Queue);
        let mut random = Rng::with_seed(seed);
        let holder = world.lock("a").acquire().await.unwrap();

        let waiter = async |mut random: Rng| {
            let mut attempt = pin!(acquire_and_release(world.lock("a")));

            // With a chance of one in three, inject a fault and poll the acquire for up to
            // about 8 s.
            while random.u8(..3) == 0 {
                let gate = Gate::new();
                let late = Fault::HoldAnswer(gate.clone());
                let slow = Fault::HoldRequest(gate.clone());
                let faults = [Fault::NotSent, Fault::LoseRequest, Fault::LoseAnswer, late, slow];
                world.store.fail_next(random.choice(faults).unwrap());
                if timeout(MS * (1 << random.u8(..14)), &mut attempt).await.is_ok() {
                    return;
                }
                gate.open();
                sleep(MS * (1 << random.u8(12..16))).await;
            }
            attempt.await;
        };
        let release = async {
            sleep(TTL).await;
            holder.release().await;
        };

        let crowd = join_all((0..12).map(|_| waiter(random.fork())));
        assert!(timeout(20 * TTL, zip(crowd, release)).await.is_ok(), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_dormant_entry_is_granted_after_the_store_has_moved_the_active_ones_behind_it() {
    let world = World::new(Waiting::Queue);
    let gate = Gate::new();
    let _flushed = world.lock("a").acquire().await.unwrap();

    let mut active = pin!(join_all((0..4).map(|_| acquire_and_release(world.lock("a")))));
    world.store.fail_all(Some(Fault::HoldAnswer(gate.clone())));
    assert!(poll_once(&mut active).await.is_none());
    world.store.fail_all(None);
    gate.open();
    sleep(TTL / 5).await;
    // They get their late replies, and will repeat their enqueues after a pause.
    assert!(poll_once(&mut active).await.is_none());

    world.store.flush();
    let holder = world.lock("a").try_acquire().await.unwrap();
    let all = zip(acquire_and_release(world.lock("a")), zip(holder.release(), active));
    timeout(3 * TTL, all).await.expect("the queue has stalled");
}
