//! The aliases and driver suffixes of URL schemes.
//!
//! A scheme is a *base* with any number of *suffixes*, as in `redis+sentinel+tls`. Lists in the
//! tables are separated by spaces.

/// A group of schemes that share their syntax and options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Family {
    Redis,
    Postgres,
    MySql,
    SqlServer,
    Etcd,
    ZooKeeper,
    AzureStorage,
    Cosmos,
    S3,
    Kubernetes,
}

impl Family {
    pub(super) const fn is_azure(self) -> bool {
        matches!(self, Self::AzureStorage | Self::Cosmos)
    }
}

/// A scheme under the name that the store's adapter knows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scheme {
    pub(super) name: &'static str,
    pub(super) family: Family,
}

/// What the part before the first `+` means, and the aliases that have this meaning.
const ALIASES: [(&str, &str); 19] = [
    ("postgres", "postgresql postgis pgsql psql pg pgx pgx5 timescale timescaledb postgresext"),
    ("mysql", "mariadb maria mysql2 trilogy mysqlgis mysql-connector"),
    ("sqlserver", "mssql sqlsrv azuresql mssqlms"),
    ("redis", "valkey tcp redis-cluster valkey-cluster"),
    ("redis+tls", "rediss valkeys tls rediss-cluster"),
    ("redis+unix", "unix redis-socket"),
    ("redis+sentinel", "sentinel redis-sentinel valkey-sentinel"),
    ("redis+sentinel+tls", "sentinels rediss-sentinel"),
    ("redis+redlock", "redlock"),
    ("redis+redlock+tls", "redlocks"),
    ("etcd", "etcd3 etcdv3"),
    ("etcd+tls", "etcds etcd3s"),
    ("zookeeper", "zk"),
    ("zookeeper+tls", "zookeepers zks"),
    ("azure-blob", "azureblob"),
    ("azure-table", "azuretable"),
    ("cosmos", "cosmosdb azure-cosmos"),
    ("s3", "s3a s3n"),
    ("kubernetes", "k8s kube"),
];

/// For each base, the suffixes that only name another client's driver, and are dropped. An unknown
/// suffix is never dropped: it may be a mistyped `+advisory`, which selects other locks.
const DRIVERS: [(&str, &str); 6] = [
    (
        "postgres",
        "psycopg psycopg2 psycopg3 psycopg_async psycopg2cffi asyncpg aiopg pg8000 pygresql \
         pypostgresql pq pgx pool",
    ),
    (
        "mysql",
        "pymysql mysqldb mysqlclient mysqlconnector mariadbconnector aiomysql asyncmy cymysql \
         pyodbc pool",
    ),
    ("sqlserver", "pyodbc pymssql aioodbc pytds mssqlpython"),
    ("redis", "cluster tcp"),
    ("etcd", "http grpc"),
    ("zookeeper", "tcp"),
];

/// The base, its remaining suffixes in alphabetical order, and the scheme that they mean.
const SCHEMES: [(&str, &str, &str, Family); 28] = [
    ("postgres", "", "postgres", Family::Postgres),
    ("postgres", "advisory", "postgres+advisory", Family::Postgres),
    ("mysql", "", "mysql", Family::MySql),
    ("mysql", "getlock", "mysql+getlock", Family::MySql),
    ("sqlserver", "", "sqlserver", Family::SqlServer),
    ("sqlserver", "applock", "sqlserver+applock", Family::SqlServer),
    ("redis", "", "redis", Family::Redis),
    ("redis", "tls", "rediss", Family::Redis),
    ("redis", "unix", "unix", Family::Redis),
    ("redis", "sentinel", "redis+sentinel", Family::Redis),
    ("redis", "sentinel+tls", "rediss+sentinel", Family::Redis),
    ("redis", "redlock", "redlock", Family::Redis),
    ("redis", "redlock+tls", "redlocks", Family::Redis),
    ("etcd", "", "etcd", Family::Etcd),
    ("etcd", "tls", "etcds", Family::Etcd),
    ("zookeeper", "", "zookeeper", Family::ZooKeeper),
    ("zookeeper", "tls", "zookeepers", Family::ZooKeeper),
    ("azure-blob", "", "azure-blob", Family::AzureStorage),
    ("azure-blob", "tls", "azure-blob", Family::AzureStorage),
    ("azure-blob", "http", "azure-blob+http", Family::AzureStorage),
    ("azure-table", "", "azure-table", Family::AzureStorage),
    ("azure-table", "tls", "azure-table", Family::AzureStorage),
    ("azure-table", "http", "azure-table+http", Family::AzureStorage),
    ("cosmos", "", "cosmos", Family::Cosmos),
    ("cosmos", "tls", "cosmos", Family::Cosmos),
    ("cosmos", "http", "cosmos+http", Family::Cosmos),
    ("s3", "", "s3", Family::S3),
    ("kubernetes", "", "kubernetes", Family::Kubernetes),
];

impl Scheme {
    pub(super) const POSTGRES: Self = Self { name: "postgres", family: Family::Postgres };
    pub(super) const MYSQL: Self = Self { name: "mysql", family: Family::MySql };
    pub(super) const SQLSERVER: Self = Self { name: "sqlserver", family: Family::SqlServer };

    /// Resolves aliases and drops driver suffixes. Returns `None` for an unknown scheme.
    pub(super) fn parse(text: &str) -> Option<Self> {
        if !is_name(text) {
            return None;
        }
        let text = text.to_ascii_lowercase();
        let mut words = text.split('+');
        let first = words.next()?;
        let alias = ALIASES.iter().find(|(_, aliases)| lists(aliases, first));
        let mut words = alias.map_or(first, |(meaning, _)| meaning).split('+').chain(words);
        let base = words.next()?;

        let is_driver =
            |word: &&str| DRIVERS.iter().any(|(of, drivers)| *of == base && lists(drivers, word));
        let mut suffixes: Vec<_> = words
            .filter(|word| !is_driver(word))
            .map(|word| match word {
                "ssl" | "https" => "tls",
                "socket" => "unix",
                word => word,
            })
            .collect();
        suffixes.sort_unstable();
        suffixes.dedup();
        let suffixes = suffixes.join("+");
        let known = SCHEMES.iter().find(|(of, with, ..)| *of == base && *with == suffixes);
        known.map(|&(_, _, name, family)| Self { name, family })
    }
}

/// Returns whether `text` has the syntax of a scheme.
pub(super) fn is_name(text: &str) -> bool {
    (1..=48).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-_".contains(&byte))
}

/// Removes prefixes such as `jdbc:` and `r2dbc:`. Returns the rest, and whether `jdbc:` was among
/// them.
pub(super) fn strip_api_prefix(mut text: &str) -> (&str, bool) {
    let mut jdbc = false;
    while let Some((prefix, rest)) = text.split_once(':')
        && lists("jdbc r2dbc pool jtds dbi vertx-reactive", &prefix.to_ascii_lowercase())
        && rest.split_once(':').is_some_and(|(next, _)| is_name(next))
    {
        if prefix.eq_ignore_ascii_case("jdbc") {
            jdbc = true;
        }
        text = rest;
    }
    (text, jdbc)
}

/// Returns whether `word` is one of the space-separated `words`.
pub(super) fn lists(words: &str, word: &str) -> bool {
    words.split(' ').any(|listed| listed == word)
}
