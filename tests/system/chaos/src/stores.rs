//! Connects to the stores of the catalogue, and to the registers that they keep.

use std::{path::Path, sync::Arc, time::Duration};

use anyhow::{Context as _, Result};
use tenure::{
    Store, azure_blob::AzureBlobStore, cosmos::RecordStore, etcd::EtcdStore, redis::RedisStore,
    s3::S3Store, zookeeper::ZooKeeperStore,
};
use tenure_catalogue::{Entry, find};
use tenure_dialects::redis::{SLOTS, slot};
use tenure_servers::{Server, url};
use tokio::time::{sleep, timeout};

use crate::registers::{self, Register};

/// The lock's name.
pub(crate) const LOCK: &str = "writers";

/// The TTL that a lock asks for, unless [`pace`] has another. A store's minimum may be longer.
pub(crate) const TTL: Duration = Duration::from_secs(3);

/// The extra time that the end of a lease or session may take on a busy machine.
pub(crate) const SLACK: Duration = Duration::from_secs(10);

/// The timing of the writers' lock.
pub(crate) struct Pace {
    pub(crate) ttl: Duration,
    /// The bounds of a waiter's pause between attempts.
    pub(crate) shortest_pause: Duration,
    pub(crate) longest_pause: Duration,
}

/// Returns the timing of the writers' lock on `store`.
pub(crate) fn pace(store: &str) -> Pace {
    match store {
        // Its requests are expensive, and one that times out costs a new TLS handshake as well.
        "kubernetes" => Pace {
            ttl: Duration::from_secs(9),
            shortest_pause: Duration::from_millis(200),
            longest_pause: Duration::from_millis(800),
        },
        _ => Pace {
            ttl: TTL,
            shortest_pause: Duration::from_millis(10),
            longest_pause: Duration::from_millis(100),
        },
    }
}

/// Where a client finds the store: the ports of its servers or of their proxies, and a folder.
#[derive(Clone, Debug)]
pub(crate) struct Location {
    pub(crate) ports: Vec<u16>,
    pub(crate) folder: String,
}

impl Location {
    pub(crate) fn of(servers: &[Server], folder: &Path) -> Self {
        let ports = servers.iter().map(Server::port).collect();
        Self { ports, folder: folder.display().to_string() }
    }

    /// Returns the arguments that pass it to another process, for [`Self::from_args`].
    pub(crate) fn to_args(&self) -> [String; 2] {
        let ports: Vec<_> = self.ports.iter().map(u16::to_string).collect();
        [ports.join(","), self.folder.clone()]
    }

    pub(crate) fn from_args(ports: &str, folder: &str) -> Result<Self> {
        let ports = ports.split_terminator(',').map(str::parse).collect::<Result<_, _>>()?;
        Ok(Self { ports, folder: folder.to_owned() })
    }

    /// Returns the URL for a client that needs `key`. A cluster's nodes announce addresses that
    /// bypass the proxies, so the client starts at the node that has the key.
    fn url(&self, entry: &Entry, key: &str) -> String {
        let node = usize::from(slot(key.as_bytes())) * self.ports.len() / usize::from(SLOTS);
        let first = if entry.name.starts_with("redis-cluster") { node } else { 0 };
        entry.url(&self.ports[first..], self.folder.as_ref())
    }
}

/// Initialises the store, and creates its register.
pub(crate) async fn prepare(name: &str, location: &Location) -> Result<()> {
    let entry = find(name)?;
    let address = location.url(entry, LOCK);
    tenure::init(&address).await?;
    match entry.feature {
        "postgres" => registers::postgres::prepare(location.ports[0]).await,
        "mysql" => registers::mysql::prepare(&url("mysql", &location.ports)).await,
        "azure-blob" => registers::azure_blob::prepare(&address).await,
        "sqlite" => registers::sqlite::prepare(&location.folder),
        _ => Ok(()),
    }
}

pub(crate) async fn connect(name: &str, location: &Location) -> Result<Arc<dyn Store>> {
    Ok(Arc::new(tenure::connect(&location.url(find(name)?, LOCK)).await?))
}

/// Connects to the register in the store, if it has one.
pub(crate) async fn register(name: &str, location: &Location) -> Result<Option<Box<dyn Register>>> {
    let entry = find(name)?;
    let address = location.url(entry, registers::NAME);
    let port = || location.ports.first().copied().context("no server");
    Ok(Some(match (entry.feature, name) {
        // RedLock has no fence. Our fences do not write to Azure's tables, and the stand-in for SQL
        // Server executes no SQL. A failover loses acknowledged writes.
        (_, "redlock" | "azure-table" | "redis-sentinel") | ("sqlserver", _) => return Ok(None),
        ("file", _) => Box::new(registers::file::register(&location.folder)?),
        ("redis", _) => {
            let server = address.split('?').next().unwrap_or_default();
            let store = Arc::new(RedisStore::connect(server).await?);
            Box::new(registers::redis::register(store, server)?)
        }
        ("postgres", _) => Box::new(registers::postgres::register(port()?, name, true)),
        ("mysql", _) => Box::new(registers::mysql::register(url("mysql", &location.ports))),
        ("azure-blob", _) => {
            let store = AzureBlobStore::connect(&address).await?;
            Box::new(registers::azure_blob::register(store, address))
        }
        ("cosmos", _) => {
            Box::new(registers::cosmos::register(RecordStore::connect(&address).await?))
        }
        ("s3", _) => Box::new(registers::s3::register(S3Store::connect(&address).await?)),
        ("sqlite", _) => Box::new(registers::sqlite::register(&location.folder)),
        ("etcd", _) => {
            let store = Arc::new(EtcdStore::connect(&address).await?);
            Box::new(registers::etcd::register(store, port()?))
        }
        ("zookeeper", _) => {
            let store = Arc::new(ZooKeeperStore::connect(&address).await?);
            Box::new(registers::zookeeper::register(store, port()?))
        }
        // The register in PostgreSQL, which every run has, still checks the store's tokens.
        _ => return Ok(None),
    }))
}

/// Repeats `attempt` until it succeeds: a server that is restarting or overloaded may refuse.
pub(crate) async fn retry<T>(attempt: impl AsyncFn() -> Result<T>) -> T {
    loop {
        if let Ok(Ok(connected)) = timeout(Duration::from_secs(5), attempt()).await {
            return connected;
        }
        sleep(Duration::from_millis(100)).await;
    }
}
