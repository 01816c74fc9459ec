//! The stores: their servers, their URLs and how to read their raw state.

use std::{path::Path, time::Duration};

use anyhow::Result;
use regex::Regex;
use tempfile::TempDir;
use tenure_servers::{
    Server, azurite, cosmos, etcd, kubernetes, mariadb, postgres, redis, s3, url, zookeeper,
};

use crate::{Tenure, dump};

/// One kind of store.
#[derive(Debug)]
#[non_exhaustive]
pub struct Store {
    /// The name of its tests and its fixture.
    pub name: &'static str,
    /// Whether it supports `tenure fence`.
    pub has_fence: bool,
    /// Whether it supports `tenure run --shared`.
    pub has_readers: bool,
    /// Returns its URL, for the ports of its servers and a temporary folder.
    url: fn(&[u16], &Path) -> String,
    /// Whether it needs `tenure store init`.
    pub needs_init: bool,
    start: fn() -> Result<Vec<Server>>,
    dump: fn(&Deployment) -> Result<Vec<String>>,
    /// How many of its servers must have a fact.
    copies: usize,
    /// Patterns for what varies between runs, and their replacements.
    masks: &'static [(&'static str, &'static str)],
}

/// The masks that apply to every store.
const COMMON_MASKS: [(&str, &str); 5] = [
    (r"\b([0-9a-f]{32}|[0-9A-F]{32})\b", "<nonce>"),
    (r"(<nonce>:\d+):\d{16}\b", "$1:<expiry>"),
    (r"host=[^&]*&pid=\d+&since=\d+", "host=<host>&pid=<pid>&since=<time>"),
    // The same in Base64.
    (r"dGVudXJlOjE6aG9zdD1[\w+/=]*", "<holder>"),
    (r#" writes = "\d+""#, " writes = <count>"),
];

/// The file store. The other stores take their default fields from it.
const FILE: Store = Store {
    name: "file",
    has_fence: true,
    has_readers: true,
    url: |_, folder| format!("file://{}", folder.display()),
    needs_init: false,
    start: || Ok(Vec::new()),
    dump: |at| dump::file::files(at.folder.path()),
    copies: 1,
    masks: &[],
};

const REDIS: Store = Store {
    name: "redis",
    url: |ports, _| url("redis", ports),
    start: || Ok(vec![redis::start(&[])?]),
    dump: |at| dump::redis::keys(&at.servers),
    masks: &[
        (r"turn:[0-9a-f]{16}$", "turn:<client>"),
        (r#""[0-9a-f]{48}(\d+)""#, r#""<nonce><client>$1""#),
        (r#""[0-9a-f]{16} \d+""#, r#""<waiter> <age>""#),
    ],
    ..FILE
};

const POSTGRES: Store = Store {
    name: "postgres",
    url: |ports, _| url("postgres", ports),
    needs_init: true,
    start: || Ok(vec![postgres::start(&[])?]),
    dump: |at| dump::sql::postgres(at.port()),
    masks: &[(r"\\x[0-9a-f]{32}\b", "<nonce>"), (r"\\x[0-9a-f]{48}\b", "<waiter><start><expiry>")],
    ..FILE
};

const MYSQL: Store = Store {
    name: "mysql",
    url: |ports, _| url("mysql", ports),
    needs_init: true,
    start: || Ok(vec![mariadb::start(&dump::sql::SHOW_USER_LOCKS)?]),
    dump: |at| dump::sql::mysql(at.port()),
    masks: &[(r"(connection|session):\d+", "$1:<id>")],
    ..FILE
};

const COSMOS: Store = Store {
    name: "cosmos",
    url: |ports, _| url("cosmos+http", ports),
    has_readers: false,
    needs_init: true,
    start: || Ok(vec![cosmos::start()?]),
    dump: |at| block_on(dump::azure::items(at.port())),
    ..FILE
};

/// The stores of the first release that a local server or emulator can run.
pub const STORES: &[Store] = &[
    Store { masks: &[(r"pid \d+\\nhost [^\\]*", r"pid <pid>\nhost <host>")], ..FILE },
    REDIS,
    Store { name: "redis_fair", url: |ports, _| url("redis", ports) + "?queue=fair", ..REDIS },
    Store {
        name: "redlock",
        url: |ports, _| url("redlock", ports),
        has_fence: false,
        has_readers: false,
        start: || (0..3).map(|_| redis::start(&[])).collect(),
        // RedLock only promises to write to a majority of its servers.
        copies: 2,
        // An attempt that is repeated can skip a token.
        masks: &[(r#"("\d+"),"\d+"$"#, r#"$1,"<token>""#), (r"\b([0-9a-f]{32}) \d+", "$1 <token>")],
        ..REDIS
    },
    POSTGRES,
    Store {
        name: "postgres_advisory",
        url: |ports, _| url("postgres+advisory", ports),
        ..POSTGRES
    },
    MYSQL,
    Store {
        name: "mysql_getlock",
        url: |ports, _| url("mysql+getlock", ports),
        has_readers: false,
        ..MYSQL
    },
    Store {
        name: "etcd",
        url: |ports, _| url("etcd", ports),
        start: || Ok(vec![etcd::start(&[])?]),
        dump: |at| dump::etcd::keys(at.port()),
        // Tokens are revisions, which also count the records of earlier holders.
        masks: &[(r":holder:1:\d+", ":holder:1:<token>")],
        ..FILE
    },
    Store {
        name: "zookeeper",
        url: |ports, _| url("zookeeper", ports),
        start: start_zookeeper,
        dump: |at| block_on(dump::zookeeper::nodes(at.port())),
        masks: &[
            (
                r"_c_[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}(?<read>-read)?-lock-\d{10}",
                "_c_<uuid>$read-lock-<number>",
            ),
            (r"(\(ephemeral\) =) \S+:\d+$", "$1 <host>:<pid>"),
            (r"(%leader \(persistent\) =) \d+", "$1 <token>"),
        ],
        ..FILE
    },
    Store {
        name: "azure_blob",
        url: |ports, _| url("azure-blob+http", ports),
        has_readers: false,
        needs_init: true,
        start: || Ok(vec![azurite::start_blobs()?]),
        dump: |at| block_on(dump::azure::blobs(&at.url)),
        ..FILE
    },
    COSMOS,
    Store {
        name: "azure_table",
        url: |ports, _| url("azure-table+http", ports),
        start: || Ok(vec![azurite::start_tables()?]),
        dump: |at| block_on(dump::azure::entities(&at.url)),
        ..COSMOS
    },
];

const SQLITE: Store = Store {
    name: "sqlite",
    has_readers: false,
    url: |_, folder| format!("sqlite://{}/locks.db", folder.display()),
    dump: |at| dump::sqlite::records(&at.folder.path().join("locks.db")),
    masks: &[
        (r" (writes|written_at|uptime) = \d+$", " $1 = <number>"),
        (r#" salt = "\S+"$"#, " salt = <salt>"),
    ],
    ..FILE
};

/// The stores that came with storage format 2.
pub const FORMAT_2_STORES: &[Store] = &[
    SQLITE,
    Store {
        name: "kubernetes",
        url: |ports, folder| kubernetes::url(ports[1], folder),
        start: || Ok(kubernetes::start()?.into()),
        dump: |at| dump::kubernetes::leases(at.servers[1].port()),
        masks: &[
            (r#"Time = "\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z""#, "Time = <time>"),
            (r#"= "[^"]*_tenure-[0-9a-f]{32}""#, r#"= "<host>_tenure-<nonce>""#),
        ],
        ..SQLITE
    },
    Store {
        name: "s3",
        url: |ports, _| s3::url(ports[0], "locks"),
        needs_init: true,
        start: || Ok(vec![s3::start_minio()?]),
        dump: |at| dump::s3::objects(at.port(), "locks"),
        masks: &[],
        ..SQLITE
    },
];

impl Store {
    /// Returns whether it supports `tenure acquire`.
    #[must_use]
    pub fn has_tickets(&self) -> bool {
        matches!(self.name, "redis" | "redis_fair" | "postgres" | "mysql" | "sqlite")
    }

    /// Starts an empty store, and prepares it with the command that `build` returns.
    pub fn deploy(&'static self, build: fn(&str) -> Result<Tenure>) -> Result<Deployment> {
        let servers = (self.start)()?;
        let folder = TempDir::new()?;
        let ports: Vec<_> = servers.iter().map(Server::port).collect();
        let url = (self.url)(&ports, folder.path());
        let tenure = build(&url)?;
        if self.needs_init {
            tenure.exits(0, &["store", "init"])?;
        }
        Ok(Deployment { url, store: self, servers, folder })
    }
}

/// A running store. Dropping it stops its servers.
#[derive(Debug)]
pub struct Deployment {
    /// Its URL.
    pub url: String,
    store: &'static Store,
    servers: Vec<Server>,
    folder: TempDir,
}

impl Deployment {
    /// Returns the raw state as sorted, distinct lines, with placeholders for what varies.
    pub fn dump(&self) -> Result<Vec<String>> {
        let mut lines = (self.store.dump)(self)?;
        for (pattern, placeholder) in self.store.masks.iter().chain(&COMMON_MASKS) {
            let pattern = Regex::new(pattern)?;
            for line in &mut lines {
                *line = pattern.replace_all(line, *placeholder).into_owned();
            }
        }
        lines.sort();
        let copies = lines.chunk_by(|a, b| a == b).filter(|same| same.len() >= self.store.copies);
        Ok(copies.map(|same| same[0].trim_end().to_owned()).collect())
    }

    fn port(&self) -> u16 {
        self.servers[0].port()
    }
}

/// Allows the default TTL, and keeps empty containers for the length of a test.
fn start_zookeeper() -> Result<Vec<Server>> {
    let server = zookeeper::ZooKeeper::with(&["maxSessionTimeout=60000", "forceSync=no"]);
    let server = server.option("-Dznode.container.checkIntervalMs=3600000").start()?;
    // On a busy machine the first session can take longer than the command's connect timeout.
    block_on(dump::zookeeper::nodes(server.port()))?;
    Ok(vec![server])
}

fn block_on<T>(dump: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { tokio::time::timeout(Duration::from_secs(60), dump).await? })
}
