//! How fast one lock goes round among clients that all want it, by Tenure, by other locks, and by what each
//! server can do at best. Each argument is `PART=URL`, where the parts are `fair-queue` (on Redis), `advisory` (on
//! PostgreSQL), `redis`, `postgres`, `etcd` and `zookeeper`.
//! Prints tables in Markdown.
//!
//! Each contest has a process of its own, since the first in a process is slower than those after it.

mod contenders;
mod contest;
mod peers;
mod raw;

use std::{env, time::Duration};

use anyhow::{Context as _, Result, bail};

use crate::{contest::Outcome, peers::Peer};

/// Odd, so that there is a median.
const ROUNDS: usize = 5;
/// Of a ratio. One takes less than a second, and a shared machine is slow for many seconds on end.
const ROUNDS_IN_TURN: usize = 15;
const FEW: usize = 8;
const MANY: usize = 200;

const BLPOP: (&str, &str) = ("Redis: a token in a list, BLPOP, no expiry", "blpop");
const FAIR_QUEUE: (&str, &str) = ("Tenure, Redis, fair queue", "redis-fair");

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if let [contest, contender, clients, url] = &arguments[..]
        && contest == contenders::CONTEST
    {
        return contenders::run(contender, clients.parse()?, url);
    }
    println!(
        "| | clients | of the baseline | settled | hand-offs/s | p50 wait | p99 wait | p99 in turns | most/least |"
    );
    println!("|---|---|---|---|---|---|---|---|---|");
    let mut of_curator = None;
    for argument in arguments {
        let (server, url) = argument.split_once('=').context("write server=URL")?;
        match server {
            "fair-queue" => beside(FEW, BLPOP, FAIR_QUEUE, url)?,
            "advisory" => advisory(url)?,
            "redis" => redis(url)?,
            "postgres" => postgres(url)?,
            "etcd" => alone("Tenure, etcd", "etcd", url)?,
            "zookeeper" => of_curator = Some(zookeeper(url)?),
            _ => bail!("there is no benchmark of {server}"),
        }
    }
    if let Some(ratio) = of_curator {
        println!("\nOn ZooKeeper, the median ratio of Tenure's rate to Curator's is {ratio:.1}.");
    }
    Ok(())
}

fn redis(url: &str) -> Result<()> {
    beside(MANY, BLPOP, FAIR_QUEUE, url)?;
    alone("Tenure, Redis, polling and wake-ups", "redis", url)?;
    other(&peers::REDIS_PY, url)?;
    other(&peers::REDLOCK, url)
}

fn advisory(url: &str) -> Result<()> {
    let limit = ("Postgres: pg_advisory_lock, no token", "pg_advisory_lock");
    let advisory = ("Tenure, Postgres, advisory lock", "postgres-advisory");
    beside(FEW, limit, advisory, url)
}

fn postgres(url: &str) -> Result<()> {
    alone("Tenure, Postgres, lease table", "postgres", url)?;
    other(&peers::PSYCOPG, url)
}

/// Returns the median ratio of Tenure's rate to Curator's.
fn zookeeper(url: &str) -> Result<f64> {
    let (mut ours, mut curators) = (vec![], vec![]);
    for _ in 0..ROUNDS {
        ours.push(contenders::contest("zookeeper", FEW, url)?);
        curators.push(peers::CURATOR.contest(url)?);
    }
    let ratios = ours.iter().zip(&curators).map(|(ours, curator)| ours.rate / curator.rate);
    let [_, of_curator, _] = quartiles(ratios.collect());
    row("Tenure, ZooKeeper", FEW, ours, "– | –");
    row(peers::CURATOR.name, FEW, curators, "– | –");
    other(&peers::KAZOO, url)?;
    Ok(of_curator)
}

/// What a server does at best, without a lock's promises, and a lock: in turn, so that a machine that slows down
/// favours neither.
fn beside(clients: usize, limit: (&str, &str), lock: (&str, &str), url: &str) -> Result<()> {
    let (mut limits, mut locks, mut begun, mut settled) = (vec![], vec![], vec![], vec![]);
    for _ in 0..ROUNDS_IN_TURN {
        let at_best = contenders::contest(limit.1, clients, url)?;
        let ours = contenders::contest(lock.1, clients, url)?;
        begun.push(ours.begun / at_best.begun);
        settled.push(ours.rate / at_best.rate);
        limits.push(at_best);
        locks.push(ours);
    }
    row(limit.0, clients, limits, "1.0 | 1.0");
    let ratios = [begun, settled].map(quartiles);
    let shown = ratios.map(|[low, median, high]| format!("{median:.1} ({low:.1}–{high:.1})"));
    row(lock.0, clients, locks, &shown.join(" | "));
    Ok(())
}

/// A store whose server has nothing simpler to be held against.
fn alone(name: &str, contender: &str, url: &str) -> Result<()> {
    let outcomes = (0..ROUNDS).map(|_| contenders::contest(contender, FEW, url));
    row(name, FEW, outcomes.collect::<Result<_>>()?, "– | –");
    Ok(())
}

fn other(peer: &Peer, url: &str) -> Result<()> {
    let outcomes = (0..ROUNDS).map(|_| peer.contest(url));
    row(peer.name, FEW, outcomes.collect::<Result<_>>()?, "– | –");
    Ok(())
}

/// Prints the median of each figure.
fn row(name: &str, clients: usize, outcomes: Vec<Outcome>, ratios: &str) {
    let median = |of: fn(&Outcome) -> f64| quartiles(outcomes.iter().map(of).collect())[1];
    let outcome = Outcome {
        begun: median(|outcome| outcome.begun),
        rate: median(|outcome| outcome.rate),
        p50: Duration::from_secs_f64(median(|outcome| outcome.p50.as_secs_f64())),
        p99: Duration::from_secs_f64(median(|outcome| outcome.p99.as_secs_f64())),
        spread: median(|outcome| outcome.spread),
    };
    let (Outcome { rate, p50, p99, spread, .. }, to_ideal) =
        (outcome, p99_in_turns(outcome, clients));
    println!(
        "| {name} | {clients} | {ratios} | {rate:.0} | {p50:.1?} | {p99:.1?} | {to_ideal:.1} | {spread:.1} |"
    );
}

/// The median, between the ends of the middle half.
fn quartiles(mut figures: Vec<f64>) -> [f64; 3] {
    figures.sort_by(f64::total_cmp);
    [1, 2, 3].map(|quarter| figures[figures.len() * quarter / 4])
}

/// The p99 wait, in turns of all the others.
fn p99_in_turns(outcome: Outcome, clients: usize) -> f64 {
    outcome.p99.as_secs_f64() * outcome.rate / (clients - 1) as f64
}
