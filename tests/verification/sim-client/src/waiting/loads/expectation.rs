//! The checks that a row of `scenarios.tsv` can ask for in its column `expect`.

use crate::{
    report::Report,
    time::{MILLIS, Micros},
    waiting::{
        history::History,
        overload::{served, served_with},
        scenario::{Scenario, Wait},
    },
};

/// One requirement on a run. A miss is reported as a violation of the rule on overload (L15), on
/// starvation (L13), or on order and cost (L17).
#[derive(Clone, Copy, Debug)]
pub(super) enum Expectation {
    /// There are at least this percentage of the grants that there would be if no caller gave up.
    Served { percent: usize },
    /// No process gets more than `ratio` times as many grants as another.
    Shares { ratio: usize },
    /// No call waits longer than this.
    Wait { longest: Micros },
    /// Each process's callers are served in the order of their calls.
    Order,
    /// At most this many blocked requests are cancelled, each of which costs a connection.
    Sessions { most: u64 },
}

impl Expectation {
    /// Reports a violation if the run falls short, and returns the measured figure in any case.
    pub(super) fn check(
        self,
        scenario: &Scenario,
        history: &History,
        report: &mut Report,
    ) -> String {
        let mut require = |holds, invariant, figure: String| {
            report.require(holds, invariant, format_args!("{figure}, against {self:?}"));
            figure
        };

        match self {
            Self::Served { percent } => {
                let served = served(scenario, history);
                let possible = served_with(scenario, Wait::Forever);
                let is_enough = possible > 0 && served * 100 >= possible * percent;
                require(is_enough, "L15", format!("{served} of {possible} served"))
            }
            Self::Shares { ratio } => {
                let shares = grants_by_process(scenario, history);
                let least = shares.iter().copied().min().unwrap_or(0);
                let is_fair = least > 0 && shares.iter().all(|share| *share <= least * ratio);
                require(is_fair, "L13", format!("shares {shares:?}"))
            }
            Self::Wait { longest } => {
                let waits = history.calls.iter().map(|call| call.ended - call.caller.at);
                let waited = waits.max().unwrap_or(0);
                require(waited <= longest, "L13", format!("longest wait {} ms", waited / MILLIS))
            }
            Self::Order => {
                let overtaken = count_overtaken(scenario, history);
                require(overtaken == 0, "L17", format!("{overtaken} overtaken"))
            }
            Self::Sessions { most } => {
                let cancelled = history.cancelled_blocks;
                require(cancelled <= most, "L17", format!("{cancelled} blocked requests cancelled"))
            }
        }
    }
}

/// Counts each process's grants while callers still arrive. After that, even a starved process gets
/// the lock.
pub(super) fn grants_by_process(scenario: &Scenario, history: &History) -> Vec<usize> {
    let mut shares = vec![0; scenario.processes];
    for (call, hold) in history.grants() {
        if hold.start < scenario.arrivals_end {
            shares[call.caller.process] += 1;
        }
    }
    shares
}

/// Counts the callers that were served after a later one of their process.
fn count_overtaken(scenario: &Scenario, history: &History) -> usize {
    let mut latest_served = vec![0; scenario.processes];
    let mut overtaken = 0;
    for (call, _) in history.grants() {
        let latest = &mut latest_served[call.caller.process];
        if call.caller.at < *latest {
            overtaken += 1;
        } else {
            *latest = call.caller.at;
        }
    }
    overtaken
}
