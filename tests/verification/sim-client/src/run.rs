//! Runs one seed, and checks that every client finishes: writers do not starve (L10), multi-locks
//! do not deadlock (L11), and one process does not starve another (L13).

use std::mem;

use tokio::{runtime::Builder, sync::watch};

use crate::{
    client::Client,
    host::Host,
    ledger::Ledger,
    network::Network,
    panics::report_panics,
    report::Report,
    resource::Resource,
    scenario::{CALM, Company, DRIFT, Mode, Plan, SETTLED, Scenario},
    servers::Servers,
    time::{Micros, RealTime, SECONDS},
    waiting,
    world::{State, World},
};

/// When every client must have finished.
const END: Micros = CALM + 60 * SECONDS;

/// The options of a run.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Settings {
    /// Whether to record every step.
    pub trace: bool,
    /// Whether the clients' clocks are slower than the drift bound allows.
    pub drift_beyond: bool,
    /// Which simulation to run.
    pub simulation: Simulation,
}

/// The kinds of simulation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "the command must handle each")]
pub enum Simulation {
    /// Shared locks under faults.
    #[default]
    Sharing,
    /// Crowds of waiters under faults.
    Waiting,
    /// Every load of `scenarios.tsv`.
    Scenarios,
}

/// Runs one seed.
#[must_use]
pub fn run(seed: u64, settings: Settings) -> Report {
    report_panics(|| match settings.simulation {
        Simulation::Sharing => run_sharing(seed, settings),
        Simulation::Waiting => waiting::run(seed, settings.trace),
        Simulation::Scenarios => waiting::loads::run_all(seed, settings.trace),
    })
}

/// Measures the callers that are served under overload. The report's figures are a Markdown table.
#[must_use]
pub fn overload_table() -> Report {
    report_panics(waiting::overload_table::run)
}

fn run_sharing(seed: u64, settings: Settings) -> Report {
    let mut scenario = Scenario::new(seed);
    if settings.drift_beyond {
        // Make each clock slow by twice the bound. A speed of `SECONDS` is that of real time.
        for plan in &mut scenario.clients {
            plan.speed = SECONDS - 2 * u64::from(DRIFT);
        }
    }
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
    runtime.expect("a runtime without I/O").block_on(simulate(scenario, settings))
}

/// Runs the scenario's clients until all have finished, or until [`END`].
async fn simulate(scenario: Scenario, settings: Settings) -> Report {
    let time = RealTime::start();
    let mut report = Report { trace: settings.trace.then(Vec::new), ..Report::default() };
    report.note(format_args!("{scenario:#?}"));
    let ledger = Ledger::new(scenario.largest_limit());
    let state =
        State { servers: Servers::default(), resource: Resource::default(), ledger, report };
    let world = World::new(time, state);

    // Each client that could starve holds a receiver of this channel until it finishes. Readers and
    // crowds keep acquiring for as long as any receiver exists.
    let starvable = watch::Sender::new(());
    let mut tasks = Vec::new();
    for (id, plan) in scenario.clients.iter().enumerate() {
        let network = Network { host: Host::new(id, plan.clone(), time), world: world.clone() };
        let client = Client::new(network, scenario.server);
        let beside_crowd = plan.company == Company::BesideCrowd;
        let may_starve = is_only(plan, Mode::Write) || beside_crowd;
        let receiver = if may_starve { Some(starvable.subscribe()) } else { None };
        let keeps_coming = is_only(plan, Mode::Read) || plan.company == Company::InCrowd;
        let starvable = starvable.clone();
        tasks.push(tokio::spawn(async move {
            let keep_running = || {
                (keeps_coming && starvable.receiver_count() > 0)
                    || (beside_crowd && time.now() < SETTLED + 5 * SECONDS)
            };
            client.run(keep_running).await;
            drop(receiver);
        }));
    }

    while time.now() < END && !tasks.iter().all(|task| task.is_finished()) {
        time.sleep(SECONDS).await;
    }

    // A client that is still running has starved. Its kind decides which invariant that breaks.
    for (id, (plan, task)) in scenario.clients.iter().zip(tasks).enumerate() {
        task.abort();
        let Err(error) = task.await else { continue };
        let invariant = match plan.members.len() {
            _ if error.is_panic() => "panic",
            1 if is_only(plan, Mode::Write) => "L10",
            1 if plan.company == Company::BesideCrowd => "L13",
            1 => "L1",
            _ => "L11",
        };
        let why = format_args!("client {id} did not finish after the faults had ended");
        world.step(|state, _| state.report.require(false, invariant, why));
    }
    world.step(|state, _| mem::take(&mut state.report))
}

/// Returns whether the client locks a single name, in this mode.
fn is_only(plan: &Plan, mode: Mode) -> bool {
    matches!(plan.members[..], [(_, only)] if only == mode)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_seed_gives_the_same_run() {
        // Each simulation is paired with its number of seeds.
        for (simulation, seeds) in [(Simulation::Sharing, 12), (Simulation::Waiting, 60)] {
            let settings = Settings { trace: true, simulation, ..Settings::default() };
            for seed in 0..seeds {
                assert!(run(seed, settings) == run(seed, settings), "seed {seed}");
            }
        }
    }

    #[test]
    fn a_clock_beyond_the_drift_bound_uncovers_a_reader() {
        let settings = Settings { drift_beyond: true, ..Settings::default() };
        let reports: Vec<_> = (0..12).map(|seed| run(seed, settings)).collect();
        // S34 says that exclusive clients find the lock taken for as long as a reader is valid.
        assert!(reports.iter().any(|report| report.violations.contains_key("S34")));
    }
}
