//! The memory and CPU time that a process needs for many leases, on the Redis of `TENURE_STORE`.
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

const TERM: Duration = Duration::from_secs(120);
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
    let mut passed = true;
    for count in if arguments.is_empty() { &defaults } else { &arguments[..] } {
        passed &= Command::new(env::current_exe()?).args(["--measure", count]).status()?.success();
    }
    ensure!(passed, "a run failed");
    Ok(())
}

async fn measure(count: u64) -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    let store = tenure::connect(&url).await?;
    let acquire = |number| {
        let lock = Lock::builder(store.clone(), format!("bench-{count}-{number}")).ttl(TERM);
        async { anyhow::Ok(lock.build()?.try_acquire().await?) }
    };
    let (memory, started) = (memory_kib("VmRSS:")?, cpu_micros());
    let guards: Vec<Guard> =
        stream::iter(0..count).map(acquire).buffer_unordered(CONCURRENCY).try_collect().await?;
    let acquiring = (cpu_micros() - started) / count as f64;

    sleep(TERM / 3 + Duration::from_secs(5)).await;
    let renewed = |guard: &Guard| guard.remaining() > Some(TERM * 2 / 3 - Duration::from_secs(4));
    ensure!(guards.iter().all(renewed), "a lease was not renewed in time");
    let bytes = (memory_kib("VmHWM:")? - memory) * 1_024 / count;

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
