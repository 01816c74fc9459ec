//! Asks the PostgreSQL lease table of `TENURE_STORE` for twice as many leases as it can keep renewed,
//! and reports the leases lost and the peak memory. It fails if a lease is lost. Linux only.
//!
//! Arguments, each with a default: milliseconds of the TTL (10000), TTLs to run for (4), and callers
//! that wait for a lease at once (4096; 0 for one caller for each lease).

use std::{
    env, fs, process,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::try_join_all;
use tenure::{
    ErrorKind, Guard, Lock, Store as _, StoreError,
    postgres::{PostgresStore, init},
    store::{Call, LockName, Nonce, Notices, Renewal, Reply, RequestKind},
};
use tokio::{
    runtime::Builder,
    time::{Instant, sleep},
};

struct Load {
    store: PostgresStore,
    term: Duration,
    end: Instant,
    wanted: u64,
    asked: AtomicU64,
    granted: AtomicU64,
    overloaded: AtomicU64,
    failed: AtomicU64,
}

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    let term = Duration::from_millis(argument(1, 10_000)?);
    let (terms, callers) = (argument(2, 4)?.try_into()?, argument(3, 4096)?);
    Builder::new_multi_thread().enable_all().build()?.block_on(run(&url, term, terms, callers))
}

async fn run(url: &str, term: Duration, terms: u32, callers: u64) -> Result<()> {
    init(url).await?;
    let rate = renewal_rate(&PostgresStore::connect(url).await?).await?;
    let capacity = (rate * term.as_secs_f64() / 3.0) as u64;
    println!(
        "the server renews {rate:.0} leases a second: at most {capacity} with a TTL of {term:?}"
    );
    let [asked, granted, overloaded, failed] = Default::default();
    let (store, wanted) = (PostgresStore::connect(url).await?, 2 * capacity);
    let end = Instant::now() + term * terms;
    let load = Arc::new(Load { store, term, end, wanted, asked, granted, overloaded, failed });
    let callers = if callers == 0 { wanted } else { callers };
    println!("{callers} callers ask for {wanted} leases");
    let callers: Vec<_> = (0..callers).map(|_| tokio::spawn(Arc::clone(&load).collect())).collect();

    println!(
        "{:>4} {:>9} {:>11} {:>13} {:>9}",
        "TTLs", "granted", "overloaded", "other errors", "peak MB"
    );
    for done in 1..=terms {
        sleep(term).await;
        let [granted, overloaded, failed] =
            [&load.granted, &load.overloaded, &load.failed].map(|count| count.load(Relaxed));
        println!("{done:>4} {granted:>9} {overloaded:>11} {failed:>13} {:>9}", peak_megabytes()?);
    }
    let guards = try_join_all(callers).await?.into_iter().collect::<Result<Vec<_>>>()?;
    let lost = guards.iter().flatten().filter(|guard| guard.held().is_none()).count();
    let granted = load.granted.load(Relaxed);
    println!("{lost} of {granted} leases lost; peak memory {} MB", peak_megabytes()?);
    std::mem::forget(guards);
    ensure!(granted > 0 && lost == 0, "a lease was lost, or none was granted");
    Ok(())
}

impl Load {
    /// Acquires and keeps one lease after another.
    async fn collect(self: Arc<Self>) -> Result<Vec<Guard>> {
        let mut guards = Vec::new();
        while let number = self.asked.fetch_add(1, Relaxed)
            && number < self.wanted
            && Instant::now() < self.end
        {
            let load = Arc::clone(&self);
            let count = move |error: &StoreError| {
                let overloaded = error.kind() == ErrorKind::Overloaded;
                if overloaded { &load.overloaded } else { &load.failed }.fetch_add(1, Relaxed);
            };
            let name = format!("bench-overload-{}-{number}", process::id());
            let lock = Lock::builder(self.store.clone(), name).ttl(self.term).on_failure(count);
            if let Ok(guard) = lock.build()?.acquire_timeout(self.end - Instant::now()).await {
                self.granted.fetch_add(1, Relaxed);
                guards.push(guard);
            }
        }
        Ok(guards)
    }
}

/// Returns how many leases a second the server renews when it does nothing else.
async fn renewal_rate(store: &PostgresStore) -> Result<f64> {
    let (nonce, term) = (Nonce::from_bytes([1; 16]), Duration::from_secs(60));
    let name = |number| LockName::new(format!("bench-overload-{}-probe-{number}", process::id()));
    let locks: Vec<_> = (0..8192).map(name).collect::<Result<_, _>>()?;
    let (request, notices) =
        (RequestKind::Acquire { nonce, term, block: false }, &Notices::new(|_| {}));
    let call = |lock| store.execute(Call { lock, request, time_left: Some(term), notices });
    try_join_all(locks.iter().map(call)).await?;

    let renewals: Vec<_> = locks.iter().map(|lock| Renewal { lock, nonce, term }).collect();
    let renewer = store.renewals().context("the store renews no batches")?;
    let (begun, mut count) = (Instant::now(), 0);
    while begun.elapsed() < Duration::from_secs(2) {
        for reply in renewer.renew(&renewals, term).await {
            ensure!(reply? == Reply::Renewed { term }, "a lease was not renewed");
            count += 1;
        }
    }
    Ok(f64::from(count) / begun.elapsed().as_secs_f64())
}

fn peak_megabytes() -> Result<u64> {
    let status = fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).context("no VmHWM")?;
    Ok(line.trim().trim_end_matches(" kB").parse::<u64>()? / 1024)
}

fn argument(index: usize, default: u64) -> Result<u64> {
    env::args().nth(index).map_or(Ok(default), |given| {
        given.parse().with_context(|| format!("argument {index}: {given} is not a number"))
    })
}
