//! Three clients on two locks, with seeded faults, outages, pauses and dropped calls.

use std::cell::Cell;

use futures_util::future::join_all;
use tenure_lite::{Error, Locks, Store};
use tokio::{join, time::timeout};

use crate::{
    Open,
    world::{ATTEMPT, Fault, Kind, TTL, World, ms, sleep},
};

const SEEDS: u64 = 60;
/// The time in ms at which faults stop.
pub(crate) const FAULTS_END: u64 = 10 * TTL;

on_both_stores! {
    work_runs_only_under_its_lease_and_every_call_ends_in_time,
}

async fn work_runs_only_under_its_lease_and_every_call_ends_in_time<S: Store>(
    _: &World,
    open: Open<S>,
) {
    let mut outcomes = Vec::new();
    for seed in 0..SEEDS {
        println!("seed {seed}");
        let world = &World::new(seed);
        let clients = join_all([(); 3].map(|()| client(world, open(world))));
        let (of_each_client, ()) = join!(clients, inject_faults(world));
        outcomes.extend(of_each_client.concat());
        assert_eq!([world.holder("a"), world.holder("b")], [None; 2]);
        assert_eq!(world.state().open, 0);
    }

    for outcome in ["done", "busy", "denied", "lost", "dropped"] {
        let count = outcomes.iter().filter(|ended| **ended == outcome).count();
        assert!(count >= 10, "only {count} calls ended as {outcome}");
    }
}

/// Injects random outages, pauses and faults of single requests until [`FAULTS_END`].
pub(crate) async fn inject_faults(world: &World) {
    while world.millis() < FAULTS_END {
        let kind = [Kind::Acquire, Kind::Renew, Kind::Release][world.below(3) as usize];
        let time = world.below(2 * ATTEMPT);
        match world.below(12) {
            0 => {
                world.state().is_cut = true;
                sleep(4 * time).await;
                world.state().is_cut = false;
            }
            1 => world.pause(4 * time),
            2 => world.state().faults.push((kind, Fault::Refuse)),
            3 => world.state().faults.push((kind, Fault::LoseRequest)),
            4..6 => world.state().faults.push((kind, Fault::LoseReply)),
            6..9 => world.state().faults.push((kind, Fault::DelayRequest(time))),
            _ => world.state().faults.push((kind, Fault::DelayReply(time))),
        }
        sleep(world.below(TTL / 2)).await;
    }
    world.state().faults.clear();
}

/// Makes calls until the faults end, dropping each after a random time. Returns how they ended.
async fn client<S: Store>(world: &World, mut locks: Locks<World, S>) -> Vec<&'static str> {
    let mut outcomes = Vec::new();
    while world.millis() < FAULTS_END {
        let limit = 1 + world.below([100, TTL, 9 * TTL][world.below(3) as usize]);
        outcomes.push(match timeout(ms(limit), call(world, &mut locks)).await {
            Ok(Ok(())) => "done",
            Ok(Err(Error::Busy)) => "busy",
            Ok(Err(Error::Lost { .. })) => "lost",
            Ok(Err(_)) => "denied",
            Err(_) => "dropped",
        });
        sleep(world.below(2) * world.below(ATTEMPT)).await;
    }

    // After the faults, both locks must be available again.
    sleep(3 * TTL).await;
    for name in ["a", "b"] {
        assert_eq!(locks.with_timeout(name, ms(2 * TTL), |_| sleep(100)).await, Ok(()));
    }
    outcomes
}

/// Makes one call with a random lock, timeout and work, and checks that it ends in time.
async fn call<S: Store>(world: &World, locks: &mut Locks<World, S>) -> Result<(), Error> {
    let name = ["a", "b"][world.below(2) as usize];
    let limit = world.below([1, 200, TTL][world.below(3) as usize]);

    // These instants do not count pauses.
    let now = tokio::time::Instant::now;
    let start = now();
    let began = Cell::new(false);
    let ended = Cell::new(None);
    let result = locks.with_timeout(name, ms(limit), async |guard| {
        began.set(true);
        for _ in 0..=world.below(60) {
            assert_eq!(world.holder(name), Some(guard.token().get()));
            sleep(world.below(1_000)).await;
        }
        assert_eq!(world.holder(name), Some(guard.token().get()));
        ended.set(Some(now()));
    });
    let result = result.await;

    if let Some(ended) = ended.get() {
        // The store never loses a lease, so the release cannot find it gone.
        assert!(result.is_ok() && ended.elapsed() <= ms(ATTEMPT), "{result:?}");
    } else if began.get() {
        assert!(matches!(result, Err(Error::Lost { .. })), "{result:?}");
    } else {
        // A try may first have to release an earlier call's lease, and then starts attempts for
        // half a TTL.
        let limit = if limit == 0 { ATTEMPT + TTL / 2 + ATTEMPT } else { limit };
        assert!(start.elapsed() <= ms(limit + ATTEMPT), "{:?} for {limit}", start.elapsed());
    }
    result
}
