//! Explores the models and prints each result. `--help` lists the arguments.

use std::{
    env,
    process::ExitCode,
    sync::Mutex,
    thread,
    time::{Duration, Instant},
};

use tenure_model::{Outcome, ROWS, Row, SearchResult};

const USAGE: &str = "\
tenure-model [--deep] [--states N] [--row TEXT] [--story]

  --deep      explore only the large models, with higher state limits
  --states N  visit at most N states of each model
  --row TEXT  explore only the models with TEXT in their name
  --story     also print the traces of expected violations
";

/// The exit code for a wrong command line, as in `sysexits.h`.
const EX_USAGE: u8 = 64;

/// The parsed command line. [`USAGE`] describes each option, and `--story` sets `trace`.
struct Options {
    deep: bool,
    states: u64,
    row: String,
    trace: bool,
}

/// The results of all models that have been explored so far.
#[derive(Clone, Copy)]
struct Totals {
    states: u64,
    passed: bool,
}

fn main() -> ExitCode {
    let Some(options) = options(env::args().skip(1)) else {
        eprint!("{USAGE}");
        return ExitCode::from(EX_USAGE);
    };

    // Each row of the table is one model.
    let chosen = ROWS
        .iter()
        .filter(|row| row.name.contains(&options.row) && (!options.deep || row.deep_limit > 0));
    let queue = Mutex::new(chosen);
    let totals = Mutex::new(Totals { states: 0, passed: true });
    println!("{:>12} {:>6} {:>8}  model", "states", "depth", "seconds");

    // Each thread explores one model after another, until the queue is empty.
    let work = || {
        loop {
            let Some(row) = locked(&queue).next() else { break };
            let started = now();
            let max_states =
                options.states.min(if options.deep { row.deep_limit } else { row.regular_limit });
            let found = row.explore(max_states);
            let is_expected = row.expects(&found, max_states);
            let took = started.elapsed();

            // The lock also keeps the threads' reports from interleaving.
            let mut totals = locked(&totals);
            totals.states += found.states;
            if !is_expected {
                totals.passed = false;
            }
            report(row, &found, is_expected, took, &options);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });

    let Totals { states, passed } = *locked(&totals);
    println!("{states:>12}                  in all");
    if passed && states > 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn options(mut args: impl Iterator<Item = String>) -> Option<Options> {
    let mut options = Options { deep: false, states: u64::MAX, row: String::new(), trace: false };
    while let Some(arg) = args.next() {
        match arg.as_str() {
            "--deep" => options.deep = true,
            "--states" => options.states = args.next()?.parse().ok()?,
            "--row" => options.row = args.next()?,
            "--story" => options.trace = true,
            _ => return None,
        }
    }
    Some(options)
}

/// Prints one result.
fn report(row: &Row, found: &SearchResult, passed: bool, took: Duration, options: &Options) {
    let SearchResult { states, depth, outcome, .. } = found;
    println!("{states:>12} {depth:>6} {:>8.1}  {}", took.as_secs_f64(), row.name);
    let verdict = if passed { "" } else { "UNEXPECTED: " };
    match outcome {
        Outcome::Exhausted => println!("{:30}{verdict}exhaustive; no violation", ""),
        Outcome::LimitReached => println!("{:30}{verdict}state limit reached; no violation", ""),
        Outcome::Violated { violation, trace } => {
            println!("{:30}{verdict}{violation}", "");
            if options.trace || !passed {
                print!("{trace}");
            }
        }
        _ => {}
    }
    if options.deep {
        println!("{:30}{:?}", "", row.parameters());
    }
}

fn locked<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

#[expect(clippy::disallowed_methods, reason = "times a search, not a lease")]
fn now() -> Instant {
    Instant::now()
}
