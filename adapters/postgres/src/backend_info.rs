//! Reads how the *backend*, the server process of a session, sees its connection. A difference from
//! the client's view reveals a pooler or a proxy.

use std::net::IpAddr;

use tenure_dialects::postgres::ON_PRIMARY;
use tokio_postgres::{Error, Row};

use crate::session::Session;

/// The backend that has run a statement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BackendInfo {
    pub(crate) pid: Option<i32>,
    /// Whether both ends of the backend's socket differ from those of the client's. Network address
    /// translation usually changes only one. If a pooler announces the backend's own process ID,
    /// only this flag reveals it.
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
        let port =
            |column| row.try_get::<_, i32>(column).ok().and_then(|port| port.try_into().ok());
        let client_port = port(first + 1);
        let server_ip = row.try_get::<_, IpAddr>(first + 2).ok().map(|ip| ip.to_canonical());
        let server_port = port(first + 3);

        let local = session.ends;
        let is_same_client = local.client_port.is_some() && client_port == local.client_port;
        // Each machine has the loopback address, so a tunnel may have it at both of its ends.
        let is_same_server = server_ip == local.server_ip
            && server_port == Some(local.server_port)
            && !server_ip.is_some_and(|ip| ip.is_loopback());
        Ok(Self { pid: row.try_get(first)?, is_proxied: !is_same_client && !is_same_server })
    }
}
