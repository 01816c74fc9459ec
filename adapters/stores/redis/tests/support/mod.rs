//! A Redis server for tests, with a proxy and a way to run plain commands.

use std::{
    ops::{Deref, DerefMut},
    time::Duration,
};

use redis::{AsyncConnectionConfig, FromRedisValue, ToRedisArgs};
use tenure_redis::RedisStore;

/// Replaces the library's default of 0.5 s for a reply, which a busy machine exceeds.
const RAW_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Server(pub(crate) tenure_servers::Server);

impl Server {
    /// Starts a server without persistence, with these extra arguments.
    pub(crate) fn start(args: &[&str]) -> Self {
        Self(tenure_servers::redis::start(args).unwrap())
    }

    pub(crate) fn restart(&mut self) {
        self.0.restart().unwrap();
    }

    pub(crate) fn url(&self) -> String {
        url(self.port())
    }

    /// Connects with tokens that count from 1, so that a test can expect whole replies.
    pub(crate) async fn store(&self) -> RedisStore {
        RedisStore::connect(&format!("{}?tokens=counter", self.url())).await.unwrap()
    }

    /// Returns the keys, apart from the one that each connection's handshake writes.
    pub(crate) async fn keys(&self) -> Vec<String> {
        let mut keys: Vec<String> = self.raw(&["KEYS", "*"]).await;
        keys.retain(|key| !key.ends_with("__tenure:1:run"));
        keys
    }

    pub(crate) async fn proxy(&self) -> Proxy {
        Proxy(tenure_servers::Proxy::start(self.port()).await.unwrap())
    }

    /// Runs a command through a plain Redis client, and returns the reply.
    pub(crate) async fn raw<T: FromRedisValue>(&self, words: &[impl ToRedisArgs]) -> T {
        let client = redis::Client::open(self.url()).unwrap();
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(RAW_TIMEOUT))
            .set_response_timeout(Some(RAW_TIMEOUT));
        let mut connection =
            client.get_multiplexed_async_connection_with_config(&config).await.unwrap();

        let mut command = redis::Cmd::new();
        for word in words {
            command.arg(word);
        }
        command.query_async(&mut connection).await.unwrap()
    }
}

impl Deref for Server {
    type Target = tenure_servers::Server;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Server {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

pub(crate) struct Proxy(tenure_servers::Proxy);

impl Proxy {
    pub(crate) fn url(&self) -> String {
        url(self.port())
    }
}

impl Deref for Proxy {
    type Target = tenure_servers::Proxy;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

fn url(port: u16) -> String {
    format!("redis://127.0.0.1:{port}")
}

/// Returns the sorted names from all pages of a listing.
pub(crate) async fn listed(store: &dyn tenure_store::Store, prefix: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut cursor = None;
    loop {
        let page = store.admin().unwrap().list(prefix.as_bytes(), cursor.as_deref()).await.unwrap();
        names.extend(page.locks.iter().map(|lock| lock.name.to_string()));
        cursor = page.next;
        if cursor.is_none() {
            names.sort();
            return names;
        }
    }
}
