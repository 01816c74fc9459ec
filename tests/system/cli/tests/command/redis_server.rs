//! A private Redis server for one test.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
    ops::{Deref, DerefMut},
};

use tenure_servers::redis;

/// A server that syncs every write to disk, so that its data survives a restart.
pub(crate) struct Server(tenure_servers::Server);

impl Server {
    pub(crate) fn start(options: &[&str]) -> Self {
        let durable = ["--appendonly", "yes", "--appendfsync", "always"];
        Self(redis::start(&[&durable, options].concat()).unwrap())
    }

    pub(crate) fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port())
    }

    /// Sends an inline command, whose arguments have no spaces. Returns the reply's first line.
    pub(crate) fn ask(&self, command: &str) -> String {
        let mut connection = TcpStream::connect(("127.0.0.1", self.port())).unwrap();
        write!(connection, "{command}\r\n").unwrap();
        let mut line = String::new();
        BufReader::new(connection).read_line(&mut line).unwrap();
        line.trim_end().to_owned()
    }

    /// Returns a key's remaining TTL in milliseconds, or -2 if the key does not exist.
    pub(crate) fn time_to_live(&self, key: &str) -> i64 {
        self.ask(&format!("PTTL {key}")).trim_start_matches(':').parse().unwrap()
    }
}

impl Deref for Server {
    type Target = tenure_servers::Server;

    fn deref(&self) -> &tenure_servers::Server {
        &self.0
    }
}

impl DerefMut for Server {
    fn deref_mut(&mut self) -> &mut tenure_servers::Server {
        &mut self.0
    }
}
