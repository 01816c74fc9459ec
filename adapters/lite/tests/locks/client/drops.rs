//! Calls that are dropped, or return before their release.

use std::{future::pending, mem, panic};

use tenure_lite::Client;
use tokio::time::timeout;

use super::backend::{Simulated, client};
use crate::world::{ATTEMPT, Fault, Kind, TTL, World, ms, sleep};

#[tokio::test(start_paused = true)]
async fn the_work_is_dropped_before_the_cleanup_is_spawned() {
    let world = World::new(0);
    let observed = world.clone();
    let backend = Simulated { world: world.clone(), delay: 0, jitter: 0 };
    let locks = Client::new(world.clone(), backend, move |cleanup| {
        // The work's resource, which counts as open, must be gone by now.
        assert_eq!(observed.state().open, 0);
        tokio::spawn(cleanup);
    });

    let mut kept = None;
    let call = locks.with("a", async |guard| {
        kept = Some(guard);
        let _resource = world.open();
        pending::<()>().await;
    });
    assert!(timeout(ms(100), call).await.is_err());
    assert!(kept.unwrap().should_stop());

    // The release takes one round trip of 20 ms.
    sleep(20).await;
    assert_eq!(world.holder("a"), None);
}

#[tokio::test(start_paused = true)]
async fn a_panic_releases_the_lock() {
    let world = World::new(0);
    let locks = client(&world);
    let handler =
        async move { locks.with("a", async |_| panic::resume_unwind(Box::new(()))).await };
    assert!(tokio::spawn(handler).await.is_err());

    sleep(20).await;
    assert_eq!(world.holder("a"), None);
}

#[tokio::test(start_paused = true)]
async fn an_acquire_that_its_release_overtakes_is_released_again() {
    // With the longer delay, the acquire is executed just before its timeout, so its grant is never
    // seen.
    for delay in [500, ATTEMPT - 5] {
        let world = World::new(0);
        world.state().faults.push((Kind::Acquire, Fault::DelayRequest(delay)));
        assert!(timeout(ms(5), client(&world).with("a", async |_| ())).await.is_err());

        sleep(delay + 50).await;
        let kinds: Vec<_> = world.state().requests.iter().map(|(kind, _)| *kind).collect();
        assert_eq!(kinds, [Kind::Release, Kind::Acquire, Kind::Release]);
        assert_eq!(world.holder("a"), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cleanup_holds_up_the_next_caller_for_a_second() {
    let world = World::new(0);
    let backend = Simulated { world: world.clone(), delay: 0, jitter: 0 };
    let never_polled = Client::new(world.clone(), backend, mem::forget);

    for locks in [client(&world), never_polled] {
        // The dropped call's cleanup waits for a lost acquire, or is never polled.
        world.state().faults.push((Kind::Acquire, Fault::LoseRequest));
        assert!(timeout(ms(5), locks.with("a", async |_| ())).await.is_err());
        assert_eq!(locks.with_timeout("a", ms(1_100), async |_| ()).await, Ok(()));
    }
}

#[tokio::test(start_paused = true)]
async fn an_unconfirmed_release_is_repeated_in_the_background() {
    let world = World::new(0);
    world.state().faults.push((Kind::Release, Fault::LoseRequest));
    assert_eq!(client(&world).with("a", async |_| 7).await, Ok(7));
    assert_eq!(world.holder("a"), Some(1));

    sleep(ATTEMPT).await;
    assert_eq!(world.holder("a"), None);
}

#[tokio::test(start_paused = true)]
async fn without_a_spawn_function_the_lease_expires() {
    let world = World::new(0);
    let locks =
        Client::new(world.clone(), Simulated { world: world.clone(), delay: 0, jitter: 0 }, drop);
    assert!(timeout(ms(100), locks.with("a", |_| pending::<()>())).await.is_err());

    let started = locks.with_timeout("a", ms(2 * TTL), async |_| world.millis()).await.unwrap();
    assert!((TTL..TTL + 1_100).contains(&started));
}

#[test]
fn a_call_can_be_dropped_after_its_runtime() {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().unwrap();
    let world = runtime.block_on(async { World::new(0) });
    let locks = client(&world);

    let mut call = Box::pin(locks.with("a", |_| pending::<()>()));
    assert!(runtime.block_on(async { timeout(ms(100), &mut call).await }).is_err());
    drop(runtime);
    drop(call);
    assert!(world.state().locks.contains_key("a"));
}
