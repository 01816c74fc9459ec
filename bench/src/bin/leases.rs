//! Measures the memory and CPU time for holding many leases, on the Redis at `TENURE_STORE`.
//!
//! The arguments are numbers of leases, by default 100000 and 1000000. Each runs in a new process,
//! which acquires the leases, holds them until each was renewed, and releases them.

#[path = "../memory.rs"]
mod memory;

use std::{env, process::Command, time::Duration};

use anyhow::{Context as _, Result, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rustix::time::{ClockId, clock_gettime};
use tenure::{Guard, Lock};
use tokio::{runtime::Builder, time::sleep};

use crate::memory::memory_kib;

const TTL: Duration = Duration::from_secs(120);
/// How many acquires or releases are in flight at once.
const CONCURRENCY: usize = 256;

fn main() -> Result<()> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    if let [flag, count] = &arguments[..]
        && flag == "--measure"
    {
        return Builder::new_current_thread()
            .enable_all()
            .build()?
            .block_on(measure(count.parse()?));
    }

    println!("| leases | bytes each | acquire, µs of CPU | release, µs of CPU |");
    println!("|---|---|---|---|");
    let defaults = ["100000".to_owned(), "1000000".to_owned()];
    let counts = if arguments.is_empty() { &defaults } else { &arguments[..] };
    let mut passed = true;
    for count in counts {
        let status = Command::new(env::current_exe()?).args(["--measure", count]).status()?;
        if !status.success() {
            passed = false;
        }
    }
    ensure!(passed, "a run failed");
    Ok(())
}

async fn measure(count: u64) -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    let store = tenure::connect(&url).await?;
    let acquire = |number| {
        let lock = Lock::builder(store.clone(), format!("bench-{count}-{number}")).ttl(TTL);
        async { anyhow::Ok(lock.build()?.try_acquire().await?) }
    };

    // Acquire all leases.
    let memory = memory_kib("VmRSS:")?;
    let started = cpu_micros();
    let guards: Vec<Guard> =
        stream::iter(0..count).map(acquire).buffer_unordered(CONCURRENCY).try_collect().await?;
    let acquiring = (cpu_micros() - started) / count as f64;

    // A lease is renewed after a third of its TTL. Without that, less than `minimum` would remain.
    sleep(TTL / 3 + Duration::from_secs(5)).await;
    let minimum = TTL * 2 / 3 - Duration::from_secs(4);
    let renewed = |guard: &Guard| guard.remaining().is_some_and(|remaining| remaining > minimum);
    ensure!(guards.iter().all(renewed), "a lease was not renewed in time");
    let bytes = (memory_kib("VmHWM:")? - memory) * 1_024 / count;

    // Release all leases.
    let started = cpu_micros();
    let releases = stream::iter(guards).map(Guard::release).buffer_unordered(CONCURRENCY);
    ensure!(releases.all(async |released| released.confirmed).await, "a release failed");
    let releasing = (cpu_micros() - started) / count as f64;

    println!("| {count} | {bytes} | {acquiring:.1} | {releasing:.1} |");
    Ok(())
}

fn cpu_micros() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 * 1e6 + time.tv_nsec as f64 / 1e3
}
