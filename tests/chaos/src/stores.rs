use std::{env, path::Path, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, bail};
use tempfile::TempDir;
use tenure::{
    Store,
    azure_blob::{self, AzureBlobStore},
    cosmos::{self, RecordStore},
    etcd::EtcdStore,
    file::FileStore,
    mysql::{self, MySqlGetLockStore, MySqlStore},
    postgres::{self, PostgresAdvisoryStore, PostgresStore},
    redis::{RedisStore, Redlock},
    sqlserver::{self, SqlServerAppLockStore, SqlServerStore},
    zookeeper::ZooKeeperStore,
};
use tenure_dialects::redis::{SLOTS, slot};
use tenure_mock_sqlserver as stand_in;
use tenure_servers::{
    Server, azurite, etcd, mariadb, redis, redis_cluster, this_program, url, zookeeper::ZooKeeper,
};
use tokio::time::{sleep, timeout};

use crate::{
    registers::{self, Register},
    worker::LOCK,
};

/// The term that every lock is asked for. A store may have none so short.
pub(crate) const TERM: Duration = Duration::from_secs(3);

/// What the end of a term or of a session may take besides, on a busy machine.
pub(crate) const SLACK: Duration = Duration::from_secs(10);

/// A store that is tried.
pub(crate) struct Subject {
    pub(crate) name: &'static str,
    /// Starts its servers.
    pub(crate) start: fn() -> Result<Vec<Server>>,
}

pub(crate) const STORES: &[Subject] = &[
    // It takes longest, since no term is shorter than 15 s there.
    Subject { name: "azure-blob", start: || Ok(vec![azurite::start_blobs()?]) },
    Subject { name: "azure-table", start: || Ok(vec![azurite::start_tables()?]) },
    Subject { name: "cosmos", start: || Ok(vec![tenure_servers::cosmos::start()?]) },
    Subject { name: "file", start: || Ok(Vec::new()) },
    Subject { name: "redis", start: || Ok(vec![durable_redis()?]) },
    Subject { name: "redis-queue", start: || Ok(vec![durable_redis()?]) },
    Subject { name: "redis-cluster", start: || redis_cluster::start(3, DURABLE) },
    Subject { name: "redis-cluster-queue", start: || redis_cluster::start(3, DURABLE) },
    Subject { name: "redlock", start: || (0..3).map(|_| durable_redis()).collect() },
    Subject { name: "postgres", start: || Ok(vec![tenure_servers::postgres::start(&[])?]) },
    Subject {
        name: "postgres-advisory",
        start: || Ok(vec![tenure_servers::postgres::start(&[])?]),
    },
    Subject { name: "mysql", start: || Ok(vec![mariadb::start(&[])?]) },
    Subject { name: "mysql-getlock", start: || Ok(vec![mariadb::start(&[])?]) },
    Subject { name: "sqlserver", start: || Ok(vec![this_program::start(stand_in::VARIABLE)?]) },
    Subject {
        name: "sqlserver-applock",
        start: || Ok(vec![this_program::start(stand_in::VARIABLE)?]),
    },
    Subject {
        name: "etcd",
        // Its shortest term is one and a half times the election's time-out.
        start: || Ok(vec![etcd::start(&["--heartbeat-interval=50", "--election-timeout=500"])?]),
    },
    Subject {
        name: "zookeeper",
        // It looks for empty containers once a minute otherwise.
        start: || {
            Ok(vec![
                ZooKeeper::with(&["maxSessionTimeout=300000"])
                    .option("-Dznode.container.checkIntervalMs=500")
                    .start()?,
            ])
        },
    },
];

/// What makes a Redis forget nothing.
const DURABLE: &[&str] = &["--appendonly", "yes", "--appendfsync", "always"];

fn durable_redis() -> Result<Server> {
    redis::start(DURABLE)
}

/// Where a client finds the store: the ports of its servers, or of proxies before them, and a folder.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    pub(crate) ports: Vec<u16>,
    pub(crate) folder: String,
}

impl Place {
    pub(crate) fn of(servers: &[Server], folder: &Path) -> Self {
        let ports = servers.iter().map(Server::port).collect();
        Self { ports, folder: folder.display().to_string() }
    }

    /// On a disk, and not in a folder of the system that may be in memory.
    pub(crate) fn folder() -> Result<TempDir> {
        Ok(tempfile::tempdir_in(env::current_exe()?.parent().context("no folder")?)?)
    }

    /// As arguments, for another process to [read](Self::read).
    pub(crate) fn words(&self) -> [String; 2] {
        let ports: Vec<_> = self.ports.iter().map(u16::to_string).collect();
        [ports.join(","), self.folder.clone()]
    }

    pub(crate) fn read(ports: &str, folder: &str) -> Result<Self> {
        let ports = ports.split_terminator(',').map(str::parse).collect::<Result<_, _>>()?;
        Ok(Self { ports, folder: folder.to_owned() })
    }

    fn url(&self, scheme: &str) -> String {
        url(scheme, &self.ports)
    }

    /// Of the one Redis, or of the node of a cluster that has `key`.
    fn redis_url(&self, key: &str) -> String {
        let node = usize::from(slot(key.as_bytes())) * self.ports.len() / usize::from(SLOTS);
        url("redis", &self.ports[node..=node])
    }
}

/// Creates the tables, where the store has any.
pub(crate) async fn prepare(name: &str, place: &Place) -> Result<()> {
    match name {
        "postgres" | "postgres-advisory" => {
            postgres::init(&place.url("postgres")).await?;
            registers::postgres::prepare(place.ports[0]).await
        }
        "mysql" | "mysql-getlock" => {
            mysql::init(&place.url("mysql")).await?;
            registers::mysql::prepare(&place.url("mysql")).await
        }
        "sqlserver" | "sqlserver-applock" => {
            Ok(sqlserver::init(&stand_in::url("sqlserver", place.ports[0])).await?)
        }
        "azure-blob" => {
            let url = place.url("azure-blob+http");
            azure_blob::init(&url).await?;
            registers::azure_blob::prepare(&url).await
        }
        "azure-table" | "cosmos" => Ok(cosmos::init(&place.url(&format!("{name}+http"))).await?),
        _ => Ok(()),
    }
}

/// A client of the store, and the register in it, if it keeps data.
type Connected = (Arc<dyn Store>, Option<Box<dyn Register>>);

/// Connects, however often it takes: a server that restarts, or is crowded, may refuse.
pub(crate) async fn reach(name: &str, place: &Place) -> Connected {
    loop {
        if let Ok(Ok(connected)) = timeout(Duration::from_secs(5), connect(name, place)).await {
            return connected;
        }
        sleep(Duration::from_millis(100)).await;
    }
}

pub(crate) async fn connect(name: &str, place: &Place) -> Result<Connected> {
    let port = || place.ports.first().copied().context("no server");
    Ok(match name {
        "file" => {
            let store = FileStore::open(format!("{}/locks", place.folder))?;
            (Arc::new(store), Some(Box::new(registers::file::register(&place.folder)?)))
        }
        "redis" | "redis-queue" | "redis-cluster" | "redis-cluster-queue" => {
            let queue = if name.ends_with("-queue") { "?queue=fair" } else { "" };
            // Nodes tell of each other past any proxy, so a worker begins at the one that it needs.
            let store = Arc::new(RedisStore::connect(&(place.redis_url(LOCK) + queue)).await?);
            let url = place.redis_url(registers::NAME);
            (Arc::clone(&store) as _, Some(Box::new(registers::redis::register(store, &url)?)))
        }
        "redlock" => {
            let urls = place.ports.iter().map(|&port| url("redis", &[port]));
            (Arc::new(Redlock::connect(urls).await?), None)
        }
        "postgres" => {
            let store = PostgresStore::connect(&place.url("postgres")).await?;
            (Arc::new(store), Some(Box::new(registers::postgres::register(port()?, name, true))))
        }
        "postgres-advisory" => {
            let store = PostgresAdvisoryStore::connect(&place.url("postgres+advisory")).await?;
            (Arc::new(store), Some(Box::new(registers::postgres::register(port()?, name, true))))
        }
        "mysql" => {
            let url = place.url("mysql");
            let store = MySqlStore::connect(&url).await?;
            (Arc::new(store), Some(Box::new(registers::mysql::register(url))))
        }
        "mysql-getlock" => {
            let store = MySqlGetLockStore::connect(&place.url("mysql+getlock")).await?;
            (Arc::new(store), Some(Box::new(registers::mysql::register(place.url("mysql")))))
        }
        // The stand-in executes no SQL, so it can keep no register.
        "sqlserver" => {
            (Arc::new(SqlServerStore::connect(&stand_in::url("sqlserver", port()?)).await?), None)
        }
        "sqlserver-applock" => {
            let url = stand_in::url("sqlserver+applock", port()?);
            (Arc::new(SqlServerAppLockStore::connect(&url).await?), None)
        }
        "azure-blob" => {
            let url = place.url("azure-blob+http");
            let store = AzureBlobStore::connect(&url).await?;
            (Arc::new(store.clone()), Some(Box::new(registers::azure_blob::register(store, url))))
        }
        // Its entities are changed with a client of its own, and not through a fence of ours.
        "azure-table" => {
            (Arc::new(RecordStore::connect(&place.url("azure-table+http")).await?), None)
        }
        "cosmos" => {
            let store = RecordStore::connect(&place.url("cosmos+http")).await?;
            (Arc::new(store.clone()), Some(Box::new(registers::cosmos::register(store))))
        }
        "etcd" => {
            let store = Arc::new(EtcdStore::connect(&place.url("etcd")).await?);
            (Arc::clone(&store) as _, Some(Box::new(registers::etcd::register(store, port()?))))
        }
        "zookeeper" => {
            let store = Arc::new(ZooKeeperStore::connect(&place.url("zookeeper")).await?);
            (
                Arc::clone(&store) as _,
                Some(Box::new(registers::zookeeper::register(store, port()?))),
            )
        }
        _ => bail!("there is no store {name}"),
    })
}
