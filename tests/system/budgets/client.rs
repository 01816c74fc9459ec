//! The Rust client whose requests `cargo xtask budgets` counts: `tenure-budgets URL [DATABASE]`.
//!
//! `xtask/src/budgets/counts/client.rs` describes the commands that it reads.

use std::{env, io, time::Duration};

use anyhow::{Context as _, Result, bail};
use tenure::{
    Guard, Lock, Permit, ReadGuard, RwLock, Semaphore,
    postgres::tokio_postgres::{self, NoTls, Transaction},
};

/// So long that no renewal is counted.
const TTL: Duration = Duration::from_secs(3_600);
/// So long that a waiter is woken before it polls, even on a busy machine.
const POLL_PAUSE: Duration = Duration::from_secs(5);
const PERMITS: u32 = 4;

enum Held {
    Lock(Guard),
    Reader(ReadGuard),
    Permit(Permit),
}

struct Client {
    lock: Lock,
    database: Option<tokio_postgres::Client>,
    held: Vec<Held>,
}

// The worker drives the database's connection while the main thread waits for a command.
#[tokio::main(worker_threads = 1)]
async fn main() -> Result<()> {
    let url = env::args().nth(1).context("the store's URL is missing")?;
    let has_database = env::args().nth(2).is_some();
    let mut client = Client::connect(&url, has_database).await?;
    println!("done");

    for command in io::stdin().lines() {
        client.run(&command?).await?;
        println!("done");
    }
    Ok(())
}

impl Client {
    async fn connect(url: &str, has_database: bool) -> Result<Self> {
        if url.starts_with("postgres") {
            tenure::init(url).await?;
        }
        let store = tenure::connect(url).await?;
        let lock =
            Lock::builder(store, "counted").ttl(TTL).poll_pause(POLL_PAUSE, POLL_PAUSE).build()?;

        let mut database = None;
        if has_database {
            let (client, connection) = tokio_postgres::connect(url, NoTls).await?;
            tokio::spawn(connection);
            database = Some(client);
        }
        Ok(Self { lock, database, held: Vec::new() })
    }

    async fn run(&mut self, command: &str) -> Result<()> {
        let lock = self.lock.clone();
        match command {
            "lock" => self.held.push(Held::Lock(lock.acquire().await?)),
            "read" => self.held.push(Held::Reader(RwLock::from_lock(lock)?.read().await?)),
            "permit" => {
                let permit = Semaphore::from_lock(lock, PERMITS)?.acquire().await?;
                self.held.push(Held::Permit(permit));
            }
            "release" => self.release().await?,
            "transaction" => self.transaction().await?,
            "fenced" => self.fenced().await?,
            _ => bail!("unknown command `{command}`"),
        }
        Ok(())
    }

    async fn release(&mut self) -> Result<()> {
        match self.held.pop().context("nothing is held")? {
            Held::Lock(guard) => guard.release().await,
            Held::Reader(guard) => guard.release().await,
            Held::Permit(permit) => permit.release().await,
        };
        Ok(())
    }

    async fn transaction(&mut self) -> Result<()> {
        let database = self.database.as_mut().context("there is no database")?;
        let mut transaction = database.transaction().await?;
        work(&mut transaction).await?;
        Ok(transaction.commit().await?)
    }

    async fn fenced(&mut self) -> Result<()> {
        let database = self.database.as_mut().context("there is no database")?;
        let Some(Held::Lock(guard)) = self.held.last() else { bail!("the lock is not held") };
        guard.fenced(database, work).await
    }
}

async fn work(transaction: &mut Transaction<'_>) -> Result<()> {
    Ok(transaction.batch_execute("UPDATE counter SET total = total + 1").await?)
}
