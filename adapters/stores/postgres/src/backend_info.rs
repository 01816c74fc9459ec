//! Reads how the *backend*, the server process of a session, sees its connection. A difference from
//! the client's view reveals a pooler or a proxy.

use std::net::IpAddr;

use tenure_dialects::postgres::ON_PRIMARY;
use tokio_postgres::{Error, Row};

use crate::{session::Session, socket::Ends};

/// The backend that has run a statement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BackendInfo {
    pub(crate) pid: Option<i32>,
    /// Whether both ends of the backend's socket differ from those of the client's. Network address
    /// translation usually changes only one. If a pooler announces the backend's own process ID,
    /// only this flag reveals it.
    pub(crate) is_proxied: bool,
}

/// The backend's side of its socket. A Unix socket has only the server's port.
#[derive(Clone, Copy)]
struct SeenEnds {
    client_port: Option<u16>,
    server_ip: Option<IpAddr>,
    server_port: Option<u16>,
    /// Whether the backend's peer has the server's own address.
    has_local_peer: bool,
}

impl BackendInfo {
    pub(crate) const COLUMNS: [&str; 5] = [
        "pg_backend_pid()",
        "inet_client_port()::int4",
        "inet_server_addr()",
        "current_setting('port', true)::int4",
        "inet_client_addr() = inet_server_addr()",
    ];

    pub(crate) async fn read(session: &Session) -> Result<Self, Error> {
        let query = format!("{ON_PRIMARY}SELECT {}", Self::COLUMNS.join(", "));
        Self::from_row(session, &session.client().query_typed_one(&query, &[]).await?, 0)
    }

    /// Reads the [`COLUMNS`](Self::COLUMNS), which start at `first`.
    pub(crate) fn from_row(session: &Session, row: &Row, first: usize) -> Result<Self, Error> {
        let port =
            |column| row.try_get::<_, i32>(column).ok().and_then(|port| port.try_into().ok());
        let seen = SeenEnds {
            client_port: port(first + 1),
            server_ip: row.try_get::<_, IpAddr>(first + 2).ok().map(|ip| ip.to_canonical()),
            server_port: port(first + 3),
            has_local_peer: row.try_get(first + 4).unwrap_or(false),
        };
        Ok(Self { pid: row.try_get(first)?, is_proxied: !seen.are_same_socket(session.ends) })
    }
}

impl SeenEnds {
    /// Returns whether the backend's socket is the one whose client sees `own`.
    fn are_same_socket(self, own: Ends) -> bool {
        let is_same_server_port = self.server_port == Some(own.server_port);

        // A proxy's socket can have the client's port by chance. Addresses are rarely translated
        // within the server's machine, so another server port then counts as a proxy.
        if own.client_port.is_some() && self.client_port == own.client_port {
            return is_same_server_port || !self.has_local_peer;
        }

        // Each machine has the loopback address, so a tunnel may have it at both of its ends.
        is_same_server_port
            && self.server_ip == own.server_ip
            && !self.server_ip.is_some_and(|ip| ip.is_loopback())
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn a_local_proxy_that_has_the_clients_port_by_chance_is_noticed() {
        let server_ip = Some(Ipv4Addr::LOCALHOST.into());
        let client_port = Some(40_000);
        let direct = Ends { client_port, server_ip, server_port: 5432 };
        let through_other_port = Ends { server_port: 9999, ..direct };
        let local =
            SeenEnds { client_port, server_ip, server_port: Some(5432), has_local_peer: true };
        let translated = SeenEnds { has_local_peer: false, ..local };

        assert!(local.are_same_socket(direct));
        assert!(!local.are_same_socket(through_other_port));
        assert!(translated.are_same_socket(through_other_port));
    }
}
