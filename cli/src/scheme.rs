/// What a person may write.
pub(crate) const FORMS: &str = "redis://HOST, redlock://HOST,HOST,HOST, postgres://HOST/DB, \
     mysql://HOST/DB, sqlserver://HOST/DB, etcd://HOST, zookeeper://HOST, \
     azure-blob://ACCOUNT/CONTAINER?SIGNATURE, cosmos://:KEY@ACCOUNT/DB/CONTAINER, \
     azure-table://ACCOUNT/TABLE?SIGNATURE or file:///FOLDER";

/// A kind of server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Redis,
    Redlock,
    Postgres,
    PostgresAdvisory,
    MySql,
    MySqlGetLock,
    SqlServer,
    SqlServerAppLock,
    Etcd,
    ZooKeeper,
    AzureBlob,
    Records,
}

impl Kind {
    /// Returns whether `tenure store init` has anything to create.
    pub(crate) const fn needs_init(self) -> bool {
        !matches!(self, Self::Redis | Self::Redlock | Self::Etcd | Self::ZooKeeper)
    }

    pub(crate) fn of_scheme(scheme: &str) -> Option<Self> {
        Some(match scheme {
            "redis" | "rediss" | "unix" => Self::Redis,
            "redlock" | "redlocks" => Self::Redlock,
            "postgres" | "postgresql" => Self::Postgres,
            "postgres+advisory" | "postgresql+advisory" => Self::PostgresAdvisory,
            "mysql" | "mariadb" => Self::MySql,
            "mysql+getlock" | "mariadb+getlock" => Self::MySqlGetLock,
            "sqlserver" | "mssql" => Self::SqlServer,
            "sqlserver+applock" | "mssql+applock" => Self::SqlServerAppLock,
            "etcd" | "etcds" => Self::Etcd,
            "zookeeper" | "zookeepers" => Self::ZooKeeper,
            "azure-blob" | "azure-blob+http" => Self::AzureBlob,
            "cosmos" | "cosmos+http" | "azure-table" | "azure-table+http" => Self::Records,
            _ => return None,
        })
    }
}
