//! The baseline for a lock in a PostgreSQL table, written directly on the client.

use anyhow::{Result, ensure};
use tokio_postgres::{Client, NoTls, Statement};

const CREATE_TABLE: &str = "\
CREATE TABLE IF NOT EXISTS bench_lock (
    name text PRIMARY KEY, owner bigint NOT NULL, expires_at timestamptz NOT NULL)";

/// As in Tenure's sessions, a statement is planned once, and never scans the growing table.
const SETTINGS: &str = "SET plan_cache_mode = force_generic_plan; SET enable_seqscan = off";

const ACQUIRE: &str = "\
INSERT INTO bench_lock VALUES ($1, $2, now() + interval '30 s')
ON CONFLICT (name) DO UPDATE SET owner = excluded.owner, expires_at = excluded.expires_at
WHERE bench_lock.expires_at <= now()";

const RELEASE: &str = "UPDATE bench_lock SET expires_at = now() WHERE name = $1 AND owner = $2";

/// The usual hand-written lock: an upsert that takes an expired row, and an update that expires it.
pub(crate) struct UpsertLock {
    client: Client,
    acquire: Statement,
    release: Statement,
}

impl UpsertLock {
    pub(crate) async fn create_table(url: &str) -> Result<()> {
        Ok(open(url).await?.batch_execute(CREATE_TABLE).await?)
    }

    pub(crate) async fn connect(url: &str) -> Result<Self> {
        let client = open(url).await?;
        client.batch_execute(SETTINGS).await?;

        let acquire = client.prepare(ACQUIRE).await?;
        let release = client.prepare(RELEASE).await?;
        Ok(Self { client, acquire, release })
    }

    /// Acquires and releases the lock `name`.
    pub(crate) async fn pair(&self, name: &str) -> Result<()> {
        let owner = fastrand::i64(..);

        let granted = self.client.execute(&self.acquire, &[&name, &owner]).await?;
        ensure!(granted == 1, "another client holds {name}");

        let released = self.client.execute(&self.release, &[&name, &owner]).await?;
        ensure!(released == 1, "{name} was lost before its release");
        Ok(())
    }
}

async fn open(url: &str) -> Result<Client> {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await?;
    // If the connection fails, so does the client's next statement.
    tokio::spawn(connection);
    Ok(client)
}
