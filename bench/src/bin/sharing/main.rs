//! Compares Tenure's semaphores and reader-writer locks with npm `redis-semaphore` and Apache
//! Curator, under contention. Prints tables in Markdown.
//!
//! Usage: `sharing REDIS_PORT ZOOKEEPER_PORT [--quick]`, with servers on 127.0.0.1. `--quick` makes
//! one short round, to check that the benchmark works.

mod grants;
mod ours;
mod peers;
mod workload;

use std::{env, time::Duration};

use anyhow::{Result, bail, ensure};

use crate::{
    grants::{Outcome, percentile},
    peers::Peer,
    workload::{Clients, Kind, Workload},
};

const CLIENTS: usize = 8;
const MS: Duration = Duration::from_millis(1);

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();

    // `duration` is the measured time of each round.
    let (redis, zookeeper, rounds, duration) = match &arguments[..] {
        [redis, zookeeper] => (redis, zookeeper, 3, 5_000 * MS),
        [redis, zookeeper, quick] if quick == "--quick" => (redis, zookeeper, 1, 1_000 * MS),
        _ => bail!("usage: sharing REDIS_PORT ZOOKEEPER_PORT [--quick]"),
    };
    let redis = Server { name: "Redis", scheme: "redis", port: redis.parse()?, rounds };
    let zookeeper =
        Server { name: "ZooKeeper", scheme: "zookeeper", port: zookeeper.parse()?, rounds };

    let mut figures = compare_rates(&redis, &zookeeper, duration)?;
    for (title, server) in [
        ("Redis: a writer's extra wait, in readers' holds", &redis),
        ("ZooKeeper: a writer's extra wait, in readers' holds", &zookeeper),
    ] {
        figures.push((title, writers_extra_wait(server, duration)?));
    }

    println!("\n| | measured |\n|---|---|");
    for (title, figure) in &figures {
        let decimals = if *figure < 0.1 { 2 } else { 1 };
        println!("| {title} | {figure:.decimals$} |");
    }
    ensure!(figures.iter().all(|(_, figure)| figure.is_finite()), "a run gave no figure");
    Ok(())
}

/// Prints the table of rates. Returns a title and the ratio of the rates for each comparison.
fn compare_rates(
    redis: &Server,
    zookeeper: &Server,
    duration: Duration,
) -> Result<Vec<(&'static str, f64)>> {
    let uniform = |kind, pause| Workload {
        clients: vec![Clients { count: CLIENTS, kind, hold: MS, pause }],
        duration,
    };
    let paused = uniform(Kind::Permit, MS);
    let unpaused = uniform(Kind::Permit, Duration::ZERO);
    let slots = uniform(Kind::Slot, Duration::ZERO);
    let mixed = uniform(Kind::Mixed, MS);

    let mut ratios = Vec::new();
    println!("| workload | library | grants/s | p50 wait | p99 wait | most/least |");
    println!("|---|---|---|---|---|---|");
    for (title, name, workload, server, peer) in [
        ("Semaphore, times redis-semaphore's rate", "Semaphore", &paused, redis, &peers::NPM),
        ("The same without a pause", "Semaphore, no pause", &unpaused, redis, &peers::NPM),
        ("The same with `slots_only`", "Slots only, no pause", &slots, redis, &peers::NPM),
        ("Semaphore, times Curator's rate", "Semaphore", &paused, zookeeper, &peers::CURATOR),
        (
            "Readers and writers, times Curator's rate",
            "Readers and writers",
            &mixed,
            zookeeper,
            &peers::CURATOR,
        ),
    ] {
        ratios.push((title, server.compare_with(peer, name, workload)?));
    }
    print_row("Readers and writers", "Tenure, Redis", &redis.run_rounds(&mixed)?);
    Ok(ratios)
}

/// Measures one writer among overlapping readers. Returns how long it waits after all earlier
/// requests have ended, as a multiple of the time for which a reader holds the lock.
fn writers_extra_wait(server: &Server, duration: Duration) -> Result<f64> {
    let hold = 50 * MS;
    let readers = Clients { count: CLIENTS - 1, kind: Kind::Read, hold, pause: Duration::ZERO };
    let writer = Clients { count: 1, kind: Kind::Write, hold: MS, pause: 70 * MS };
    let workload = Workload { clients: vec![readers, writer], duration };

    let extra = median(&server.run_rounds(&workload)?, |outcome| outcome.writers_extra_wait);
    Ok(extra / hold.as_secs_f64())
}

/// A server to run on, and the number of rounds for each workload.
struct Server {
    name: &'static str,
    scheme: &'static str,
    port: u16,
    rounds: usize,
}

impl Server {
    /// Runs Tenure and `peer` alternately, prints both, and returns the median ratio of their
    /// rates.
    fn compare_with(&self, peer: &Peer, name: &str, workload: &Workload) -> Result<f64> {
        let mut ours = Vec::new();
        let mut theirs = Vec::new();
        let mut ratios = Vec::new();
        for _ in 0..self.rounds {
            let our = self.run_once(workload)?;
            let their = Outcome::of(workload, peer.run(self.port, workload)?)?;
            // A peer that got no grant shows a broken run, and must not count as beaten.
            ratios.push(if their.rate > 0.0 { our.rate / their.rate } else { f64::NAN });
            ours.push(our);
            theirs.push(their);
        }

        print_row(name, &format!("Tenure, {}", self.name), &ours);
        print_row(name, peer.name, &theirs);
        Ok(percentile(ratios, 50))
    }

    /// Runs every round with Tenure only.
    fn run_rounds(&self, workload: &Workload) -> Result<Vec<Outcome>> {
        (0..self.rounds).map(|_| self.run_once(workload)).collect()
    }

    fn run_once(&self, workload: &Workload) -> Result<Outcome> {
        let url = format!("{}://127.0.0.1:{}", self.scheme, self.port);
        Outcome::of(workload, ours::run(&url, workload)?)
    }
}

fn print_row(workload: &str, library: &str, outcomes: &[Outcome]) {
    let rate = median(outcomes, |outcome| outcome.rate);
    let spread = median(outcomes, |outcome| outcome.spread);
    let p50 = median(outcomes, |outcome| outcome.p50) * 1e3;
    let p99 = median(outcomes, |outcome| outcome.p99) * 1e3;
    println!("| {workload} | {library} | {rate:.0} | {p50:.1} ms | {p99:.1} ms | {spread:.1} |");
}

fn median(outcomes: &[Outcome], figure: fn(&Outcome) -> f64) -> f64 {
    percentile(outcomes.iter().map(figure).collect(), 50)
}
