//! Tests the last try of a wait that only a reservation keeps from the lock (L23), and the polls
//! behind a foreign holder (L24), for both `Client` and `Locks`. All times are in milliseconds.

use std::cell::Cell;

use futures_util::future::join_all;
use tenure_lite::{Client, Error, Tokio};
use tokio::{join, time::timeout};

use super::backend::{Simulated, client};
use crate::{
    stores::redis,
    world::{Fault, World, ms, sleep},
};

/// The round trip of a request.
const ROUND_TRIP: u64 = 20;

/// A wait for the lock `a` with a timeout in ms. Its work returns the time at which it began.
trait Wait: AsyncFnMut(u64) -> Result<u64, Error> {}
impl<F: AsyncFnMut(u64) -> Result<u64, Error>> Wait for F {}

/// Runs each case with a `Client`, and with `Locks` on Redis.
macro_rules! for_both {
    ($($case:ident),+) => {$(
        mod $case {
            use super::*;

            #[tokio::test(start_paused = true)]
            async fn in_a_client() {
                let world = &World::new(0);
                let locks = client(world);
                let work = async |_| world.millis();
                $case(world, async |limit| locks.with_timeout("a", ms(limit), work).await).await;
            }

            #[tokio::test(start_paused = true)]
            async fn in_locks() {
                let world = &World::new(0);
                let mut locks = redis(world);
                let work = async |_| world.millis();
                $case(world, async |limit| locks.with_timeout("a", ms(limit), work).await).await;
            }
        }
    )+};
}

for_both!(
    a_dead_waiter_does_not_make_a_free_lock_busy,
    a_wait_that_has_met_a_holder_leaves_the_lock_to_the_reserver,
    an_unanswered_last_try_is_a_failure_and_leaves_no_lock,
    the_reserver_polls_often_behind_a_foreign_holder
);

async fn a_dead_waiter_does_not_make_a_free_lock_busy(world: &World, mut wait: impl Wait) {
    world.reserve_for_a_dead_waiter("a");
    let granted_at = wait(1_000).await.unwrap();
    assert!((1_000..1_000 + 5 * ROUND_TRIP).contains(&granted_at), "{granted_at}");
    assert_eq!(world.holder("a"), None);
}

async fn a_wait_that_has_met_a_holder_leaves_the_lock_to_the_reserver(
    world: &World,
    mut wait: impl Wait,
) {
    world.reserve_for_a_dead_waiter("a");
    world.lock_as_foreign_client("a", 300);
    assert_eq!(wait(1_000).await, Err(Error::Busy));

    // The next wait has refusals of its own.
    assert!(wait(300).await.is_ok() && world.millis() < 2_000);
}

async fn an_unanswered_last_try_is_a_failure_and_leaves_no_lock(
    world: &World,
    mut wait: impl Wait,
) {
    world.reserve_for_a_dead_waiter("a");
    world.state().fault_of_tries = Some(Fault::DelayReply(1_050));
    let result = wait(500).await;
    assert!(matches!(result, Err(Error::Denied { .. })), "{result:?}");
    assert!(world.millis() < 1_700, "{}", world.millis());

    sleep(500).await;
    assert_eq!(world.state().counters.values().sum::<u64>(), 1);
    assert_eq!(world.holder("a"), None);
}

async fn the_reserver_polls_often_behind_a_foreign_holder(world: &World, mut wait: impl Wait) {
    for hold in [5_000, 7_130, 9_370] {
        let end = world.millis() + hold;
        world.lock_as_foreign_client("a", hold);
        let idle = wait(60_000).await.unwrap() - end;
        assert!(idle <= 50 + 2 * ROUND_TRIP, "the lock was idle for {idle} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_far_reserver_keeps_its_turns_beside_short_timeouts() {
    const RUN_TIME: u64 = 60_000;
    const SHORT_TIMEOUT: u64 = 100;

    // A call that is dropped makes no last try, so that run gives the reserver's due.
    let turns = async |seed, drops_calls: bool| {
        let world = &World::new(seed);
        let short_waits = async |_| {
            let locks = client(world);
            let limit = if drops_calls { RUN_TIME } else { SHORT_TIMEOUT };
            while world.millis() < RUN_TIME {
                let is_granted = &Cell::new(false);
                let call = locks.with_timeout("a", ms(limit), async |_| {
                    is_granted.set(true);
                    sleep(50).await;
                });
                let mut call = Box::pin(call);
                let is_late = timeout(ms(SHORT_TIMEOUT), &mut call).await.is_err();
                if is_late && (is_granted.get() || !drops_calls) {
                    _ = call.as_mut().await;
                }
                drop(call);
                sleep(world.below(50)).await;
            }
        };
        let reserver = async {
            let far = Simulated { world: world.clone(), delay: 60 - ROUND_TRIP, jitter: 0 };
            let locks = Client::new(world.clone(), far, Tokio::spawn);
            let mut turns = 0;
            while world.millis() < RUN_TIME {
                locks.with("a", |_| sleep(50)).await.unwrap();
                turns += 1;
            }
            turns
        };
        join!(reserver, join_all((0..6).map(short_waits))).0
    };

    for seed in 0..5 {
        let due = turns(seed, true).await;
        let got = turns(seed, false).await;
        assert!(due > 0 && got * 10 >= due * 8, "seed {seed}: {got} of {due} turns");
    }
}
