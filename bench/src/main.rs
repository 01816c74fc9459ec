//! Compares an uncontended acquire and release (a *pair*) in Tenure, rslock and the raw Redis
//! client. It runs on the Redis at `TENURE_STORE`.

mod delay;
mod raw;
mod spread;

use std::{
    env,
    hint::black_box,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, anyhow, ensure};
use rslock::LockManager;
use rustix::time::{ClockId, clock_gettime};
use tenure::{Lock, redis::RedisStore};
use tenure_lite::{Locks, Redis, RedisOptions, Tcp, Tokio};
use tokio::runtime::{Builder, Handle};

use crate::{raw::RawLock, spread::spread};

/// The number of rounds. It is odd, so that there is a median.
const ROUNDS: usize = 9;
const PAIRS_PER_ROUND: u32 = 1_500;

/// The round trip of a network within one data centre.
const DELAY: Duration = Duration::from_micros(400);

/// The indices of the two baselines in the array of clients.
const RSLOCK: usize = 3;
const RAW: usize = 4;

enum Client {
    Tenure(Lock),
    Lite(Box<Locks<Tokio, Redis<Tcp>>>),
    Rslock(LockManager),
    Raw(RawLock),
}

#[derive(Clone, Copy, Default)]
struct Sample {
    pairs_per_second: f64,
    /// The CPU time of all threads for one pair.
    cpu: Duration,
}

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    println!(
        "| runtime | client | pairs/s | CPU per pair | of rslock | least to most | of the raw client |"
    );
    println!("|---|---|---|---|---|---|---|");

    let other_thread = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let server = url.trim_start_matches("redis://").parse().context("not redis://IP:PORT")?;
    let distant = format!("redis://{}", delay::relay(server, DELAY)?);
    let compare = |runtime, url: &str| compare(runtime, url.into(), other_thread.handle().clone());

    let runtime = Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(compare("multi-thread, in `main`", &url))?;
    runtime.block_on(runtime.spawn(compare("multi-thread, in a task", &url)))??;
    runtime.block_on(runtime.spawn(compare("the same, with 0.4 ms of delay", &distant)))??;
    Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(compare("current-thread", &url))?;
    Ok(())
}

/// Prints a row for each client.
async fn compare(runtime: &str, url: String, other_thread: Handle) -> Result<()> {
    let connected = Lock::new(tenure::connect(&url).await?, "bench-connect")?;
    let constructed = Lock::new(RedisStore::connect(&url).await?, "bench-constructor")?;
    let lite = tenure_lite::redis(url.trim_start_matches("redis://"), RedisOptions::new())?;
    // A connection does its I/O on the runtime that opened it.
    let elsewhere = other_thread.spawn(RawLock::connect(url.clone(), "bench-elsewhere")).await??;
    let mut clients = [
        ("`tenure::connect`", Client::Tenure(connected)),
        ("`RedisStore::connect`", Client::Tenure(constructed)),
        ("`tenure-lite`", Client::Lite(lite.into())),
        ("rslock", Client::Rslock(LockManager::new(vec![url.as_str()]))),
        ("raw client", Client::Raw(RawLock::connect(url, "bench-raw").await?)),
        ("raw client, I/O on another thread", Client::Raw(elsewhere)),
    ];

    // Warm up connections, script caches and branch predictors before measuring.
    for (_, client) in &mut clients {
        client.measure().await?;
    }

    let mut rounds = [[Sample::default(); 6]; ROUNDS];
    for (round, samples) in rounds.iter_mut().enumerate() {
        // Each round starts with another client, so that a machine that slows down favours none.
        for index in (0..clients.len()).cycle().skip(round).take(clients.len()) {
            let (_, client) = &mut clients[index];
            samples[index] = client.measure().await?;
        }
    }

    for (index, (name, _)) in clients.iter().enumerate() {
        let ratio_to = |baseline: usize| {
            spread(
                rounds
                    .map(|round| round[index].pairs_per_second / round[baseline].pairs_per_second),
            )
        };
        let [_, rate, _] = spread(rounds.map(|round| round[index].pairs_per_second));
        let [_, cpu, _] = spread(rounds.map(|round| round[index].cpu.as_secs_f64() * 1e6));
        let [least, median, most] = ratio_to(RSLOCK);
        let [_, of_raw, _] = ratio_to(RAW);
        let range = if index == RSLOCK { "–".into() } else { format!("{least:.1} to {most:.1}") };
        println!(
            "| {runtime} | {name} | {rate:.0} | {cpu:.0} µs | {median:.1} | {range} | {of_raw:.1} |"
        );
    }
    Ok(())
}

impl Client {
    async fn measure(&mut self) -> Result<Sample> {
        #[expect(clippy::disallowed_methods, reason = "times a benchmark, not a lease")]
        let started = Instant::now();
        let cpu = cpu_time()?;
        for _ in 0..PAIRS_PER_ROUND {
            self.pair().await?;
        }
        let pairs_per_second = f64::from(PAIRS_PER_ROUND) / started.elapsed().as_secs_f64();
        Ok(Sample { pairs_per_second, cpu: (cpu_time()? - cpu) / PAIRS_PER_ROUND })
    }

    async fn pair(&mut self) -> Result<()> {
        match self {
            Self::Tenure(lock) => {
                let guard = lock.try_acquire().await?;
                black_box(guard.token());
                ensure!(guard.release().await.confirmed, "a release was not confirmed");
            }
            Self::Lite(locks) => {
                black_box(locks.try_with("bench-lite", async |guard| guard.token()).await?);
            }
            Self::Rslock(manager) => {
                let held = manager.lock("bench-rslock", Duration::from_secs(30)).await;
                manager.unlock(&held.map_err(|error| anyhow!("rslock: {error}"))?).await;
            }
            Self::Raw(lock) => {
                lock.acquire().await?;
                lock.release().await?;
            }
        }
        Ok(())
    }
}

fn cpu_time() -> Result<Duration> {
    Ok(clock_gettime(ClockId::ProcessCPUTime).try_into()?)
}
