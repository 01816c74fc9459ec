//! Runs a workload with Tenure.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use tenure::{Lock, MultiGuard, RwLock, Semaphore, redis::RedisStore, zookeeper::ZooKeeperStore};
use tokio::{runtime::Builder, spawn, task::spawn_blocking};

use crate::{
    grants::Grant,
    workload::{Clients, Kind, LIMIT, WRITE_EVERY, Workload},
};

const NAME: &str = "bench-sharing";

/// Runs `workload` with Tenure.
pub(crate) fn run(url: &str, workload: &Workload) -> Result<Vec<Grant>> {
    Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut connected = Vec::new();
        for clients in &workload.clients {
            for _ in 0..clients.count {
                let lock = if url.starts_with("redis") {
                    Lock::new(RedisStore::connect(url).await?, NAME)?
                } else {
                    Lock::new(ZooKeeperStore::connect(url).await?, NAME)?
                };
                connected.push((lock, *clients));
            }
        }

        #[expect(clippy::disallowed_methods, reason = "times a benchmark, not a lease")]
        let start = Instant::now();
        let running = connected.into_iter().enumerate().map(|(client, (lock, plan))| {
            // The first half of the run is the warm-up.
            spawn(run_client(client, lock, plan, start, 2 * workload.duration))
        });
        let grants: Result<Vec<_>> = try_join_all(running).await?.into_iter().collect();
        // Let the releases of dropped guards finish before the runtime shuts down.
        sleep(Duration::from_millis(200)).await?;
        Ok(grants?.concat())
    })
}

/// Acquires, holds, releases and pauses in a loop, and returns the client's grants.
async fn run_client(
    client: usize,
    lock: Lock,
    plan: Clients,
    start: Instant,
    duration: Duration,
) -> Result<Vec<Grant>> {
    let semaphore =
        if plan.kind == Kind::Slot { Semaphore::slots_only } else { Semaphore::from_lock };
    let shared = RwLock::from_lock(lock.clone())?;
    let permits = semaphore(lock, LIMIT)?;

    let now = || start.elapsed().as_secs_f64();
    let mut grants = Vec::new();
    while start.elapsed() < duration {
        let round = client + grants.len();
        let writes = plan.kind == Kind::Write
            || (plan.kind == Kind::Mixed && round.is_multiple_of(WRITE_EVERY));
        let requested = now();
        let guard: MultiGuard = if plan.kind.has_limit() {
            permits.acquire().await?.into()
        } else if writes {
            shared.write().await?.into()
        } else {
            shared.read().await?.into()
        };
        let granted = now();

        // Readers hold for 70% to 100% of the time. With equal holds, they would all leave together
        // and let any writer in.
        let fraction = if plan.kind == Kind::Read { (10 - round % 4) as f64 / 10.0 } else { 1.0 };
        sleep(plan.hold.mul_f64(fraction)).await?;
        grants.push(Grant { client, writes, requested, granted, ended: now() });
        ensure!(guard.release().await.confirmed, "a release was not confirmed");
        sleep(plan.pause).await?;
    }
    Ok(grants)
}

/// Sleeps as precisely as the peers do. With tokio's timer, 1 ms would take about twice as long.
#[expect(clippy::disallowed_methods, reason = "this benchmark does not fork")]
async fn sleep(duration: Duration) -> Result<()> {
    if !duration.is_zero() {
        spawn_blocking(move || thread::sleep(duration)).await?;
    }
    Ok(())
}
