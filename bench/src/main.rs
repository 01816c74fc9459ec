//! Acquire and release by Tenure and by the raw client, side by side, on the Redis of
//! `TENURE_STORE`: the ratio is what the fencing token, the renewals and the guard cost.

mod raw;

use std::{env, hint::black_box, time::Instant};

use anyhow::{Context as _, Result, bail, ensure};
use tenure::{Lock, redis::RedisStore};
use tokio::runtime::Builder;

use crate::raw::RawLock;

/// Odd, so that there is a median.
const ROUNDS: usize = 9;
const PAIRS_PER_ROUND: u32 = 2_000;

/// Of the raw client's rate, as under `#[tokio::main]`.
const AIM: f64 = 0.9;

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    println!("| runtime | raw client, pairs/s | Tenure, pairs/s | ratio | least to most |");
    println!("|---|---|---|---|---|");
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    let ratio = runtime.block_on(compare("multi-thread, in `main`", url.clone()))?;
    runtime.block_on(runtime.spawn(compare("multi-thread, in a task", url.clone())))??;
    Builder::new_current_thread().enable_all().build()?.block_on(compare("current-thread", url))?;
    println!("\nThe aim is at least {AIM} in `main`; the other rows have none.");
    ensure!(ratio >= AIM, "{ratio:.2} of the raw client's rate; the aim is at least {AIM}");
    Ok(())
}

/// Prints the round with the median ratio, and gives that.
async fn compare(runtime: &str, url: String) -> Result<f64> {
    let lock = Lock::new(RedisStore::connect(&url).await?, "bench-tenure")?;
    let mut raw = RawLock::connect(&url, "bench-raw").await?;

    // Connections, script caches and branch predictors settle before anything counts.
    by_tenure(&lock).await?;
    by_raw(&mut raw).await?;

    let mut rounds = [(0.0, 0.0); ROUNDS];
    for (round, rates) in rounds.iter_mut().enumerate() {
        // Each goes first in turn, so that a machine that slows down favours neither.
        *rates = if round % 2 == 0 {
            let ours = by_tenure(&lock).await?;
            (ours, by_raw(&mut raw).await?)
        } else {
            let theirs = by_raw(&mut raw).await?;
            (by_tenure(&lock).await?, theirs)
        };
    }
    let ratio = |(ours, theirs): (f64, f64)| ours / theirs;
    rounds.sort_by(|one, other| ratio(*one).total_cmp(&ratio(*other)));
    let (ours, theirs) = rounds[ROUNDS / 2];
    let [least, median, most] = [0, ROUNDS / 2, ROUNDS - 1].map(|at| ratio(rounds[at]));
    println!("| {runtime} | {theirs:.0} | {ours:.0} | {median:.2} | {least:.2} to {most:.2} |");
    Ok(median)
}

async fn by_tenure(lock: &Lock) -> Result<f64> {
    let started = now();
    for _ in 0..PAIRS_PER_ROUND {
        let guard = lock.try_acquire().await?;
        black_box(guard.token());
        if !guard.release().await.confirmed {
            bail!("a release was not confirmed");
        }
    }
    Ok(rate(started))
}

async fn by_raw(lock: &mut RawLock) -> Result<f64> {
    let started = now();
    for _ in 0..PAIRS_PER_ROUND {
        lock.acquire().await?;
        lock.release().await?;
    }
    Ok(rate(started))
}

fn rate(started: Instant) -> f64 {
    f64::from(PAIRS_PER_ROUND) / started.elapsed().as_secs_f64()
}

#[expect(clippy::disallowed_methods, reason = "times a benchmark, not a lease")]
fn now() -> Instant {
    Instant::now()
}
