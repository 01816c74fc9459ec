use std::{
    collections::BTreeSet,
    process::{Command, Stdio},
};

use anyhow::{Result, bail};

use super::{
    copy::{CORE, Copy, DIALECTS},
    mutant::{Mutant, Simulator},
};
use crate::shell::run;

/// Seeds that a mutant may take.
const SEEDS: u64 = 20_000;

/// Seeds that must pass with no mutant chosen.
const CONTROL: u64 = 2_000;

/// Both numbers for the simulator of shared locks, whose seeds take much longer.
const SHARING_SEEDS: u64 = 200;

/// Both numbers for its simulation of waiters.
const WAITING_SEEDS: u64 = 2_000;

/// Both numbers for its table of loads.
const SCENARIO_SEEDS: u64 = 2;

/// Seeds that may break something else before the hunt is called off.
const ASTRAY: usize = 100;

/// Code that the main simulation does not run, and the flag of the one that does.
const OWN_SIMULATIONS: [(&str, &str); 4] = [
    ("adapters/dialects/src/record", "--records"),
    ("core/src/period", "--periods"),
    ("core/src/time_limit.rs", "--time-limits"),
    ("core/src/lease/detach.rs", "--hand-over"),
];

/// How a mutant came to its end.
pub(super) struct Kill {
    pub(super) invariant: String,
    pub(super) how: String,
}

/// With no mutant chosen everything passes.
pub(super) fn control(copy: &Copy) -> Result<()> {
    if copy.simulator == Simulator::Sharing {
        run(copy.sim().args(["--waiting", "--seeds", &WAITING_SEEDS.to_string()]))?;
        run(copy.sim().args(["--scenarios", "--seeds", &SCENARIO_SEEDS.to_string()]))?;
        return run(copy.sim().args(["--seeds", &SHARING_SEEDS.to_string()]));
    }
    run(copy.sim().args(["--seeds", &CONTROL.to_string()]))?;
    for (_, flag) in OWN_SIMULATIONS {
        run(copy.sim().args([flag, "--seeds", &CONTROL.to_string()]))?;
    }
    run(copy.sim().args(["--drivers", "--seeds", &CONTROL.to_string()]))?;
    run(copy.tests(DIALECTS).args(["--quiet", "redis_client::"]))?;
    run(copy.tests(CORE).arg("--quiet"))
}

/// The mutant breaks an invariant that its entry names; or else why it is not killed.
pub(super) fn kill(copy: &Copy, mutant: &Mutant) -> Result<Kill> {
    match &mutant.test {
        Some(test) => by_test(copy, mutant, test),
        None => by_simulation(copy, mutant),
    }
}

/// Goes on after a seed that broke another invariant: what a mutant breaks first may change with
/// every change of the simulator.
fn by_simulation(copy: &Copy, mutant: &Mutant) -> Result<Kill> {
    let mut others = BTreeSet::new();
    let mut astray = 0;
    let mut first = 0;
    while let Some((broken, seed)) = next_failure(copy, mutant, first)? {
        if let Some(invariant) = broken.iter().find(|one| mutant.killed_by.contains(one)) {
            return Ok(Kill { invariant: invariant.clone(), how: format!("seed {seed}") });
        }
        others.extend(broken);
        astray += 1;
        first = seed + 1;
        if astray == ASTRAY {
            break;
        }
    }
    let by = mutant.killed_by.join(" or ");
    if others.is_empty() {
        bail!("{} seeds broke nothing; {by} was to be broken", seeds(mutant));
    }
    bail!("{astray} seeds broke {others:?}; {by} was to be broken")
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
fn next_failure(copy: &Copy, mutant: &Mutant, first: u64) -> Result<Option<(Vec<String>, u64)>> {
    let seeds = seeds(mutant).saturating_sub(first);
    let mut sim = copy.sim();
    sim.args(["--expect-failure", "--first", &first.to_string(), "--seeds", &seeds.to_string()]);
    let own = OWN_SIMULATIONS.iter().filter(|(path, _)| mutant.file.starts_with(path));
    sim.args(own.map(|(_, flag)| flag));
    sim.args(mutant.waiting.then_some("--waiting"));
    sim.args(mutant.scenarios.then_some("--scenarios"));
    sim.args(mutant.drivers.then_some("--drivers"));
    if mutant.by_harm_alone {
        sim.arg("--by-harm-alone");
    }
    let (code, told) = told(&mut sim, mutant)?;
    let failures = told.lines().filter_map(|line| line.split_once(" broken by seed "));
    let (broken, seeds): (Vec<_>, Vec<_>) =
        failures.map(|(one, seed)| (one.to_owned(), seed)).unzip();
    match (code, seeds.first()) {
        (Some(0), Some(seed)) => Ok(Some((broken, seed.parse()?))),
        (Some(1), None) => Ok(None),
        _ => bail!("the simulator itself failed ({code:?}), from seed {first} on"),
    }
}

fn by_test(copy: &Copy, mutant: &Mutant, test: &str) -> Result<Kill> {
    let mut tests = copy.tests(if mutant.file.starts_with("core") { CORE } else { DIALECTS });
    tests.args(["--quiet", "--", "--exact", test]);
    let (_, told) = told(&mut tests, mutant)?;
    if told.contains("test result: FAILED. 0 passed; 1 failed") {
        let invariant = mutant.killed_by.join(", ");
        return Ok(Kill { invariant, how: format!("`{test}`") });
    }
    if told.contains("test result: ok. 1 passed") {
        bail!("the test {test} passes");
    }
    bail!("the test {test} does not exist, or does not end");
}

/// How the command ends with this mutant chosen, and what it writes to standard output.
fn told(command: &mut Command, mutant: &Mutant) -> Result<(Option<i32>, String)> {
    command.env("TENURE_SABOTAGE", mutant.number.to_string());
    let output = command.stdin(Stdio::null()).output()?;
    Ok((output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned()))
}
