//! The local queue of a semaphore, in which the waiters of one process line up.
//!
//! The queue has one *place* for each slot. A caller asks the store only when it has a place, and
//! keeps the place while it holds the permit. `elsewhere` returns the same semaphore as another
//! process would have it.

use std::{
    cell::{Cell, RefCell},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join_all;
use tenure::{AcquireError, ErrorKind, Lock, MultiLock, Semaphore};
use tenure_core::Waiting;
use tenure_memory::{Fault, Gate, Kind};
use tokio::time::{sleep, timeout};

use crate::{
    time::soon,
    world::{ALL, MS, SECOND, TTL, World, is_busy, name},
    wrapped::{Wrapped, elsewhere},
};

/// Returns how many acquire and enqueue requests the store has received.
fn acquires(world: &World) -> u64 {
    world.store.requests(Kind::Acquire) + world.store.requests(Kind::Enqueue)
}

#[tokio::test(start_paused = true)]
async fn waiters_are_granted_in_order_and_ask_only_for_a_free_slot() {
    for (waiting, limit) in ALL.into_iter().flat_map(|waiting| [(waiting, 3), (waiting, 128)]) {
        let world = World::new(waiting);
        let order = RefCell::new(Vec::new());
        let task = async |number: u64| {
            sleep(MS * u32::try_from(number).unwrap()).await;
            let permit = world.semaphore(limit).acquire().await.unwrap();
            order.borrow_mut().push(number);
            sleep(SECOND).await;
            permit.release().await;
        };

        join_all((0..300).map(task)).await;
        assert!(order.take().into_iter().eq(0..300), "{waiting:?}");
        // Each permit costs two acquires: one for the slot, and one for the shared hold on the
        // name.
        assert_eq!(acquires(&world), 2 * 300, "{waiting:?}, limit {limit}");
        world.assert_becomes_empty().await;
    }
}

#[tokio::test(start_paused = true)]
async fn behind_another_process_one_waiter_asks_the_store_and_the_order_is_kept() {
    for (waiting, hold) in
        ALL.into_iter().flat_map(|waiting| [(waiting, SECOND), (waiting, Duration::ZERO)])
    {
        let world = World::new(waiting);
        let order = RefCell::new(Vec::new());

        // Another process holds all 12 permits.
        let other = elsewhere(&world, 12);
        let mut held = join_all((0..12).map(async |_| other.acquire().await.unwrap())).await;

        // Twenty waiters arrive a second apart. After the last, the other process frees one permit.
        let task = async |number: u32| {
            sleep(SECOND * number).await;
            let permit = world.semaphore(12).acquire().await.unwrap();
            order.borrow_mut().push(number);
            sleep(hold).await;
            permit.release().await;
        };
        let release_one = async {
            sleep(SECOND * 21).await;
            held.pop().unwrap().release().await;
        };

        tokio::join!(join_all((0..20).map(task)), release_one);
        assert!(order.take().into_iter().eq(0..20), "{waiting:?}, {hold:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_refusal_a_crowd_fills_the_free_slots_in_few_round_trips() {
    const LIMIT: u32 = 64;
    let world = World::new(Waiting::PollAndWatch);
    let other = elsewhere(&world, LIMIT);
    let held = join_all((0..LIMIT).map(async |_| other.acquire().await.unwrap())).await;
    let store = Wrapped::new(&world).with_delay(10 * MS);
    let permits =
        Semaphore::slots_only(store.builder(&world, "a").build().unwrap(), LIMIT).unwrap();

    let release = async {
        sleep(10 * SECOND).await;
        drop(held);
        world.clock.elapsed()
    };

    let (granted, freed) = tokio::join!(join_all((0..LIMIT).map(|_| permits.acquire())), release);
    assert!(granted.iter().all(Result::is_ok));
    let waited = world.clock.elapsed() - freed;
    // A round trip takes 10 ms, so 64 permits took fewer than 32 round trips.
    assert!(waited < 32 * 10 * MS, "{waited:?}");
}

#[tokio::test(start_paused = true)]
async fn a_silent_store_is_not_busy_because_it_once_granted_a_permit() {
    let world = World::new(Waiting::Poll);
    let _held = world.semaphore(4).acquire().await.unwrap();
    world.store.fail_all(Some(Fault::HoldAnswer(Gate::new())));
    let result = world.semaphore(4).acquire_timeout(100 * MS).await;
    assert!(matches!(result, Err(AcquireError::Failed(_))), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn a_crowd_does_not_starve_another_process() {
    for waiting in ALL {
        let world = World::new(waiting);
        let done = Cell::new(false);
        let task = async |_| {
            while !done.get() {
                let permit = world.semaphore(1).acquire().await.unwrap();
                sleep(100 * MS).await;
                permit.release().await;
            }
        };
        let other = async {
            sleep(SECOND).await;
            let granted = elsewhere(&world, 1).acquire_timeout(5 * SECOND).await.map(drop);
            done.set(true);
            granted
        };
        let (_, granted) = tokio::join!(join_all((0..100).map(task)), other);
        assert!(granted.is_ok(), "{waiting:?}: {granted:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_lost_permit_frees_its_place_while_its_guard_is_kept() {
    let world = World::new(Waiting::Poll);
    let lost = world.semaphore(1).acquire().await.unwrap();
    world.store.break_lease(&name("a~slot~0"));
    let next = timeout(TTL, world.semaphore(1).acquire()).await.unwrap().unwrap();
    assert!(lost.check().is_err() && next.token() > lost.token());

    // Dropping the lost permit must not free its place again. If it did, the next waiter would ask
    // the store.
    drop(lost);
    sleep(SECOND).await;
    let before = acquires(&world);
    assert!(is_busy(world.semaphore(1).acquire_timeout(SECOND).await));
    assert_eq!(acquires(&world), before);
}

#[tokio::test(start_paused = true)]
async fn a_try_asks_the_store_even_if_the_local_places_are_taken() {
    let world = World::new(Waiting::Poll);
    let _unaware = world.semaphore(1).acquire().await.unwrap();
    assert!(is_busy(world.semaphore(1).try_acquire().await));

    // The holder does not know that its lease is broken, so it still has the only place.
    world.store.break_lease(&name("a~slot~0"));
    assert!(world.semaphore(1).try_acquire().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn waiters_that_give_up_leave_no_place_taken() {
    let world = World::new(Waiting::PollAndWatch);
    let permits = world.semaphore(2);
    let other = elsewhere(&world, 2);
    let held = (permits.acquire().await.unwrap(), other.acquire().await.unwrap());

    // Eight waiters time out, and the futures of eight more are dropped.
    let timed_out = join_all((1..9).map(|number| permits.acquire_timeout(SECOND * number)));
    let dropped = join_all((1..9).map(|number| timeout(SECOND * number, permits.acquire())));
    let (timed_out, dropped) = tokio::join!(timed_out, dropped);
    assert!(timed_out.into_iter().all(is_busy) && dropped.iter().all(Result::is_err));
    drop(held);
    let both = soon(join_all([permits.acquire(), permits.acquire()])).await;
    assert!(both.iter().all(Result::is_ok), "{both:?}");
}

#[tokio::test(start_paused = true)]
async fn a_local_timeout_reports_a_failing_store_and_not_a_busy_lock() {
    let world = World::new(Waiting::Poll);
    world.store.fail_all(Some(Fault::NotSent));
    let permits = world.semaphore(1);
    let behind = tokio::select! {
        biased;
        first = permits.acquire() => panic!("{first:?}"),
        behind = permits.acquire_timeout(5 * SECOND) => behind,
    };
    let Err(AcquireError::Failed(error)) = behind else { panic!("{behind:?}") };
    assert_eq!(error.kind(), ErrorKind::Unreachable);
    assert_eq!(error.failure(), tenure::Failure::NotSent);
}

#[tokio::test(start_paused = true)]
async fn each_store_name_and_limit_has_its_own_queue() {
    let world = World::new(Waiting::Poll);
    let second = World::new(Waiting::Poll);
    let other_name = Lock::builder(Arc::new(world.store.clone()), "b").clock(world.clock.clone());
    let other_name = Semaphore::from_lock(other_name.build().unwrap(), 1).unwrap();
    let mut held = Vec::new();
    for permits in [world.semaphore(1), world.semaphore(2), other_name, second.semaphore(1)] {
        held.push(permits.acquire_timeout(SECOND).await.unwrap());
    }
    assert!(held.iter().all(|permit| permit.check().is_ok()));
}

#[tokio::test(start_paused = true)]
async fn a_failure_of_an_earlier_call_does_not_hide_the_local_holders() {
    let world = World::new(Waiting::Poll);
    let semaphore = world.semaphore(1);
    let _held = semaphore.acquire().await.unwrap();
    world.store.fail_next(Fault::NotSent);
    assert_eq!(semaphore.try_acquire().await.unwrap_err().kind(), ErrorKind::Unreachable);
    assert!(is_busy(semaphore.acquire_timeout(SECOND).await));
}

#[tokio::test(start_paused = true)]
async fn a_multi_lock_is_busy_if_a_holder_has_cost_most_of_its_time_and_otherwise_unanswered() {
    for (hold, expected) in [(10 * MS, ErrorKind::Unreachable), (600 * MS, ErrorKind::Busy)] {
        let world = World::new(Waiting::PollAndWatch);
        let silent = World::new(Waiting::Poll);
        silent.store.fail_all(Some(Fault::HoldRequest(Gate::new())));
        let both = MultiLock::new([world.lock("a"), silent.lock("b")]).unwrap();
        let holder = world.lock("a").acquire().await.unwrap();
        let release = async {
            sleep(hold).await;
            holder.release().await
        };
        let (result, _) = tokio::join!(both.acquire_timeout(SECOND), release);
        assert_eq!(result.unwrap_err().kind(), expected);
    }
}
