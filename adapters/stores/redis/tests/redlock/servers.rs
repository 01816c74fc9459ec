//! A group of servers, and checks of the keys on them.

use std::time::Duration;

use tenure::{Lock, LockBuilder};
use tenure_redis::Redlock;

use crate::support::{Proxy, Server};

/// A TTL that outlasts any test, so a key that disappears was released and did not expire.
pub(crate) const TTL: Duration = Duration::from_secs(120);

pub(crate) struct Servers(Vec<Server>);

impl Servers {
    pub(crate) fn start(count: usize) -> Self {
        Self((0..count).map(|_| Server::start(&[])).collect())
    }

    pub(crate) fn urls(&self) -> Vec<String> {
        self.0.iter().map(Server::url).collect()
    }

    pub(crate) async fn store(&self) -> Redlock {
        Redlock::connect(self.urls()).await.unwrap()
    }

    /// Returns the lock "nightly" on a new client.
    pub(crate) async fn lock(&self) -> Lock {
        lock(self.store().await).build().unwrap()
    }

    /// Starts a proxy in front of each server.
    pub(crate) async fn proxies(&self) -> Vec<Proxy> {
        let mut proxies = Vec::new();
        for server in &self.0 {
            proxies.push(server.proxy().await);
        }
        proxies
    }

    /// Returns the number of servers on which the lock's key exists.
    pub(crate) async fn locked(&self) -> usize {
        let mut locked = 0;
        for server in &self.0 {
            locked += server.raw::<usize>(&["EXISTS", "nightly"]).await;
        }
        locked
    }

    /// Waits until each server has no key but its quorum membership.
    pub(crate) async fn until_no_keys_are_left(&self) {
        for server in &self.0 {
            eventually("released", async || {
                let keys: Vec<String> = server.raw(&["KEYS", "*"]).await;
                keys.iter().all(|key| key == "__tenure:1:quorum")
            })
            .await;
        }
    }
}

impl std::ops::Deref for Servers {
    type Target = [Server];

    fn deref(&self) -> &[Server] {
        &self.0
    }
}

impl std::ops::DerefMut for Servers {
    fn deref_mut(&mut self) -> &mut [Server] {
        &mut self.0
    }
}

pub(crate) fn lock(store: Redlock) -> LockBuilder {
    Lock::builder(store, "nightly").ttl(TTL).attempt_timeout(Duration::from_secs(2))
}

/// Polls `check` until it is true, and panics after about 30 s.
pub(crate) async fn eventually(what: &str, mut check: impl AsyncFnMut() -> bool) {
    for _ in 0..600 {
        if check().await {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("timed out waiting for: {what}");
}

/// Returns the field of `__tenure:1:quorum` in which a node keeps the lock's counter.
pub(crate) fn slot() -> String {
    tenure_dialects::redis::slot(b"nightly").to_string()
}
