//! Adds interest to one account under that account's lock, with a fence in PostgreSQL.
//!
//! The lock can be in any store. The fence must be in the database that holds the data.

use std::env;

use anyhow::Context as _;
use sqlx::{Connection, PgConnection};
use tenure::{Guard, Lock};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let id: i64 = env::args().nth(1).context("usage: fenced_write ACCOUNT")?.parse()?;
    let mut db = PgConnection::connect(&env::var("DATABASE_URL")?).await?;
    let store = tenure::connect(env::var("TENURE_STORE")?).await?;

    let lock = Lock::new(store, format!("account:{id}"))?;
    let balance = lock.with(async |guard| add_interest(&mut db, id, guard).await).await??;
    println!("the balance of account {id} is {balance}");
    Ok(())
}

async fn add_interest(db: &mut PgConnection, id: i64, guard: &Guard) -> anyhow::Result<i64> {
    // Once, before the first read. From here on, no earlier holder can write.
    admit(db, guard).await?;
    let read = sqlx::query_scalar("SELECT balance FROM accounts WHERE id = $1").bind(id);
    let balance: i64 = read.fetch_one(&mut *db).await?;

    let balance = balance + balance / 10;

    // In every transaction that writes. No later holder can get in before the commit.
    let mut tx = db.begin().await?;
    admit(&mut tx, guard).await?;
    let write = sqlx::query("UPDATE accounts SET balance = $1 WHERE id = $2");
    write.bind(balance).bind(id).execute(&mut *tx).await?;
    tx.commit().await?;
    Ok(balance)
}

/// Fails with SQLSTATE `TN001` if a later holder has been here.
///
/// The fence is named after the lock, not the table: each account's lock counts its own tokens.
async fn admit(db: &mut PgConnection, guard: &Guard) -> anyhow::Result<()> {
    let (fence, token) = (str::from_utf8(guard.name().as_bytes())?, guard.token().get());
    let query = sqlx::query("SELECT tenure_admit($1, $2)").bind(fence).bind(i64::try_from(token)?);
    query.execute(db).await?;
    Ok(())
}
