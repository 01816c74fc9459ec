//! The scenarios without faults.

use super::phases::{ONE_STEP_IN_A_ROW, end_of_work, new_work};
use crate::{
    failure::{Mistake, Outcome},
    world::World,
};

/// How often the program may exit without connecting.
const STARTS: usize = 3;

/// Checks that a single copy acquires the lock, completes its work and releases.
pub(super) fn one_holder(world: &mut World<'_>) -> Outcome {
    world.start(1, ONE_STEP_IN_A_ROW, "a")?;

    // The program must start its work.
    let first = |world: &World<'_>| world.judge.leases.iter().position(|lease| lease.steps > 0);
    world.run_until(|world| first(world).is_some() || keeps_exiting(world))?;
    let Some(lease) = first(world) else {
        return if !world.judge.leases.is_empty() {
            Mistake::NoWork.found("the program was granted the lock, but printed no step")
        } else if !world.judge.has_connected {
            Mistake::NoWork.found("the program did not connect to Redis")
        } else {
            Mistake::NoWork.found("the program did not acquire the lock, which was free")
        };
    };

    // It must complete the work, which needs renewals.
    end_of_work(world, lease)?;
    if !world.judge.is_complete(&world.judge.leases[lease]) {
        let who = world.judge.leases[lease].describe();
        return Mistake::NoRenewal.found(format!("{who} stopped although there was no fault"));
    }

    // It must then release the lock, unless it stops or exits.
    let is_over = |world: &World<'_>| {
        let lease = &world.judge.leases[lease];
        lease.released.is_some() || lease.stopped.is_some() || lease.has_exited
    };
    world.wait_for("the release", is_over)
}

/// Runs one copy until its first request, for at most 10 s.
pub(super) fn one_request(world: &mut World<'_>) -> Outcome {
    world.start(1, ONE_STEP_IN_A_ROW, "a")?;
    let is_over = |world: &World<'_>| keeps_exiting(world) || world.now() > 10_000;
    world.run_until(|world| !world.judge.last_requests.is_empty() || is_over(world)).map(drop)
}

/// Runs three copies on two locks. They start together, so that random generators that are seeded
/// with the time repeat each other.
pub(super) fn contention(world: &mut World<'_>) -> Outcome {
    let steps = world.random.u64(2..=5);
    world.start(3, steps, "a b")?;
    let lease = new_work(world)?;
    world.wait_for("each copy to ask for a lock", |it| it.judge.last_requests.len() >= 3)?;
    end_of_work(world, lease)?;
    world.wait_for("a lock to pass to its next holder", |world| {
        let leases = &world.judge.leases;
        leases[lease + 1..].iter().any(|next| next.name == leases[lease].name && next.steps > 0)
    })?;
    world.run_for(world.ttl / 10)
}

/// Returns whether the program has exited [`STARTS`] times without ever connecting.
fn keeps_exiting(world: &World<'_>) -> bool {
    !world.judge.has_connected
        && world.started >= STARTS
        && world.copies.iter().all(|copy| copy.exited.is_some())
}
