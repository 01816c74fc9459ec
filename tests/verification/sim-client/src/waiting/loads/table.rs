//! Turns the rows of `scenarios.tsv` into scenarios.

use std::iter::repeat_n;

use super::expectation::Expectation;
use crate::{
    random::Random,
    time::{MILLIS, Micros, SECONDS},
    waiting::scenario::{
        Caller, Mode, Scenario, StoreKind, Wait, Workload, around, random_arrivals,
    },
};

const TABLE: &str = include_str!("../../../scenarios.tsv");

/// One row of the table: a load, and what a run of it must achieve.
pub(super) struct Row {
    pub(super) name: &'static str,
    pub(super) scenario: Scenario,
    pub(super) expectations: Vec<Expectation>,
}

/// Returns the rows, with the arrivals and holds of `seed`.
pub(super) fn rows(seed: u64) -> impl Iterator<Item = Row> {
    let below_header = TABLE.lines().filter(|line| !line.starts_with('#')).skip(1);
    below_header.map(move |line| parse_row(line, seed).ok_or(line).expect("a valid row"))
}

/// Parses a row, or returns `None` if it is malformed. The table's header explains its columns.
fn parse_row(line: &'static str, seed: u64) -> Option<Row> {
    let fields: Vec<_> = line.split('\t').collect();
    let [name, lock, store, round_trips, callers, hold, wait, length, expect] = fields[..] else {
        return None;
    };

    let round_trips = parse_round_trips(round_trips)?;
    let longest = *round_trips.iter().max()?;
    let mut scenario = Scenario::empty(seed, Workload::Load, parse_store(store)?, longest);
    scenario.processes = round_trips.len();
    scenario.round_trips = round_trips;
    scenario.arrivals_end = parse_millis(length)?;

    // In the table, `exclusive` means the lock of the language bindings. That is a lazy writer: it
    // takes the turnstile only once it has seen a reader.
    let mode = match split_argument(lock) {
        ("exclusive", "") => Mode::LazyWriter,
        ("reader", "") => Mode::Reader,
        ("permit", limit) => {
            scenario.limit = limit.parse().ok()?;
            Mode::Permit
        }
        _ => return None,
    };
    let caller =
        Caller { mode, hold: parse_millis(hold)?, wait: parse_wait(wait)?, ..Caller::PLAIN };
    add_callers(&mut scenario, callers, caller)?;

    let expectations = expect.split(',').map(parse_expectation).collect::<Option<_>>()?;
    Some(Row { name, scenario, expectations })
}

/// Adds each process's callers. `field` is `random:PER_SECOND`, `burst:COUNT` or `loop:COUNT`.
fn add_callers(scenario: &mut Scenario, field: &str, caller: Caller) -> Option<()> {
    let (pattern, count) = split_argument(field);
    let count: usize = count.parse().ok()?;
    if pattern == "loop" {
        scenario.loop_hold = Some(caller.hold);
    }

    let random = &mut Random::new(scenario.seed);
    for process in 0..scenario.processes {
        let arrivals = match pattern {
            "random" => random_arrivals(random, SECONDS / count as u64, scenario.arrivals_end),
            "burst" | "loop" => vec![0; count],
            _ => return None,
        };
        for at in arrivals {
            let hold = around(random, caller.hold);
            scenario.callers.push(Caller { process, at, hold, ..caller });
        }
    }
    Some(())
}

fn parse_store(field: &str) -> Option<StoreKind> {
    match field {
        "polled" => Some(StoreKind::Polled),
        "notifying" => Some(StoreKind::Notifying),
        "blocking" => Some(StoreKind::Blocking),
        _ => None,
    }
}

/// Parses groups such as `3x10`, which means three processes with a round trip of 10 ms.
fn parse_round_trips(field: &str) -> Option<Vec<Micros>> {
    let mut round_trips = Vec::new();
    for group in field.split(',') {
        let (processes, round_trip) = group.split_once('x')?;
        round_trips.extend(repeat_n(parse_millis(round_trip)?, processes.parse().ok()?));
    }
    Some(round_trips)
}

fn parse_wait(field: &str) -> Option<Wait> {
    match split_argument(field) {
        ("forever", "") => Some(Wait::Forever),
        ("timeout", limit) => Some(Wait::Timeout(parse_millis(limit)?)),
        ("cancel", limit) => Some(Wait::Cancel(parse_millis(limit)?)),
        _ => None,
    }
}

fn parse_expectation(field: &str) -> Option<Expectation> {
    match split_argument(field) {
        ("served", percent) => Some(Expectation::Served { percent: percent.parse().ok()? }),
        ("shares", ratio) => Some(Expectation::Shares { ratio: ratio.parse().ok()? }),
        ("wait", longest) => Some(Expectation::Wait { longest: parse_millis(longest)? }),
        ("order", "") => Some(Expectation::Order),
        ("sessions", most) => Some(Expectation::Sessions { most: most.parse().ok()? }),
        _ => None,
    }
}

fn parse_millis(field: &str) -> Option<Micros> {
    Some(field.parse::<u64>().ok()? * MILLIS)
}

/// Splits `keyword:argument`. The argument is empty if there is no colon.
fn split_argument(field: &str) -> (&str, &str) {
    field.split_once(':').unwrap_or((field, ""))
}
