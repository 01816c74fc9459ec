//! The baseline for an uncontended lock, written directly on the Redis client.

use anyhow::{Result, bail};
use redis::{Client, Script, aio::MultiplexedConnection};

/// The usual hand-written lock: `SET NX PX` with a random value, and a compare-and-delete script.
pub(crate) struct RawLock {
    connection: MultiplexedConnection,
    compare_and_delete: Script,
    /// The lock's key. It may be changed between a release and the next acquire.
    pub(crate) name: String,
    value: String,
}

impl RawLock {
    pub(crate) async fn connect(url: String, name: &str) -> Result<Self> {
        let connection = Client::open(url)?.get_multiplexed_async_connection().await?;
        let compare_and_delete = Script::new(
            "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end
             return 0",
        );
        Ok(Self { connection, compare_and_delete, name: name.to_owned(), value: String::new() })
    }

    pub(crate) async fn acquire(&mut self) -> Result<()> {
        self.value = format!("{:032x}", fastrand::u128(..));
        let mut set = redis::cmd("SET");
        set.arg(&self.name).arg(&self.value).arg("NX").arg("PX").arg(30_000);
        let granted: Option<String> = set.query_async(&mut self.connection).await?;
        if granted.is_none() {
            bail!("another client holds {}", self.name);
        }
        Ok(())
    }

    pub(crate) async fn release(&mut self) -> Result<()> {
        let mut script = self.compare_and_delete.key(&self.name);
        let deleted: u32 = script.arg(&self.value).invoke_async(&mut self.connection).await?;
        if deleted != 1 {
            bail!("{} was lost before its release", self.name);
        }
        Ok(())
    }
}
