//! Measures `tenure-lite`'s shared client on one saturated lock: alone, beside other clients, and
//! under overload. A *lite* client uses `tenure-lite`, and a *full* client the crate `tenure`.
//!
//! Usage: `lite-contention TITLE URL PORT`, where `PORT` is that of the URL's server on 127.0.0.1.

#[path = "../delay.rs"]
mod delay;

use std::{env, net::Ipv4Addr, time::Duration};

use anyhow::{Result, bail};
use futures_util::future::try_join_all;
use tenure::{ErrorKind, Lock};
use tenure_lite::{RedisOptions, RedisRs, Sqlx, Tokio};
use tokio::time::{Instant, sleep};

const NAME: &str = "bench-lite-contention";
/// How long each case runs.
const CASE_DURATION: Duration = Duration::from_secs(12);
/// How long a task holds each grant.
const WORK: Duration = Duration::from_millis(20);

/// The extra round-trip time of a distant client.
const EXTRA_DELAY: Duration = Duration::from_millis(1);

/// The tasks of each client, and their timeout. A task acquires again as soon as a call ends.
#[derive(Clone, Copy)]
struct Load {
    tasks: u32,
    timeout: Duration,
}

const SATURATED: Load = Load { tasks: 4, timeout: CASE_DURATION };
const OVERLOADED: Load = Load { tasks: 500, timeout: Duration::from_secs(1) };

enum Client {
    Full(Lock),
    RedisRs(tenure_lite::Client<Tokio, RedisRs>),
    Sqlx(tenure_lite::Client<Tokio, Sqlx>),
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    let [title, near, port] = arguments.as_slice() else {
        bail!("usage: lite-contention TITLE URL PORT")
    };
    tenure::init(near).await?;

    // Every third client is distant: it connects through a relay that adds delay.
    let relay = delay::relay((Ipv4Addr::LOCALHOST, port.parse()?).into(), EXTRA_DELAY)?;
    let far = &near.replace(&format!(":{port}"), &format!(":{}", relay.port()));
    let urls = |count| [near, near, far].into_iter().cycle().take(count);

    // Each case has its label, the numbers of lite and of full clients, and their load.
    for (label, lite, full, load) in [
        ("1 lite", 1, 0, SATURATED),
        ("3 lite", 3, 0, SATURATED),
        ("12 lite", 12, 0, SATURATED),
        ("3 lite and 3 full", 3, 3, SATURATED),
        ("3 full", 0, 3, SATURATED),
        ("1 lite, overloaded", 1, 0, OVERLOADED),
        ("3 lite, overloaded", 3, 0, OVERLOADED),
    ] {
        let mut clients = try_join_all(urls(lite).map(|url| Client::lite(url))).await?;
        clients.extend(try_join_all(urls(full).map(|url| Client::full(url))).await?);

        let end = Instant::now() + CASE_DURATION;
        let grants = try_join_all(clients.iter().map(|client| client.run(load, end))).await?;

        let working = 100.0 * (WORK * grants.iter().sum()).div_duration_f64(CASE_DURATION);
        let (lite, full) = grants.split_at(lite);
        println!("| {title} | {label} | {} | {} | {working:.0}% |", range(lite), range(full));
    }
    Ok(())
}

/// Formats the range of the clients' numbers of grants.
fn range(grants: &[u32]) -> String {
    match grants.iter().min().zip(grants.iter().max()) {
        None => "–".into(),
        Some((least, most)) if least == most => least.to_string(),
        Some((least, most)) => format!("{least} to {most}"),
    }
}

impl Client {
    async fn full(url: &str) -> Result<Self> {
        Ok(Self::Full(Lock::new(tenure::connect(url).await?, NAME)?))
    }

    async fn lite(url: &str) -> Result<Self> {
        if url.starts_with("postgres") {
            return Ok(Self::Sqlx(tenure_lite::sqlx(sqlx::PgPool::connect(url).await?)?));
        }
        let connection = redis::Client::open(url)?.get_connection_manager().await?;
        Ok(Self::RedisRs(tenure_lite::redis_rs(connection, RedisOptions::new())?))
    }

    /// Returns the number of grants that ended before `end`.
    async fn run(&self, load: Load, end: Instant) -> Result<u32> {
        let task = async |number| {
            // Spreads the arrivals, and so the timeouts.
            sleep(OVERLOADED.timeout * number / OVERLOADED.tasks).await;

            let mut grants = 0;
            while Instant::now() < end {
                if self.work_under_lock(load.timeout).await? && Instant::now() < end {
                    grants += 1;
                }
            }
            anyhow::Ok(grants)
        };
        Ok(try_join_all((0..load.tasks).map(task)).await?.into_iter().sum())
    }

    /// Acquires the lock, works and releases. Returns `false` if the acquire timed out.
    async fn work_under_lock(&self, timeout: Duration) -> Result<bool> {
        let result = match self {
            Self::RedisRs(locks) => locks.with_timeout(NAME, timeout, |_| sleep(WORK)).await,
            Self::Sqlx(locks) => locks.with_timeout(NAME, timeout, |_| sleep(WORK)).await,
            Self::Full(lock) => match lock.with_timeout(timeout, async |_| sleep(WORK).await).await
            {
                Err(error) if error.kind() == ErrorKind::Busy => return Ok(false),
                result => Ok(result?),
            },
        };

        match result {
            Ok(()) => Ok(true),
            Err(tenure_lite::Error::Busy | tenure_lite::Error::Denied { cause: None, .. }) => {
                Ok(false)
            }
            Err(error) => Err(error.into()),
        }
    }
}
