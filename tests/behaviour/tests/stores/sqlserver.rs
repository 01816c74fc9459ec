use std::{env, slice, sync::Arc};

use anyhow::{Context as _, Result};
use tenure_behaviour::{Rig, Subject, Traits};
use tenure_mock_sqlserver as mock;
use tenure_servers::{Server, this_program};
use tenure_sqlserver::{SqlServerAppLockStore, SqlServerStore, init};
use tokio::runtime::Runtime;

use crate::sql;

/// Names a database of a real server on this host, which is then tried instead of the stand-in.
const VARIABLE: &str = "TENURE_SQLSERVER_URL";

/// The lease table, and application locks. Whoever started a real server does not want it killed.
pub(crate) fn subjects() -> [Subject; 2] {
    [SUBJECT, APPLOCK].map(|subject| {
        let traits = Traits { served: env::var_os(VARIABLE).is_none(), ..subject.traits };
        Subject { traits, ..subject }
    })
}

/// Whether a case of the list is tried here.
pub(crate) fn tries(case: &str) -> bool {
    let kills = case.contains("::restarts::") || case.ends_with("::tokens_rise_over_a_restart");
    !(case.starts_with(SUBJECT.name) && kills && env::var_os(VARIABLE).is_some())
}

const SUBJECT: Subject = Subject {
    name: "sqlserver",
    // The client library is slow where it is not optimised, and a stand-in shows nothing by a crowd.
    traits: Traits { crowded: false, ..sql::LEASE_TABLE },
    start: || Ok(Box::new(SqlServer::start("sqlserver")?)),
    connect: |url| Box::pin(async move { Ok(Arc::new(SqlServerStore::connect(&url).await?) as _) }),
};

const APPLOCK: Subject = Subject {
    name: "sqlserver-applock",
    // Who of many sessions has a lock is not for everybody to see.
    traits: Traits { crowded: false, elections: false, ..sql::SESSION_LOCKS },
    start: || Ok(Box::new(SqlServer::start("sqlserver+applock")?)),
    connect: |url| {
        Box::pin(async move { Ok(Arc::new(SqlServerAppLockStore::connect(&url).await?) as _) })
    },
};

enum SqlServer {
    Mock { server: Server, scheme: &'static str },
    Real { login: String, port: u16, database: String, scheme: &'static str },
}

impl SqlServer {
    fn start(scheme: &'static str) -> Result<Self> {
        let rig = match env::var(VARIABLE) {
            Ok(url) => Self::real(&url, scheme).with_context(|| {
                format!("{VARIABLE} is not of the form sqlserver://USER:PASSWORD@127.0.0.1:PORT/DB")
            })?,
            Err(_) => Self::Mock { server: this_program::start(mock::VARIABLE)?, scheme },
        };
        Runtime::new()?.block_on(init(&rig.place(&rig.ports())))?;
        Ok(rig)
    }

    fn real(url: &str, scheme: &'static str) -> Option<Self> {
        let (_, rest) = url.split_once("://")?;
        let (login, rest) = rest.split_once("@127.0.0.1:")?;
        let (port, database) = rest.split_once('/')?;
        let (login, database) = (login.to_owned(), database.to_owned());
        Some(Self::Real { login, port: port.parse().ok()?, database, scheme })
    }
}

impl Rig for SqlServer {
    fn servers(&mut self) -> &mut [Server] {
        match self {
            Self::Mock { server, .. } => slice::from_mut(server),
            Self::Real { .. } => &mut [],
        }
    }

    fn ports(&self) -> Vec<u16> {
        vec![match self {
            Self::Mock { server, .. } => server.port(),
            Self::Real { port, .. } => *port,
        }]
    }

    fn place(&self, ports: &[u16]) -> String {
        let url = |port: &u16| match self {
            Self::Mock { scheme, .. } => mock::url(scheme, *port),
            Self::Real { login, database, scheme, .. } => {
                format!("{scheme}://{login}@127.0.0.1:{port}/{database}")
            }
        };
        ports.iter().map(url).collect()
    }
}
