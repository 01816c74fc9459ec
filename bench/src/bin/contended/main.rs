//! Measures how fast one lock passes between clients that all want it. It compares Tenure with
//! other libraries. On Redis and PostgreSQL there is also a baseline: the server's simplest lock.
//!
//! Each argument is `PART=URL`. The parts are `fair-queue` (on Redis), `advisory` (on PostgreSQL),
//! `redis`, `postgres`, `etcd` and `zookeeper`. The output is a Markdown table.
//!
//! Each contest runs in its own process, because the first in a process is slower than later ones.

mod contenders;
mod contest;
mod peers;
mod raw;

use std::{env, time::Duration};

use anyhow::{Context as _, Result, bail};

use crate::{contest::Outcome, peers::Peer};

/// The number of contests per row. It is odd, so that there is a median.
const ROUNDS: usize = 5;
/// The number of contests per row in a comparison with a baseline. It needs more, because a contest
/// takes less than a second and a shared machine can be slow for many seconds.
const BASELINE_ROUNDS: usize = 15;
const FEW_CLIENTS: usize = 8;
const MANY_CLIENTS: usize = 200;

/// The two ratio columns of a row that has no baseline.
const NO_RATIOS: &str = "– | –";

/// A lock under test.
#[derive(Clone, Copy)]
struct Entry {
    /// The first column of its row.
    label: &'static str,
    /// Its name for [`contenders::run`].
    contender: &'static str,
}

const BLPOP: Entry =
    Entry { label: "Redis: a token in a list, BLPOP, no expiry", contender: "blpop" };
const FAIR_QUEUE: Entry = Entry { label: "Tenure, Redis, fair queue", contender: "redis-fair" };

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if let [contest, contender, clients, url] = &arguments[..]
        && contest == contenders::CONTEST
    {
        return contenders::run(contender, clients.parse()?, url);
    }

    println!(
        "| | clients | of the baseline | settled | hand-offs/s | p50 wait | p99 wait | p99 in rounds | most/least |"
    );
    println!("|---|---|---|---|---|---|---|---|---|");
    let mut curator_ratio = None;
    for argument in arguments {
        let (part, url) = argument.split_once('=').context("expected PART=URL")?;
        match part {
            "fair-queue" => compare_with_baseline(FEW_CLIENTS, BLPOP, FAIR_QUEUE, url)?,
            "advisory" => advisory(url)?,
            "redis" => redis(url)?,
            "postgres" => postgres(url)?,
            "etcd" => measure_alone("Tenure, etcd", "etcd", url)?,
            "zookeeper" => curator_ratio = Some(zookeeper(url)?),
            _ => bail!("there is no benchmark of {part}"),
        }
    }

    if let Some(ratio) = curator_ratio {
        println!("\nOn ZooKeeper, the median ratio of Tenure's rate to Curator's is {ratio:.1}.");
    }
    Ok(())
}

fn redis(url: &str) -> Result<()> {
    compare_with_baseline(MANY_CLIENTS, BLPOP, FAIR_QUEUE, url)?;
    measure_alone("Tenure, Redis, polling and wake-ups", "redis", url)?;
    measure_peer(&peers::REDIS_PY, url)?;
    measure_peer(&peers::REDLOCK, url)
}

fn advisory(url: &str) -> Result<()> {
    let baseline =
        Entry { label: "Postgres: pg_advisory_lock, no token", contender: "pg_advisory_lock" };
    let tenure = Entry { label: "Tenure, Postgres, advisory lock", contender: "postgres-advisory" };
    compare_with_baseline(FEW_CLIENTS, baseline, tenure, url)
}

fn postgres(url: &str) -> Result<()> {
    measure_alone("Tenure, Postgres, lease table", "postgres", url)?;
    measure_peer(&peers::PSYCOPG, url)
}

/// Prints ZooKeeper's rows, and returns the median ratio of Tenure's rate to Curator's.
fn zookeeper(url: &str) -> Result<f64> {
    let mut ours = Vec::new();
    let mut curators = Vec::new();
    for _ in 0..ROUNDS {
        ours.push(contenders::contest("zookeeper", FEW_CLIENTS, url)?);
        curators.push(peers::CURATOR.contest(url)?);
    }
    let ratios = ours.iter().zip(&curators).map(|(ours, curator)| ours.rate / curator.rate);
    let [_, median_ratio, _] = quartiles(ratios.collect());

    print_row("Tenure, ZooKeeper", FEW_CLIENTS, ours, NO_RATIOS);
    print_row(peers::CURATOR.name, FEW_CLIENTS, curators, NO_RATIOS);
    measure_peer(&peers::KAZOO, url)?;
    Ok(median_ratio)
}

/// Prints rows for `lock` and for `baseline`, which lacks a lock's guarantees. Their contests
/// alternate, so that a machine that slows down favours neither.
fn compare_with_baseline(clients: usize, baseline: Entry, lock: Entry, url: &str) -> Result<()> {
    let mut baseline_outcomes = Vec::new();
    let mut lock_outcomes = Vec::new();
    let mut initial_ratios = Vec::new();
    let mut settled_ratios = Vec::new();
    for _ in 0..BASELINE_ROUNDS {
        let best = contenders::contest(baseline.contender, clients, url)?;
        let ours = contenders::contest(lock.contender, clients, url)?;
        initial_ratios.push(ours.initial_rate / best.initial_rate);
        settled_ratios.push(ours.rate / best.rate);
        baseline_outcomes.push(best);
        lock_outcomes.push(ours);
    }

    print_row(baseline.label, clients, baseline_outcomes, "1.0 | 1.0");
    let ratios = [initial_ratios, settled_ratios].map(quartiles);
    let cells = ratios.map(|[low, median, high]| format!("{median:.1} ({low:.1}–{high:.1})"));
    print_row(lock.label, clients, lock_outcomes, &cells.join(" | "));
    Ok(())
}

/// Prints the row of a store whose server has no simpler lock to serve as a baseline.
fn measure_alone(label: &str, contender: &str, url: &str) -> Result<()> {
    let outcomes = (0..ROUNDS).map(|_| contenders::contest(contender, FEW_CLIENTS, url));
    print_row(label, FEW_CLIENTS, outcomes.collect::<Result<_>>()?, NO_RATIOS);
    Ok(())
}

/// Prints the row of another library.
fn measure_peer(peer: &Peer, url: &str) -> Result<()> {
    let outcomes = (0..ROUNDS).map(|_| peer.contest(url));
    print_row(peer.name, FEW_CLIENTS, outcomes.collect::<Result<_>>()?, NO_RATIOS);
    Ok(())
}

/// Prints the median of each figure.
fn print_row(label: &str, clients: usize, outcomes: Vec<Outcome>, ratios: &str) {
    let median = |figure: fn(&Outcome) -> f64| {
        let [_, median, _] = quartiles(outcomes.iter().map(figure).collect());
        median
    };
    let rate = median(|outcome| outcome.rate);
    let p50 = Duration::from_secs_f64(median(|outcome| outcome.p50.as_secs_f64()));
    let p99 = Duration::from_secs_f64(median(|outcome| outcome.p99.as_secs_f64()));
    let spread = median(|outcome| outcome.spread);

    // The p99 wait, as a multiple of the time in which each other client gets the lock once.
    let relative_p99 = p99.as_secs_f64() * rate / (clients - 1) as f64;
    println!(
        "| {label} | {clients} | {ratios} | {rate:.0} | {p50:.1?} | {p99:.1?} | {relative_p99:.1} | {spread:.1} |"
    );
}

/// Returns the lower quartile, the median and the upper quartile.
fn quartiles(mut figures: Vec<f64>) -> [f64; 3] {
    figures.sort_by(f64::total_cmp);
    [1, 2, 3].map(|quarter| figures[figures.len() * quarter / 4])
}
