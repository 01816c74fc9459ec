//! The list of scenarios.

mod faults;
mod healthy;
mod late_replies;
mod phases;

use crate::{
    failure::{Mistake, Outcome},
    world::World,
};

pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    /// The likely reason for work after an expiry, given that the earlier scenarios passed.
    pub(crate) suspect: Mistake,
    pub(crate) run: fn(&mut World<'_>) -> Outcome,
}

const fn scenario(
    name: &'static str,
    suspect: Mistake,
    run: fn(&mut World<'_>) -> Outcome,
) -> Scenario {
    Scenario { name, suspect, run }
}

/// Runs alone, before the others.
pub(crate) const FIRST: Scenario = scenario("one holder", Mistake::Units, healthy::one_holder);

/// Shows which TTL the program asks for.
pub(crate) const TTL_PROBE: Scenario = scenario(FIRST.name, Mistake::Units, healthy::one_request);

pub(crate) const OTHERS: [Scenario; 14] = [
    scenario("contention", Mistake::IgnoredStop, healthy::contention),
    scenario("deleted key", Mistake::IgnoredStop, faults::deleted_key),
    scenario("silent server", Mistake::IgnoredStop, |world| faults::silence(world, 1)),
    scenario("blocked holder", Mistake::CachedClock, |world| {
        faults::silence(world, world.judge.required_steps())
    }),
    scenario("paused holder", Mistake::CachedClock, faults::paused_holder),
    scenario("late grant", Mistake::KeptConnection, |world| late_replies::grant(world, "a")),
    scenario("late grant of another lock", Mistake::KeptConnection, |world| {
        late_replies::grant(world, "a b")
    }),
    scenario("late renewal", Mistake::KeptConnection, late_replies::renewal),
    scenario("stopped server", Mistake::IgnoredStop, faults::stopped_server),
    scenario("grace period", Mistake::IgnoredStop, faults::grace_period),
    scenario("cut connections", Mistake::IgnoredStop, faults::cut_connections),
    scenario("flushed scripts", Mistake::IgnoredStop, faults::flushed_scripts),
    scenario("refused login", Mistake::IgnoredStop, faults::refused_login),
    scenario("random faults", Mistake::CachedClock, faults::random),
];
