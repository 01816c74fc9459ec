//! Checks that callers who give up under overload do not waste much of the lock's capacity (L15).
//!
//! The baseline is a second run with the same callers, in which none gives up.

use super::{
    history::History,
    run::run,
    scenario::{Mode, Scenario, Wait, Workload},
};
use crate::report::Report;

/// Checks that the run served a large enough percentage of the baseline's callers.
pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    let served = served(scenario, history);
    let possible = served_with(scenario, Wait::Forever);
    let why = format_args!("{served} callers were served, and {possible} if none gives up");
    // A multi-lock loses more time for each grant that it wastes, so its percentage is lower.
    let percent = if scenario.callers[0].mode == Mode::Pair { 70 } else { 80 };
    report.require(possible > 0 && served * 100 >= possible * percent, "L15", why);
}

/// Runs the scenario for as long as callers arrive, with this `wait` for each, and counts the
/// grants.
pub(super) fn served_with(scenario: &Scenario, wait: Wait) -> usize {
    let mut scenario = scenario.clone();
    scenario.workload = Workload::Overload;
    scenario.end = scenario.arrivals_end;
    for caller in &mut scenario.callers {
        caller.wait = wait;
    }

    let (history, _) = run(&scenario, false);
    served(&scenario, &history)
}

/// Counts the grants while callers arrive, except in the first quarter, in which the queue builds
/// up.
pub(super) fn served(scenario: &Scenario, history: &History) -> usize {
    let counted = scenario.arrivals_end / 4..=scenario.arrivals_end;
    history.grants().iter().filter(|(_, hold)| counted.contains(&hold.start)).count()
}
