//! A deposit as a fenced transaction, on each of Rust's clients.

use std::{fmt::Display, sync::Arc, time::Duration};

use sqlx::{PgPool, raw_sql};
use tenure::postgres::tokio_postgres::{self, NoTls};
use tenure_lite::{Locks, RedisOptions, Tokio, TokioIo};
use tenure_servers::{Proxy, Server, postgres::psql, redis, url};
use tokio::net::TcpStream;

use super::sqlx::start;

/// A holder learns of a loss at its next renewal, after a third of this.
pub(super) const TTL: Duration = Duration::from_secs(9);
pub(super) const LOCK: &str = "account";
pub(super) const DEPOSIT: &str = "UPDATE account SET balance = balance + 10";

#[derive(Clone, Copy, Debug)]
pub(super) enum Caller {
    /// The crate `tenure`, on `tokio-postgres`.
    Full,
    /// The shared client of this crate.
    Shared,
    /// The client of this crate that holds one lock at a time.
    Single,
}

/// What the call has told its caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Told {
    Committed,
    Busy,
    Lost,
    Failed,
    Unknown,
}

/// What the longer form's error says about a lost lease.
#[derive(Debug)]
pub(super) struct Loss {
    pub(super) committed: u32,
    pub(super) commit_unknown: bool,
    pub(super) message: String,
}

/// Returns whether the lease has told its work to stop.
pub(super) type ShouldStop<'a> = &'a dyn Fn() -> bool;

/// An account in PostgreSQL, and its lock in Redis. Callers reach each through a proxy.
pub(super) struct Bank {
    pub(super) data_link: Arc<Proxy>,
    pub(super) lock_link: Proxy,
    database: Server,
    store: Server,
}

impl Bank {
    pub(super) async fn start() -> Self {
        let database = start().await;
        psql(&database, &["CREATE TABLE account AS SELECT 0 AS balance"]).unwrap();
        let store = redis::start(&[]).unwrap();

        let data_link = Arc::new(Proxy::start(database.port()).await.unwrap());
        let lock_link = Proxy::start(store.port()).await.unwrap();
        Self { data_link, lock_link, database, store }
    }

    pub(super) fn sql(&self, statement: &str) -> String {
        psql(&self.database, &[statement]).unwrap().trim().to_owned()
    }

    pub(super) fn balance(&self) -> u32 {
        self.sql("SELECT balance FROM account").parse().unwrap()
    }

    /// Returns the address of one of the server's databases, without the proxy.
    pub(super) fn url_of(&self, database: &str) -> String {
        format!("postgres://postgres@127.0.0.1:{}/{database}", self.database.port())
    }

    /// Connects to the database without the proxy.
    pub(super) async fn administrator(&self) -> tokio_postgres::Client {
        connect(self.database.port()).await
    }

    /// Returns the account's lock, without the proxy.
    pub(super) async fn rival(&self) -> tenure::Lock {
        let store = tenure::connect(url("redis", &[self.store.port()])).await.unwrap();
        tenure::Lock::new(store, LOCK).unwrap()
    }

    /// Removes the lease from its store.
    pub(super) fn break_lock(&self) {
        let client = ::redis::Client::open(url("redis", &[self.store.port()])).unwrap();
        ::redis::cmd("DEL").arg(LOCK).exec(&mut client.get_connection().unwrap()).unwrap();
    }

    /// Deposits 10 in one call, which waits for the lock for `timeout`. `inside` ends its block.
    pub(super) async fn deposit(
        &self,
        caller: Caller,
        timeout: Duration,
        inside: impl AsyncFnOnce(ShouldStop<'_>),
    ) -> Told {
        if matches!(caller, Caller::Full) {
            return self.deposit_on_full_client(timeout, inside).await;
        }

        let pool = self.pool();
        let block = async |tx: &mut sqlx::PgConnection, guard: &tenure_lite::Guard<Tokio>| {
            raw_sql(DEPOSIT).execute(tx).await?;
            inside(&|| guard.should_stop()).await;
            Ok(())
        };
        let result = if matches!(caller, Caller::Shared) {
            self.shared_client().await.fenced_timeout(LOCK, timeout, &pool, block).await
        } else {
            self.single_client().fenced_timeout(LOCK, timeout, &pool, block).await
        };

        match result {
            Ok(()) => Told::Committed,
            Err(tenure_lite::FencedError::Acquire(tenure_lite::Error::Busy)) => Told::Busy,
            Err(tenure_lite::FencedError::Lost) => Told::Lost,
            Err(tenure_lite::FencedError::Database(_)) => Told::Failed,
            Err(tenure_lite::FencedError::CommitUnknown(_)) => Told::Unknown,
            Err(error) => panic!("{error:?}"),
        }
    }

    /// Deposits 10 twice under one lease, and returns the loss that must end this. `inside` ends the
    /// second block.
    pub(super) async fn deposit_twice(&self, caller: Caller, inside: impl AsyncFnOnce()) -> Loss {
        if matches!(caller, Caller::Full) {
            return self.deposit_twice_on_full_client(inside).await;
        }

        let pool = self.pool();
        let work = async |guard: tenure_lite::Guard<Tokio>| {
            let first = async |tx: &mut sqlx::PgConnection| {
                Ok::<_, tenure_lite::FencedError>(raw_sql(DEPOSIT).execute(tx).await?)
            };
            guard.fenced(&pool, first).await.unwrap();

            let second = async |tx: &mut sqlx::PgConnection| {
                first(tx).await?;
                inside().await;
                Ok::<_, tenure_lite::FencedError>(())
            };
            _ = guard.fenced(&pool, second).await;
        };
        let result = if matches!(caller, Caller::Shared) {
            self.shared_client().await.with(LOCK, work).await
        } else {
            self.single_client().with(LOCK, work).await
        };

        let error = result.unwrap_err();
        let tenure_lite::Error::Lost { committed, commit_unknown, .. } = error else {
            panic!("{error:?}")
        };
        Loss::new(committed, commit_unknown, error)
    }

    async fn deposit_on_full_client(
        &self,
        timeout: Duration,
        inside: impl AsyncFnOnce(ShouldStop<'_>),
    ) -> Told {
        use tenure::postgres::FencedError;

        let lock = self.full_lock().await;
        let mut client = connect(self.data_link.port()).await;
        let call =
            lock.build_fenced().acquire_timeout(timeout).run(&mut client, async |tx, guard| {
                tx.batch_execute(DEPOSIT).await?;
                inside(&|| guard.watch().should_stop()).await;
                Ok(())
            });

        match call.await {
            Ok(()) => Told::Committed,
            Err(FencedError::Acquire { kind: tenure::ErrorKind::Busy, .. }) => Told::Busy,
            Err(FencedError::Lost(_)) => Told::Lost,
            Err(FencedError::Database(_)) => Told::Failed,
            Err(FencedError::CommitUnknown(_)) => Told::Unknown,
            Err(error) => panic!("{error:?}"),
        }
    }

    async fn deposit_twice_on_full_client(&self, inside: impl AsyncFnOnce()) -> Loss {
        use tenure::postgres::FencedError;

        let lock = self.full_lock().await;
        let mut client = connect(self.data_link.port()).await;
        let call = lock.with(async |guard| {
            let first = async |tx: &mut tokio_postgres::Transaction<'_>| {
                Ok::<_, FencedError>(tx.batch_execute(DEPOSIT).await?)
            };
            guard.fenced(&mut client, first).await.unwrap();

            let second = async |tx: &mut tokio_postgres::Transaction<'_>| {
                first(tx).await?;
                inside().await;
                Ok::<_, FencedError>(())
            };
            _ = guard.fenced(&mut client, second).await;
        });

        let error = call.await.unwrap_err();
        let tenure::WithError::Lost { error: lost, .. } = error else { panic!("{error:?}") };
        Loss::new(lost.committed, lost.commit_unknown, error)
    }

    pub(super) async fn full_store(&self) -> tenure::Client {
        tenure::connect(url("redis", &[self.lock_link.port()])).await.unwrap()
    }

    async fn full_lock(&self) -> tenure::Lock {
        tenure::Lock::builder(self.full_store().await, LOCK).ttl(TTL).build().unwrap()
    }

    pub(super) async fn shared_client(
        &self,
    ) -> tenure_lite::Client<Tokio, impl tenure_lite::Backend + Clone + use<>> {
        let client = ::redis::Client::open(url("redis", &[self.lock_link.port()])).unwrap();
        let config = ::redis::aio::ConnectionManagerConfig::new().set_response_timeout(None);
        let connection = client.get_connection_manager_with_config(config).await.unwrap();

        let locks = tenure_lite::redis_rs(connection, RedisOptions::new()).unwrap();
        locks.configure(|lease| lease.ttl(TTL)).unwrap()
    }

    fn single_client(&self) -> Locks<Tokio, impl tenure_lite::Store + use<>> {
        let port = self.lock_link.port();
        let connect =
            move || async move { TcpStream::connect(("127.0.0.1", port)).await.map(TokioIo) };
        Locks::redis(Tokio, RedisOptions::new(), connect).configure(|lease| lease.ttl(TTL)).unwrap()
    }

    pub(super) fn pool(&self) -> PgPool {
        PgPool::connect_lazy(&url("postgres", &[self.data_link.port()])).unwrap()
    }
}

impl Loss {
    fn new(committed: u32, commit_unknown: bool, error: impl Display) -> Self {
        Self { committed, commit_unknown, message: error.to_string() }
    }
}

async fn connect(port: u16) -> tokio_postgres::Client {
    connect_to(&url("postgres", &[port])).await
}

pub(super) async fn connect_to(url: &str) -> tokio_postgres::Client {
    let (client, connection) = tokio_postgres::connect(url, NoTls).await.unwrap();
    tokio::spawn(connection);
    client
}
