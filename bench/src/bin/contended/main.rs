//! How fast one lock goes round among clients that all want it, by Tenure, by other locks, and by what each
//! server can do at best. Each argument is `PART=URL`, where the parts are `fair-queue` (on Redis), `advisory` (on
//! PostgreSQL), `redis`, `postgres`, `etcd` and `zookeeper`.
//! Prints tables in Markdown, and fails if a figure misses its aim.
//!
//! Each contest has a process of its own, since the first in a process is slower than those after it.

mod aims;
mod contenders;
mod contest;
mod peers;
mod raw;

use std::{env, time::Duration};

use anyhow::{Context as _, Result, bail};

use crate::{aims::Aims, contest::Outcome, peers::Peer};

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
    let mut aims = Aims::default();
    for argument in arguments {
        let (server, url) = argument.split_once('=').context("write server=URL")?;
        match server {
            "fair-queue" => fair_queue(url, &mut aims)?,
            "advisory" => advisory(url, &mut aims)?,
            "redis" => redis(url, &mut aims)?,
            "postgres" => postgres(url)?,
            "etcd" => etcd(url, &mut aims)?,
            "zookeeper" => zookeeper(url, &mut aims)?,
            _ => bail!("there is no benchmark of {server}"),
        }
    }
    aims.judge()
}

fn fair_queue(url: &str, aims: &mut Aims) -> Result<()> {
    let (of_baseline, few) = beside(FEW, BLPOP, FAIR_QUEUE, url)?;
    aims.at_least("Fair queue, of the baseline", of_baseline, 0.5);
    aims.at_most("Fair queue, most/least", few.spread, 1.2);
    Ok(())
}

fn redis(url: &str, aims: &mut Aims) -> Result<()> {
    let (_, many) = beside(MANY, BLPOP, FAIR_QUEUE, url)?;
    aims.at_most("Fair queue, 200 clients, p99 in turns", p99_in_turns(many, MANY), 2.0);
    alone("Tenure, Redis, polling and wake-ups", "redis", url)?;
    other(&peers::REDIS_PY, url)?;
    other(&peers::REDLOCK, url)
}

fn advisory(url: &str, aims: &mut Aims) -> Result<()> {
    let limit = ("Postgres: pg_advisory_lock, no token", "pg_advisory_lock");
    let advisory = ("Tenure, Postgres, advisory lock", "postgres-advisory");
    let (of_baseline, _) = beside(FEW, limit, advisory, url)?;
    aims.at_least("Advisory lock, of the baseline", of_baseline, 0.7);
    Ok(())
}

fn postgres(url: &str) -> Result<()> {
    alone("Tenure, Postgres, lease table", "postgres", url)?;
    other(&peers::PSYCOPG, url)
}

fn etcd(url: &str, aims: &mut Aims) -> Result<()> {
    aims.at_least("etcd, hand-offs/s", alone("Tenure, etcd", "etcd", url)?.rate, 150.0);
    Ok(())
}

fn zookeeper(url: &str, aims: &mut Aims) -> Result<()> {
    let (mut ours, mut curators) = (vec![], vec![]);
    for _ in 0..ROUNDS {
        ours.push(contenders::contest("zookeeper", FEW, url)?);
        curators.push(peers::CURATOR.contest(url)?);
    }
    let ratios = ours.iter().zip(&curators).map(|(ours, curator)| ours.rate / curator.rate);
    aims.at_least("ZooKeeper, of Curator's rate", quartiles(ratios.collect())[1], 1.0);
    row("Tenure, ZooKeeper", FEW, ours, "– | –");
    row(peers::CURATOR.name, FEW, curators, "– | –");
    other(&peers::KAZOO, url)
}

/// What a server does at best, without a lock's promises, and a lock: in turn, so that a machine that slows down
/// favours neither. Gives the lock's part of the former's rate, to begin with, and how it went.
fn beside(
    clients: usize,
    limit: (&str, &str),
    lock: (&str, &str),
    url: &str,
) -> Result<(f64, Outcome)> {
    let (mut limits, mut locks, mut begun, mut settled) = (vec![], vec![], vec![], vec![]);
    for _ in 0..ROUNDS_IN_TURN {
        let at_best = contenders::contest(limit.1, clients, url)?;
        let ours = contenders::contest(lock.1, clients, url)?;
        begun.push(ours.begun / at_best.begun);
        settled.push(ours.rate / at_best.rate);
        limits.push(at_best);
        locks.push(ours);
    }
    row(limit.0, clients, limits, "1.00 | 1.00");
    let ratios = [begun, settled].map(quartiles);
    let shown = ratios.map(|[low, median, high]| format!("{median:.2} ({low:.2}–{high:.2})"));
    Ok((ratios[0][1], row(lock.0, clients, locks, &shown.join(" | "))))
}

/// A store whose server has nothing simpler to be held against.
fn alone(name: &str, contender: &str, url: &str) -> Result<Outcome> {
    let outcomes = (0..ROUNDS).map(|_| contenders::contest(contender, FEW, url));
    Ok(row(name, FEW, outcomes.collect::<Result<_>>()?, "– | –"))
}

fn other(peer: &Peer, url: &str) -> Result<()> {
    let outcomes = (0..ROUNDS).map(|_| peer.contest(url));
    row(peer.name, FEW, outcomes.collect::<Result<_>>()?, "– | –");
    Ok(())
}

/// Prints the median of each figure, and gives them.
fn row(name: &str, clients: usize, outcomes: Vec<Outcome>, ratios: &str) -> Outcome {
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
        "| {name} | {clients} | {ratios} | {rate:.0} | {p50:.1?} | {p99:.1?} | {to_ideal:.2} | {spread:.2} |"
    );
    outcome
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
