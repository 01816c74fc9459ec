//! The clients that are compared, and one round of each.

use std::{sync::Arc, time::Duration};

use anyhow::{Result, anyhow, ensure};
use redis::{IntoConnectionInfo as _, io::tcp::TcpSettings};
use rslock::LockManager;
use tenure::Lock;
use tenure_lite::{RedisOptions, RedisRs, Tokio};
use tokio::{task::JoinSet, time::Instant};

use crate::{program::Program, upsert::UpsertLock};

/// How long a round starts new pairs.
const ROUND: Duration = Duration::from_millis(500);

/// The size of the upsert lock's pool.
const UPSERT_CONNECTIONS: usize = 16;

/// A client that the tasks of a round share.
#[derive(Clone)]
pub(crate) enum Client {
    Tenure(tenure::Client),
    Lite(tenure_lite::Client<Tokio, RedisRs>),
    Rslock(LockManager),
    Upsert(Arc<[UpsertLock]>),
}

/// What is compared with a peer.
pub(crate) trait Contestant {
    /// Runs one round, in which each task has its own lock, and returns its pairs.
    async fn pairs(&self, tasks: usize) -> Result<u32>;

    async fn pairs_per_second(&self, tasks: usize) -> Result<f64> {
        let started = Instant::now();
        let pairs = self.pairs(tasks).await?;
        Ok(f64::from(pairs) / started.elapsed().as_secs_f64())
    }
}

impl Contestant for Client {
    async fn pairs(&self, tasks: usize) -> Result<u32> {
        let end = Instant::now() + ROUND;
        let running: JoinSet<_> = (0..tasks).map(|task| self.clone().run(task, end)).collect();
        running.join_all().await.into_iter().sum()
    }
}

impl Contestant for Program {
    async fn pairs(&self, tasks: usize) -> Result<u32> {
        self.round(tasks, ROUND)
    }
}

impl Client {
    pub(crate) async fn tenure(url: &str) -> Result<Self> {
        Ok(Self::Tenure(tenure::connect(url).await?))
    }

    pub(crate) async fn lite(url: &str) -> Result<Self> {
        let connection = redis::Client::open(url)?.get_connection_manager().await?;
        Ok(Self::Lite(tenure_lite::redis_rs(connection, RedisOptions::new())?))
    }

    pub(crate) fn rslock(url: &str, is_nodelay: bool) -> Result<Self> {
        let settings = TcpSettings::default().set_nodelay(is_nodelay);
        let server = url.into_connection_info()?.set_tcp_settings(settings);
        Ok(Self::Rslock(LockManager::new(vec![server])))
    }

    pub(crate) async fn upsert(url: &str) -> Result<Self> {
        let mut pool = Vec::new();
        for _ in 0..UPSERT_CONNECTIONS {
            pool.push(UpsertLock::connect(url).await?);
        }
        Ok(Self::Upsert(pool.into()))
    }

    /// Acquires and releases the lock of `task` until `end`, and returns how often.
    async fn run(self, task: usize, end: Instant) -> Result<u32> {
        let name = format!("bench-{task}");
        match self {
            Self::Tenure(store) => {
                let lock = Lock::new(store, name)?;
                let pair = || async {
                    let released = lock.acquire().await?.release().await;
                    ensure!(released.confirmed, "a release was not confirmed");
                    Ok(())
                };
                repeat(end, pair).await
            }
            Self::Lite(locks) => {
                repeat(end, || async { Ok(locks.with(&name, async |_| ()).await?) }).await
            }
            Self::Rslock(manager) => {
                let pair = || async {
                    let held = manager.lock(name.as_str(), Duration::from_secs(30)).await;
                    manager.unlock(&held.map_err(|error| anyhow!("rslock: {error}"))?).await;
                    Ok(())
                };
                repeat(end, pair).await
            }
            Self::Upsert(pool) => repeat(end, || pool[task % pool.len()].pair(&name)).await,
        }
    }
}

async fn repeat<F: Future<Output = Result<()>>>(end: Instant, pair: impl Fn() -> F) -> Result<u32> {
    let mut pairs = 0;
    while Instant::now() < end {
        pair().await?;
        pairs += 1;
    }
    Ok(pairs)
}
