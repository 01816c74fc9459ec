//! Acquires a second on the PostgreSQL lease table of `TENURE_STORE`, with many in flight.
//!
//! Arguments, each with a default: acquires in flight (256), and seconds for each case (5). This file
//! uses only the API of the first release, so it can be copied into a checkout of that release for
//! comparison.

use std::{env, process, time::Duration};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join_all;
use tenure::{
    Lock,
    postgres::{PostgresStore, init},
};
use tokio::{runtime::Builder, time::Instant};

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
    let (in_flight, time) = (argument(1, 256)?, Duration::from_secs(argument(2, 5)?));
    Builder::new_multi_thread().enable_all().build()?.block_on(async {
        init(&url).await?;
        let store = PostgresStore::connect(&url).await?;
        println!("acquires a second with {in_flight} in flight");
        for (case, label) in [
            (Case::SameName, "released, same name"),
            (Case::NewName, "released, new names"),
            (Case::Keep, "kept, new names"),
        ] {
            let begun = Instant::now();
            let task = |task| tokio::spawn(work(store.clone(), case, task, begun + time));
            let counts = try_join_all((0..in_flight).map(task)).await?;
            let count: u32 = counts.into_iter().sum::<Result<_>>()?;
            println!("{label:>20} {:>9.0}", f64::from(count) / begun.elapsed().as_secs_f64());
        }
        Ok(())
    })
}

/// Acquires until `end`, and returns how often.
async fn work(store: PostgresStore, case: Case, task: u64, end: Instant) -> Result<u32> {
    let (mut count, mut kept) = (0, Vec::new());
    while Instant::now() < end {
        let round = if case == Case::SameName { 0 } else { count };
        let name = format!("bench-acquires-{}-{}-{task}-{round}", process::id(), case as u8);
        let lock = Lock::builder(store.clone(), name).term(Duration::from_secs(600)).build()?;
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

fn argument(index: usize, default: u64) -> Result<u64> {
    env::args().nth(index).map_or(Ok(default), |given| {
        given.parse().with_context(|| format!("argument {index}: {given} is not a number"))
    })
}
