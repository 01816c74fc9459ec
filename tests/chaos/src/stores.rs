use std::{env, path::Path, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, bail};
use tempfile::TempDir;
use tenure::{
    Store,
    etcd::EtcdStore,
    file::FileStore,
    mysql::{self, MySqlGetLockStore, MySqlStore},
    postgres::{self, PostgresAdvisoryStore, PostgresStore},
    redis::{RedisStore, Redlock},
    zookeeper::ZooKeeperStore,
};
use tenure_servers::{Server, etcd, mariadb, redis, url, zookeeper::ZooKeeper};
use tokio::time::{sleep, timeout};

use crate::registers::{self, Register};

/// The term that every lock is asked for.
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
    Subject { name: "file", start: || Ok(Vec::new()) },
    Subject { name: "redis", start: || Ok(vec![durable_redis()?]) },
    Subject { name: "redis-queue", start: || Ok(vec![durable_redis()?]) },
    Subject { name: "redlock", start: || (0..3).map(|_| durable_redis()).collect() },
    Subject { name: "postgres", start: || Ok(vec![tenure_servers::postgres::start(&[])?]) },
    Subject {
        name: "postgres-advisory",
        start: || Ok(vec![tenure_servers::postgres::start(&[])?]),
    },
    Subject { name: "mysql", start: || Ok(vec![mariadb::start(&[])?]) },
    Subject { name: "mysql-getlock", start: || Ok(vec![mariadb::start(&[])?]) },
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

/// One that forgets nothing.
fn durable_redis() -> Result<Server> {
    redis::start(&["--appendonly", "yes", "--appendfsync", "always"])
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
        "redis" | "redis-queue" => {
            let url = place.url("redis");
            let queue = if name == "redis" { "" } else { "?queue=fair" };
            let store = Arc::new(RedisStore::connect(&format!("{url}{queue}")).await?);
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
