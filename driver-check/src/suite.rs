//! Runs the scenarios, and reports the first in their list that fails.

use std::{
    ffi::OsString,
    io::{self, Write as _},
    sync::{
        atomic::{AtomicUsize, Ordering::SeqCst},
        mpsc,
    },
    thread,
};

use crate::{
    event::Millis,
    failure::{Failure, Mistake},
    history::History,
    scenarios::{FIRST, OTHERS, Scenario, TTL_PROBE},
    world::{Settings, World},
};

const SHORTEST_TTL: Millis = 2_000;
const LONGEST_TTL: Millis = 8_000;

/// How many scenarios run at once.
const THREADS: usize = 4;

/// A scenario's failure.
struct Finding {
    scenario: &'static str,
    mistake: Mistake,
    observation: String,
    history: History,
}

/// Runs all scenarios on `program`, prints the results, and returns whether it passed.
pub(crate) fn passes(program: &[OsString], seed: u64) -> io::Result<bool> {
    let mut out = io::stdout();
    let count = OTHERS.len() + 1;
    writeln!(out, "Running {count} scenarios with --seed {seed}")?;

    let mut settings = Settings { program, seed, ttl: SHORTEST_TTL };
    let finding = match run_first(&mut settings)? {
        None => run_others(settings)?,
        finding => finding,
    };

    let Some(Finding { scenario, mistake, observation, history }) = finding else {
        writeln!(out, "\nPassed all {count} scenarios.")?;
        return Ok(true);
    };
    writeln!(out, "FAILED  {scenario}\n\n{history}")?;
    writeln!(out, "The scenario `{scenario}` failed with --seed {seed}:\n{observation}.")?;
    writeln!(out, "\nLikely mistake: {}", mistake.advice())?;
    Ok(false)
}

/// Runs the first scenario, and raises the TTL until the program can keep a lease on this machine.
fn run_first(settings: &mut Settings<'_>) -> io::Result<Option<Finding>> {
    while let Some(finding) = run(&FIRST, *settings, &|| false)? {
        if finding.mistake == Mistake::NoWork {
            // The program may take milliseconds for microseconds. Its TTL is then too short to be
            // accepted, and it sends nothing. With 1,000 times the TTL, its request shows that.
            let long = Settings { ttl: settings.ttl * 1_000, ..*settings };
            let probe = run(&TTL_PROBE, long, &|| false)?;
            return Ok(match probe {
                Some(probe) if probe.mistake == Mistake::Units => Some(probe),
                _ => Some(finding),
            });
        }
        if finding.mistake != Mistake::NoRenewal || settings.ttl >= LONGEST_TTL {
            return Ok(Some(finding));
        }
        settings.ttl *= 2;
        writeln!(io::stdout(), "The program lost its lease. Trying a TTL of {} ms.", settings.ttl)?;
    }
    writeln!(io::stdout(), "ok      {}", FIRST.name)?;
    Ok(None)
}

/// Runs the other scenarios on [`THREADS`] threads, and prints their results in the order of the
/// list. A failure cancels the scenarios after it, but not those before it.
fn run_others(settings: Settings<'_>) -> io::Result<Option<Finding>> {
    let next = &AtomicUsize::new(0);
    let first_failed = &AtomicUsize::new(OTHERS.len());
    let mut random = fastrand::Rng::with_seed(settings.seed);
    let seeds = OTHERS.map(|_| random.u64(..));

    thread::scope(|scope| {
        // There is one channel per scenario, and each thread gets a copy of all senders.
        let (senders, results): (Vec<_>, Vec<_>) = OTHERS.iter().map(|_| mpsc::channel()).unzip();
        for senders in vec![senders; THREADS] {
            scope.spawn(move || {
                while let index = next.fetch_add(1, SeqCst)
                    && index < first_failed.load(SeqCst)
                {
                    let settings = Settings { seed: seeds[index], ..settings };
                    let result =
                        run(&OTHERS[index], settings, &|| first_failed.load(SeqCst) < index);
                    if !matches!(result, Ok(None)) {
                        first_failed.fetch_min(index, SeqCst);
                    }
                    let _already_reported = senders[index].send(result);
                }
            });
        }

        for (scenario, result) in OTHERS.iter().zip(results) {
            match result.recv().map_err(io::Error::other)?? {
                None => writeln!(io::stdout(), "ok      {}", scenario.name)?,
                finding => return Ok(finding),
            }
        }
        Ok(None)
    })
}

fn run(
    scenario: &Scenario,
    settings: Settings<'_>,
    is_cancelled: &dyn Fn() -> bool,
) -> io::Result<Option<Finding>> {
    let mut world = World::new(settings, scenario.suspect, is_cancelled)?;
    match (scenario.run)(&mut world) {
        Ok(()) => Ok(None),
        Err(Failure::Cancelled) => Err(io::ErrorKind::Interrupted.into()),
        Err(Failure::Check(error)) => Err(error),
        Err(Failure::Program(mistake, observation)) => Ok(Some(Finding {
            scenario: scenario.name,
            mistake,
            observation,
            history: world.history,
        })),
    }
}
