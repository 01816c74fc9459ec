//! `Request`, the general form of an acquire that the `tenure` command, the Python package and the
//! C client use.
//!
//! `a~turnstile` is the lock that a waiting writer of `a` holds to keep out new readers.

use std::{future::pending, time::Duration};

use tenure::{
    Access, ErrorKind, Failure, Lock, LockError, MultiGuard, Outcome, Period, Request, admin,
};
use tenure_core::Waiting;
use tenure_memory::MemoryStore;
use tokio::{task::JoinHandle, time::sleep};

use crate::{
    time::{on_time, soon},
    world::{ALL, MS, SECOND, TTL, World, is_busy, name},
    wrapped::Wrapped,
};

/// Acquires `locks` with one request, and returns the guard.
async fn granted(locks: impl IntoIterator<Item = (Lock, Access)>, timeout: Duration) -> MultiGuard {
    match Request::new(locks).unwrap().acquire(Some(timeout)).await.unwrap() {
        Outcome::Granted(guard, None) => guard,
        other => panic!("{other:?}"),
    }
}

/// Starts a reader of `a` twice a second. Each holds the lock for two seconds.
async fn stream_of_readers(world: &World) -> JoinHandle<()> {
    let lock = world.rw_lock();
    let stream = tokio::spawn(async move {
        loop {
            let lock = lock.clone();
            tokio::spawn(async move { lock.with_read(async |_| sleep(2 * SECOND).await).await });
            sleep(SECOND / 2).await;
        }
    });
    sleep(SECOND).await;
    stream
}

#[tokio::test(start_paused = true)]
async fn readers_do_not_starve_a_writer() {
    for waiting in ALL {
        // The writer asks for `a` alone, or together with a lock whose name sorts before it.
        for names in [&["a"][..], &["a", "0"]] {
            let world = World::new(waiting);
            let stream = stream_of_readers(&world).await;
            let locks = names.iter().map(|name| (world.lock(name), Access::Exclusive));
            drop(granted(locks, 5 * SECOND).await);
            stream.abort();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_paused_writer_is_not_starved() {
    let world = World::new(Waiting::PollAndWatch);
    let reader = world.rw_lock().read().await.unwrap();
    let writer = granted([(world.lock("a"), Access::Exclusive)], 2 * TTL);
    let (_guard, (stream, _)) = tokio::join!(writer, async {
        sleep(SECOND).await;
        // The writer loses its turnstile, as it would if it were paused for a TTL.
        assert!(world.store.break_lease(&name("a~turnstile")).is_some());
        let stream = stream_of_readers(&world).await;
        (stream, reader.release().await)
    });
    stream.abort();
}

#[tokio::test(start_paused = true)]
async fn no_turnstile_without_readers() {
    for waiting in ALL {
        let world = World::new(waiting);
        let holder = world.lock("a").acquire().await.unwrap();
        let store = Wrapped::new(&world);
        // An inspection that fails must not be taken as a sign of readers.
        store.fail_inspections(Some(Failure::Unknown));
        let writer = store.builder(&world, "a").identify(None).build().unwrap();
        let (guard, _) = tokio::join!(granted([(writer, Access::Exclusive)], TTL), async {
            sleep(SECOND).await;
            assert!(store.inspections() > 0);
            store.fail_inspections(None);
            sleep(10 * SECOND).await;
            holder.release().await
        });
        guard.release().await;

        // The turnstile's first token is still unused, so the writer never took it.
        let first = world.lock("a~turnstile").try_acquire().await.unwrap();
        assert_eq!(first.token().get(), 1, "{waiting:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_writer_notices_readers_that_come_after_a_long_wait() {
    let world = World::new(Waiting::Poll);
    let holder = world.lock("a").acquire().await.unwrap();
    let lock = world.rw_lock();
    let writer = world.builder("a").poll_pause(4 * TTL, 4 * TTL).ttl(20 * TTL).build().unwrap();
    tokio::select! {
        _ = granted([(writer, Access::Exclusive)], 10 * TTL) => panic!("it has not polled yet"),
        () = async {
            sleep(TTL).await;
            holder.release().await;
            // A reader gets in between two of the writer's polls. The writer notices within a
            // second.
            let _reader = lock.read().await.unwrap();
            sleep(SECOND + MS).await;
            assert!(world.is_held("a~turnstile"));
        } => {}
    }
}

#[tokio::test(start_paused = true)]
async fn the_checks_for_readers_slow_down_most_where_the_store_has_a_queue() {
    // Each range is the expected number of inspections during a wait of 300 s.
    for (waiting, expected) in [(Waiting::Poll, 300..320), (Waiting::Queue, 10..30)] {
        let world = World::new(waiting);
        let _holder = world.lock("a").acquire().await.unwrap();
        let store = Wrapped::new(&world);
        let writer = store.builder(&world, "a").identify(None).build().unwrap();
        let request = Request::new([(writer, Access::Exclusive)]).unwrap();
        assert!(is_busy(request.acquire_locks(Some(300 * SECOND)).await));
        assert!(expected.contains(&store.inspections()), "{waiting:?}: {}", store.inspections());
    }
}

#[tokio::test(start_paused = true)]
async fn status_shows_a_waiting_writer_and_its_label() {
    for waiting in ALL {
        for identifies in [false, true] {
            let world = World::new(waiting);
            let status = async || admin::status(&world.store, &name("a")).await.unwrap();
            let reader = world.rw_lock().read().await.unwrap();
            assert_eq!(status().await.waiting_writer, None);

            // The writer waits for the reader. It has a label only if it identifies itself.
            let builder = world.builder("a");
            let writer = if identifies { builder.identify(Some("migration")) } else { builder };
            let writer = granted([(writer.build().unwrap(), Access::Writer)], TTL);
            let (guard, _) = tokio::join!(writer, async {
                sleep(SECOND).await;
                let writer = status().await.waiting_writer.unwrap();
                let label = writer.info.and_then(|info| info.label);
                assert_eq!((writer.token, label.is_some()), (None, identifies), "{waiting:?}");
                reader.release().await
            });
            assert_eq!(status().await.waiting_writer, None);
            guard.release().await;
            world.assert_becomes_empty().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn at_most_starts_at_the_last_grant() {
    let world = World::new(Waiting::Queue);
    let rival = world.lock("b").acquire().await.unwrap();
    let limited =
        |name| (world.builder(name).at_most(4 * SECOND).build().unwrap(), Access::Exclusive);
    // Only `a` has a time limit, so no other member sets a timer for that time.
    let locks = [limited("a"), (world.lock("b"), Access::Exclusive)];
    let (guard, _) = tokio::join!(granted(locks, TTL), async {
        sleep(11 * SECOND).await;
        rival.release().await
    });
    assert_eq!(guard.token("a").get(), 1, "it was not acquired again");

    // The last grant came at 11 s. The limit of 4 s has a grace period of 2 s, so it warns at 13 s.
    soon(guard.stopping()).await;
    assert!(on_time(world.clock.elapsed(), 13 * SECOND), "{:?}", world.clock.elapsed());
    assert!(soon(guard.run(pending::<()>())).await.is_err());
    assert!(on_time(world.clock.elapsed(), 15 * SECOND), "{:?}", world.clock.elapsed());
}

#[test]
fn invalid_arguments_are_refused_with_their_cause() {
    let lock = || Lock::new(MemoryStore::builder().exclusive_only().build(), "a").unwrap();
    let permit = |limit, slots_only| Access::Permit { limit, slots_only };
    let refusal = |access| Request::new([(lock(), access)]).unwrap_err();
    assert!(matches!(refusal(Access::Shared), LockError::NoSharedMode));
    assert!(matches!(refusal(permit(2, false)), LockError::NeedsSlotsOnly));
    assert!(matches!(refusal(permit(129, true)), LockError::InvalidLimit { limit: 129 }));
    for access in [Access::Shared, permit(2, true)] {
        let request = Request::new([(Lock::new(MemoryStore::new(), "a").unwrap(), access)]);
        let error = request.unwrap().period(Period::of(SECOND)).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidArgument);
        assert!(error.to_string().contains("exclusive"), "{error}");
    }
}
