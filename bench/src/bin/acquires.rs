//! Measures acquires per second on the PostgreSQL lease table at `TENURE_STORE`, with one task and
//! with many.
//!
//! Prints a table in Markdown.

use std::{env, ops::Range, process, time::Duration};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join_all;
use tenure::{
    Lock,
    postgres::{PostgresStore, init},
};
use tokio::{runtime::Builder, time::Instant};

/// How long each case runs.
const TIME: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq)]
enum Case {
    /// Each task acquires and releases one name again and again.
    SameName,
    /// Each acquire has a new name, and is released.
    NewName,
    /// Each acquire has a new name, and is kept.
    Keep,
}

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    Builder::new_multi_thread().enable_all().build()?.block_on(async {
        init(&url).await?;
        let store = PostgresStore::connect(&url).await?;
        println!("| locks | acquires/s, one task | acquires/s, 256 tasks |\n|---|---|---|");
        for (case, label) in [
            (Case::SameName, "released, same name"),
            (Case::NewName, "released, new names"),
            (Case::Keep, "kept, new names"),
        ] {
            // The ranges number the tasks: one task, and then 256 others.
            let one = rate(&store, case, 0..1).await?;
            let many = rate(&store, case, 1..257).await?;
            println!("| {label} | {one:.0} | {many:.0} |");
        }
        Ok(())
    })
}

/// Returns the acquires per second of these tasks together. Each task has its own lock names.
async fn rate(store: &PostgresStore, case: Case, tasks: Range<u64>) -> Result<f64> {
    let started = Instant::now();
    let task = |task| tokio::spawn(work(store.clone(), case, task, started + TIME));
    let count: u32 = try_join_all(tasks.map(task)).await?.into_iter().sum::<Result<_>>()?;
    Ok(f64::from(count) / started.elapsed().as_secs_f64())
}

/// Acquires repeatedly until `end`, and returns the number of acquires.
async fn work(store: PostgresStore, case: Case, task: u64, end: Instant) -> Result<u32> {
    let mut count = 0;
    let mut kept = Vec::new();
    while Instant::now() < end {
        let round = if case == Case::SameName { 0 } else { count };
        let name = format!("bench-acquires-{}-{}-{task}-{round}", process::id(), case as u8);
        let lock = Lock::builder(store.clone(), name).ttl(Duration::from_secs(600)).build()?;
        let guard = lock.try_acquire().await?;
        if case == Case::Keep {
            kept.push(guard);
        } else {
            ensure!(guard.release().await.confirmed, "a release was not confirmed");
        }
        count += 1;
    }
    // Dropping the guards would start their releases while other tasks still acquire.
    std::mem::forget(kept);
    Ok(count)
}
