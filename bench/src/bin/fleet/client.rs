//! The clients whose pairs are measured. Each has its own connections.

use anyhow::{Result, ensure};

use crate::{raw::RawLock, strict, upsert::UpsertLock};

pub(crate) enum Client {
    Tenure(tenure::Client),
    BareRedis(RawLock),
    BarePostgres(UpsertLock),
}

/// Prepares the store for both Tenure and the bare lock.
pub(crate) async fn init(url: &str) -> Result<()> {
    tenure::init(url).await?;
    if is_postgres(url) {
        UpsertLock::create_table(url).await?;
    }
    Ok(())
}

impl Client {
    pub(crate) async fn tenure(url: &str) -> Result<Self> {
        Ok(Self::Tenure(tenure::connect(url).await?))
    }

    pub(crate) async fn bare(url: &str) -> Result<Self> {
        if is_postgres(url) {
            return Ok(Self::BarePostgres(UpsertLock::connect(url).await?));
        }
        Ok(Self::BareRedis(RawLock::connect(url.to_owned(), "bench-fleet").await?))
    }

    /// Acquires and releases a lock with a new name.
    pub(crate) async fn pair(&mut self) -> Result<()> {
        let name = format!("bench-fleet-{:016x}", fastrand::u64(..));
        match self {
            Self::Tenure(store) => {
                let guard = strict::lock(store, &name).build()?.acquire().await?;
                ensure!(guard.release().await.confirmed, "a release was not confirmed");
                Ok(())
            }
            Self::BareRedis(lock) => {
                lock.name = name;
                lock.acquire().await?;
                lock.release().await
            }
            Self::BarePostgres(lock) => lock.pair(&name).await,
        }
    }
}

fn is_postgres(url: &str) -> bool {
    url.starts_with("postgres")
}
