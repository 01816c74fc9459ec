//! Compares Tenure with a peer when many tasks of one process each use their own lock name. A
//! *pair* is one acquire and its release.
//!
//! Usage: `names redis|postgres URL PORT`, where `PORT` is that of the URL's server on 127.0.0.1.
//! `names LANGUAGE URL PORT COMMAND…` measures a [`Program`] on Redis.

mod client;
#[path = "../../delay.rs"]
mod delay;
mod program;
#[path = "../../upsert.rs"]
mod upsert;

use std::{env, net::Ipv4Addr, time::Duration};

use anyhow::{Result, bail};
use tokio::runtime::Runtime;

use crate::{
    client::{Client, Contestant},
    program::Program,
    upsert::UpsertLock,
};

/// The number of rounds. It is odd, so that there is a median.
const ROUNDS: usize = 9;

/// The round trip of a network within one data centre.
const DELAY: Duration = Duration::from_micros(500);

/// The pairs a second in one round.
#[derive(Clone, Copy, Default)]
struct Rates {
    ours: f64,
    /// Those of the peer's fastest setting.
    peer: f64,
}

fn main() -> Result<()> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    let [subject, url, port, command @ ..] = &arguments[..] else {
        bail!("give redis|postgres URL PORT, or LANGUAGE URL PORT COMMAND")
    };
    let relay = delay::relay((Ipv4Addr::LOCALHOST, port.parse()?).into(), DELAY)?;
    let distant = url.replace(&format!(":{port}"), &format!(":{}", relay.port()));

    let runtime = Runtime::new()?;
    for (delay, url) in [("none", url), ("0.5 ms", &distant)] {
        match subject.as_str() {
            "redis" => runtime.block_on(on_redis(delay, url))?,
            "postgres" => runtime.block_on(on_postgres(delay, url))?,
            language => runtime.block_on(in_language(language, command, delay, url))?,
        }
    }
    Ok(())
}

async fn on_redis(delay: &str, url: &str) -> Result<()> {
    let rslock = [Client::rslock(url, false)?, Client::rslock(url, true)?];
    let full = Client::tenure(url).await?;
    let lite = Client::lite(url).await?;

    for (title, client) in [("`tenure`", full), ("`tenure-lite`", lite)] {
        for tasks in [1, 16, 64, 640] {
            let figures = compare(&client, &rslock, tasks).await?;
            println!("| {title} on Redis | {tasks} | {delay} | {figures} |");
        }
    }
    Ok(())
}

async fn on_postgres(delay: &str, url: &str) -> Result<()> {
    const TASKS: usize = 64;

    tenure::init(url).await?;
    UpsertLock::create_table(url).await?;
    let upsert = [Client::upsert(url).await?];
    let full = Client::tenure(url).await?;

    let figures = compare(&full, &upsert, TASKS).await?;
    println!("| `tenure` on PostgreSQL | {TASKS} | {delay} | {figures} |");
    Ok(())
}

async fn in_language(language: &str, command: &[String], delay: &str, url: &str) -> Result<()> {
    const CALLERS: usize = 64;
    /// A compiler that runs with the program needs tens of thousands of pairs.
    const WARM_UP_ROUNDS: usize = 10;

    let rslock = [Client::rslock(url, false)?, Client::rslock(url, true)?];
    let program = Program::start(command, url)?;
    for _ in 0..WARM_UP_ROUNDS {
        program.pairs(CALLERS).await?;
    }

    let figures = compare(&program, &rslock, CALLERS).await?;
    println!("| {language} | {CALLERS} | {delay} | {figures} |");
    Ok(())
}

/// Measures `ours` and each of the peer's settings, and returns the cells of their row.
async fn compare(ours: &impl Contestant, peer: &[Client], tasks: usize) -> Result<String> {
    let mut rounds = [Rates::default(); ROUNDS];
    for (round, rates) in rounds.iter_mut().enumerate() {
        // The clients alternate in going first, so that a machine that slows down favours neither.
        if round % 2 == 0 {
            rates.ours = ours.pairs_per_second(tasks).await?;
            rates.peer = fastest(peer, tasks).await?;
        } else {
            rates.peer = fastest(peer, tasks).await?;
            rates.ours = ours.pairs_per_second(tasks).await?;
        }
    }

    rounds.sort_by(|a, b| a.ratio().total_cmp(&b.ratio()));
    let [least, median, most] = [0, ROUNDS / 2, ROUNDS - 1].map(|index| rounds[index].ratio());
    let Rates { ours, peer } = rounds[ROUNDS / 2];
    Ok(format!("{ours:.0} | {peer:.0} | {median:.2} | {least:.1} to {most:.1}"))
}

async fn fastest(clients: &[Client], tasks: usize) -> Result<f64> {
    let mut rate = 0.0;
    for client in clients {
        rate = client.pairs_per_second(tasks).await?.max(rate);
    }
    Ok(rate)
}

impl Rates {
    fn ratio(self) -> f64 {
        self.ours / self.peer
    }
}
