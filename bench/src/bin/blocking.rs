//! Compares an acquire and release (a *pair*) in `tenure::blocking` and in rslock, on the Redis at
//! `TENURE_STORE`. rslock is called through `block_on`, as a synchronous program would call it.

use std::{
    env,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, anyhow, ensure};
use rslock::LockManager;
use tenure::blocking::{self, Lock};
use tokio::runtime::{Builder, Runtime};

/// The number of rounds. It is odd, so that there is a median.
const ROUNDS: usize = 9;
const PAIRS_PER_ROUND: u32 = 2_000;

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    println!("| rslock's runtime | rslock, pairs/s | Tenure, pairs/s | ratio | least to most |");
    println!("|---|---|---|---|---|");
    compare("multi-thread", &Runtime::new()?, &url)?;
    compare("current-thread", &Builder::new_current_thread().enable_all().build()?, &url)?;
    Ok(())
}

/// Prints the round with the median ratio.
fn compare(name: &str, runtime: &Runtime, url: &str) -> Result<()> {
    let lock = Lock::new(blocking::connect(url)?, "bench-blocking")?;
    let tenure = || {
        rate(|| {
            ensure!(lock.try_acquire()?.release().confirmed, "a release was not confirmed");
            Ok(())
        })
    };
    let manager = LockManager::new(vec![url]);
    let rslock = || {
        rate(|| {
            let held = runtime.block_on(manager.lock("bench-rslock", Duration::from_secs(30)));
            runtime.block_on(manager.unlock(&held.map_err(|error| anyhow!("rslock: {error}"))?));
            Ok(())
        })
    };

    // The first round of each warms up connections and caches.
    tenure()?;
    rslock()?;

    // Each round has Tenure's rate and rslock's.
    let mut rounds = [(0.0, 0.0); ROUNDS];
    for (round, (ours, theirs)) in rounds.iter_mut().enumerate() {
        // The clients alternate in going first, so that a machine that slows down favours neither.
        if round % 2 == 0 {
            *ours = tenure()?;
            *theirs = rslock()?;
        } else {
            *theirs = rslock()?;
            *ours = tenure()?;
        }
    }

    let ratio = |(ours, theirs): (f64, f64)| ours / theirs;
    rounds.sort_by(|one, other| ratio(*one).total_cmp(&ratio(*other)));
    let (ours, theirs) = rounds[ROUNDS / 2];
    let [least, median, most] = [0, ROUNDS / 2, ROUNDS - 1].map(|index| ratio(rounds[index]));
    println!("| {name} | {theirs:.0} | {ours:.0} | {median:.1} | {least:.1} to {most:.1} |");
    Ok(())
}

/// Calls `pair` for one round, and returns the calls per second.
fn rate(pair: impl Fn() -> Result<()>) -> Result<f64> {
    #[expect(clippy::disallowed_methods, reason = "times a benchmark, not a lease")]
    let started = Instant::now();
    for _ in 0..PAIRS_PER_ROUND {
        pair()?;
    }
    Ok(f64::from(PAIRS_PER_ROUND) / started.elapsed().as_secs_f64())
}
