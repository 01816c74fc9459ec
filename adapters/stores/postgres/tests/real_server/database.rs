//! A separate database for each test.

use std::sync::{
    Arc, Mutex, PoisonError, Weak,
    atomic::{AtomicUsize, Ordering},
};

use tenure_postgres::{
    PostgresStore, init,
    tokio_postgres::{Client, NoTls, connect},
};
use tenure_servers::{Server, postgres};

use crate::asking::{AHEAD, in_time};

/// A database on a server that the tests share.
pub(crate) struct Database {
    server: Arc<Server>,
    name: String,
}

impl Database {
    /// Creates a database with Tenure's tables.
    pub(crate) async fn new() -> Self {
        let database = Self::bare().await;
        init(&database.url()).await.unwrap();
        database
    }

    /// Creates a database whose floor is ahead of the clock, so each name counts from `AHEAD + 1`.
    pub(crate) async fn ahead_of_clock() -> Self {
        let database = Self::new().await;
        let floor = format!(
            "INSERT INTO tenure_v1_lease
             VALUES (decode(repeat('00', 32), 'hex'), 'tenure:floor', {AHEAD} + 1, NULL, '-infinity')"
        );
        database.run(&floor).await;
        database
    }

    /// Creates an empty database.
    pub(crate) async fn bare() -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let server = shared();
        let name = format!("test_{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let client = client(&url(server.port(), "postgres")).await;
        client.batch_execute(&format!("CREATE DATABASE {name}")).await.unwrap();
        Self { server, name }
    }

    pub(crate) fn port(&self) -> u16 {
        self.server.port()
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn url(&self) -> String {
        self.url_at(self.port())
    }

    /// Returns the database's URL with another port, such as a proxy's.
    pub(crate) fn url_at(&self, port: u16) -> String {
        url(port, &self.name)
    }

    pub(crate) async fn store(&self) -> PostgresStore {
        PostgresStore::connect(&self.url()).await.unwrap()
    }

    /// Terminates every session that holds an advisory lock in this database.
    pub(crate) async fn end_holders(&self) {
        let end = "SELECT pg_terminate_backend(pid) FROM pg_locks JOIN pg_database ON oid = database \
                   WHERE locktype = 'advisory' AND datname = current_database()";
        self.client().await.execute(end, &[]).await.unwrap();
    }

    /// Waits until a session is blocked on a lock, such as a row lock.
    pub(crate) async fn waits_for_row(&self) {
        let client = self.client().await;
        let waiting =
            "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = $1";
        in_time(async {
            while client.query(waiting, &[&self.name]).await.unwrap().is_empty() {
                tokio::task::yield_now().await;
            }
        })
        .await;
    }

    /// Creates a role, runs `grants` with `ROLE` replaced by its name, and returns its URL.
    pub(crate) async fn url_of_role(&self, role: &str, grants: &str) -> String {
        let role = format!("{role}_{}", self.name);
        let script = format!("CREATE ROLE {role} LOGIN; {}", grants.replace("ROLE", &role));
        self.run(&script).await;
        self.url().replace("postgres@", &format!("{role}@"))
    }

    pub(crate) async fn run(&self, script: &str) {
        self.client().await.batch_execute(script).await.unwrap();
    }

    /// Returns the `bigint` that `query` selects.
    pub(crate) async fn number(&self, query: &str) -> i64 {
        self.client().await.query_one(query, &[]).await.unwrap().get(0)
    }

    /// Waits until a session of this database has this `wait_event`.
    pub(crate) async fn waits_for(&self, event: &str) {
        let client = self.client().await;
        let waiting = "SELECT FROM pg_stat_activity WHERE wait_event = $1 AND datname = $2";
        in_time(async {
            while client.query(waiting, &[&event, &self.name]).await.unwrap().is_empty() {}
        })
        .await;
    }

    /// Connects a plain client.
    pub(crate) async fn client(&self) -> Client {
        client(&self.url()).await
    }
}

pub(crate) fn url(port: u16, database: &str) -> String {
    format!("postgres://postgres@127.0.0.1:{port}/{database}")
}

/// Connects a plain client.
pub(crate) async fn client(url: &str) -> Client {
    let (client, connection) = connect(url, NoTls).await.unwrap();
    tokio::spawn(connection);
    client
}

/// Returns the server that concurrent tests share, and starts it if needed.
fn shared() -> Arc<Server> {
    static SHARED: Mutex<Weak<Server>> = Mutex::new(Weak::new());
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(server) = shared.upgrade() {
        return server;
    }
    let server = Arc::new(postgres::start(&[("max_connections", "300")]).unwrap());
    *shared = Arc::downgrade(&server);
    server
}
