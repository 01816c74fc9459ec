//! A relay that delays requests. It uses threads, because tokio's timers count whole milliseconds.

use std::{
    io::{self, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    thread,
    time::Duration,
};

/// Starts a relay to `server`, and returns its address. It runs until the process ends.
///
/// For a client with one request in flight, it adds at least `delay` to each round trip.
pub(crate) fn relay(server: SocketAddr, delay: Duration) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    thread::spawn(move || accept(&listener, server, delay));
    Ok(address)
}

fn accept(listener: &TcpListener, server: SocketAddr, delay: Duration) -> io::Result<()> {
    for client in listener.incoming() {
        let client = client?;
        let server = TcpStream::connect(server)?;
        let from_server = server.try_clone()?;
        let to_client = client.try_clone()?;
        thread::spawn(move || forward(client, server, delay));
        thread::spawn(move || forward(from_server, to_client, Duration::ZERO));
    }
    Ok(())
}

fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let mut buffer = [0; 16 * 1024];
    while let length @ 1.. = from.read(&mut buffer)? {
        thread::sleep(delay);
        to.write_all(&buffer[..length])?;
    }
    Ok(())
}
