//! The arguments that name a store.

use std::{ffi::OsString, path::PathBuf};

use clap::{Args, ValueHint};

/// The long help of an argument that names a store.
const STORE: &str = "\
The store's address [default: TENURE_STORE, or this machine's file store]

redis://[USER[:PASSWORD]@]HOST[:PORT][/DB], redis+sentinel://HOST[,HOST]/NAME[/DB], unix:///SOCKET, \
redlock://HOST,HOST,HOST, postgres://HOST/DB, mysql://HOST/DB, sqlserver://HOST/DB (where it was built \
in), etcd://HOST[,HOST], zookeeper://HOST[,HOST][/CHROOT], azure-blob://ACCOUNT/CONTAINER?SIGNATURE, \
cosmos://:KEY@ACCOUNT/DB/CONTAINER, azure-table://ACCOUNT/TABLE?SIGNATURE, \
kubernetes://NAMESPACE, s3://BUCKET[/PREFIX], sqlite:///PATH, or a folder as /PATH, ./PATH \
or file:///PATH. Other clients' spellings work too: JDBC and SQLAlchemy URLs, and the connection strings \
of libpq, ADO.NET, Go's MySQL driver, StackExchange.Redis and Azure.

TLS: rediss, redlocks, etcds, zookeepers, and for databases the options of their URLs. Session locks in \
place of leases: postgres+advisory, mysql+getlock, sqlserver+applock. redis://HOST?queue=fair serves \
waiters in order.

Every user of this machine can read a command line. Put an address with a password in TENURE_STORE, add \
?password_file=FILE, or leave the password where the database's own client reads it, such as PGPASSWORD \
or ~/.pgpass.";

/// A store that may be named by an operand as well as by the usual options.
#[derive(Args)]
pub(crate) struct StoreOperand {
    /// The store's address, as for --store
    #[arg(value_name = "URL", value_hint = ValueHint::Url, conflicts_with_all = ["store", "store_file"])]
    url: Option<OsString>,

    #[command(flatten)]
    options: StoreArgs,
}

impl From<StoreOperand> for StoreArgs {
    fn from(StoreOperand { url, options }: StoreOperand) -> Self {
        Self { store: url.or(options.store), ..options }
    }
}

#[derive(Clone, Args)]
pub(crate) struct StoreArgs {
    /// The store's address [default: TENURE_STORE, or this machine's file store]
    #[arg(long, value_name = "URL", value_hint = ValueHint::Url, conflicts_with = "store_file",
          long_help = STORE)]
    pub(crate) store: Option<OsString>,

    /// Use a file store in this folder
    #[arg(long, value_name = "PATH", value_hint = ValueHint::DirPath)]
    pub(crate) store_file: Option<PathBuf>,
}
