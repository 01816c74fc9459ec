//! The scenarios in which the server, the network or the holder fails.
//!
//! A *copy* is one running instance of the tested program. Most scenarios start a holder, inject a
//! fault, wait for the holder's work to end, and check that the program works again afterwards. The
//! judge checks the safety rules throughout. `lease` is an index into the judge's leases.

use super::phases::{
    HOLDER, ONE_STEP_IN_A_ROW, TWO_STEPS_IN_A_ROW, WAITER, end_of_work, new_work, recovery,
    start_holder,
};
use crate::{
    event::Millis,
    failure::{Mistake, Outcome},
    judge::SHORTEST_GRACE,
    world::World,
};

/// The number of copies in a scenario without a waiter.
const HOLDER_ONLY: usize = 1;
/// The number of copies in a scenario with a waiter.
const HOLDER_AND_WAITER: usize = 2;

/// Deletes the holder's key. There is no waiter, because the holder cannot know of the loss before
/// its next renewal.
pub(super) fn deleted_key(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, HOLDER_ONLY, ONE_STEP_IN_A_ROW)?;
    world.redis("DEL a")?;
    end_of_work(world, lease)?;
    recovery(world, HOLDER, lease)
}

/// Drops the holder's requests, so that the server seems silent. The program takes `steps` steps in
/// a row without returning to its event loop.
pub(super) fn silence(world: &mut World<'_>, steps: u64) -> Outcome {
    let lease = start_holder(world, HOLDER_AND_WAITER, steps)?;
    drop_requests(world, HOLDER);
    end_of_work(world, lease)?;
    cut(world, HOLDER);
    recovery(world, HOLDER, lease)
}

/// Pauses the holder for longer than its TTL.
pub(super) fn paused_holder(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, HOLDER_AND_WAITER, world.judge.required_steps())?;
    let time = world.ttl + world.random.u64(world.ttl / 4..world.ttl / 2);
    pause(world, HOLDER, time)?;
    end_of_work(world, lease)?;
    recovery(world, HOLDER, lease)
}

/// Stops the server, and restarts it only after the holder's work has ended.
pub(super) fn stopped_server(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, HOLDER_AND_WAITER, ONE_STEP_IN_A_ROW)?;
    world.set_server_stopped(true)?;
    let has_ended = world.run_until(|world| !world.judge.is_working(&world.judge.leases[lease]))?;
    if !has_ended {
        let who = world.judge.leases[lease].describe();
        return Mistake::BlockingConnect
            .found(format!("missing stop: {who} hung while the server was stopped"));
    }
    end_of_work(world, lease)?;
    world.set_server_stopped(false)?;
    recovery(world, WAITER, lease)
}

/// Checks that the program has a grace period, by withholding a renewal's reply until just before
/// the lease ends. A correct program may still work at that time, but it must have given up the
/// lease, and must not accept the renewal.
///
/// On a busy machine the reply can arrive after the deadline, which proves nothing. So the scenario
/// has several rounds, unless the program prints `stop` well before the end.
pub(super) fn grace_period(world: &mut World<'_>) -> Outcome {
    const ROUNDS: usize = 4;

    let mut index = start_holder(world, HOLDER_ONLY, ONE_STEP_IN_A_ROW)?;
    for _ in 0..ROUNDS {
        world.act("delays the replies to", HOLDER).withhold = true;
        let end = world.judge.leases[index].expires;
        world.run_for(end.saturating_sub(world.now() + SHORTEST_GRACE))?;
        if world.judge.leases[index].stopped.is_some_and(|at| at + 3 * SHORTEST_GRACE < end) {
            break;
        }

        world.act("delivers all replies to", HOLDER).withhold = false;
        end_of_work(world, index)?;
        let lease = &world.judge.leases[index];
        if lease.steps_without_grace > 1 {
            return Mistake::NoGrace.found(format!(
                "{} still accepted a renewal {SHORTEST_GRACE} ms before its lease ended at {end} ms",
                lease.describe()
            ));
        }

        recovery(world, HOLDER, index)?;
        index = world.judge.leases.iter().rposition(|it| it.steps > 0).unwrap_or(index);
        // A first grant's deadline counts from before the connect, which the check cannot see.
        world.run_for(world.ttl / 2)?;
    }
    Ok(())
}

/// Closes the connections of both copies while the holder works.
pub(super) fn cut_connections(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, HOLDER_AND_WAITER, TWO_STEPS_IN_A_ROW)?;
    cut(world, HOLDER);
    cut(world, WAITER);
    end_of_work(world, lease)?;
    recovery(world, WAITER, lease)
}

/// Makes Redis forget its scripts while the holder works.
pub(super) fn flushed_scripts(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, HOLDER_AND_WAITER, TWO_STEPS_IN_A_ROW)?;
    world.run_for(world.ttl / 2)?;
    world.redis("SCRIPT FLUSH")?;
    end_of_work(world, lease)?;
    recovery(world, WAITER, lease)
}

/// Makes Redis demand a password that the program does not have, until the holder's work has ended.
pub(super) fn refused_login(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, HOLDER_AND_WAITER, TWO_STEPS_IN_A_ROW)?;
    world.redis("CONFIG SET requirepass unknown-to-the-program")?;
    cut(world, HOLDER);
    cut(world, WAITER);
    end_of_work(world, lease)?;
    world.redis("CONFIG SET requirepass ''")?;
    recovery(world, WAITER, lease)
}

/// Injects four random faults, each into a random copy.
pub(super) fn random(world: &mut World<'_>) -> Outcome {
    const COPIES: usize = 2;
    const FAULTS: usize = 4;

    let steps = world.random.u64(1..=10);
    world.start(COPIES, steps, "a b")?;
    let lease = new_work(world)?;
    for _ in 0..FAULTS {
        let copy = world.random.usize(..COPIES);
        let time = world.random.u64(..world.ttl * 5 / 4);
        // Choose one of five faults. The last three go on for `time`.
        match world.random.u8(..5) {
            0 => cut(world, copy),
            1 => world.redis("SCRIPT FLUSH")?,
            2 => pause(world, copy, time)?,
            3 => {
                drop_requests(world, copy);
                world.run_for(time)?;
                cut(world, copy);
            }
            _ => {
                world.act("delays the replies to", copy).withhold = true;
                world.run_for(time)?;
                world.act("delivers all replies to", copy).withhold = false;
            }
        }
        world.run_for(world.ttl / 8)?;
    }
    end_of_work(world, lease)?;
    recovery(world, 0, lease)
}

/// Drops a copy's requests. Only [`cut`] may end this, because TCP does not lose part of a stream.
fn drop_requests(world: &mut World<'_>, copy: usize) {
    world.act("drops the requests of", copy).proxy.swallow(true);
}

fn cut(world: &mut World<'_>, copy: usize) {
    world.act("cuts the connections of", copy).cut();
}

fn pause(world: &mut World<'_>, copy: usize, time: Millis) -> Outcome {
    world.act("pauses", copy).process.pause(true)?;
    world.run_for(time)?;
    Ok(world.act("resumes", copy).process.pause(false)?)
}
