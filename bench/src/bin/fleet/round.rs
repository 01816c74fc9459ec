//! One round, in which each client runs one pair after another.

use std::time::Duration;

use anyhow::{Context as _, Result};
use futures_util::future::try_join_all;
use tokio::time::Instant;

use crate::{client::Client, server_cpu};

const ROUND_TIME: Duration = Duration::from_millis(500);
const WARM_UP_TIME: Duration = Duration::from_millis(200);

/// The most pairs of all clients in a round. It bounds the data that a fast server accumulates.
const MAX_PAIRS: usize = 32_000;

/// The figures of one round.
#[derive(Clone, Copy, Default)]
pub(crate) struct Sample {
    pub(crate) pairs_per_second: f64,
    /// The server's CPU time for a pair.
    pub(crate) server_micros: f64,
}

pub(crate) async fn warm_up(clients: &mut [Client]) -> Result<()> {
    run(clients, WARM_UP_TIME).await?;
    Ok(())
}

/// Runs a round on the server whose process ID is `server`.
pub(crate) async fn measure(clients: &mut [Client], server: u32) -> Result<Sample> {
    let cpu_before = server_cpu::total(server)?;
    let started = Instant::now();
    let pairs = run(clients, ROUND_TIME).await? as f64;
    let elapsed = started.elapsed();
    let cpu_after = server_cpu::total(server)?;

    let cpu = cpu_after.checked_sub(cpu_before).filter(|cpu| !cpu.is_zero());
    let cpu = cpu.with_context(|| format!("the CPU time of process {server} did not grow"))?;
    Ok(Sample {
        pairs_per_second: pairs / elapsed.as_secs_f64(),
        server_micros: cpu.as_secs_f64() * 1e6 / pairs,
    })
}

/// Returns the number of pairs, which is at least one for each client.
async fn run(clients: &mut [Client], time: Duration) -> Result<usize> {
    let end = Instant::now() + time;
    let max_pairs = MAX_PAIRS / clients.len();
    let work = async |client: &mut Client| {
        let mut pairs = 0;
        loop {
            client.pair().await?;
            pairs += 1;
            if pairs == max_pairs || Instant::now() >= end {
                return anyhow::Ok(pairs);
            }
        }
    };
    Ok(try_join_all(clients.iter_mut().map(work)).await?.into_iter().sum())
}
