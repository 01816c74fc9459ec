//! Checks the history of a run against the invariants.

mod grants;
mod progress;
mod reports;
mod turns;

use super::{history::History, scenario::Scenario};
use crate::report::Report;

pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    for oracle in [grants::check, progress::check, reports::check, turns::check] {
        oracle(scenario, history, report);
    }
}
