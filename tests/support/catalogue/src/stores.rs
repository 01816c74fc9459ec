//! The store configurations that the tests run on, each with its servers, URL and traits.

use std::time::Duration;

use anyhow::{Context as _, Result};
use tenure::{Failover, Fairness, Fencing, Tenancy};
use tenure_behaviour::Traits;
use tenure_servers::{
    azurite, cosmos, etcd, kubernetes, kvrocks, mariadb, postgres, redis, redis_cluster,
    redis_sentinel, s3, url, zookeeper::ZooKeeper,
};

use crate::entry::Entry;
#[cfg(feature = "sqlserver")]
use crate::sqlserver;

/// Every configuration, the slowest first.
pub const STORES: &[Entry] = &[
    KUBERNETES,
    AZURE_BLOB,
    ETCD,
    COSMOS,
    AZURE_TABLE,
    S3,
    SQLITE,
    FILE,
    REDIS,
    REDIS_QUEUE,
    REDIS_CLUSTER,
    REDIS_CLUSTER_QUEUE,
    REDIS_SENTINEL,
    REDLOCK,
    POSTGRES,
    POSTGRES_ADVISORY,
    POSTGRES_PGBOUNCER,
    MYSQL,
    MYSQL_GET_LOCK,
    #[cfg(feature = "sqlserver")]
    SQL_SERVER,
    #[cfg(feature = "sqlserver")]
    SQL_SERVER_APPLOCK,
    ZOOKEEPER,
];

/// The configurations of Kvrocks, which only the long suite installs.
pub const KVROCKS_STORES: &[Entry] = &[KVROCKS, KVROCKS_QUEUE];

/// Returns the configuration with this name.
pub fn find(name: &str) -> Result<&'static Entry> {
    STORES.iter().find(|entry| entry.name == name).with_context(|| {
        let names: Vec<_> = STORES.iter().map(|entry| entry.name).collect();
        format!("unknown store `{name}`; the stores are {}", names.join(", "))
    })
}

/// The traits of one durable server that grants leases with a TTL.
const SERVER: Traits = Traits {
    fencing: Fencing::Durable,
    // A request times out after a sixth of this, which ends a session lock.
    term: Duration::from_secs(12),
    round_trips: Some([1, 1]),
    fenced: true,
    elections: true,
    crowded: true,
    shared: true,
    registered: true,
    proxied: true,
    served: true,
    outlives_restart: true,
    ..Traits::BASIC
};

/// The traits of a server that also supports readers and all administrative operations.
const FULL: Traits = Traits {
    readers: true,
    read_fences: true,
    holder_info: true,
    list: true,
    break_lock: true,
    ..SERVER
};

/// The traits of a SQL store that keeps its leases in a table.
const LEASE_TABLE: Traits = Traits { prunes: true, ..FULL };

/// The traits of a SQL store whose locks last as long as a session.
const SESSION_LOCKS: Traits = Traits {
    tenancy: Tenancy::Session,
    outlives_restart: false,
    readers: false,
    list: false,
    break_lock: false,
    ..FULL
};

/// The traits of a cloud service's emulator, which is slow and loses its data when it is killed.
const EMULATOR: Traits = Traits {
    fencing: Fencing::LostWithData,
    failover: Failover::MayLose,
    crowded: false,
    served: false,
    outlives_restart: false,
    holder_info: true,
    break_lock: true,
    ..SERVER
};

const FILE: Entry = Entry {
    name: "file",
    feature: "file",
    enabled: true,
    needs_init: false,
    traits: Traits {
        tenancy: Tenancy::Session,
        round_trips: None,
        prunes: true,
        proxied: false,
        served: false,
        break_lock: false,
        ..FULL
    },
    start: || Ok(Vec::new()),
    url: |_, folder| format!("file://{}/locks", folder.display()),
};

/// The options with which Redis loses no write.
const DURABLE: &[&str] = &["--appendonly", "yes", "--appendfsync", "always"];

const REDIS: Entry = Entry {
    name: "redis",
    feature: "redis",
    enabled: cfg!(feature = "redis"),
    needs_init: false,
    traits: FULL,
    start: || Ok(vec![redis::start(DURABLE)?]),
    url: |ports, _| url("redis", &ports[..1]),
};

const REDIS_QUEUE: Entry = Entry {
    name: "redis-queue",
    traits: Traits { fairness: Fairness::Fifo, ..REDIS.traits },
    url: |ports, _| url("redis", &ports[..1]) + "?queue=fair",
    ..REDIS
};

const REDIS_CLUSTER: Entry = Entry {
    name: "redis-cluster",
    // The nodes announce their own addresses, which bypass a proxy.
    traits: Traits { failover: Failover::MayLose, proxied: false, ..REDIS.traits },
    start: || redis_cluster::start(3, DURABLE),
    ..REDIS
};

const REDIS_CLUSTER_QUEUE: Entry = Entry {
    name: "redis-cluster-queue",
    // `redis-cluster` and `redis-queue` cover load.
    traits: Traits { fairness: Fairness::Fifo, crowded: false, ..REDIS_CLUSTER.traits },
    url: REDIS_QUEUE.url,
    ..REDIS_CLUSTER
};

/// A primary, its replica and their Sentinel, with a prefix.
const REDIS_SENTINEL: Entry = Entry {
    name: "redis-sentinel",
    traits: Traits { crowded: false, served: false, ..REDIS_CLUSTER.traits },
    start: || {
        // Long enough that a busy machine causes no failover.
        let group = redis_sentinel::Group::start(DURABLE, Duration::from_secs(60))?;
        Ok(group.servers.into_iter().chain([group.sentinel]).collect())
    },
    url: |ports, _| {
        let sentinel = url("redis+sentinel", &ports[ports.len() - 1..]);
        format!("{sentinel}/{}?prefix=tenant:", redis_sentinel::NAME)
    },
    ..REDIS
};

/// This server does not reveal whether it persists its data.
const KVROCKS: Entry = Entry {
    name: "kvrocks",
    traits: Traits { fencing: Fencing::LostWithData, ..REDIS.traits },
    start: || Ok(vec![kvrocks::start()?]),
    ..REDIS
};

const KVROCKS_QUEUE: Entry = Entry {
    name: "kvrocks-queue",
    traits: Traits { fairness: Fairness::Fifo, ..KVROCKS.traits },
    url: REDIS_QUEUE.url,
    ..KVROCKS
};

const REDLOCK: Entry = Entry {
    name: "redlock",
    traits: Traits {
        round_trips: None,
        fenced: false,
        whole: false,
        readers: false,
        read_fences: false,
        break_lock: false,
        ..REDIS.traits
    },
    start: || (0..3).map(|_| redis::start(DURABLE)).collect(),
    url: |ports, _| url("redlock", ports),
    ..REDIS
};

const POSTGRES: Entry = Entry {
    name: "postgres",
    feature: "postgres",
    enabled: cfg!(feature = "postgres"),
    needs_init: true,
    traits: LEASE_TABLE,
    // Each of two hundred advisory waiters has a connection.
    start: || Ok(vec![postgres::start(&[("max_connections", "400")])?]),
    url: |ports, _| url("postgres", &ports[ports.len() - 1..]),
};

const POSTGRES_ADVISORY: Entry = Entry {
    name: "postgres-advisory",
    traits: Traits { readers: true, ..SESSION_LOCKS },
    url: |ports, _| url("postgres+advisory", ports),
    ..POSTGRES
};

/// The lease table behind PgBouncer in transaction mode, with fewer backends than clients.
const POSTGRES_PGBOUNCER: Entry = Entry {
    name: "postgres-pgbouncer",
    start: || {
        let server = postgres::start(&[])?;
        let settings = [
            ("pool_mode", "transaction"),
            ("default_pool_size", "8"),
            ("max_client_conn", "600"),
            ("server_login_retry", "1"),
        ];
        let pooler = postgres::pool(server.port(), &settings)?;
        Ok(vec![server, pooler])
    },
    ..POSTGRES
};

const MYSQL: Entry = Entry {
    name: "mysql",
    feature: "mysql",
    enabled: cfg!(feature = "mysql"),
    needs_init: true,
    traits: LEASE_TABLE,
    start: || Ok(vec![mariadb::start(&["--max-connections=1000"])?]),
    url: |ports, _| url("mysql", ports),
};

const MYSQL_GET_LOCK: Entry = Entry {
    name: "mysql-getlock",
    // The token takes a statement of its own.
    traits: Traits { round_trips: Some([2, 1]), list: true, ..SESSION_LOCKS },
    url: |ports, _| url("mysql+getlock", ports),
    ..MYSQL
};

#[cfg(feature = "sqlserver")]
const SQL_SERVER: Entry = Entry {
    name: "sqlserver",
    feature: "sqlserver",
    enabled: true,
    needs_init: true,
    // A load test on a mock server would say nothing about the real one.
    traits: Traits { crowded: false, readers: false, ..LEASE_TABLE },
    start: sqlserver::start,
    url: |ports, _| sqlserver::url("sqlserver", ports),
};

#[cfg(feature = "sqlserver")]
const SQL_SERVER_APPLOCK: Entry = Entry {
    name: "sqlserver-applock",
    // An ordinary user cannot see which session holds a lock.
    traits: Traits { crowded: false, elections: false, ..SESSION_LOCKS },
    url: |ports, _| sqlserver::url("sqlserver+applock", ports),
    ..SQL_SERVER
};

const ETCD: Entry = Entry {
    name: "etcd",
    feature: "etcd",
    enabled: cfg!(feature = "etcd"),
    needs_init: false,
    traits: Traits {
        // A crash of Debian's version can take revisions back.
        fencing: Fencing::LostWithData,
        fairness: Fairness::Fifo,
        // HTTP/2 sends more than requests. The adapter's tests count those.
        round_trips: None,
        ..FULL
    },
    // The shortest TTL is 1.5 times the election timeout.
    start: || Ok(vec![etcd::start(&["--heartbeat-interval=50", "--election-timeout=500"])?]),
    url: |ports, _| url("etcd", ports),
};

const ZOOKEEPER: Entry = Entry {
    name: "zookeeper",
    feature: "zookeeper",
    enabled: cfg!(feature = "zookeeper"),
    needs_init: false,
    traits: Traits { fairness: Fairness::Fifo, round_trips: Some([2, 1]), ..FULL },
    // By default it cuts TTLs to twenty ticks, and removes empty containers once a minute.
    start: || {
        let server = ZooKeeper::with(&["maxSessionTimeout=300000"]);
        Ok(vec![server.option("-Dznode.container.checkIntervalMs=500").start()?])
    },
    url: |ports, _| url("zookeeper", ports),
};

const AZURE_BLOB: Entry = Entry {
    name: "azure-blob",
    feature: "azure-blob",
    enabled: cfg!(feature = "azure-blob"),
    needs_init: true,
    // Its shortest TTL. An acquire reads the last token, takes the lease and writes the next.
    traits: Traits { term: Duration::from_secs(15), round_trips: Some([3, 1]), ..EMULATOR },
    start: || Ok(vec![azurite::start_blobs()?]),
    url: |ports, _| url("azure-blob+http", ports),
};

const COSMOS: Entry = Entry {
    name: "cosmos",
    feature: "cosmos",
    enabled: cfg!(feature = "cosmos"),
    needs_init: true,
    traits: Traits { failover: Failover::Keeps, ..EMULATOR },
    start: || Ok(vec![cosmos::start()?]),
    url: |ports, _| url("cosmos+http", ports),
};

const AZURE_TABLE: Entry = Entry {
    name: "azure-table",
    traits: EMULATOR,
    start: || Ok(vec![azurite::start_tables()?]),
    url: |ports, _| url("azure-table+http", ports),
    ..COSMOS
};

/// A compare-and-swap store. Its waiters poll and each write waits for the disk, so it is not made
/// for crowds.
const RECORDS: Traits = Traits {
    failover: Failover::Keeps,
    holder_info: true,
    list: true,
    break_lock: true,
    crowded: false,
    ..SERVER
};

const KUBERNETES: Entry = Entry {
    name: "kubernetes",
    feature: "kubernetes",
    enabled: cfg!(feature = "kubernetes"),
    needs_init: false,
    traits: RECORDS,
    start: || Ok(kubernetes::start()?.into()),
    url: |ports, folder| kubernetes::url(ports[1], folder),
};

const S3: Entry = Entry {
    name: "s3",
    feature: "s3",
    enabled: cfg!(feature = "s3"),
    needs_init: true,
    traits: RECORDS,
    start: || Ok(vec![s3::start_minio()?]),
    url: |ports, _| s3::url(ports[0], "locks"),
};

const SQLITE: Entry = Entry {
    name: "sqlite",
    feature: "sqlite",
    enabled: cfg!(feature = "sqlite"),
    needs_init: false,
    traits: Traits {
        // Its folder is in memory.
        fencing: Fencing::LostWithData,
        failover: Failover::Impossible,
        round_trips: None,
        proxied: false,
        served: false,
        ..RECORDS
    },
    start: || Ok(Vec::new()),
    url: |_, folder| format!("sqlite://{}/locks.db", folder.display()),
};
