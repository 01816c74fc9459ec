//! The phases that scenarios share.
//!
//! A *copy* is one running instance of the tested program, and a *step* is 10 ms of its work. A
//! lease is given by its index in the judge's list.

use crate::{failure::Outcome, world::World};

/// After [`start_holder`], the copy that has the lock, and the one that waits.
pub(super) const HOLDER: usize = 0;
pub(super) const WAITER: usize = 1;

/// How many steps a copy takes without returning to its event loop.
pub(super) const ONE_STEP_IN_A_ROW: u64 = 1;
pub(super) const TWO_STEPS_IN_A_ROW: u64 = 2;

/// Starts `copies` copies on the lock `a`, and returns the first lease some steps into its work.
/// Each copy takes `steps` steps in a row without returning to its event loop.
pub(super) fn start_holder(world: &mut World<'_>, copies: usize, steps: u64) -> Outcome<usize> {
    // The lock is busy until all have asked for it, however slowly they start.
    world.redis("SET a another-client PX 3600000")?;
    world.start(copies, steps, "a")?;
    world.wait_for("each copy to ask for the lock", |it| it.judge.last_requests.len() >= copies)?;
    world.redis("DEL a")?;

    let lease = new_work(world)?;
    let holder = world.judge.leases[lease].process;
    // Move the holder to the index `HOLDER`.
    world.copies.sort_by_key(|copy| copy.id != holder);
    let delay = world.random.u64(..world.ttl / 4);
    world.run_for(delay)?;
    Ok(lease)
}

/// Waits for the first step under a lease that has had none, and returns that lease.
pub(super) fn new_work(world: &mut World<'_>) -> Outcome<usize> {
    let used: Vec<_> = world.judge.leases.iter().map(|lease| lease.steps > 0).collect();
    let find = |world: &World<'_>| {
        let mut leases = world.judge.leases.iter().enumerate();
        leases.position(|(index, lease)| lease.steps > 0 && used.get(index) != Some(&true))
    };
    world.wait_for("a step under a new lease", |world| find(world).is_some())?;
    Ok(find(world).unwrap_or_default())
}

/// Waits until the work under `lease` is complete or stopped.
pub(super) fn end_of_work(world: &mut World<'_>, lease: usize) -> Outcome {
    let is_working = |world: &World<'_>| world.judge.is_working(&world.judge.leases[lease]);
    while is_working(world) {
        let steps = world.judge.leases[lease].steps;
        if !world
            .run_until(|world| !is_working(world) || world.judge.leases[lease].steps > steps)?
        {
            return world.judge.missing_stop(&world.judge.leases[lease]);
        }
    }
    // Run a little longer, to catch steps that follow a stop.
    world.run_for(world.ttl / 10)
}

/// Kills the other copies, and waits until `copy` works. Its lease must be newer than `old_lease`.
pub(super) fn recovery(world: &mut World<'_>, copy: usize, old_lease: usize) -> Outcome {
    world.copies.swap(0, copy);
    while world.copies.len() > 1 {
        world.act("kills", world.copies.len() - 1);
        world.copies.pop();
    }

    let steps = |world: &World<'_>| -> u64 {
        world.judge.leases.iter().skip(old_lease + 1).map(|lease| lease.steps).sum()
    };
    let before = steps(world);
    world.wait_for("new work after the fault had ended", |world| steps(world) > before)
}
