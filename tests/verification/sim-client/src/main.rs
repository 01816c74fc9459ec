//! Runs many seeds, or prints the trace of one.

use std::{collections::BTreeMap, env, process::ExitCode};

use tenure_sim_sharing::{Seen, Settings, Simulation, overload_table, run};

const USAGE: &str = "\
usage: sim-sharing [--seeds N] [--first N] [--expect-failure] [--drift-beyond | --waiting | --scenarios]
       sim-sharing --seed N [--drift-beyond | --waiting | --scenarios]
       sim-sharing --overload

  --seeds N          how many seeds to run (1000, or 5 with --scenarios)
  --first N          the first of them (0)
  --seed N           run only this one, and print its trace
  --expect-failure   succeed only if a seed violates an invariant, and print which
  --drift-beyond     make clocks slower than the drift bound: must violate S34
  --waiting          simulate crowds of waiters instead of shared locks
  --scenarios        run every load of scenarios.tsv with each seed
  --overload         print how many callers are served under overload";

/// If at least this many seeds are run, each situation in [`Seen`] must occur at least once.
const ENOUGH_SEEDS: u64 = 200;

/// The exit code for a wrong command line, as in `sysexits.h`.
const EX_USAGE: u8 = 64;

#[derive(Default)]
struct Options {
    first: u64,
    seeds: Option<u64>,
    expect_failure: bool,
    settings: Settings,
}

fn main() -> ExitCode {
    if env::args().skip(1).eq(["--overload"]) {
        let report = overload_table();
        println!("{}", report.figures.join("\n"));
        return exit(report.violations.is_empty());
    }

    let options = match parse(env::args().skip(1)) {
        Ok(options) => options,
        Err(problem) => {
            eprintln!("{problem}\n{USAGE}");
            return ExitCode::from(EX_USAGE);
        }
    };

    // Each simulation has its own flag, and its own situations that must occur.
    let (flag, scenarios): (_, &[Seen]) = match options.settings.simulation {
        Simulation::Sharing => ("", &Seen::SHARING),
        Simulation::Waiting => (" --waiting", &Seen::WAITING),
        Simulation::Scenarios => (" --scenarios", &[]),
    };
    let default_seeds =
        if options.settings.simulation == Simulation::Scenarios { 5 } else { 1_000 };
    let seeds = options.seeds.unwrap_or(default_seeds);

    // Run the seeds, and stop at the first one that violates an invariant.
    let mut seen = BTreeMap::<Seen, u64>::new();
    for seed in options.first..options.first.saturating_add(seeds) {
        let report = run(seed, options.settings);
        for line in report.trace.iter().flatten().chain(&report.figures) {
            println!("{line}");
        }
        for (invariant, why) in &report.violations {
            println!("{invariant} broken by seed {seed}\n  {why}");
        }
        if !report.violations.is_empty() {
            println!("replay it with: cargo xtask sim-sharing{flag} --seed {seed}");
            return exit(options.expect_failure);
        }
        report.seen.iter().for_each(|(&what, count)| *seen.entry(what).or_default() += count);
    }

    // Print how often each situation occurred, and fail if one never did.
    println!("{seeds} seeds, no violation");
    for what in scenarios {
        println!("{:>9} {}", seen.get(what).unwrap_or(&0), what.description());
    }
    let complete = scenarios.iter().all(|it| seen.contains_key(it)) || seeds < ENOUGH_SEEDS;
    if !complete {
        eprintln!("a scenario never occurred");
    }
    exit(complete && !options.expect_failure)
}

fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Options, String> {
    let mut options = Options::default();
    while let Some(argument) = arguments.next() {
        let mut number = || {
            let number = arguments.next().and_then(|value| value.parse().ok());
            number.ok_or_else(|| format!("{argument} needs a number"))
        };
        match argument.as_str() {
            "--seeds" => options.seeds = Some(number()?),
            "--first" => options.first = number()?,
            "--seed" => {
                options.first = number()?;
                options.seeds = Some(1);
                options.settings.trace = true;
            }
            "--expect-failure" => options.expect_failure = true,
            "--drift-beyond" => options.settings.drift_beyond = true,
            "--waiting" => options.settings.simulation = Simulation::Waiting,
            "--scenarios" => options.settings.simulation = Simulation::Scenarios,
            _ => return Err(format!("unknown argument {argument}")),
        }
    }
    Ok(options)
}

const fn exit(success: bool) -> ExitCode {
    if success { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
