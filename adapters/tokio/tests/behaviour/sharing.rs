//! Reader-writer locks, semaphores and multi-locks on the memory store, in virtual time.
//!
//! These types use extra locks in the store. For the name `a`, the turnstile is `a~turnstile`, a
//! semaphore's first slot is `a~slot~0`, and the waiters of a semaphore with two permits queue for
//! `a~queue~2`.

use std::{future::pending, time::Duration};

use tenure::{
    AcquireError, Basis, ErrorKind, Inspection, Lock, LockError, LossReason, Member, MultiLock,
    RwLock, Semaphore, Status, Store, WithError,
};
use tenure_core::Waiting;
use tenure_memory::{Fault, Kind, MemoryStore};
use tokio::{task::JoinSet, time::sleep};

use crate::{
    time::{on_time, soon},
    world::{ALL, MS, SECOND, TTL, WAKING, World, is_busy, name},
    wrapped::{Wrapped, elsewhere},
};

#[tokio::test(start_paused = true)]
async fn a_writer_waits_only_for_the_readers_before_it() {
    for waiting in ALL {
        let world = World::new(waiting);

        // Ten readers start a second apart. Each holds the lock for 10 s at a time, again and
        // again.
        let mut readers = JoinSet::new();
        for _ in 0..10 {
            let lock = world.rw_lock();
            readers.spawn(async move {
                loop {
                    lock.with_read(async |_| sleep(10 * SECOND).await).await.unwrap();
                }
            });
            sleep(SECOND + MS).await;
        }

        // The writer waits only until the latest of them has finished, plus at most one poll.
        let started = world.clock.elapsed();
        let writer = soon(world.rw_lock().write()).await.unwrap();
        let waited = world.clock.elapsed() - started;
        let poll = if waiting == Waiting::Poll { SECOND } else { Duration::ZERO };
        assert!((9 * SECOND..=10 * SECOND + poll).contains(&waited), "{waiting:?}: {waited:?}");
        assert!(!world.is_held("a~turnstile"));

        readers.shutdown().await;
        drop(writer);
        world.assert_becomes_empty().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_writer_that_need_not_wait_takes_no_turnstile() {
    for waiting in ALL {
        let world = World::new(waiting);
        world.rw_lock().write().await.unwrap().release().await;
        let reader = world.rw_lock().read().await.unwrap();
        assert!(is_busy(world.rw_lock().try_write().await));

        // There were two writers and a reader, and no acquire for a turnstile.
        let acquires = world.store.requests(Kind::Acquire) + world.store.requests(Kind::Enqueue);
        assert_eq!(acquires, 3, "{waiting:?}");
        drop(reader);
    }
}

#[tokio::test(start_paused = true)]
async fn a_taken_turnstile_stops_new_readers_but_no_writer_and_no_renewal() {
    let world = World::new(Waiting::PollAndWatch);
    let reader = world.rw_lock().read().await.unwrap();
    let _turnstile = world.lock("a~turnstile").acquire().await.unwrap();

    // A new reader is kept out for two TTLs, while the existing one keeps renewing.
    assert!(is_busy(world.rw_lock().read_timeout(2 * TTL).await));
    assert!(reader.held().is_some());
    let lock = world.rw_lock();

    // A writer gets the lock although it cannot get the turnstile.
    let (writer, _) = tokio::join!(lock.write_timeout(2 * SECOND), async {
        sleep(SECOND).await;
        reader.release().await
    });
    assert!(writer.is_ok(), "{writer:?}");
}

#[tokio::test(start_paused = true)]
async fn a_writer_takes_a_lost_turnstile_again_and_frees_it_at_its_timeout() {
    let world = World::new(Waiting::Poll);
    let lock = world.rw_lock();
    let _reader = world.rw_lock().read().await.unwrap();
    let (writer, ()) = tokio::join!(lock.write_timeout(2 * TTL), async {
        sleep(SECOND).await;
        assert!(world.store.break_lease(&name("a~turnstile")).is_some());
        sleep(TTL).await;
        assert!(world.is_held("a~turnstile"));
    });

    // After the writer's timeout, readers get in again.
    assert!(is_busy(writer));
    assert!(lock.try_read().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_release_of_any_slot_wakes_the_waiter() {
    // Every store with wake-ups is tested with 3 slots. One is also tested with 9, because a
    // semaphore with more than 8 slots waits differently.
    for (waiting, limit) in WAKING.map(|waiting| (waiting, 3)).into_iter().chain([(WAKING[0], 9)]) {
        let world = World::new(waiting);
        let mut permits = Vec::new();
        for _ in 0..limit {
            permits.push(world.semaphore(limit).try_acquire().await.unwrap());
        }

        // Free one slot after each of these times. The shortest ends before the waiter has joined
        // the semaphore's queue.
        for hold in [7 * MS, 2 * SECOND, 3 * SECOND] {
            let freed = permits.remove(0);
            let semaphore = elsewhere(&world, limit);
            let slot = freed.slot();
            let started = world.clock.elapsed();
            let (next, _) = tokio::join!(soon(semaphore.acquire()), async {
                sleep(hold).await;
                freed.release().await
            });
            assert!(on_time(world.clock.elapsed() - started, hold), "{waiting:?}");
            assert_eq!(next.as_ref().unwrap().slot(), slot);
            permits.push(next.unwrap());
        }
        drop(permits);
        world.assert_becomes_empty().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_free_slot_costs_one_request_and_a_short_wait_needs_no_queue() {
    let world = World::new(Waiting::PollAndWatch);
    let semaphore = Semaphore::slots_only(world.lock("a"), 2).unwrap();
    let first = semaphore.acquire().await.unwrap();
    assert_eq!(world.store.requests(Kind::Acquire), 1);
    let _second = semaphore.acquire().await.unwrap();
    let waiter = elsewhere(&world, 2);

    // A third caller joins the semaphore's queue only after it has waited for a while.
    let (third, _) = tokio::join!(soon(waiter.acquire()), async {
        sleep(50 * MS).await;
        assert!(!world.is_held("a~queue~2"));
        sleep(SECOND).await;
        assert!(world.is_held("a~queue~2"));
        first.release().await
    });
    assert!(third.is_ok());
}

#[tokio::test(start_paused = true)]
async fn only_one_waiter_polls_the_slots() {
    const LIMIT: u32 = 16;
    let world = World::new(Waiting::Poll);
    let semaphore = world.semaphore(LIMIT);
    let mut permits = vec![];
    let mut waiters = JoinSet::new();
    for _ in 0..LIMIT {
        permits.push(semaphore.acquire().await.unwrap());
    }

    // Twenty waiters, each in a process of its own, poll once a second.
    for _ in 0..20 {
        let lock = Wrapped::new(&world).builder(&world, "a").poll_pause(SECOND, SECOND);
        let semaphore = Semaphore::from_lock(lock.build().unwrap(), LIMIT).unwrap();
        waiters.spawn(async move { semaphore.with(async |_| ()).await.unwrap() });
    }

    sleep(SECOND / 2).await;
    let before = world.store.requests(Kind::Acquire);
    sleep(10 * SECOND).await;
    // In each of the 10 seconds, the first waiter tries the 16 slots, and the other 19 try the
    // queue's lock.
    assert_eq!(world.store.requests(Kind::Acquire) - before, 10 * (16 + 19));
    drop(permits);
    soon(waiters.join_all()).await;
}

#[tokio::test(start_paused = true)]
async fn a_newcomer_does_not_overtake_a_waiter_that_only_polls() {
    let world = World::new(Waiting::Poll);
    let busy = world.semaphore(1);
    let polling = elsewhere(&world, 1);
    let _looping = tokio::spawn(async move {
        loop {
            busy.with(async |_| sleep(SECOND).await).await.unwrap();
        }
    });
    sleep(MS).await;
    assert!(polling.acquire_timeout(3 * SECOND).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_waiter_takes_a_lost_queue_again() {
    let world = World::new(Waiting::Poll);
    let _held = world.semaphore(1).acquire().await.unwrap();
    let waiter = elsewhere(&world, 1);
    let (permit, ()) = tokio::join!(waiter.acquire_timeout(2 * TTL), async {
        sleep(SECOND).await;
        assert!(world.store.break_lease(&name("a~queue~1")).is_some());
        sleep(TTL).await;
        assert!(world.is_held("a~queue~1"));
    });
    assert!(is_busy(permit));
}

#[tokio::test(start_paused = true)]
async fn a_suspended_waiter_delays_others_for_one_ttl() {
    let world = World::new(Waiting::Block);
    let _suspended = world.lock("a~queue~2").acquire().await.unwrap();
    assert!(world.semaphore(2).try_acquire().await.is_ok());
    assert!(world.semaphore(2).acquire_timeout(TTL + SECOND).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_semaphore_keeps_its_timeout_and_recovers_when_the_store_fails() {
    for waiting in [Waiting::Poll, Waiting::PollAndWatch, Waiting::Queue] {
        fail_and_recover(&World::new(waiting)).await;
    }
}

async fn fail_and_recover(world: &World) {
    world.store.fail_all(Some(Fault::LoseRequest));
    let result = world.semaphore(4).acquire_timeout(SECOND).await;
    assert!(matches!(result, Err(AcquireError::Failed(_))), "{result:?}");
    assert!(on_time(world.clock.elapsed(), SECOND), "{:?}", world.clock.elapsed());

    let semaphore = world.semaphore(4);
    let (permit, ()) = tokio::join!(soon(semaphore.acquire()), async {
        sleep(2 * TTL).await;
        world.store.fail_all(None);
    });
    assert!(permit.is_ok(), "{permit:?}");

    world.store.fail_all(Some(Fault::Refuse { permanent: true, retry_after: None }));
    assert!(matches!(soon(semaphore.acquire()).await, Err(AcquireError::Failed(_))));
}

#[tokio::test(start_paused = true)]
async fn slots_only_shares_the_slots_and_not_the_name() {
    let world = World::new(Waiting::Poll);
    let _plain = world.lock("a").acquire().await.unwrap();
    assert!(is_busy(world.semaphore(1).try_acquire().await));
    let permit = Semaphore::slots_only(world.lock("a"), 1).unwrap().try_acquire().await.unwrap();
    assert_eq!((permit.slot(), permit.read_token()), (0, None));
    assert!(world.is_held("a~slot~0"));
}

#[tokio::test(start_paused = true)]
async fn opposite_transfers_do_not_deadlock() {
    let world = World::new(Waiting::Queue);
    let in_the_way = world.multi(["a", "b"]).acquire().await.unwrap();
    let mut transfers = JoinSet::new();
    for both in [world.multi(["a", "b"]), world.multi(["b", "a"])] {
        transfers.spawn(async move { both.with(async |_| sleep(SECOND).await).await.unwrap() });
    }
    sleep(SECOND).await;
    drop(in_the_way);
    soon(transfers.join_all()).await;
}

#[tokio::test(start_paused = true)]
async fn one_timeout_covers_all_members_and_nothing_is_kept_after_it() {
    let world = World::new(Waiting::PollAndWatch);
    let a = world.lock("a").acquire().await.unwrap();
    let _b = world.lock("b").acquire().await;
    let both = world.multi(["a", "b"]);
    let (result, _) = tokio::join!(both.acquire_timeout(10 * SECOND), async {
        sleep(7 * SECOND).await;
        a.release().await
    });
    assert!(is_busy(result) && !world.is_held("a"));
    assert!(on_time(world.clock.elapsed(), 10 * SECOND), "{:?}", world.clock.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_lost_during_the_wait_is_acquired_again() {
    let world = World::new(Waiting::PollAndWatch);
    let b = world.lock("b").acquire().await.unwrap();
    let both = world.multi(["a", "b"]);
    let (guard, ()) = tokio::join!(soon(both.acquire()), async {
        sleep(SECOND).await;
        assert!(world.store.break_lease(&name("a")).is_some());
        sleep(TTL).await;
        assert!(world.is_held("a"), "the loss was noticed only at the end");
        b.release().await;
    });
    let guard = guard.unwrap();
    assert_eq!(guard.token("a").get(), 2);
    assert!(guard.check().is_ok());
}

#[tokio::test(start_paused = true)]
async fn the_guard_has_the_earliest_deadline_and_ends_with_the_first_loss() {
    let world = World::new(Waiting::Poll);
    let brief = world.builder("b").ttl(3 * SECOND).build().unwrap();
    let guard = MultiLock::new([world.lock("a"), brief]).unwrap().acquire().await.unwrap();
    let mut status = guard.status();
    let stop = guard.cancellation_token();
    let watch = guard.watch();
    let Some(basis @ Basis::Term { until }) = guard.held() else { panic!("{guard:?}") };
    assert!(until.as_micros() <= 3_000_000 && guard.remaining().unwrap() <= 3 * SECOND);
    assert_eq!(status.borrow(), Status::Held { basis });
    let renewed = soon(status.changed()).await;
    assert!(renewed != Some(Status::Held { basis }) && !stop.is_cancelled());
    assert_eq!(renewed, guard.held().map(|basis| Status::Held { basis }));

    world.store.break_lease(&name("b"));
    let lost = soon(guard.run(pending::<()>())).await.unwrap_err();
    assert_eq!(lost.reason, LossReason::Gone);
    assert!(stop.is_cancelled() && watch.should_stop() && guard.remaining().is_none());
    assert_eq!(status.changed().await, Some(Status::Lost { reason: LossReason::Gone }));
    assert_eq!(status.changed().await, None);
    sleep(2 * TTL).await;
    assert!(world.is_held("a"), "the other member is renewed until the work has stopped");
    assert!(!guard.release().await.confirmed && world.store.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_watch_ends_with_its_guard() {
    let world = World::new(Waiting::Poll);
    let permit = world.semaphore(2).acquire().await.unwrap();
    let watch = permit.watch();
    let stop = permit.cancellation_token();
    assert!(watch.is_held() && !watch.should_stop());
    drop(permit);
    assert!(!watch.is_held() && watch.should_stop() && stop.is_cancelled());
    assert_eq!((soon(watch.lost()).await, watch.check()), (None, Ok(())));
    world.assert_becomes_empty().await;
}

#[tokio::test(start_paused = true)]
async fn the_time_limit_counts_from_the_grant_of_the_whole() {
    let world = World::new(Waiting::PollAndWatch);
    let plain = world.lock("a").acquire().await.unwrap();
    let limited = world.builder("a").at_most(20 * SECOND).build().unwrap();
    let semaphore = Semaphore::from_lock(limited, 2).unwrap();
    let (result, _) = tokio::join!(soon(semaphore.with(async |_| pending::<()>().await)), async {
        sleep(15 * SECOND).await;
        plain.release().await
    });
    let Err(WithError::Lost { error, .. }) = result else { panic!("{result:?}") };
    assert_eq!(error.reason, LossReason::TimeLimit);
    assert!(on_time(world.clock.elapsed(), 35 * SECOND), "{:?}", world.clock.elapsed());
    assert!(world.store.is_empty());
}

#[tokio::test(start_paused = true)]
async fn holders_of_every_kind_identify_themselves_only_on_request() {
    let world = World::new(Waiting::Queue);
    let lock = |name| world.builder(name).identify(Some("backup")).build().unwrap();
    let permits = Semaphore::from_lock(lock("b"), 1).unwrap();
    let members = [Member::reader(lock("a")).unwrap(), permits.into(), world.lock("c").into()];
    let _all = MultiLock::new(members).unwrap().acquire().await.unwrap();
    let _plain = lock("d").acquire().await.unwrap();
    let _leader = tenure::Election::new(lock("e")).unwrap().campaign("").await.unwrap();

    let page = world.store.admin().unwrap().list(b"", None).await.unwrap();
    let named = page.locks.iter().filter(|lock| {
        let info = lock.grants[0].info.as_ref();
        info.is_some_and(|info| {
            info.pid == std::process::id() && info.label.as_deref() == Some("backup")
        })
    });
    let named: Vec<_> = named.map(|lock| lock.name.to_string()).collect();
    assert_eq!(named, ["a", "b", "b~slot~0", "d", "e"]);

    world.store.fail_next_of(Kind::Other, Fault::NotSent);
    assert!(lock("f").acquire().await.is_ok(), "the record is optional");
}

#[test]
fn invalid_arguments_are_refused_with_their_cause() {
    let exclusive = MemoryStore::builder().exclusive_only().build();
    let lock = |name| Lock::new(MemoryStore::new(), name).unwrap();
    let unsupported = ErrorKind::Unsupported;
    let invalid = ErrorKind::InvalidArgument;
    let errors: [(LockError, _, _); 6] = [
        (RwLock::new(exclusive.clone(), "a").unwrap_err(), unsupported, "no shared mode"),
        (Semaphore::new(exclusive, "a", 2).unwrap_err(), unsupported, "slots_only"),
        (Semaphore::from_lock(lock("a"), 0).unwrap_err(), invalid, "between 1 and 128, not 0"),
        (Semaphore::slots_only(lock("a"), 129).unwrap_err(), invalid, "not 129"),
        (MultiLock::new(Vec::<Lock>::new()).unwrap_err(), invalid, "at least one"),
        (MultiLock::new(["a", "b", "a"].map(lock)).unwrap_err(), invalid, "\"a\" is named twice"),
    ];
    for (error, kind, text) in errors {
        assert!(error.kind() == kind && error.to_string().contains(text), "{error}");
    }
}

#[test]
fn threads_need_no_runtime_and_can_cancel_a_wait() {
    use tenure::blocking::{self, MultiGuard, MultiLock, RwLock, Semaphore};

    let store = MemoryStore::new();
    let opened = store.clone();
    let client = blocking::connect_with(move || std::future::ready(Ok(opened.clone()))).unwrap();
    let lock = RwLock::new(client.clone(), "a").unwrap();
    let semaphore = Semaphore::new(client.clone(), "a", 1).unwrap();

    let reader = lock.read().unwrap();
    let permit = semaphore.acquire().unwrap();
    assert!(permit.read_token() > Some(reader.token()) && is_busy(semaphore.try_acquire()));
    assert!(
        matches!(lock.lock().inspect(), Ok(Inspection::Shared { readers }) if readers.len() == 2)
    );
    reader.install_fence().unwrap();

    // The wait goes on between the caller's slices.
    let mut writing = lock.begin_write(None);
    assert!(writing.wait_timeout(Duration::ZERO).is_none());
    crate::background::wait_until(|| store.holder(&name("a~turnstile")).is_some());
    drop(writing);
    for guard in [MultiGuard::from(reader), permit.into()] {
        assert!(guard.release().confirmed);
    }
    crate::background::wait_until(|| store.is_empty());

    let other = blocking::Lock::new(client, "b").unwrap();
    let both = MultiLock::new([lock.writer(), other.clone().into()]).unwrap();
    assert_eq!(both.with(|guard| guard.token(&other).get()).unwrap(), 1);
    assert!(store.is_empty());
}
