//! Compares a crowd that gives up with the same crowd that never does (L15).

use super::{
    history::History,
    run::run,
    scenario::{Caller, Mode, Scenario, StoreKind, Wait, Workload},
};
use crate::{random::Random, report::Report, time::MILLIS};

pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    let (served, possible) = (served(scenario, history), served_with(scenario, Wait::Forever));
    let why = format_args!("{served} callers were served, and {possible} if none gives up");
    // A multi-lock that wastes a grant loses more time.
    let percent = if scenario.callers[0].mode == Mode::Pair { 70 } else { 80 };
    report.require(possible > 0 && served * 100 >= possible * percent, "L15", why);
}

/// Returns a Markdown table of the callers that each kind of store and lock serves under overload.
#[must_use]
pub fn overload_table() -> String {
    const LIMIT: u64 = 2_000 * MILLIS;
    let kinds = [
        ("Exclusive, polling", StoreKind::Polled, Mode::Plain),
        ("Exclusive, with wake-ups", StoreKind::Notifying, Mode::Plain),
        ("Exclusive, in etcd's queue", StoreKind::Etcd, Mode::Plain),
        ("Multi-lock of two, with wake-ups", StoreKind::Notifying, Mode::Pair),
        ("Two permits, polling", StoreKind::Polled, Mode::Permit),
        ("Two permits, one request each", StoreKind::Notifying, Mode::Permit),
        ("Two permits, on etcd", StoreKind::Etcd, Mode::Permit),
    ];
    let rows = kinds.map(|(name, store, mode)| {
        let mut scenario = Scenario::empty(0, Workload::Overload, store, 100 * MILLIS);
        scenario.flood(&mut Random::new(0), Caller { mode, ..Caller::PLAIN }, 50 * MILLIS);
        let [never, timeout, cancel] = [Wait::Forever, Wait::Timeout(LIMIT), Wait::Cancel(LIMIT)]
            .map(|wait| served_with(&scenario, wait));
        format!("| {name} | {never} | {timeout} | {cancel} |\n")
    });
    format!(
        "| Lock | Never give up | Time out | Are cancelled |\n|---|---|---|---|\n{}",
        rows.concat()
    )
}

fn served_with(scenario: &Scenario, wait: Wait) -> usize {
    let mut scenario = scenario.clone();
    scenario.callers.iter_mut().for_each(|caller| caller.wait = wait);
    served(&scenario, &run(&scenario, false).0)
}

/// Counts the grants after the first quarter of the run, in which the queue builds up.
fn served(scenario: &Scenario, history: &History) -> usize {
    history.grants().iter().filter(|(_, hold)| hold.start >= scenario.end / 4).count()
}
