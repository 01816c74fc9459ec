//! How fast one lock goes round among clients that all want it, by Tenure, by other locks, and by what each
//! server can do at best. Arguments: `redis=URL`, `postgres=URL`, `etcd=URL` and `zookeeper=URL`, each if wanted.
//! Prints a table in Markdown.
//!
//! Each contest has a process of its own, since the first in a process is slower than those after it.

mod contenders;
mod contest;
mod peers;
mod raw;

use std::env;

use anyhow::{Context as _, Result, bail};

use crate::{contest::Outcome, peers::Peer};

/// Odd, so that there is a median.
const ROUNDS: usize = 5;
/// Of a ratio. One takes less than a second, and a shared machine is slow for many seconds on end.
const ROUNDS_IN_TURN: usize = 61;
const FEW: usize = 8;
const MANY: usize = 200;

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    if let [contest, contender, clients, url] = &arguments[..]
        && contest == contenders::CONTEST
    {
        return contenders::run(contender, clients.parse()?, url);
    }
    println!(
        "| | clients | of the limit | settled | hand-offs/s | p50 wait | p99 wait | to the ideal | most/least |"
    );
    println!("|---|---|---|---|---|---|---|---|---|");
    for argument in arguments {
        let (server, url) = argument.split_once('=').context("write server=URL")?;
        match server {
            "redis" => redis(url)?,
            "postgres" => postgres(url)?,
            "etcd" => alone("Tenure, etcd", "etcd", url)?,
            "zookeeper" => {
                alone("Tenure, ZooKeeper", "zookeeper", url)?;
                others(peers::ZOOKEEPER, url)?;
            }
            _ => bail!("there is no benchmark of {server}"),
        }
    }
    Ok(())
}

fn redis(url: &str) -> Result<()> {
    for clients in [FEW, MANY] {
        beside(
            clients,
            ("Redis: a token in a list, BLPOP, no expiry", "blpop"),
            ("Tenure, Redis, fair queue", "redis-fair"),
            url,
        )?;
    }
    alone("Tenure, Redis, polling and wake-ups", "redis", url)?;
    others(peers::REDIS, url)
}

fn postgres(url: &str) -> Result<()> {
    beside(
        FEW,
        ("Postgres: pg_advisory_lock, no token", "pg_advisory_lock"),
        ("Tenure, Postgres, advisory lock", "postgres-advisory"),
        url,
    )?;
    alone("Tenure, Postgres, lease table", "postgres", url)?;
    others(peers::POSTGRES, url)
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
    row(limit.0, clients, median(limits, |outcome| outcome.rate)?, "1.00 | 1.00");
    let ratios = format!("{} | {}", quartiles(begun), quartiles(settled));
    row(lock.0, clients, median(locks, |outcome| outcome.rate)?, &ratios);
    Ok(())
}

/// A store whose server has nothing simpler to be held against.
fn alone(name: &str, contender: &str, url: &str) -> Result<()> {
    let outcomes = (0..ROUNDS).map(|_| contenders::contest(contender, FEW, url));
    row(name, FEW, median(outcomes.collect::<Result<_>>()?, |outcome| outcome.rate)?, "– | –");
    Ok(())
}

fn others(peers: &[Peer], url: &str) -> Result<()> {
    let port = url.rsplit(':').next().and_then(|rest| rest.split('/').next());
    let port = port.context("the URL has no port")?;
    for peer in peers {
        let outcomes = (0..ROUNDS).map(|_| peer.contest(port)).collect::<Result<_>>()?;
        row(peer.name, FEW, median(outcomes, |outcome| outcome.rate)?, "– | –");
    }
    Ok(())
}

fn median<T>(mut all: Vec<T>, by: impl Fn(&T) -> f64) -> Result<T> {
    all.sort_by(|one, other| by(one).total_cmp(&by(other)));
    let middle = all.len() / 2;
    all.into_iter().nth(middle).context("no round")
}

/// The median, and where the middle half lies.
fn quartiles(mut ratios: Vec<f64>) -> String {
    ratios.sort_by(f64::total_cmp);
    let [low, median, high] = [1, 2, 3].map(|quarter| ratios[ratios.len() * quarter / 4]);
    format!("{median:.2} ({low:.2}–{high:.2})")
}

fn row(name: &str, clients: usize, outcome: Outcome, ratios: &str) {
    let Outcome { rate, p50, p99, spread, .. } = outcome;
    let to_ideal = p99.as_secs_f64() * rate / (clients - 1) as f64;
    println!(
        "| {name} | {clients} | {ratios} | {rate:.0} | {p50:.1?} | {p99:.1?} | {to_ideal:.2} | {spread:.2} |"
    );
}
