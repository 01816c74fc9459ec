use std::sync::Arc;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
#[cfg(feature = "sqlserver")]
use tenure::sqlserver::{self, SqlServerAppLockStore, SqlServerStore};
use tenure::{
    ConnectError, Store, StoreUrl, UrlError,
    azure_blob::{self, AzureBlobStore},
    cosmos::{self, RecordStore},
    etcd::EtcdStore,
    mysql::{self, MySqlGetLockStore, MySqlStore},
    postgres::{self, PostgresAdvisoryStore, PostgresStore},
    redis::{RedisStore, Redlock},
    zookeeper::ZooKeeperStore,
};

use crate::scheme::Kind;

impl Kind {
    /// Connects, and has the store check itself.
    pub(crate) async fn connect(self, url: &str) -> Result<Arc<dyn Store>, ConnectError> {
        Ok(match self {
            Self::Redis => Arc::new(RedisStore::connect(url).await?),
            Self::Redlock => Arc::new(Redlock::connect(servers(url)?).await?),
            Self::Postgres => Arc::new(PostgresStore::connect(url).await?),
            Self::PostgresAdvisory => Arc::new(PostgresAdvisoryStore::connect(url).await?),
            Self::MySql => Arc::new(MySqlStore::connect(url).await?),
            Self::MySqlGetLock => Arc::new(MySqlGetLockStore::connect(url).await?),
            #[cfg(feature = "sqlserver")]
            Self::SqlServer => Arc::new(SqlServerStore::connect(url).await?),
            #[cfg(feature = "sqlserver")]
            Self::SqlServerAppLock => Arc::new(SqlServerAppLockStore::connect(url).await?),
            #[cfg(not(feature = "sqlserver"))]
            Self::SqlServer | Self::SqlServerAppLock => return Err(left_out()),
            Self::Etcd => Arc::new(EtcdStore::connect(url).await?),
            Self::ZooKeeper => Arc::new(ZooKeeperStore::connect(url).await?),
            Self::AzureBlob => Arc::new(AzureBlobStore::connect(url).await?),
            Self::Records => Arc::new(RecordStore::connect(url).await?),
        })
    }

    /// Creates what a database needs to be a store.
    pub(crate) async fn init(self, url: &str) -> Result<(), ConnectError> {
        match self {
            Self::Postgres | Self::PostgresAdvisory => postgres::init(url).await,
            Self::MySql | Self::MySqlGetLock => mysql::init(url).await,
            Self::AzureBlob => azure_blob::init(url).await,
            Self::Records => cosmos::init(url).await,
            #[cfg(feature = "sqlserver")]
            Self::SqlServer | Self::SqlServerAppLock => sqlserver::init(url).await,
            #[cfg(not(feature = "sqlserver"))]
            Self::SqlServer | Self::SqlServerAppLock => Err(left_out()),
            Self::Redis | Self::Redlock | Self::Etcd | Self::ZooKeeper => {
                Err(ConnectError::Invalid("this store needs no tables".to_owned()))
            }
        }
    }
}

#[cfg(not(feature = "sqlserver"))]
fn left_out() -> ConnectError {
    ConnectError::Invalid(
        "this program was built without SQL Server: in a clone of Tenure, run `cargo install \
         --locked --path cli --features sqlserver`, which needs the OpenSSL headers (Debian: \
         libssl-dev)"
            .to_owned(),
    )
}

/// `redlock://user:password@one,two,three/0` names a Redis server for each host.
fn servers(text: &str) -> Result<Vec<String>, ConnectError> {
    let invalid = |error: UrlError| error.for_store("RedLock", "redlock://HOST,HOST,HOST");
    let url = StoreUrl::parse(text).map_err(invalid)?;
    if url.hosts().is_empty() {
        return Err(invalid(UrlError::Host));
    }
    let scheme = url.scheme().replace("redlock", "redis");
    let encode = |text| utf8_percent_encode(text, NON_ALPHANUMERIC);
    let login = match (url.user(), url.password()) {
        (None, None) => String::new(),
        (Some(user), None) => format!("{}@", encode(user)),
        (user, Some(password)) => {
            format!("{}:{}@", encode(user.unwrap_or_default()), encode(password.expose()))
        }
    };
    let (path, query) = (url.raw_path(), url.raw_query().expose());
    let mark = if query.is_empty() { "" } else { "?" };
    let server = |host| format!("{scheme}://{login}{host}{path}{mark}{query}");
    Ok(url.hosts().iter().map(server).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redlock_is_a_redis_for_each_host() {
        assert_eq!(servers("redlock://one,two:1").unwrap(), ["redis://one", "redis://two:1"]);
        assert_eq!(
            servers("redlocks://u:p@one,two/3").unwrap(),
            ["rediss://u:p@one/3", "rediss://u:p@two/3"]
        );
        assert_eq!(
            servers("redlock://:a,b#%40@[::1]:1?x=y").unwrap(),
            ["redis://:a%2Cb%23%40@[::1]:1?x=y"]
        );
        assert!(servers("redlock://u:1,a/b@one,two").is_err());
    }
}
