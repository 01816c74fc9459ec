//! The scenarios in which the server, the network or the holder fails.

use super::phases::{HOLDER, WAITER, end_of_work, new_work, recovery, start_holder};
use crate::{
    event::Millis,
    failure::{Mistake, Outcome},
    judge::SHORTEST_GRACE,
    world::World,
};

/// Deletes the holder's key. There is no waiter, because the holder cannot know of the loss before
/// its next renewal.
pub(super) fn deleted_key(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, 1, 1)?;
    world.redis("DEL a")?;
    end_of_work(world, lease)?;
    recovery(world, HOLDER, lease)
}

/// Drops the holder's requests, so that the server seems silent.
pub(super) fn silence(world: &mut World<'_>, steps: u64) -> Outcome {
    let lease = start_holder(world, 2, steps)?;
    drop_requests(world, HOLDER);
    end_of_work(world, lease)?;
    cut(world, HOLDER);
    recovery(world, HOLDER, lease)
}

/// Pauses the holder for longer than its TTL.
pub(super) fn paused_holder(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, 2, world.judge.work())?;
    let time = world.ttl + world.random.u64(world.ttl / 4..world.ttl / 2);
    pause(world, HOLDER, time)?;
    end_of_work(world, lease)?;
    recovery(world, HOLDER, lease)
}

pub(super) fn stopped_server(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, 2, 1)?;
    world.stop_server(true)?;
    if !world.reaches(|world| !world.judge.is_working(&world.judge.leases[lease]))? {
        let who = world.judge.leases[lease].describe();
        return Mistake::BlockingConnect
            .found(format!("missing stop: {who} hung while the server was stopped"));
    }
    end_of_work(world, lease)?;
    world.stop_server(false)?;
    recovery(world, WAITER, lease)
}

/// Withholds a renewal's reply until the grace period. A program may work in the grace period, but
/// no renewal can save its lease then. On a busy machine the reply can miss the deadline, so this
/// is repeated unless the program stops early.
pub(super) fn grace_period(world: &mut World<'_>) -> Outcome {
    let mut index = start_holder(world, 1, 1)?;
    for _ in 0..4 {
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

pub(super) fn cut_connections(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, 2, 2)?;
    cut(world, HOLDER);
    cut(world, WAITER);
    end_of_work(world, lease)?;
    recovery(world, WAITER, lease)
}

pub(super) fn flushed_scripts(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, 2, 2)?;
    world.run_for(world.ttl / 2)?;
    world.redis("SCRIPT FLUSH")?;
    end_of_work(world, lease)?;
    recovery(world, WAITER, lease)
}

pub(super) fn refused_login(world: &mut World<'_>) -> Outcome {
    let lease = start_holder(world, 2, 2)?;
    world.redis("CONFIG SET requirepass unknown-to-the-program")?;
    cut(world, HOLDER);
    cut(world, WAITER);
    end_of_work(world, lease)?;
    world.redis("CONFIG SET requirepass ''")?;
    recovery(world, WAITER, lease)
}

/// Injects four random faults, each into a random copy.
pub(super) fn random(world: &mut World<'_>) -> Outcome {
    let steps = world.random.u64(1..=10);
    world.start(2, steps, "a b")?;
    let lease = new_work(world)?;
    for _ in 0..4 {
        let copy = world.random.usize(..2);
        let time = world.random.u64(..world.ttl * 5 / 4);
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
