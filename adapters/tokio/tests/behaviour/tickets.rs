//! Detaching a lease while requests fail or wait, and using its ticket. Checks that a lease is
//! transferred only while it is safely held, and that its old holder then leaves it alone (S45).

use std::{pin::pin, time::Duration};

use futures_lite::future::poll_once;
use tenure::{ErrorKind, Guard, Lock, MultiGuard, Ticket, admin, blocking, ticket};
use tenure_core::{Instant, Waiting};
use tenure_memory::{Fault, Gate, Kind, MemoryStore};
use tenure_store::{Clock, SystemClock};
use tokio::time::sleep;

use crate::{
    time::soon,
    world::{MS, SECOND, TTL, World, name},
};

/// Returns a guard whose renewal has been sent, and is answered when the gate opens.
async fn renewing(world: &World) -> (Guard, Gate) {
    let guard = world.lock("a").acquire().await.unwrap();
    let gate = Gate::new();
    world.store.fail_next_of(Kind::Renew, Fault::HoldRequest(gate.clone()));
    gate.arrived(1).await;
    (guard, gate)
}

#[tokio::test(start_paused = true)]
async fn nothing_renews_or_releases_a_detached_lease() {
    let world = World::new(Waiting::Poll);
    let guard = world.lock("a").acquire().await.unwrap();
    let watch = guard.watch();
    let stop = guard.cancellation_token();
    let ticket = guard.detach().await.unwrap();
    assert!(!watch.is_held() && stop.is_cancelled() && watch.lost().await.is_none());
    assert_eq!(format!("{ticket:?}"), "Ticket { lock: LockName(\"a\"), token: Token(1), .. }");

    // The lease lasts for its TTL and then expires.
    sleep(TTL - SECOND).await;
    assert!(world.is_held("a"));
    sleep(2 * SECOND).await;
    assert!(!world.is_held("a"));
    assert_eq!([Kind::Renew, Kind::Release].map(|kind| world.store.requests(kind)), [0, 0]);
}

#[tokio::test(start_paused = true)]
async fn detach_waits_for_a_renewal_in_flight() {
    let world = World::new(Waiting::Poll);
    let (guard, gate) = renewing(&world).await;
    let mut detaching = pin!(guard.detach());
    assert!(tokio::time::timeout(SECOND, &mut detaching).await.is_err());
    gate.open();
    let ticket = soon(detaching).await.unwrap();
    assert!(ticket::release(&world.store, &ticket).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_detach_that_fails_or_is_dropped_releases_the_lease() {
    let world = World::new(Waiting::Poll);

    // The renewal is never answered, so the detach fails.
    let (guard, _gate) = renewing(&world).await;
    assert_eq!(soon(guard.detach()).await.unwrap_err().kind(), ErrorKind::Unreachable);
    world.assert_becomes_empty().await;

    // The detach is polled once and then dropped.
    let (guard, _gate) = renewing(&world).await;
    assert!(poll_once(guard.detach()).await.is_none());
    world.assert_becomes_empty().await;
}

#[tokio::test(start_paused = true)]
async fn in_the_bindings_a_lease_stays_held_and_a_late_renewal_does_no_harm() {
    let world = World::new(Waiting::Poll);
    let (guard, gate) = renewing(&world).await;
    let guard = MultiGuard::from(guard);

    // `detach_in_place`, which the bindings use, keeps the lease if it fails. It can be tried
    // again.
    assert_eq!(soon(guard.detach_in_place()).await.unwrap_err().kind(), ErrorKind::Unreachable);
    sleep(2 * TTL).await;
    let ticket = soon(guard.detach_in_place()).await.unwrap();

    // The first renewal arrives only after an extension, and must not shorten the lease.
    ticket::extend(&world.store, &ticket, Some(10 * TTL)).await.unwrap();
    gate.open();
    sleep(5 * TTL).await;
    assert!(world.is_held("a"));
}

#[tokio::test(start_paused = true)]
async fn a_lost_lease_has_no_ticket() {
    let world = World::new(Waiting::Poll);
    let guard = world.lock("a").acquire().await.unwrap();
    world.store.break_lease(&name("a"));
    guard.lost().await;
    assert_eq!(guard.detach().await.unwrap_err().kind(), ErrorKind::LeaseLost);
}

#[tokio::test(start_paused = true)]
async fn requests_are_retried_and_a_release_whose_answer_is_lost_still_counts() {
    let world = World::new(Waiting::Poll);
    let ticket = world.lock("a").acquire().await.unwrap().detach().await.unwrap();
    let extend = |ttl| ticket::extend(&world.store, &ticket, Some(ttl));

    // An extension fails if the store is unreachable or the TTL is invalid.
    world.store.fail_all(Some(Fault::NotSent));
    assert_eq!(extend(TTL).await.unwrap_err().kind(), ErrorKind::Unreachable);
    world.store.fail_all(None);
    for ttl in [Duration::ZERO, Duration::MAX] {
        assert_eq!(extend(ttl).await.unwrap_err().kind(), ErrorKind::InvalidArgument);
    }

    // A lost extension is retried.
    world.store.fail_next(Fault::LoseRequest);
    // The time left is at least a thousandth less than the TTL, because of the default drift bound.
    assert!(extend(1_000 * SECOND).await.unwrap() <= 999 * SECOND);

    // The retry of this release finds the lease gone, which still counts as released.
    world.store.fail_next_of(Kind::Release, Fault::LoseAnswer);
    assert!(ticket::release(&world.store, &ticket).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_request_that_times_out_gets_a_second_attempt() {
    let world = World::new(Waiting::Poll);
    let ticket = world.lock("a").acquire().await.unwrap().detach().await.unwrap();
    world.store.fail_next_of(Kind::Release, Fault::HoldRequest(Gate::new()));
    assert!(ticket::release(&world.store, &ticket).await.unwrap() && !world.is_held("a"));
}

#[tokio::test(start_paused = true)]
async fn a_detached_lease_has_no_process_id() {
    let world = World::new(Waiting::Poll);
    let info =
        async || admin::status(&world.store, &name("a")).await.unwrap().grants.remove(0).info;
    let guard = world.builder("a").identify(Some("x")).build().unwrap().acquire().await.unwrap();
    let mut expected = info().await.unwrap();
    guard.detach().await.unwrap();
    expected.pid = 0;
    expected.detached = true;
    assert_eq!(info().await, Some(expected));
}

#[test]
fn a_thread_transfers_a_lease_to_another() {
    let memory = MemoryStore::new();
    let store = blocking::connect_with(move || std::future::ready(Ok(memory.clone()))).unwrap();
    let lock = blocking::Lock::builder(store.clone(), "a").ttl(100 * TTL).build().unwrap();
    let text = lock.acquire().unwrap().detach().unwrap().expose().to_owned();
    assert_eq!(lock.try_acquire().unwrap_err().kind(), ErrorKind::Busy);

    let other = std::thread::spawn(move || {
        let ticket = Ticket::parse(text).unwrap();
        assert!(blocking::ticket::extend(&store, &ticket, None).unwrap() > 50 * TTL);
        blocking::ticket::release(&store, &ticket).unwrap()
    });
    assert!(other.join().unwrap() && lock.try_acquire().is_ok());
}

#[tokio::test(start_paused = true)]
async fn an_extension_has_the_ttl_of_the_lease_by_default_and_never_revives_it() {
    let world = World::new(Waiting::Poll);
    let lock = world.builder("a").ttl(7 * TTL).build().unwrap();
    let ticket = lock.acquire().await.unwrap().detach().await.unwrap();

    // An extension without a TTL gives the lease its own TTL again.
    sleep(TTL).await;
    ticket::extend(&world.store, &ticket, None).await.unwrap();
    sleep(7 * TTL - SECOND).await;
    assert!(world.is_held("a"));

    // After the expiry, the ticket neither extends nor releases anything.
    sleep(2 * SECOND).await;
    let ended = ticket::extend(&world.store, &ticket, None).await.unwrap_err();
    assert_eq!((ended.kind(), world.is_held("a")), (ErrorKind::LeaseLost, false));
    assert!(!ticket::release(&world.store, &ticket).await.unwrap());
}

async fn detached(store: &MemoryStore, ttl: Duration) -> Ticket {
    let lock = Lock::builder(store.clone(), "a").ttl(ttl).build().unwrap();
    lock.acquire().await.unwrap().detach().await.unwrap()
}

#[tokio::test]
async fn an_extension_reports_what_the_store_keeps_and_not_what_was_requested() {
    let store = MemoryStore::builder().max_ttl(100 * TTL).build();
    let ticket = detached(&store, 100 * TTL).await;
    for requested in [MS, 1_000 * TTL] {
        let left = ticket::extend(&store, &ticket, Some(requested)).await.unwrap();
        assert!((50 * TTL..100 * TTL).contains(&left), "{left:?} for {requested:?}");
    }
}

#[tokio::test]
async fn the_time_left_excludes_the_wait_for_the_reply() {
    /// Delays each of the store's replies.
    struct Slow;
    impl Clock for Slow {
        fn now(&self) -> Instant {
            std::thread::sleep(50 * MS);
            SystemClock::default().now()
        }
    }
    let store = MemoryStore::builder().clock(Slow).build();
    let ticket = detached(&store, 1_000 * SECOND).await;
    let left = ticket::extend(&store, &ticket, None).await.unwrap();
    // The default drift bound takes a thousandth.
    assert!(left <= 999 * SECOND - 50 * MS, "{left:?}");
}
