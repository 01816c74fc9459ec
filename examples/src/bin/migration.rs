//! Migrates a database at start-up. Instances that start together apply each step once.

use std::{env, time::Duration};

use sqlx::{Connection, PgConnection};
use tenure::{Guard, Lock};

const MIGRATIONS: [&str; 2] = [
    "CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL)",
    "INSERT INTO accounts VALUES (7, 100), (8, 100)",
];

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut db = PgConnection::connect(&env::var("DATABASE_URL")?).await?;
    let store = tenure::connect(env::var("TENURE_STORE")?).await?;

    // Wait for the other instance instead of skipping, so that the schema is ready afterwards.
    let lock = Lock::builder(store, "migrations").ttl(Duration::from_secs(300)).build()?;
    let wait = Duration::from_secs(600);
    let applied = lock.with_timeout(wait, async |guard| migrate(&mut db, guard).await).await??;
    println!("applied {applied} migrations");
    Ok(())
}

async fn migrate(db: &mut PgConnection, guard: &Guard) -> anyhow::Result<usize> {
    let versions = "CREATE TABLE IF NOT EXISTS migrations (version bigint PRIMARY KEY)";
    sqlx::query(versions).execute(&mut *db).await?;
    // Read the version only while holding the lock.
    let done: i64 =
        sqlx::query_scalar("SELECT count(*) FROM migrations").fetch_one(&mut *db).await?;

    let mut applied = 0;
    for (version, statement) in (0..).zip(MIGRATIONS).filter(|(version, _)| *version >= done) {
        guard.check()?;
        let mut tx = db.begin().await?;
        // The primary key stops a paused former holder from applying a step again.
        sqlx::query("INSERT INTO migrations VALUES ($1)").bind(version).execute(&mut *tx).await?;
        sqlx::query(statement).execute(&mut *tx).await?;
        tx.commit().await?;
        applied += 1;
    }
    Ok(applied)
}
