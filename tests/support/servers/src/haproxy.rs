//! HAProxy in front of a PostgreSQL primary and its standby.

use std::{fs, process::Command};

use anyhow::Result;

use crate::{Place, Server, server::Recipe};

/// Starts a proxy that leads to whichever of `servers` accepts writes, and to the standby while
/// neither does. It checks them every second, and closes the connections to a server that has
/// failed two checks.
///
/// # Errors
///
/// The server does not start.
pub fn start(servers: &[Server; 2]) -> Result<Server> {
    Server::start(HaProxy { ports: servers.each_ref().map(Server::port) })
}

struct HaProxy {
    ports: [u16; 2],
}

impl Recipe for HaProxy {
    const NAME: &'static str = "haproxy";

    fn prepare(&self, place: &Place) -> Result<()> {
        let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        // PostgreSQL 14 and later report their role in the reply to a startup message.
        let startup = hex(b"\0\0\0\x17\0\x03\0\0user\0postgres\0\0");
        let backend = |name: &str, role: &[u8]| {
            let [one, two] = self.ports;
            let role = hex(role);
            format!(
                "backend {name}
                   option tcp-check
                   tcp-check send-binary {startup}
                   tcp-check expect binary {role}
                   default-server check inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
                   server one 127.0.0.1:{one}
                   server two 127.0.0.1:{two}"
            )
        };
        let settings = format!(
            "global
               maxconn 200
             defaults
               mode tcp
               timeout connect 4s
               timeout client 30m
               timeout server 30m
             frontend clients
               bind 127.0.0.1:{}
               use_backend any if {{ nbsrv(primary) eq 0 }}
               default_backend primary
             {}
             {}\n",
            place.port,
            backend("primary", b"in_hot_standby\0off"),
            backend("any", b"in_hot_standby\0"),
        );
        Ok(fs::write(place.folder.join("haproxy.cfg"), settings)?)
    }

    fn command(&self, place: &Place) -> Command {
        let mut proxy = Command::new("/usr/sbin/haproxy");
        proxy.args(["-db", "-f"]).arg(place.folder.join("haproxy.cfg"));
        proxy
    }

    /// Until the first check, it takes the standby for a primary too.
    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.contains("is DOWN")
    }
}
