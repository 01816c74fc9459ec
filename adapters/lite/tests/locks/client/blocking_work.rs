//! Work that blocks its thread for seconds, so that the call is polled late.
//!
//! `world.pause` blocks for the given milliseconds. A *step* is one such stretch of blocking work.

use tokio::task::yield_now;

use super::backend::client;
use crate::{
    late_polls::Steps,
    world::{TTL, World, sleep},
};

#[tokio::test(start_paused = true)]
async fn a_renewal_goes_before_work_that_has_blocked() {
    for seed in 0..100 {
        let world = World::new(seed);
        let locks = client(&world);

        let call = locks.with("a", async |guard| {
            while world.millis() < 5 * TTL {
                world.pause(1_000 + world.below(5_400));
                assert_eq!(world.holder("a"), Some(guard.token().get()), "seed {seed}");
                yield_now().await;
            }
        });
        assert_eq!(call.await, Ok(()), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_renewal_that_a_step_interrupts_is_repeated_in_time() {
    for seed in 0..100 {
        let world = &World::new(seed);
        let steps = Steps::default();
        let result = steps.run(client(world).with("a", |guard| steps.work(world, guard))).await;
        assert_eq!(result, Ok(()), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_loss_names_a_late_poll() {
    let world = World::new(0);
    let error = client(&world).with("a", async |_| world.pause(TTL)).await.unwrap_err();
    assert!(error.to_string().contains("polled late, after 30000 ms"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_late_poll_that_the_lease_survived_is_not_blamed() {
    let world = World::new(0);
    let locks = client(&world);

    let call = locks.with("a", async |_| {
        // The work blocks once, and later renewals succeed. Then the link is cut.
        world.pause(6_000);
        sleep(TTL).await;
        world.state().is_cut = true;
        sleep(TTL).await;
    });
    let error = call.await.unwrap_err().to_string();
    assert!(error.ends_with("without a renewal: the store did not reply in time"), "{error}");
}
