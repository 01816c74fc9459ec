//! Tests that several processes share a saturated lock fairly (L13, L20), and that a lock stays
//! busy when it has more callers than it can serve.
//!
//! Each client stands for one process. All times are in milliseconds.

use futures_util::future::join_all;
use tenure_lite::{Backend, Client, Tokio};
use tokio::{join, time::timeout};

use super::backend::{Simulated, client, with_jitter};
use crate::{
    stores::answer,
    world::{World, ms, sleep},
};

const SEEDS: u64 = 10;
/// How long the callers keep taking the lock.
const RUN_TIME: u64 = 60_000;
/// How long a caller holds the lock.
const WORK: u64 = 50;
/// The time for the work, an acquire and a release.
const CYCLE: u64 = WORK + 40;

/// Runs `tasks` tasks that take the lock in a loop, each time with the timeout `limit`. Returns the
/// total number of grants.
async fn saturate(
    world: &World,
    locks: Client<World, impl Backend + Clone>,
    tasks: usize,
    limit: u64,
) -> u64 {
    let task = async |number| {
        // The tasks start 7 ms apart.
        sleep(7 * number as u64).await;
        let mut grants = 0;
        while world.millis() < RUN_TIME {
            if locks.with_timeout("a", ms(limit), |_| sleep(WORK)).await.is_ok() {
                grants += 1;
            }
        }
        grants
    };
    join_all((0..tasks).map(task)).await.into_iter().sum()
}

#[tokio::test(start_paused = true)]
async fn near_and_far_processes_share_a_lock_and_keep_it_busy() {
    for seed in 0..SEEDS {
        // A lone task never pauses, and a timeout of 300 ms ends before its caller could reserve.
        for (tasks, limit) in [(1, RUN_TIME), (4, RUN_TIME), (4, 300)] {
            let world = &World::new(seed);
            let process = |jitter| saturate(world, with_jitter(world, jitter), tasks, limit);
            // Four near processes, and two whose requests take up to 20 ms longer.
            let grants = join_all([0, 0, 0, 0, 20, 20].map(process)).await;

            let context = format!("seed {seed}, {tasks} tasks, {limit} ms: {grants:?}");
            // No process gets over twice another's share, and the lock is busy two thirds of the
            // time.
            assert!(*grants.iter().max().unwrap() <= 2 * grants.iter().min().unwrap(), "{context}");
            assert!(grants.iter().sum::<u64>() * CYCLE >= RUN_TIME * 2 / 3, "{context}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_process_whose_callers_time_out_early_still_reserves() {
    let world = &World::new(0);
    let locks = client(world);
    let holder = client(world);

    let call = holder.with("a", async |_| {
        let short_timeouts = saturate(world, locks, 4, 200);
        let reserved = async {
            while world.state().reservations.is_empty() {
                sleep(1).await;
            }
        };
        let (_, reserved) = join!(short_timeouts, timeout(ms(600), reserved));
        reserved
    });
    assert_eq!(call.await, Ok(Ok(())));
}

#[tokio::test(start_paused = true)]
async fn a_client_of_the_endpoint_pauses_for_others() {
    let world = &World::new(0);
    let served = world.clone();
    let post = move |body| tokio::spawn(answer(served.clone(), body));
    let locks = Client::endpoint(world.clone(), post, Tokio::spawn);
    assert_eq!(locks.with("a", async |guard| guard.proof().is_some()).await, Ok(true));

    let busy_percent = saturate(world, locks, 4, RUN_TIME).await * CYCLE * 100 / RUN_TIME;
    assert!((78..85).contains(&busy_percent), "{busy_percent}");
}

#[tokio::test(start_paused = true)]
async fn a_waiter_backs_off_behind_a_long_holder() {
    let world = &World::new(0);
    let waiter = client(world);
    // The holder's work is to run the waiter, which times out after ten minutes.
    let waiting = |_| waiter.with_timeout("a", ms(10 * RUN_TIME), async |_| ());
    assert!(client(world).with("a", waiting).await.unwrap().is_err());

    // The two clients together sent fewer than three requests a second.
    let seconds = 10 * RUN_TIME as usize / 1_000;
    assert!(world.state().requests.len() < 3 * seconds);
}

#[tokio::test(start_paused = true)]
async fn overload_costs_only_the_excess() {
    let world = &World::new(0);
    // 150 tasks with a timeout of 1 s still keep the lock busy three quarters of the time.
    let grants = saturate(world, client(world), 150, 1_000).await;
    assert!(grants * CYCLE >= RUN_TIME * 3 / 4, "{grants} grants");
}

#[tokio::test(start_paused = true)]
async fn overload_on_a_slow_store_costs_only_the_excess() {
    for seed in 0..SEEDS {
        let grants = async |limit| {
            let world = &World::new(seed);
            let backend = Simulated { world: world.clone(), delay: 200, jitter: 100 };
            let locks = Client::new(world.clone(), backend, Tokio::spawn);
            let tasks = if limit == RUN_TIME { 4 } else { 150 };
            saturate(world, locks, tasks, limit).await
        };

        let without_timeouts = grants(RUN_TIME).await;
        let overloaded = grants(1_000).await;
        // Overload costs at most a tenth of the grants.
        assert!(overloaded * 10 >= without_timeouts * 9, "{overloaded} of {without_timeouts}");
    }
}
