//! Mutation tests of the protocol: checks that the simulators detect deliberate bugs.
//!
//! `tests/verification/mutants` lists the mutants. They are all inserted into a copy of the code,
//! one copy per simulator, each behind a run-time switch. The shipped code is therefore unchanged,
//! and two builds serve all mutants. Each mutant is then enabled in its own run, and must break one
//! of the invariants that its entry names. With no mutant enabled, everything must pass.

mod copy;
mod hunt;
mod manifest;
pub(crate) mod mutant;
mod weave;

use std::{
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use anyhow::{Context as _, Result, bail};

use self::{
    copy::MutatedCopy,
    hunt::Kill,
    mutant::{Mutant, Simulator},
};
use crate::report::Report;

/// Adds the step that tests every mutant.
pub(crate) fn steps(report: &mut Report) {
    report.step("sabotage: every mutant is killed", || run(&[]));
}

/// Checks that every mutant's `find` text is in its source file. This builds nothing.
pub(crate) fn mutants_match_their_sources() -> Result<()> {
    let mutants = mutant::list()?;
    for simulator in Simulator::ALL {
        MutatedCopy::prepare(simulator, &mutants)?;
    }
    Ok(())
}

/// Tests the named mutants, or all if `names` is empty. Fails if any survives.
pub(crate) fn run(names: &[&str]) -> Result<()> {
    let mutants = mutant::list()?;
    let chosen = choose(&mutants, names)?;
    let mut tested = Vec::new();
    let mut outcomes = Vec::new();
    for simulator in Simulator::ALL {
        let own: Vec<_> =
            chosen.iter().copied().filter(|mutant| mutant.simulator == simulator).collect();
        if own.is_empty() {
            continue;
        }

        let copy = MutatedCopy::build(simulator, &mutants)?;
        hunt::control(&copy)?;
        outcomes.extend(parallel_map(&own, |mutant| {
            let outcome = hunt::kill(&copy, mutant);
            let verdict = if outcome.is_ok() { "killed" } else { "NOT KILLED" };
            eprintln!("{verdict} {}", mutant.name);
            outcome
        }));
        tested.extend(own);
    }
    report(&tested, &outcomes)
}

fn choose<'a>(mutants: &'a [Mutant], names: &[&str]) -> Result<Vec<&'a Mutant>> {
    if names.is_empty() {
        return Ok(mutants.iter().collect());
    }
    let named = |name: &&str| {
        let found = mutants.iter().find(|mutant| mutant.name == *name);
        found.with_context(|| format!("{} has no mutant {name}", mutant::FOLDER))
    };
    names.iter().map(named).collect()
}

/// Applies `work` to each item, on one thread per processor. Returns the results in order.
fn parallel_map<T: Sync, R: Send + Sync>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let outcomes: Vec<OnceLock<R>> = items.iter().map(|_| OnceLock::new()).collect();
    let worker = || {
        let take = || {
            let index = next.fetch_add(1, Ordering::Relaxed);
            items.get(index).zip(outcomes.get(index))
        };
        while let Some((item, outcome)) = take() {
            outcome.get_or_init(|| work(item));
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(worker);
        }
    });
    outcomes.into_iter().filter_map(OnceLock::into_inner).collect()
}

/// Prints how each mutant was killed. Fails if one survived or broke only unexpected invariants.
fn report(mutants: &[&Mutant], outcomes: &[Result<Kill>]) -> Result<()> {
    let mut survivors = Vec::new();
    println!("\n| mutant | killed by | how |\n|---|---|---|");
    for (Mutant { name, .. }, outcome) in mutants.iter().zip(outcomes) {
        match outcome {
            Ok(Kill { invariant, how }) => println!("| {name} | {invariant} | {how} |"),
            Err(why) => survivors.push(format!("\n  {name}: {why:#}")),
        }
    }
    println!("\n{} mutants, {} survivors", mutants.len(), survivors.len());
    if !survivors.is_empty() {
        bail!("these mutants were not killed by an expected invariant:{}", survivors.concat());
    }
    Ok(())
}
