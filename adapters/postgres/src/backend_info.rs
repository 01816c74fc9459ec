//! What a backend knows about its connection, which reveals poolers and proxies.

use std::net::IpAddr;

use tenure_dialects::postgres::ON_PRIMARY;
use tokio_postgres::{Error, Row};

use crate::session::Session;

/// The backend that has run a statement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BackendInfo {
    pub(crate) pid: Option<i32>,
    /// Both ends of its socket differ from ours, whereas address translation usually changes one.
    /// Pgpool-II often announces the backend's own process ID, and then nothing else reveals it.
    pub(crate) is_proxied: bool,
}

impl BackendInfo {
    pub(crate) const COLUMNS: [&str; 4] = [
        "pg_backend_pid()",
        "inet_client_port()::int4",
        "inet_server_addr()",
        "current_setting('port', true)::int4",
    ];

    pub(crate) async fn read(session: &Session) -> Result<Self, Error> {
        let query = format!("{ON_PRIMARY}SELECT {}", Self::COLUMNS.join(", "));
        Self::from_row(session, &session.client().query_typed_one(&query, &[]).await?, 0)
    }

    /// Reads the [`COLUMNS`](Self::COLUMNS), which start at `first`.
    pub(crate) fn from_row(session: &Session, row: &Row, first: usize) -> Result<Self, Error> {
        let port = |at| row.try_get::<_, i32>(first + at).ok().and_then(|it| it.try_into().ok());
        let ip = row.try_get::<_, IpAddr>(first + 2).ok().map(|ip| ip.to_canonical());
        let ours = session.ends;
        let is_same_client = ours.client_port.is_some() && port(1) == ours.client_port;
        let is_same_server = (ip, port(3)) == (ours.server_ip, Some(ours.server_port));
        Ok(Self { pid: row.try_get(first)?, is_proxied: !is_same_client && !is_same_server })
    }
}
