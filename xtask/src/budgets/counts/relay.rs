//! A TCP relay that forwards only when it is told to, and keeps a copy of what it has forwarded.
//!
//! `tenure-proxy` forwards at once, so its counts depend on which side is faster.

use std::{
    io::{ErrorKind, Read as _, Write as _},
    net::{Ipv4Addr, Shutdown, TcpListener, TcpStream},
};

use anyhow::Result;

pub(super) struct Relay {
    listener: TcpListener,
    server_port: u16,
    connections: Vec<Connection>,
}

/// What one connection has carried.
#[derive(Default)]
pub(super) struct Traffic {
    pub(super) requests: Vec<u8>,
    pub(super) replies: Vec<u8>,
}

struct Connection {
    client: TcpStream,
    server: TcpStream,
    traffic: Traffic,
}

impl Relay {
    pub(super) fn to(server_port: u16) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        Ok(Self { listener, server_port, connections: Vec::new() })
    }

    pub(super) fn port(&self) -> Result<u16> {
        Ok(self.listener.local_addr()?.port())
    }

    /// Accepts new connections, and forwards what the client has sent. Returns whether there was
    /// anything.
    pub(super) fn forward_requests(&mut self) -> Result<bool> {
        self.accept()?;
        let mut has_forwarded = false;
        for Connection { client, server, traffic } in &mut self.connections {
            has_forwarded |= forward(client, server, &mut traffic.requests);
        }
        Ok(has_forwarded)
    }

    /// Forwards what the server has sent, and returns whether there was anything.
    pub(super) fn forward_replies(&mut self) -> bool {
        let mut has_forwarded = false;
        for Connection { client, server, traffic } in &mut self.connections {
            has_forwarded |= forward(server, client, &mut traffic.replies);
        }
        has_forwarded
    }

    /// Returns each connection's traffic since the last call.
    pub(super) fn take_traffic(&mut self) -> Vec<Traffic> {
        self.connections.iter_mut().map(|it| std::mem::take(&mut it.traffic)).collect()
    }

    fn accept(&mut self) -> Result<()> {
        loop {
            let client = match self.listener.accept() {
                Ok((client, _)) => client,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error.into()),
            };
            let server = TcpStream::connect((Ipv4Addr::LOCALHOST, self.server_port))?;
            for socket in [&client, &server] {
                socket.set_nodelay(true)?;
                socket.set_nonblocking(true)?;
            }
            self.connections.push(Connection { client, server, traffic: Traffic::default() });
        }
    }
}

/// Forwards the bytes that have arrived, appends them to `copy`, and returns whether there were any.
/// If either side has closed the connection, the other one sees its end.
fn forward(from: &mut TcpStream, to: &mut TcpStream, copy: &mut Vec<u8>) -> bool {
    let mut bytes = Vec::new();
    let read = from.read_to_end(&mut bytes);
    let is_open = read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock);

    // The messages are far smaller than a socket's buffer, so the write does not block.
    if to.write_all(&bytes).is_err() || !is_open {
        let _already_closed = to.shutdown(Shutdown::Write);
    }
    copy.extend(&bytes);
    !bytes.is_empty()
}
