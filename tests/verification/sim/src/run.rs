//! Runs seeds of the main simulation: one at a time, in parallel, or with a full trace.

use std::{
    collections::BTreeMap,
    error, fmt,
    num::NonZero,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::atomic::{AtomicU64, Ordering},
    thread,
};

use crate::{
    clock::Micros,
    coverage::Coverage,
    html,
    scenario::{Kind, Scenario},
    settings::Settings,
    summary::Summary,
    trace::Trace,
    violation::Violation,
    world::World,
};

/// How many of the last events a failure's message shows.
const FAILURE_TRACE_LEN: usize = 30;

/// The number of seeds that a thread takes at once.
const CHUNK: u64 = 64;

/// Runs one seed.
///
/// # Errors
///
/// The first invariant that did not hold.
pub fn run(seed: u64, settings: Settings) -> Result<Coverage, Failure> {
    // Run without a trace for speed. If the seed fails, run it again to collect the last events.
    // The last argument of `build` is the number of events that the trace keeps.
    let outcome = run_world(seed, settings, &mut build(seed, settings, 0));
    outcome.or_else(|_| run_world(seed, settings, &mut build(seed, settings, FAILURE_TRACE_LEN)))
}

/// Runs `seeds` seeds in parallel, starting at `first`. The result does not depend on the number of
/// threads.
///
/// # Errors
///
/// The failure of the lowest seed that failed.
pub fn run_all(first: u64, seeds: u64, settings: Settings) -> Result<Summary, Failure> {
    let stop_at_failure = true;
    let (summary, failures) = run_each(first, seeds, settings, stop_at_failure);
    match failures.into_values().next() {
        Some(failure) => Err(failure),
        None => Ok(summary),
    }
}

/// Runs all seeds, even after a failure. Returns a summary of those that passed, and the failures.
pub fn survey(first: u64, seeds: u64, settings: Settings) -> (Summary, BTreeMap<u64, Failure>) {
    let stop_at_failure = false;
    run_each(first, seeds, settings, stop_at_failure)
}

/// Runs one seed and records every event.
pub fn replay(seed: u64, settings: Settings) -> Replay {
    let mut world = build(seed, settings, usize::MAX);
    world.record();
    let outcome = run_world(seed, settings, &mut world);
    Replay { seed, settings, world, outcome }
}

/// The complete record of one run.
#[derive(Debug)]
pub struct Replay {
    seed: u64,
    settings: Settings,
    world: World,
    outcome: Result<Coverage, Failure>,
}

impl Replay {
    /// Returns the result of the run.
    ///
    /// # Errors
    ///
    /// The invariant that did not hold.
    pub fn outcome(&self) -> &Result<Coverage, Failure> {
        &self.outcome
    }

    /// Returns the scenario, followed by one line per event.
    #[must_use]
    pub fn log(&self) -> String {
        format!("{:#?}\n{}", self.world.scenario, self.world.trace)
    }

    /// Returns every machine's inputs and outputs, for [`replay_trace`](crate::replay_trace).
    #[must_use]
    pub fn trace(&self) -> Vec<u8> {
        self.world.recorder.as_ref().map(|recorder| recorder.bytes()).unwrap_or_default()
    }

    /// Returns a timeline of the run as a self-contained HTML page.
    #[must_use]
    pub fn html(&self) -> String {
        let failure = self.outcome.as_ref().err().map(|failure| failure.violation.to_string());
        html::page(self.seed, self.settings, &self.world, failure.as_deref())
    }
}

/// Runs the seeds on all cores. With `stop`, no chunk above a failed seed is started.
fn run_each(
    first: u64,
    seeds: u64,
    settings: Settings,
    stop: bool,
) -> (Summary, BTreeMap<u64, Failure>) {
    let end = first.saturating_add(seeds);
    let next = AtomicU64::new(first);
    // No chunk starts at or above this seed. With `stop`, a failure lowers it.
    let limit = AtomicU64::new(end);

    let work = || {
        let mut summary = Summary::default();
        let mut failures = BTreeMap::new();
        loop {
            let from = next.fetch_add(CHUNK, Ordering::Relaxed);
            if from >= limit.load(Ordering::Relaxed) {
                return (summary, failures);
            }
            for seed in from..end.min(from.saturating_add(CHUNK)) {
                match run(seed, settings) {
                    Ok(coverage) => summary.add(&coverage),
                    Err(failure) => {
                        failures.insert(seed, failure);
                        if stop {
                            limit.fetch_min(seed, Ordering::Relaxed);
                            break;
                        }
                    }
                }
            }
        }
    };

    let threads = thread::available_parallelism().map_or(1, NonZero::get);
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        let mut all_summary = Summary::default();
        let mut all_failures = BTreeMap::new();
        for worker in workers {
            let (summary, failures) = worker.join().expect("a world's panic is caught");
            all_summary.merge(summary);
            all_failures.extend(failures);
        }
        (all_summary, all_failures)
    })
}

fn build(seed: u64, settings: Settings, keep: usize) -> World {
    let (scenario, random) = Scenario::new(seed, settings);
    World::new(scenario, random, Trace::of_last(keep))
}

fn run_world(seed: u64, settings: Settings, world: &mut World) -> Result<Coverage, Failure> {
    // Report a panic as a failure, so that its seed is printed.
    let outcome = catch_unwind(AssertUnwindSafe(|| world.run())).unwrap_or_else(|_| {
        Err(Violation { invariant: "panic", why: "see the message above".into() })
    });
    match outcome {
        Ok(()) => Ok(world.coverage.clone()),
        Err(violation) => Err(Failure {
            seed,
            settings,
            kind: world.scenario.kind,
            at: world.now,
            violation,
            trace: Box::new(world.trace.last(FAILURE_TRACE_LEN)),
        }),
    }
}

/// A violated invariant, and the events before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    seed: u64,
    settings: Settings,
    kind: Kind,
    at: Micros,
    violation: Violation,
    trace: Box<Trace>,
}

impl Failure {
    /// Returns the invariant's name, as in the documentation: `S1`, `L2`, …
    #[must_use]
    pub fn invariant(&self) -> &'static str {
        self.violation.invariant
    }

    /// The kind of store in the failing run.
    #[must_use]
    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// Returns the seed of the failed run.
    #[must_use]
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// The simulated time of the failure in seconds, rounded up.
    pub(crate) fn seconds(&self) -> u64 {
        self.at.div_ceil(crate::clock::SECONDS)
    }

    /// The command that reproduces the failure.
    #[must_use]
    pub fn command(&self) -> String {
        format!("cargo xtask sim --seed {}{}", self.seed, self.settings)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, kind, at, violation, .. } = self;
        let seconds = *at as f64 / 1e6;
        writeln!(
            f,
            "{violation}\nseed {seed} ({kind:?} store), after {seconds:.6} s; the last events:"
        )?;
        writeln!(f, "{}", self.trace)?;
        write!(f, "replay it with: {}", self.command())
    }
}

impl error::Error for Failure {}
