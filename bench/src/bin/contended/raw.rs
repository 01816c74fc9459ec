//! The baselines: the simplest locks that Redis and PostgreSQL offer, without Tenure.

use anyhow::{Context as _, Result};
use redis::{AsyncConnectionConfig, Client, aio::MultiplexedConnection, cmd};
use tokio::spawn;
use tokio_postgres::{NoTls, Statement};

use crate::contest::Contender;

const TOKEN: &str = "bench-token";

/// A lock that is a Redis list with one element. A client pops the element to acquire, and pushes
/// it back to release. Redis serves blocked clients in order. If a holder dies, the lock is lost.
pub(crate) struct ListToken(MultiplexedConnection);

impl ListToken {
    pub(crate) async fn connect(url: &str) -> Result<Self> {
        let no_timeout = AsyncConnectionConfig::new().set_response_timeout(None);
        let client = Client::open(url)?;
        let mut connection =
            client.get_multiplexed_async_connection_with_config(&no_timeout).await?;
        // Reset the list, so that it has one element however many clients connect.
        let mut transaction = redis::pipe();
        transaction.atomic().del(TOKEN).rpush(TOKEN, 1);
        transaction.exec_async(&mut connection).await?;
        Ok(Self(connection))
    }
}

impl Contender for ListToken {
    type Hold = ();

    async fn lock(&mut self) -> Result<()> {
        let popped: Option<(String, u8)> =
            cmd("BLPOP").arg(TOKEN).arg(0).query_async(&mut self.0).await?;
        popped.context("nothing was popped").map(|_| ())
    }

    async fn unlock(&mut self, (): ()) -> Result<()> {
        Ok(cmd("RPUSH").arg(TOKEN).arg(1).exec_async(&mut self.0).await?)
    }
}

/// A PostgreSQL advisory lock, used through two prepared statements.
pub(crate) struct Advisory {
    client: tokio_postgres::Client,
    lock: Statement,
    unlock: Statement,
}

impl Advisory {
    pub(crate) async fn connect(url: &str) -> Result<Self> {
        let (client, connection) = tokio_postgres::connect(url, NoTls).await?;
        spawn(connection);
        let lock = client.prepare("SELECT pg_advisory_lock(7)").await?;
        let unlock = client.prepare("SELECT pg_advisory_unlock(7)").await?;
        Ok(Self { client, lock, unlock })
    }
}

impl Contender for Advisory {
    type Hold = ();

    async fn lock(&mut self) -> Result<()> {
        self.client.query_one(&self.lock, &[]).await?;
        Ok(())
    }

    async fn unlock(&mut self, (): ()) -> Result<()> {
        self.client.query_one(&self.unlock, &[]).await?;
        Ok(())
    }
}
