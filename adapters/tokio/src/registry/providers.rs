//! The table of stores. A new store is one entry.

use std::sync::Arc;

use tenure_store::{ConnectError, Store, StoreAddress};

use super::provider::{Provider, client};

pub(super) static PROVIDERS: &[Provider] = &[
    Provider {
        name: "Redis",
        schemes: &["redis", "rediss", "unix", "redis+sentinel", "rediss+sentinel"],
        feature: "redis",
        usage: Some("redis://HOST, redis+sentinel://HOST,HOST/NAME"),
        keeps_free_locks: false,
        client: client!("redis", tenure_redis::RedisStore::connect),
    },
    Provider {
        name: "RedLock",
        schemes: &["redlock", "redlocks"],
        feature: "redis",
        usage: Some("redlock://HOST,HOST,HOST"),
        keeps_free_locks: false,
        client: client!("redis", tenure_redis::Redlock::connect_url),
    },
    Provider {
        name: "PostgreSQL",
        schemes: &["postgres"],
        feature: "postgres",
        usage: Some("postgres://HOST/DB"),
        keeps_free_locks: true,
        client: client!("postgres", tenure_postgres::PostgresStore::connect,
            init: tenure_postgres::init, schema: || tenure_postgres::schema(false)),
    },
    Provider {
        name: "PostgreSQL",
        schemes: &["postgres+advisory"],
        feature: "postgres",
        usage: None,
        keeps_free_locks: false,
        client: client!("postgres", tenure_postgres::PostgresAdvisoryStore::connect,
            init: tenure_postgres::init, schema: || tenure_postgres::schema(true)),
    },
    Provider {
        name: "MySQL",
        schemes: &["mysql"],
        feature: "mysql",
        usage: Some("mysql://HOST/DB"),
        keeps_free_locks: true,
        client: client!("mysql", tenure_mysql::MySqlStore::connect,
            init: tenure_mysql::init, schema: tenure_mysql::schema_sql),
    },
    Provider {
        name: "MySQL",
        schemes: &["mysql+getlock"],
        feature: "mysql",
        usage: None,
        keeps_free_locks: true,
        client: client!("mysql", tenure_mysql::MySqlGetLockStore::connect,
            init: tenure_mysql::init, schema: tenure_mysql::schema_sql),
    },
    Provider {
        name: "SQL Server",
        schemes: &["sqlserver"],
        feature: "sqlserver",
        usage: Some("sqlserver://HOST/DB"),
        keeps_free_locks: true,
        client: client!("sqlserver", tenure_sqlserver::SqlServerStore::connect,
            init: tenure_sqlserver::init, schema: tenure_sqlserver::schema_sql),
    },
    Provider {
        name: "SQL Server",
        schemes: &["sqlserver+applock"],
        feature: "sqlserver",
        usage: None,
        keeps_free_locks: true,
        client: client!("sqlserver", tenure_sqlserver::SqlServerAppLockStore::connect,
            init: tenure_sqlserver::init, schema: tenure_sqlserver::schema_sql),
    },
    Provider {
        name: "etcd",
        schemes: &["etcd", "etcds"],
        feature: "etcd",
        usage: Some("etcd://HOST"),
        keeps_free_locks: false,
        client: client!("etcd", tenure_etcd::EtcdStore::connect),
    },
    Provider {
        name: "ZooKeeper",
        schemes: &["zookeeper", "zookeepers"],
        feature: "zookeeper",
        usage: Some("zookeeper://HOST"),
        keeps_free_locks: false,
        client: client!("zookeeper", tenure_zookeeper::ZooKeeperStore::connect),
    },
    Provider {
        name: "Azure Blob Storage",
        schemes: &["azure-blob", "azure-blob+http"],
        feature: "azure-blob",
        usage: Some("azure-blob://ACCOUNT/CONTAINER?SIGNATURE"),
        keeps_free_locks: true,
        client: client!("azure-blob", tenure_azure_blob::AzureBlobStore::connect,
            init: tenure_azure_blob::init),
    },
    Provider {
        name: "Cosmos DB",
        schemes: &["cosmos", "cosmos+http"],
        feature: "cosmos",
        usage: Some("cosmos://:KEY@ACCOUNT/DB/CONTAINER"),
        keeps_free_locks: true,
        client: client!("cosmos", tenure_cosmos::RecordStore::connect, init: tenure_cosmos::init),
    },
    Provider {
        name: "Azure Table Storage",
        schemes: &["azure-table", "azure-table+http"],
        feature: "cosmos",
        usage: Some("azure-table://ACCOUNT/TABLE?SIGNATURE"),
        keeps_free_locks: true,
        client: client!("cosmos", tenure_cosmos::RecordStore::connect, init: tenure_cosmos::init),
    },
    Provider {
        name: "Kubernetes",
        schemes: &["kubernetes"],
        feature: "kubernetes",
        usage: Some("kubernetes://NAMESPACE"),
        keeps_free_locks: true,
        client: client!("kubernetes-unpinned", tenure_kubernetes::KubernetesStore::connect,
            init: tenure_kubernetes::init),
    },
    Provider {
        name: "S3",
        schemes: &["s3"],
        feature: "s3",
        usage: Some("s3://BUCKET/PREFIX"),
        keeps_free_locks: true,
        client: client!("s3", tenure_s3::S3Store::connect, init: tenure_s3::init),
    },
    Provider {
        name: "SQLite",
        schemes: &["sqlite"],
        feature: "sqlite",
        usage: Some("sqlite:///PATH"),
        keeps_free_locks: true,
        client: client!("sqlite", tenure_sqlite::SqliteStore::connect,
            init: tenure_sqlite::init, schema: tenure_sqlite::schema),
    },
    Provider {
        name: "the file store",
        schemes: &["file"],
        feature: "file",
        usage: Some("file:///FOLDER"),
        keeps_free_locks: true,
        client: client!("file", open_folder),
    },
    Provider {
        name: "the memory store",
        schemes: &["memory"],
        feature: "memory",
        usage: None,
        keeps_free_locks: false,
        client: client!("memory", open_memory),
    },
];

/// Opens a store of this machine without creating it. Returns `None` for any other store.
pub(super) async fn open_existing(
    address: &StoreAddress,
) -> Result<Option<Arc<dyn Store>>, ConnectError> {
    match address.scheme() {
        #[cfg(feature = "file")]
        "file" => {
            let builder = tenure_file::FileStore::builder().read_only(true);
            Ok(Some(Arc::new(builder.open(address.folder().unwrap_or_default())?)))
        }
        #[cfg(feature = "sqlite")]
        "sqlite" => Ok(Some(Arc::new(
            tenure_sqlite::SqliteStore::connect_existing(address.expose()).await?,
        ))),
        _ => Ok(None),
    }
}

#[cfg(feature = "file")]
async fn open_folder(url: &str) -> Result<tenure_file::FileStore, ConnectError> {
    tenure_file::FileStore::open(StoreAddress::parse(url)?.folder().unwrap_or_default())
}

/// `memory://NAME` is the same store throughout the process, as any other address is.
#[cfg(feature = "memory")]
pub(crate) async fn open_memory(url: &str) -> Result<tenure_memory::MemoryStore, ConnectError> {
    use std::{
        collections::BTreeMap,
        sync::{Mutex, PoisonError},
    };

    static STORES: Mutex<BTreeMap<String, tenure_memory::MemoryStore>> =
        Mutex::new(BTreeMap::new());
    let url = tenure_store::StoreUrl::parse(url);
    let mut url = url.map_err(|error| error.for_store("memory", "memory://NAME"))?;
    url.options().refuse_rest("none")?;
    let mut stores = STORES.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(stores.entry(url.to_string()).or_default().clone())
}
