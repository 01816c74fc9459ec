//! The servers and clients that are tested.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;
use tenure_servers::{Server, etcd, mariadb, output, postgres, redis};

pub(super) type Start = fn() -> Result<Deployment>;

pub(super) const DEPLOYMENTS: [(&str, Start); 6] = [
    ("redis", start_redis),
    ("redis-node", || {
        let client = Some(Path::new(env!("CARGO_MANIFEST_DIR")).join(NODE_CLIENT));
        Ok(Deployment { client, ..start_redis()? })
    }),
    ("postgres", || start_postgres("postgres")),
    ("postgres-advisory", || {
        Ok(Deployment { has_sessions: true, ..start_postgres("postgres+advisory")? })
    }),
    ("mariadb", || {
        let server = mariadb::start(&["--skip-grant-tables", "--skip-name-resolve"])?;
        Ok(Deployment::new("mysql://root@", server, "/mysql"))
    }),
    ("etcd", || Ok(Deployment::new("etcd://", etcd::start(&[])?, ""))),
];

/// It is in the folder where the npm package is installed.
const NODE_CLIENT: &str = "../../../bindings-wasm/tests/pages/run.mjs";

pub(super) struct Deployment {
    pub(super) url: String,
    /// The program that takes the place of `tenure run`.
    pub(super) client: Option<PathBuf>,
    /// Its locks end with their connection.
    pub(super) has_sessions: bool,
    _server: Server,
}

impl Deployment {
    fn new(before_host: &str, server: Server, after_port: &str) -> Self {
        let url = format!("{before_host}store.test:{}{after_port}", server.port());
        Self { url, client: None, has_sessions: false, _server: server }
    }
}

fn start_redis() -> Result<Deployment> {
    Ok(Deployment::new("redis://", redis::start(&["--protected-mode", "no"])?, ""))
}

/// With TLS and SCRAM, a connect takes as many round trips as on a hosted server.
fn start_postgres(scheme: &str) -> Result<Deployment> {
    let request = "req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=store.test";
    let pem = output(Command::new("openssl").args(request.split(' ')))?;
    let logins = "host all postgres 127.0.0.1/32 trust\nhostssl all app all scram-sha-256\n";
    let files = [("server.crt", &*pem), ("server.key", &pem), ("pg_hba.conf", logins)];
    let server = postgres::start_with(&files, &[("ssl", "on")])?;
    let user = ["CREATE USER app PASSWORD 'secret'", "GRANT ALL ON SCHEMA public TO app"];
    postgres::psql(&server, &user)?;
    Ok(Deployment::new(&format!("{scheme}://app:secret@"), server, "/postgres?sslmode=require"))
}
