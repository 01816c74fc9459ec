//! Measures what a fleet of clients on unrelated locks costs its server. A *pair* is one acquire
//! and its release. This works only on Linux.
//!
//! Usage: `fleet rates|idle TITLE URL PID`, where `PID` is the process ID of the URL's server.
//! `rates` compares Tenure with a bare lock, beside clients that wait for other locks. `idle`
//! compares Tenure alone with Tenure beside clients that no longer wait.

mod client;
#[path = "../../raw.rs"]
mod raw;
mod round;
mod server_cpu;
#[path = "../../spread.rs"]
mod spread;
mod strict;
#[path = "../../upsert.rs"]
mod upsert;
mod waiters;

use std::{array, env, time::Duration};

use anyhow::{Result, bail};
use futures_util::future::try_join_all;
use tokio::time::sleep;

use crate::{client::Client, round::Sample, spread::spread, waiters::Waiters};

/// The numbers of rounds. They are odd, so that there is a median.
const RATE_ROUNDS: usize = 7;
const IDLE_ROUNDS: usize = 5;

const MOST_CLIENTS: usize = 32;
const CLIENT_COUNTS: [usize; 3] = [1, 8, MOST_CLIENTS];
const WAITERS: usize = 32;
const IDLE_CLIENTS: usize = 80;

/// How long the idle clients have been idle when a round begins.
const IDLE_TIME: Duration = Duration::from_secs(3);

/// A run that takes longer than this has stalled.
const TIME_LIMIT: Duration = Duration::from_secs(150);

/// The server under test.
struct Server<'a> {
    title: &'a str,
    url: &'a str,
    pid: u32,
}

/// One round of the case that is measured, and one of the case that it is compared with.
#[derive(Clone, Copy, Default)]
struct Comparison {
    measured: Sample,
    baseline: Sample,
}

/// A comparison for each number of clients.
type Round = [Comparison; CLIENT_COUNTS.len()];

// With one thread here, the bare clients share a thread, as Tenure's clients share Tenure's.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    strict::fail_after(TIME_LIMIT);

    let arguments: Vec<_> = env::args().skip(1).collect();
    match arguments.as_slice() {
        [mode, url, name] if mode == waiters::MODE => waiters::wait_once(url, name).await,
        [mode, title, url, pid] if mode == "rates" => {
            compare_rates(&Server { title, url, pid: pid.parse()? }).await
        }
        [mode, title, url, pid] if mode == "idle" => {
            compare_idle(&Server { title, url, pid: pid.parse()? }).await
        }
        _ => bail!("usage: fleet rates|idle TITLE URL PID"),
    }
}

/// Prints a row for each number of clients, without and beside waiters. Both cases are in each
/// round, so that a machine that slows down favours neither.
async fn compare_rates(server: &Server<'_>) -> Result<()> {
    client::init(server.url).await?;
    let mut tenure = try_join_all((0..MOST_CLIENTS).map(|_| Client::tenure(server.url))).await?;
    let mut bare = try_join_all((0..MOST_CLIENTS).map(|_| Client::bare(server.url))).await?;

    let mut alone = [Round::default(); RATE_ROUNDS];
    let mut beside = [Round::default(); RATE_ROUNDS];
    for (alone, beside) in alone.iter_mut().zip(&mut beside) {
        *alone = take_turns(server, &mut tenure, &mut bare).await?;
        let waiters = Waiters::start(server.url, WAITERS).await?;
        *beside = take_turns(server, &mut tenure, &mut bare).await?;
        // This proves that they waited throughout.
        waiters.serve().await?.stop()?;
    }

    for (waiters, rounds) in [(0, alone), (WAITERS, beside)] {
        for (index, clients) in CLIENT_COUNTS.into_iter().enumerate() {
            let rate_of = |round: Round| round[index].measured.pairs_per_second;
            let [_, rate, _] = spread(rounds.map(rate_of));
            let kept: [_; RATE_ROUNDS] =
                array::from_fn(|at| rate_of(rounds[at]) / rate_of(alone[at]));
            let [_, kept, _] = spread(kept);
            let cells = comparison_cells(&rounds.map(|round| round[index]));
            println!(
                "| {} | {clients} | {waiters} | {rate:.0} | {kept:.2} | {cells} |",
                server.title
            );
        }
    }
    Ok(())
}

/// Lets each number of Tenure's clients take turns with as many bare ones.
async fn take_turns(
    server: &Server<'_>,
    tenure: &mut [Client],
    bare: &mut [Client],
) -> Result<Round> {
    round::warm_up(tenure).await?;
    round::warm_up(bare).await?;

    let mut comparisons = Round::default();
    for (comparison, count) in comparisons.iter_mut().zip(CLIENT_COUNTS) {
        comparison.measured = round::measure(&mut tenure[..count], server.pid).await?;
        comparison.baseline = round::measure(&mut bare[..count], server.pid).await?;
    }
    Ok(comparisons)
}

/// Compares Tenure with the bare lock.
fn comparison_cells(rounds: &[Comparison; RATE_ROUNDS]) -> String {
    let [least, median, most] = spread(
        rounds.map(|round| round.measured.pairs_per_second / round.baseline.pairs_per_second),
    );
    let [_, cpu, _] = spread(rounds.map(|round| round.measured.server_micros));
    let [_, bare_cpu, _] = spread(rounds.map(|round| round.baseline.server_micros));
    format!("{median:.2} | {least:.2} to {most:.2} | {cpu:.0} µs | {bare_cpu:.0} µs")
}

/// Prints the row of the server's CPU time for one client's pair, without and with idle clients.
async fn compare_idle(server: &Server<'_>) -> Result<()> {
    tenure::init(server.url).await?;
    let mut client = [Client::tenure(server.url).await?];

    let mut rounds = [Comparison::default(); IDLE_ROUNDS];
    for comparison in &mut rounds {
        // The warm-up also gives the server time to end the previous round's sessions.
        round::warm_up(&mut client).await?;
        comparison.baseline = round::measure(&mut client, server.pid).await?;

        let idle = Waiters::start(server.url, IDLE_CLIENTS).await?.serve().await?;
        sleep(IDLE_TIME).await;
        round::warm_up(&mut client).await?;
        comparison.measured = round::measure(&mut client, server.pid).await?;
        idle.stop()?;
    }

    let [_, alone, _] = spread(rounds.map(|round| round.baseline.server_micros));
    let [_, beside, _] = spread(rounds.map(|round| round.measured.server_micros));
    let [least, median, most] =
        spread(rounds.map(|round| round.measured.server_micros / round.baseline.server_micros));
    let times = format!("{alone:.0} µs | {beside:.0} µs");
    let ratios = format!("{median:.1} | {least:.1} to {most:.1}");
    println!("| {} | {IDLE_CLIENTS} | {times} | {ratios} |", server.title);
    Ok(())
}
