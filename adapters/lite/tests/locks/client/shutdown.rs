//! `finish_releases`.

use std::{future::pending, time::Duration};

use tokio::time::timeout;

use super::backend::client;
use crate::world::{ATTEMPT, Fault, Kind, TTL, World, ms, sleep};

#[tokio::test(start_paused = true)]
async fn an_idle_client_finishes_at_once_and_stays_usable() {
    let world = World::new(0);
    let locks = client(&world);
    assert!(locks.finish_releases(ms(0)).await);

    assert_eq!(locks.with("a", async |_| 7).await, Ok(7));
    assert!(locks.with("", async |_| ()).await.is_err());
    assert!(locks.finish_releases(ms(0)).await);
}

#[tokio::test(start_paused = true)]
async fn the_releases_of_every_clone_are_awaited() {
    let world = World::new(0);
    let locks = client(&world);
    let clone = locks.clone().configure(|lease| lease.ttl(ms(2 * TTL))).unwrap();
    let calls = async {
        tokio::join!(locks.with("a", |_| pending::<()>()), clone.with("b", |_| pending::<()>()))
    };
    assert!(timeout(ms(100), calls).await.is_err());
    assert!(world.holder("a").is_some() && world.holder("b").is_some());

    assert!(locks.finish_releases(ms(100)).await);
    assert_eq!([world.holder("a"), world.holder("b")], [None, None]);
}

#[tokio::test(start_paused = true)]
async fn a_task_that_has_not_dropped_its_call_yet_is_awaited() {
    let world = World::new(0);
    let locks = client(&world);
    let clone = locks.clone();
    let handler = tokio::spawn(async move { clone.with("a", |_| pending::<()>()).await });
    sleep(100).await;

    handler.abort();
    let shutdown = tokio::spawn(async move { locks.finish_releases(ms(100)).await });
    assert!(shutdown.await.unwrap());
    assert_eq!(world.holder("a"), None);
}

#[tokio::test(start_paused = true)]
async fn the_undo_of_an_acquire_is_awaited_after_the_next_caller_has_passed_it() {
    let world = World::new(0);
    let locks = client(&world);
    world.state().faults.push((Kind::Acquire, Fault::DelayRequest(3_000)));
    assert!(timeout(ms(5), locks.with("a", async |_| ())).await.is_err());
    assert_eq!(locks.with("a", async |_| ()).await, Ok(()));
    assert!(world.millis() < 3_000);

    assert!(locks.finish_releases(ms(ATTEMPT)).await);
    assert_eq!(world.state().counters["a"], 2, "the late acquire was not granted yet");
    assert_eq!(world.holder("a"), None);
}

#[tokio::test(start_paused = true)]
async fn a_dropped_waiter_cancels_its_reservation() {
    let world = World::new(0);
    let other = client(&world);
    tokio::spawn(async move { other.with("a", |_| pending::<()>()).await });
    sleep(100).await;

    let locks = client(&world);
    assert!(timeout(ms(3_000), locks.with("a", async |_| ())).await.is_err());
    assert_eq!(world.state().reservations.len(), 1);

    assert!(locks.finish_releases(ms(100)).await);
    assert_eq!(world.state().reservations.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_lock_whose_work_still_runs_stays_held() {
    let world = World::new(0);
    let locks = client(&world);
    let clone = locks.clone();
    let job = tokio::spawn(async move { clone.with("a", |_| sleep(2_000)).await });
    sleep(100).await;

    assert!(!locks.finish_releases(ms(1_000)).await);
    assert_eq!(world.holder("a"), Some(1));

    assert!(locks.finish_releases(ms(1_000)).await);
    assert_eq!(world.holder("a"), None);
    assert_eq!(job.await.unwrap(), Ok(()));
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_store_holds_it_up_until_the_timeout_or_the_end_of_the_lease() {
    let world = World::new(0);
    let locks = client(&world);
    assert!(timeout(ms(100), locks.with("a", |_| pending::<()>())).await.is_err());
    world.state().is_cut = true;

    assert!(!locks.finish_releases(ms(1_234)).await);
    assert_eq!(world.millis(), 100 + 1_234);

    assert_eq!(timeout(ms(2 * TTL), locks.finish_releases(Duration::MAX)).await, Ok(true));
    assert_eq!(world.holder("a"), None);
}
