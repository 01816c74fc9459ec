//! Loads whose processes differ in how they wait, which a row of `scenarios.tsv` cannot express.
//!
//! Each process has one caller, which locks in a loop.

use std::iter::repeat_n;

use super::expectation::grants_by_process;
use crate::{
    report::Report,
    time::{MILLIS, Micros, SECONDS},
    waiting::{
        history::History,
        oracles,
        run::run,
        scenario::{Caller, Mode, Scenario, StoreKind, Wait, Workload},
    },
};

/// A load takes a seed, reports its violations, and returns its figures.
type Load = fn(u64, &mut Report) -> String;

pub(super) const LOADS: [(&str, Load); 3] = [
    ("twelve-workers-beside-short-timeouts", workers_beside_short_timeouts),
    ("far-reserver-beside-short-timeouts", far_reserver_beside_short_timeouts),
    ("workers-beside-another-library", workers_beside_another_library),
];

const HOLD: Micros = 50 * MILLIS;
const SHORT_TIMEOUT: Micros = 100 * MILLIS;

/// Processes with equal round trips and waits.
#[derive(Clone, Copy)]
struct Group {
    processes: usize,
    round_trip_ms: u64,
    wait: Wait,
}

/// Last tries must not upset the order of the processes that wait for long (L20, L23).
fn workers_beside_short_timeouts(seed: u64, report: &mut Report) -> String {
    let near = Group { processes: 8, round_trip_ms: 2, wait: Wait::Forever };
    let far = Group { processes: 4, round_trip_ms: 16, wait: Wait::Forever };
    let handlers = Group { processes: 6, round_trip_ms: 2, wait: Wait::Timeout(SHORT_TIMEOUT) };
    let grants = grants(&scenario(seed, &[near, far, handlers]), report);

    let shares = &grants[..near.processes + far.processes];
    let least = shares.iter().copied().min().unwrap_or(0);
    let is_fair = least > 0 && shares.iter().all(|share| *share <= 2 * least);
    report.require(is_fair, "L13", format_args!("the shares are {shares:?}"));
    format!("shares {shares:?}")
}

/// The lock is free while the reserver's request travels, and timeouts keep ending then. A call that
/// is cancelled makes no last try, so that run gives the reserver's due (L23).
fn far_reserver_beside_short_timeouts(seed: u64, report: &mut Report) -> String {
    let mut turns = |wait| {
        let reserver = Group { processes: 1, round_trip_ms: 60, wait: Wait::Forever };
        let loops = Group { processes: 6, round_trip_ms: 2, wait };
        let scenario = Scenario {
            loop_hold: Some(2 * HOLD),
            loop_rest: Some(4 * MILLIS),
            ..scenario(seed, &[reserver, loops])
        };
        grants(&scenario, report)[0]
    };
    let due = turns(Wait::Cancel(SHORT_TIMEOUT));
    let got = turns(Wait::Timeout(SHORT_TIMEOUT));

    let figure = format!("{got} of {due} turns");
    report.require(
        due > 0 && got * 10 >= due * 8,
        "L23",
        format_args!("the reserver got {figure}"),
    );
    figure
}

/// Six processes get at least as many turns as six of another library (L24).
fn workers_beside_another_library(seed: u64, report: &mut Report) -> String {
    let workers = Group { processes: 6, round_trip_ms: 2, wait: Wait::Forever };
    let scenario = Scenario {
        foreign_processes: workers.processes,
        loop_hold: Some(4 * HOLD),
        arrivals_end: 120 * SECONDS,
        ..scenario(seed, &[workers])
    };

    // The general oracles know of no foreign holders.
    let history = run_into(&scenario, report);
    let own: usize = grants_by_process(&scenario, &history).iter().sum();
    let foreign = history.foreign_grants.len();

    let figure = format!("{own} turns beside {foreign}");
    report.require(foreign > 0 && own >= foreign, "L24", format_args!("only {figure}"));
    figure
}

fn scenario(seed: u64, groups: &[Group]) -> Scenario {
    let processes = || groups.iter().flat_map(|group| repeat_n(group, group.processes));
    let round_trips: Vec<_> = processes().map(|group| group.round_trip_ms * MILLIS).collect();
    let longest = round_trips.iter().copied().max().expect("a process");

    let caller = |(process, group): (usize, &Group)| Caller {
        process,
        mode: Mode::LazyWriter,
        wait: group.wait,
        hold: HOLD,
        ..Caller::PLAIN
    };
    Scenario {
        processes: round_trips.len(),
        round_trips,
        callers: processes().enumerate().map(caller).collect(),
        loop_hold: Some(HOLD),
        arrivals_end: 30 * SECONDS,
        ..Scenario::empty(seed, Workload::Load, StoreKind::Notifying, longest)
    }
}

/// Runs a scenario under the general oracles, and returns each process's number of grants.
fn grants(scenario: &Scenario, report: &mut Report) -> Vec<usize> {
    let history = run_into(scenario, report);
    oracles::check(scenario, &history, report);
    grants_by_process(scenario, &history)
}

fn run_into(scenario: &Scenario, report: &mut Report) -> History {
    let (history, found) = run(scenario, report.trace.is_some());
    report.append("run", found);
    history
}
