//! The local queue in which the callers of one client wait. Times are in milliseconds.

use std::{cell::RefCell, future::pending, pin::pin};

use futures_util::future::join_all;
use tenure_lite::Error;
use tokio::{join, time::timeout};

use super::backend::client;
use crate::world::{ATTEMPT, TTL, World, ms, sleep};

#[tokio::test(start_paused = true)]
async fn callers_are_served_in_order_with_two_requests_each() {
    let world = World::new(0);
    let locks = client(&world);
    let served = &RefCell::new(Vec::new());

    let call =
        async |number| locks.clone().with("a", async |_| served.borrow_mut().push(number)).await;
    join_all((0..200).map(call)).await;

    assert_eq!(*served.borrow(), Vec::from_iter(0..200));
    assert_eq!(world.state().requests.len(), 400);
    // Each call takes two round trips of 20 ms. Pauses for other processes add at most a quarter.
    assert!(world.millis() <= 200 * 40 * 5 / 4, "it took {} ms", world.millis());
}

#[tokio::test(start_paused = true)]
async fn a_try_never_queues_and_other_names_are_free() {
    let world = World::new(0);
    let locks = client(&world);

    let call = locks.with("a", async |_| {
        let start = world.millis();
        assert_eq!(locks.try_with("a", async |_| ()).await, Err(Error::Busy));
        assert_eq!(world.millis(), start);
        locks.try_with("b", async |guard| guard.proof().is_none()).await
    });
    assert_eq!(call.await, Ok(Ok(true)));
    assert_eq!(locks.try_with("a", async |_| ()).await, Ok(()));
    assert!(matches!(locks.try_with("", async |_| ()).await, Err(Error::Invalid(_))));
}

#[tokio::test(start_paused = true)]
async fn a_timeout_includes_the_wait_in_the_queue() {
    let world = World::new(0);
    let locks = client(&world);
    let wait = async |limit| {
        let start = world.millis();
        assert_eq!(locks.with_timeout("a", ms(limit), async |_| ()).await, Err(Error::Busy));
        assert!((limit..=limit + 200).contains(&(world.millis() - start)));
    };

    // The holder is first a caller of the same client, and then another client.
    for holder in [locks.clone(), client(&world)] {
        holder.with("a", |_| join_all([2_000, 500, 3_000, 3_000].map(&wait))).await.unwrap();
        assert!(world.state().reservations.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_is_not_reported_as_a_holder() {
    let world = World::new(0);
    let locks = client(&world);
    world.state().is_cut = true;

    // Only the first caller sends requests. The others time out behind it, one before and one after
    // its first request has failed.
    let wait = |limit| locks.with_timeout("a", ms(limit), async |_| ());
    let (first, early, late) = join!(wait(2 * ATTEMPT), wait(100), wait(ATTEMPT + 100));

    assert!(matches!(early, Err(Error::Denied { .. })), "{early:?}");
    for result in [first, late] {
        assert!(result.unwrap_err().to_string().contains("did not reply in time"));
    }
    assert!(world.millis() <= 2 * ATTEMPT + 200);
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_is_never_polled_blocks_only_for_its_ttl() {
    let world = World::new(0);
    let locks = client(&world);
    let mut stuck = pin!(locks.with("a", |_| pending::<()>()));
    assert!(timeout(ms(100), &mut stuck).await.is_err());

    let next = locks.with_timeout("a", ms(TTL + 1_000), async |_| {
        assert!(matches!(stuck.await, Err(Error::Lost { .. })));
        sleep(2 * TTL).await;

        // The former holder's end has not removed this caller from the queue.
        let requests = world.state().requests.len();
        assert_eq!(locks.try_with("a", async |_| ()).await, Err(Error::Busy));
        assert_eq!(world.state().requests.len(), requests);
    });
    assert_eq!(next.await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_token_that_goes_back_is_reported() {
    let world = World::new(0);
    let locks = client(&world);
    for name in ["a", "a", "b"] {
        locks.with(name, async |_| ()).await.unwrap();
    }
    assert!(world.state().warnings.is_empty());

    // The store loses its counters.
    world.state().counters.clear();
    locks.with("b", async |_| ()).await.unwrap();
    assert!(world.state().warnings.concat().contains("lost data"));
}
