//! A separate database for each test.

use std::sync::{
    Arc, Mutex, PoisonError, Weak,
    atomic::{AtomicUsize, Ordering},
};

use tenure_dialects::sql::{Statement, Value};
use tenure_mysql::{
    MySqlStore, init,
    mysql_async::{Conn, Opts, OptsBuilder, prelude::Queryable as _},
};
use tenure_servers::{Server, mariadb};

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

    /// Creates a database whose floor is ahead of the clock, so each lease counts from `AHEAD + 1`.
    pub(crate) async fn ahead_of_clock() -> Self {
        let database = Self::new().await;
        let floor = format!(
            "INSERT INTO tenure_v1_lease (key_hash, name, token, expires_at)
             VALUES (UNHEX(REPEAT('0', 64)), 'tenure:floor', {AHEAD} + 1, '1970-01-01')"
        );
        database.client().await.query_drop(floor).await.unwrap();
        database
    }

    /// Creates an empty database.
    pub(crate) async fn bare() -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let server = shared();
        let name = format!("test_{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let mut client = client(&url(server.port(), "mysql")).await;
        client.query_drop(format!("CREATE DATABASE {name}")).await.unwrap();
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

    pub(crate) async fn store(&self) -> MySqlStore {
        MySqlStore::connect(&self.url()).await.unwrap()
    }

    /// Connects a plain client.
    pub(crate) async fn client(&self) -> Conn {
        client(&self.url()).await
    }

    /// Waits until a session is blocked on a row lock. This avoids `information_schema.INNODB_TRX`,
    /// whose cache is not refreshed as long as it is read every 100 ms.
    pub(crate) async fn waits_for_row(&self) {
        let mut watcher = self.client().await;
        let table = format!(" of table `{}`.", self.name);
        in_time(async {
            loop {
                let status = watcher.query_first("SHOW ENGINE INNODB STATUS").await.unwrap();
                let (_, _, status): (String, String, String) = status.unwrap();
                if status.lines().any(|line| line.contains(&table) && line.ends_with(" waiting")) {
                    return;
                }
                tokio::task::yield_now().await;
            }
        })
        .await;
    }
}

pub(crate) fn url(port: u16, database: &str) -> String {
    format!("mysql://root@127.0.0.1:{port}/{database}")
}

/// Connects a plain client.
pub(crate) async fn client(url: &str) -> Conn {
    let opts = OptsBuilder::from_opts(Opts::from_url(url).unwrap()).prefer_socket(false);
    Conn::new(opts).await.unwrap()
}

/// Converts a statement's values to parameters of the plain client.
pub(crate) fn parameters(statement: &Statement<'_>) -> Vec<mysql_async::Value> {
    let values = statement.values().map(|value| match value {
        Value::Integer(number) => number.into(),
        Value::Bytes(bytes) => bytes.into(),
        Value::Text(text) => text.into(),
        _ => panic!("{value:?}"),
    });
    values.collect()
}

/// Makes `replica` replicate from `primary`, and returns a client of the replica.
pub(crate) async fn follow(primary: &Server, replica: &Server) -> Conn {
    let mut client = client(&url(replica.port(), "mysql")).await;
    let port = primary.port();
    let source = format!("MASTER_HOST = '127.0.0.1', MASTER_PORT = {port}, MASTER_USER = 'root'");
    client.query_drop(format!("CHANGE MASTER TO {source}")).await.unwrap();
    client.query_drop("START SLAVE").await.unwrap();
    client
}

/// Returns the server that concurrent tests share, and starts it if needed.
fn shared() -> Arc<Server> {
    static SHARED: Mutex<Weak<Server>> = Mutex::new(Weak::new());
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(server) = shared.upgrade() {
        return server;
    }
    let server = Arc::new(mariadb::start(&["--max-connections=500"]).unwrap());
    *shared = Arc::downgrade(&server);
    server
}
