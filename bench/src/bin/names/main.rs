//! Compares Tenure with rslock when many tasks of one process each use their own lock name. It runs
//! on the Redis at `TENURE_STORE`. A *pair* is one acquire and its release.

use std::{env, time::Duration};

use anyhow::{Context as _, Result, anyhow, ensure};
use rslock::LockManager;
use tenure::Lock;
use tenure_lite::{RedisOptions, RedisRs, Tokio};
use tokio::{runtime::Runtime, task::JoinSet, time::Instant};

/// The number of rounds. It is odd, so that there is a median.
const ROUNDS: usize = 9;
const PAIRS_PER_ROUND: u32 = 32_000;

#[derive(Clone)]
enum Client {
    Tenure(tenure::Client),
    Lite(tenure_lite::Client<Tokio, RedisRs>),
    Rslock(LockManager),
}

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    println!("| tasks | client | pairs/s | rslock, pairs/s | ratio | least to most |");
    println!("|---|---|---|---|---|---|");

    Runtime::new()?.block_on(async {
        let rslock = Client::Rslock(LockManager::new(vec![&*url]));
        let full = Client::Tenure(tenure::connect(&url).await?);
        let connection = redis::Client::open(&*url)?.get_connection_manager().await?;
        let lite = Client::Lite(tenure_lite::redis_rs(connection, RedisOptions::new())?);

        for tasks in [1, 16, 640] {
            compare("`tenure`", [&rslock, &full], tasks).await?;
            compare("`tenure-lite` on redis-rs", [&rslock, &lite], tasks).await?;
        }
        Ok(())
    })
}

/// Measures rslock and one other client, in that order in `clients`, and prints their row.
async fn compare(title: &str, clients: [&Client; 2], tasks: u32) -> Result<()> {
    let mut rounds = [[0.0; 2]; ROUNDS];
    for (round, rates) in rounds.iter_mut().enumerate() {
        // The clients alternate in going first, so that a machine that slows down favours neither.
        let order = if round % 2 == 0 { [0, 1] } else { [1, 0] };
        for index in order {
            rates[index] = clients[index].pairs_per_second(tasks).await?;
        }
    }

    let ratio = |[theirs, ours]: [f64; 2]| ours / theirs;
    rounds.sort_by(|a, b| ratio(*a).total_cmp(&ratio(*b)));
    let [least, median, most] = [0, ROUNDS / 2, ROUNDS - 1].map(|index| ratio(rounds[index]));
    let [theirs, ours] = rounds[ROUNDS / 2];
    println!(
        "| {tasks} | {title} | {ours:.0} | {theirs:.0} | {median:.1} | {least:.1} to {most:.1} |"
    );
    Ok(())
}

impl Client {
    async fn pairs_per_second(&self, tasks: u32) -> Result<f64> {
        let started = Instant::now();
        let task = |task| self.clone().run(format!("bench-{task}"), PAIRS_PER_ROUND / tasks);
        let running: JoinSet<_> = (0..tasks).map(task).collect();
        running.join_all().await.into_iter().collect::<Result<()>>()?;
        Ok(f64::from(PAIRS_PER_ROUND) / started.elapsed().as_secs_f64())
    }

    async fn run(self, name: String, pairs: u32) -> Result<()> {
        match self {
            Self::Tenure(store) => {
                let lock = Lock::new(store, name)?;
                for _ in 0..pairs {
                    let released = lock.acquire().await?.release().await;
                    ensure!(released.confirmed, "a release was not confirmed");
                }
            }
            Self::Lite(locks) => {
                for _ in 0..pairs {
                    locks.with(&name, async |_| ()).await?;
                }
            }
            Self::Rslock(manager) => {
                for _ in 0..pairs {
                    let held = manager.lock(name.as_str(), Duration::from_secs(30)).await;
                    manager.unlock(&held.map_err(|error| anyhow!("rslock: {error}"))?).await;
                }
            }
        }
        Ok(())
    }
}
