//! Asks the PostgreSQL lease table of `TENURE_STORE` for twice as many leases as it can keep
//! renewed, and reports the leases lost and the peak memory. It fails if a lease is lost. Linux
//! only.
//!
//! The arguments are the TTL in milliseconds (default 10000), the length of the run in TTLs (4),
//! and the number of concurrent callers (4096; 0 means one caller for each lease).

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

/// The number of leases on which the server's renewal rate is measured.
const PROBE_LEASES: u32 = 8192;

/// The settings and the counters that all callers share.
struct Load {
    store: PostgresStore,
    ttl: Duration,
    end: Instant,
    /// How many leases the callers ask for in total.
    wanted: u64,
    /// How many of those a caller has started to acquire.
    requested: AtomicU64,
    granted: AtomicU64,
    /// The requests that failed because the store was overloaded.
    overloaded: AtomicU64,
    /// The requests that failed for any other reason.
    failed: AtomicU64,
}

fn main() -> Result<()> {
    let url = env::var("TENURE_STORE").context("TENURE_STORE is not set")?;
    let ttl = Duration::from_millis(argument(1, 10_000)?);
    let ttl_count = argument(2, 4)?.try_into()?;
    let callers = argument(3, 4096)?;
    Builder::new_multi_thread().enable_all().build()?.block_on(run(&url, ttl, ttl_count, callers))
}

async fn run(url: &str, ttl: Duration, ttl_count: u32, callers: u64) -> Result<()> {
    init(url).await?;
    let rate = renewal_rate(&PostgresStore::connect(url).await?).await?;
    // Each lease is renewed three times per TTL.
    let capacity = (rate * ttl.as_secs_f64() / 3.0) as u64;
    println!(
        "the server renews {rate:.0} leases a second: at most {capacity} with a TTL of {ttl:?}"
    );

    let wanted = 2 * capacity;
    let load = Arc::new(Load {
        store: PostgresStore::connect(url).await?,
        ttl,
        end: Instant::now() + ttl * ttl_count,
        wanted,
        requested: AtomicU64::new(0),
        granted: AtomicU64::new(0),
        overloaded: AtomicU64::new(0),
        failed: AtomicU64::new(0),
    });
    let callers = if callers == 0 { wanted } else { callers };
    println!("{callers} callers ask for {wanted} leases");
    let callers: Vec<_> = (0..callers).map(|_| tokio::spawn(Arc::clone(&load).collect())).collect();

    println!(
        "{:>4} {:>9} {:>11} {:>13} {:>9}",
        "TTLs", "granted", "overloaded", "other errors", "peak MB"
    );
    for done in 1..=ttl_count {
        sleep(ttl).await;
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
        while let number = self.requested.fetch_add(1, Relaxed)
            && number < self.wanted
            && Instant::now() < self.end
        {
            let load = Arc::clone(&self);
            let count = move |error: &StoreError| {
                let is_overloaded = error.kind() == ErrorKind::Overloaded;
                let counter = if is_overloaded { &load.overloaded } else { &load.failed };
                counter.fetch_add(1, Relaxed);
            };
            let name = format!("bench-overload-{}-{number}", process::id());
            let lock = Lock::builder(self.store.clone(), name).ttl(self.ttl).on_failure(count);
            if let Ok(guard) = lock.build()?.acquire_timeout(self.end - Instant::now()).await {
                self.granted.fetch_add(1, Relaxed);
                guards.push(guard);
            }
        }
        Ok(guards)
    }
}

/// Returns how many leases per second the server renews when it does nothing else.
async fn renewal_rate(store: &PostgresStore) -> Result<f64> {
    // Acquire the probe's leases.
    let nonce = Nonce::from_bytes([1; 16]);
    let term = Duration::from_secs(60);
    let name = |number| LockName::new(format!("bench-overload-{}-probe-{number}", process::id()));
    let locks: Vec<_> = (0..PROBE_LEASES).map(name).collect::<Result<_, _>>()?;
    let request = RequestKind::Acquire { nonce, term, block: false };
    let notices = &Notices::new(|_| {});
    let call = |lock| store.execute(Call { lock, request, time_left: Some(term), notices });
    try_join_all(locks.iter().map(call)).await?;

    // Renew them in batches for two seconds, and count the renewals.
    let renewals: Vec<_> = locks.iter().map(|lock| Renewal { lock, nonce, term }).collect();
    let renewer = store.renewals().context("the store does not renew in batches")?;
    let started = Instant::now();
    let mut count = 0;
    while started.elapsed() < Duration::from_secs(2) {
        for reply in renewer.renew(&renewals, term).await {
            ensure!(reply? == Reply::Renewed { term }, "a lease was not renewed");
            count += 1;
        }
    }
    Ok(f64::from(count) / started.elapsed().as_secs_f64())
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
