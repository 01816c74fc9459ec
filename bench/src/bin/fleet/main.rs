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
mod upsert;
mod waiters;

use std::{env, time::Duration};

use anyhow::{Result, bail};
use futures_util::future::try_join_all;
use tokio::time::sleep;

use crate::{client::Client, round::Sample, spread::spread, waiters::Waiters};

/// The numbers of rounds. They are odd, so that there is a median.
const RATE_ROUNDS: usize = 7;
const IDLE_ROUNDS: usize = 5;

const CLIENT_COUNTS: [usize; 3] = [1, 8, 32];
/// The first is the baseline of the others.
const WAITER_COUNTS: [usize; 2] = [0, 32];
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

/// Prints a row for each number of waiters and of clients.
async fn compare_rates(server: &Server<'_>) -> Result<()> {
    client::init(server.url).await?;

    let mut rates_without_waiters = [None; CLIENT_COUNTS.len()];
    for waiter_count in WAITER_COUNTS {
        let waiters = Waiters::start(server.url, waiter_count).await?;
        let mut rows = Vec::new();
        for (client_count, alone) in CLIENT_COUNTS.into_iter().zip(&mut rates_without_waiters) {
            let rounds = alternate(server, client_count).await?;
            let [_, rate, _] = spread(rounds.map(|round| round.measured.pairs_per_second));
            let kept = rate / *alone.get_or_insert(rate);
            let cells = format!("{rate:.0} | {kept:.2} | {}", comparison_cells(&rounds));
            rows.push(format!("| {} | {client_count} | {waiter_count} | {cells} |", server.title));
        }

        // This proves that they waited throughout, so the rows are printed only afterwards.
        waiters.serve().await?.stop()?;
        println!("{}", rows.join("\n"));
    }
    Ok(())
}

/// Lets `count` of Tenure's clients take turns with as many bare ones.
async fn alternate(server: &Server<'_>, count: usize) -> Result<[Comparison; RATE_ROUNDS]> {
    let mut tenure = try_join_all((0..count).map(|_| Client::tenure(server.url))).await?;
    let mut bare = try_join_all((0..count).map(|_| Client::bare(server.url))).await?;
    round::warm_up(&mut tenure).await?;
    round::warm_up(&mut bare).await?;

    let mut rounds = [Comparison::default(); RATE_ROUNDS];
    for (number, comparison) in rounds.iter_mut().enumerate() {
        // They alternate in going first, so that a machine that slows down favours neither.
        if number % 2 == 0 {
            comparison.baseline = round::measure(&mut bare, server.pid).await?;
            comparison.measured = round::measure(&mut tenure, server.pid).await?;
        } else {
            comparison.measured = round::measure(&mut tenure, server.pid).await?;
            comparison.baseline = round::measure(&mut bare, server.pid).await?;
        }
    }
    Ok(rounds)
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
