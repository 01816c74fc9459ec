//! Regenerates the traces from seeded random walks: `cargo run -p tenure-vectors --example record`.

#![expect(clippy::wildcard_enum_match_arm, reason = "events that are added later have a name too")]

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context as _, Result, ensure};
use serde::Serialize;
use tenure_core::{DenyReason, Event, LeaseConfig, Output, PeriodCheck, QuorumOutput, TimeLimit};
use tenure_fuzz_replay::{lease, period, quorum, time_limit};
use tenure_vectors::{Kind, Rule, VERSION, replay};

// The number of traces of each kind.
const LEASES: usize = 50;
const QUORUMS: usize = 10;
const PERIODS: usize = 30;
const TIME_LIMITS: usize = 10;

/// The number of random bytes that drive one walk, enough for a few hundred steps.
const LENGTH: usize = 1_500;

/// The number of walks from which the traces of each kind are chosen.
const SEEDS: u64 = 200;

fn main() -> Result<()> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let leases = walks(LEASES, |bytes| {
        let mut steps = Vec::new();
        let (config, instance) = lease::walk(bytes, |step| steps.push(step));
        let events = steps.iter().flat_map(|(_, _, outputs)| outputs).filter_map(event);
        let event_names = events.collect();
        (encode(Kind::Lease, config, instance, &steps), event_names)
    })?;
    write(&folder.join("lease"), "", &leases)?;
    write(&folder.join("quorum"), "3-", &quorums::<3>(Kind::Quorum3)?)?;
    write(&folder.join("quorum"), "5-", &quorums::<5>(Kind::Quorum5)?)?;
    write(&folder.join("rules"), "period-", &periods()?)?;
    write(&folder.join("rules"), "time-limit-", &time_limits()?)
}

/// Records traces that cover each kind of schedule with each of its decisions.
fn periods() -> Result<Vec<Vec<u8>>> {
    walks(PERIODS, |bytes| {
        let mut walks = bytes.chunks(250).filter_map(period::walk);
        let Some((arguments, calls)) = walks.next() else { return (Ok(Vec::new()), [].into()) };
        let kind = first_word(format!("{:?}", arguments.0).trim_start_matches("Schedule { kind: "));
        encode_rule::<PeriodCheck>(arguments, calls, |(_, step, ..)| {
            Some(format!("{kind} {}", first_word(&format!("{step:?}"))))
        })
    })
}

fn time_limits() -> Result<Vec<Vec<u8>>> {
    walks(TIME_LIMITS, |bytes| {
        let Some((arguments, calls)) = time_limit::walk(bytes) else {
            return (Ok(Vec::new()), [].into());
        };
        encode_rule::<TimeLimit>(arguments, calls, |(event, ..)| event.map(name))
    })
}

fn encode_rule<R: Rule<Arguments: Copy, Call: Copy>>(
    arguments: R::Arguments,
    calls: Vec<R::Call>,
    name: impl Fn(&R::Answer) -> Option<String>,
) -> Recorded {
    let mut event_names = BTreeSet::new();
    let trace = R::create(arguments).context("invalid arguments").and_then(|mut rule| {
        let steps: Vec<_> = calls.into_iter().map(|call| (call, rule.call(call))).collect();
        event_names.extend(steps.iter().filter_map(|(_, answer)| name(answer)));
        Ok(postcard::to_vec(&(VERSION, R::KIND, arguments, steps))?)
    });
    (trace, event_names)
}

fn quorums<const N: usize>(kind: Kind) -> Result<Vec<Vec<u8>>> {
    walks(QUORUMS, |bytes| {
        let mut steps = Vec::new();
        let (config, instance) = quorum::walk::<N>(bytes, |step| steps.push(step));
        let events = steps.iter().flat_map(|(_, _, outputs)| outputs).filter_map(quorum_event);
        let event_names = events.collect();
        (encode(kind, config, instance, &steps), event_names)
    })
}

/// A trace, and the names of the events in it.
type Recorded = (Result<Vec<u8>>, BTreeSet<String>);

/// Runs many walks, and returns the `count` best traces: first each that adds a new kind of event,
/// then those with the most kinds.
fn walks(count: usize, walk: impl Fn(&[u8]) -> Recorded) -> Result<Vec<Vec<u8>>> {
    let mut covered = BTreeSet::new();
    let mut chosen = Vec::new();
    let mut others = Vec::new();
    for seed in 0..SEEDS {
        let (trace, events) = walk(&random_bytes(seed));
        let adds_coverage = !events.is_subset(&covered);
        covered.extend(events.iter().cloned());
        if adds_coverage {
            chosen.push(trace?);
        } else {
            others.push((events.len(), trace?));
        }
    }

    others.sort_by_key(|(events, _)| std::cmp::Reverse(*events));
    chosen.extend(others.into_iter().map(|(_, trace)| trace));
    chosen.truncate(count);
    println!("{count} traces with {}", covered.into_iter().collect::<Vec<_>>().join(", "));
    Ok(chosen)
}

fn encode<S: Serialize>(
    kind: Kind,
    config: LeaseConfig,
    instance: u32,
    steps: &[S],
) -> Result<Vec<u8>> {
    let trace = postcard::to_vec(&(VERSION, kind.byte(), config, instance, steps))?;
    let replayed = replay(&trace, |_| {})?;
    ensure!(replayed.inputs as usize == steps.len(), "the trace lost some of its steps");
    Ok(trace)
}

fn write(folder: &Path, prefix: &str, traces: &[Vec<u8>]) -> Result<()> {
    fs::create_dir_all(folder)?;
    for (number, trace) in traces.iter().enumerate() {
        fs::write(folder.join(format!("{prefix}{number:02}.trace")), trace)?;
    }
    Ok(())
}

fn event(output: &Output) -> Option<String> {
    match *output {
        Output::Event { event, .. } => Some(name(event)),
        Output::Request { .. } | Output::Wait(_) => None,
    }
}

fn quorum_event(output: &QuorumOutput) -> Option<String> {
    match *output {
        QuorumOutput::Event { event, .. } => Some(name(event)),
        QuorumOutput::Request { .. } | QuorumOutput::Wait(_) => None,
    }
}

/// Returns the event's name and its reason, without any numbers.
fn name(event: Event) -> String {
    match event {
        Event::Lost { reason } => format!("Lost {reason:?}"),
        Event::Denied { reason: DenyReason::Failed(_) } => "Denied Failed".into(),
        Event::Denied { reason } => format!("Denied {reason:?}"),
        Event::Released { confirmed } => format!("Released {confirmed}"),
        other => first_word(&format!("{other:?}")),
    }
}

fn first_word(text: &str) -> String {
    text.split([' ', '(']).next().unwrap_or_default().to_owned()
}

/// Returns [`LENGTH`] bytes from the generator SplitMix64.
fn random_bytes(seed: u64) -> Vec<u8> {
    let mut state = seed;
    let words = std::iter::repeat_with(|| {
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    });
    words.flat_map(u64::to_le_bytes).take(LENGTH).collect()
}
