//! The scenarios that deliver an old reply just after a new request.
//!
//! A driver that has closed the connection never gets that reply, and one that counts replies
//! discards it. Any other driver takes it for the reply to the new request, and works without a
//! lease.

use super::phases::{HOLDER, end_of_work, new_work, recovery, start_holder};
use crate::{
    event::{Request, Verb},
    failure::Outcome,
    link::Link,
    world::World,
};

/// How many steps of work the program takes without returning to its event loop.
const STEPS_IN_A_ROW: u64 = 5;

/// Runs one copy of the program on the locks `names`, and answers its new acquires with the
/// withheld replies to earlier ones.
pub(super) fn grant(world: &mut World<'_>, names: &str) -> Outcome {
    let ttl = world.ttl;
    world.start(1, STEPS_IN_A_ROW, names)?;
    world.act("delays the replies to", HOLDER).withhold = true;
    world.wait_for("a request", |world| !world.judge.last_requests.is_empty())?;

    let start = world.now();
    // A program that leaves a connection open gets more attempts.
    let duration = |world: &World<'_>| if has_old_reply(world) { 3 * ttl } else { ttl };
    while world.now() < start + duration(world) {
        tick_and_mislead(world, |old, new| {
            // How much older than the new request the old one must be. A grant of the same lock
            // misleads only once it has expired.
            let age = if old.name == new.name { ttl } else { ttl / 8 };
            new.verb == Verb::Acquire && new.seen > old.seen + age
        })?;
    }

    world.act("delivers all replies to", HOLDER).withhold = false;
    if world.judge.leases.iter().all(|lease| lease.steps == 0) {
        new_work(world)?;
    }
    world.run_for(ttl / 10)
}

/// Runs one holder, and answers its new renewals with the withheld replies to earlier ones.
pub(super) fn renewal(world: &mut World<'_>) -> Outcome {
    let mut lease = start_holder(world, 1, STEPS_IN_A_ROW)?;
    // On a busy machine, a lease can be lost before a reply is late enough, so try three times.
    for _ in 0..3 {
        delay_renewals(world, lease)?;
        lease = world.judge.leases.iter().rposition(|it| it.steps > 0).unwrap_or(lease);
    }
    Ok(())
}

fn delay_renewals(world: &mut World<'_>, lease: usize) -> Outcome {
    let ttl = world.ttl;
    world.act("delays the replies to", HOLDER).withhold = true;
    // Three late replies put a faulty driver's deadline two thirds of a TTL after the true one.
    let mut delivered = 0;
    let is_misleading =
        |old: &Request, new: &Request| new.verb == Verb::Renew && new.seen > old.seen + ttl / 4;
    while world.now() < world.judge.leases[lease].expires
        && world.judge.is_working(&world.judge.leases[lease])
        && delivered < 3
    {
        if tick_and_mislead(world, is_misleading)? {
            delivered += 1;
        }
    }
    end_of_work(world, lease)?;
    world.act("delivers all replies to", HOLDER).withhold = false;
    recovery(world, HOLDER, lease)
}

/// Returns whether an open connection has a withheld reply to a request from over half a TTL ago.
fn has_old_reply(world: &World<'_>) -> bool {
    let mut withheld = world.copies[HOLDER].links.iter().filter_map(|link| link.withheld());
    withheld.any(|request| request.seen + world.ttl / 2 < world.now())
}

/// Runs a tick. If that brings a new request, this delivers the reply to an old one for which
/// `is_misleading(old, new)` holds. Returns whether it did.
fn tick_and_mislead(
    world: &mut World<'_>,
    is_misleading: impl Fn(&Request, &Request) -> bool,
) -> Outcome<bool> {
    let before = world.now();
    world.tick()?;

    let copy = &world.copies[HOLDER];
    let new = world.judge.last_requests.get(&copy.id).filter(|new| new.seen > before);
    let Some(new) = new else { return Ok(false) };
    let misleads = |link: &Link| link.withheld().is_some_and(|old| is_misleading(old, new));
    let Some(link) = copy.links.iter().position(misleads) else { return Ok(false) };

    world.act("delivers one late reply to", HOLDER).links[link].deliver_one();
    Ok(true)
}
