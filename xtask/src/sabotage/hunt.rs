//! Enables one mutant at a time, and looks for a seed or a test that detects it, or *kills* it.
//!
//! A *control* run has no mutant enabled, and must pass.

use std::{
    collections::BTreeSet,
    process::{Command, Stdio},
};

use anyhow::{Result, bail};

use super::{
    copy::{CORE, DIALECTS, FENCED, MutatedCopy},
    mutant::{Mutant, Simulator},
};
use crate::shell::run;

/// The number of seeds within which a mutant must be detected.
const SEEDS: u64 = 20_000;

/// The number of seeds that must pass with no mutant enabled.
const CONTROL_SEEDS: u64 = 2_000;

/// The seeds, for both the search and the control run, of the simulator of shared locks. Its seeds
/// take much longer.
const SHARING_SEEDS: u64 = 200;

/// Like [`SHARING_SEEDS`], with `--waiting`.
const WAITING_SEEDS: u64 = 2_000;

/// Like [`SHARING_SEEDS`], with `--scenarios`.
const SCENARIO_SEEDS: u64 = 2;

/// The search gives up after this many seeds that break only other invariants than the expected.
const MAX_OTHER_FAILURES: usize = 100;

/// Code that the main simulation does not run, and the flag of the one that does.
const OWN_SIMULATIONS: [(&str, &str); 4] = [
    ("adapters/dialects/src/record", "--records"),
    ("core/src/period", "--periods"),
    ("core/src/time_limit.rs", "--time-limits"),
    ("core/src/lease/detach.rs", "--hand-over"),
];

/// How a mutant was detected.
pub(super) struct Kill {
    pub(super) invariant: String,
    /// The seed or the test.
    pub(super) how: String,
}

/// Checks that the simulations and the tests pass with no mutant enabled.
pub(super) fn control(copy: &MutatedCopy) -> Result<()> {
    if copy.simulator == Simulator::Sharing {
        run(copy.sim().args(["--waiting", "--seeds", &WAITING_SEEDS.to_string()]))?;
        run(copy.sim().args(["--scenarios", "--seeds", &SCENARIO_SEEDS.to_string()]))?;
        return run(copy.sim().args(["--seeds", &SHARING_SEEDS.to_string()]));
    }

    run(copy.sim().args(["--seeds", &CONTROL_SEEDS.to_string()]))?;
    for (_, flag) in OWN_SIMULATIONS {
        run(copy.sim().args([flag, "--seeds", &CONTROL_SEEDS.to_string()]))?;
    }
    run(copy.sim().args(["--drivers", "--seeds", &CONTROL_SEEDS.to_string()]))?;
    run(copy.tests(DIALECTS).args(["--quiet", "redis_client::"]))?;
    run(copy.tests(FENCED).arg("--quiet"))?;
    run(copy.tests(CORE).arg("--quiet"))
}

/// Finds a seed or a test on which the mutant breaks one of its `killed_by` invariants.
pub(super) fn kill(copy: &MutatedCopy, mutant: &Mutant) -> Result<Kill> {
    match &mutant.test {
        Some(test) => by_test(copy, mutant, test),
        None => by_simulation(copy, mutant),
    }
}

/// Searches for a seed that kills the mutant. It continues after a seed that breaks only other
/// invariants, because any change to the simulator can change which one a mutant breaks first.
fn by_simulation(copy: &MutatedCopy, mutant: &Mutant) -> Result<Kill> {
    let mut other_invariants = BTreeSet::new();
    let mut other_failures = 0;
    let mut first_seed = 0;
    while let Some((broken, seed)) = next_failure(copy, mutant, first_seed)? {
        if let Some(invariant) = broken.iter().find(|number| mutant.killed_by.contains(number)) {
            return Ok(Kill { invariant: invariant.clone(), how: format!("seed {seed}") });
        }
        other_invariants.extend(broken);
        other_failures += 1;
        first_seed = seed + 1;
        if other_failures == MAX_OTHER_FAILURES {
            break;
        }
    }

    let expected = mutant.killed_by.join(" or ");
    if other_invariants.is_empty() {
        bail!("{} seeds broke nothing; expected {expected}", seeds(mutant));
    }
    bail!("{other_failures} seeds broke {other_invariants:?}; expected {expected}")
}

const fn seeds(mutant: &Mutant) -> u64 {
    match mutant.simulator {
        Simulator::Machines => SEEDS,
        Simulator::Sharing if mutant.waiting => WAITING_SEEDS,
        Simulator::Sharing if mutant.scenarios => SCENARIO_SEEDS,
        Simulator::Sharing => SHARING_SEEDS,
    }
}

/// Returns the invariants that the next failing seed breaks, and that seed.
fn next_failure(
    copy: &MutatedCopy,
    mutant: &Mutant,
    first: u64,
) -> Result<Option<(Vec<String>, u64)>> {
    let seeds = seeds(mutant).saturating_sub(first);
    let mut sim = copy.sim();
    sim.args(["--expect-failure", "--first", &first.to_string(), "--seeds", &seeds.to_string()]);
    for (path, flag) in OWN_SIMULATIONS {
        if mutant.file.starts_with(path) {
            sim.arg(flag);
        }
    }
    sim.args(mutant.waiting.then_some("--waiting"));
    sim.args(mutant.scenarios.then_some("--scenarios"));
    sim.args(mutant.drivers.then_some("--drivers"));
    sim.args(mutant.by_harm_alone.then_some("--by-harm-alone"));

    let (code, stdout) = run_with_mutant(&mut sim, mutant)?;
    let failures = stdout.lines().filter_map(|line| line.split_once(" broken by seed "));
    let (broken, seeds): (Vec<_>, Vec<_>) =
        failures.map(|(invariant, seed)| (invariant.to_owned(), seed)).unzip();
    // With `--expect-failure`, the simulator exits with 0 if a seed fails, and with 1 if none does.
    match (code, seeds.first()) {
        (Some(0), Some(seed)) => Ok(Some((broken, seed.parse()?))),
        (Some(1), None) => Ok(None),
        _ => bail!("the simulator itself failed ({code:?}), from seed {first} on"),
    }
}

fn by_test(copy: &MutatedCopy, mutant: &Mutant, test: &str) -> Result<Kill> {
    let package = if mutant.file.starts_with("core") {
        CORE
    } else if mutant.file.starts_with("adapters/fenced") {
        FENCED
    } else {
        DIALECTS
    };
    let mut tests = copy.tests(package);
    tests.args(["--quiet", "--", "--exact", test]);
    let (_, stdout) = run_with_mutant(&mut tests, mutant)?;
    if stdout.contains("test result: FAILED. 0 passed; 1 failed") {
        let invariant = mutant.killed_by.join(", ");
        return Ok(Kill { invariant, how: format!("`{test}`") });
    }
    if stdout.contains("test result: ok. 1 passed") {
        bail!("the test {test} passes");
    }
    bail!("the test {test} does not exist, or does not end");
}

/// Runs the command with the mutant enabled, and returns its exit code and standard output.
fn run_with_mutant(command: &mut Command, mutant: &Mutant) -> Result<(Option<i32>, String)> {
    command.env("TENURE_SABOTAGE", mutant.number.to_string());
    let output = command.stdin(Stdio::null()).output()?;
    Ok((output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned()))
}
