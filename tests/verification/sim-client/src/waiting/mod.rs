//! Simulates how the client that `tenure::connect` returns queues its waiters, and which requests
//! it sends for them.
//!
//! Processes with up to 40 callers each share one lock. A run records every call and every change
//! in the store, and the [`oracles`] then check that history.

mod blocking;
mod caller;
mod foreign;
mod history;
mod link;
pub(crate) mod loads;
mod network;
mod oracles;
mod overload;
pub(crate) mod overload_table;
mod run;
mod scenario;
mod staged;
mod staged_blocking;
mod world;

use self::scenario::{Scenario, Workload};
use crate::report::Report;

/// Runs one seed. Seed `n` also runs the scripted case `n` of the modules `staged` and
/// `staged_blocking`, if there is one.
pub(crate) fn run(seed: u64, trace: bool) -> Report {
    let scenario = Scenario::new(seed);
    let (history, mut report) = run::run(&scenario, trace);
    oracles::check(&scenario, &history, &mut report);
    if scenario.workload == Workload::Overload {
        overload::check(&scenario, &history, &mut report);
    }

    let mut cases = staged::CASES.iter().chain(staged_blocking::CASES);
    if let Some(case) = usize::try_from(seed).ok().and_then(|seed| cases.nth(seed)) {
        case(&mut report);
    }
    report
}
