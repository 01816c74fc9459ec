//! A relay that delays requests. It uses threads, because tokio's timers count whole milliseconds.

use std::{
    io::{self, Read as _, Write as _},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::mpsc::{self, Receiver, Sender},
    thread,
    time::Duration,
};

use tokio::time::Instant;

/// Bytes on their way to the server.
struct Chunk {
    bytes: Vec<u8>,
    due: Instant,
}

/// Starts a relay to `server`, and returns its address. It runs until the process ends.
///
/// It adds at least `delay` to each round trip. As on a network, requests that are in flight
/// together do not wait for each other.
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
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;

        let mut from_server = server.try_clone()?;
        let mut to_client = client.try_clone()?;
        let (sender, chunks) = mpsc::channel();
        thread::spawn(move || receive(client, &sender, delay));
        thread::spawn(move || deliver(chunks, server));
        thread::spawn(move || io::copy(&mut from_server, &mut to_client));
    }
    Ok(())
}

fn receive(mut client: TcpStream, chunks: &Sender<Chunk>, delay: Duration) -> io::Result<()> {
    let mut buffer = [0; 16 * 1024];
    while let length @ 1.. = client.read(&mut buffer)? {
        let chunk = Chunk { bytes: buffer[..length].to_vec(), due: Instant::now() + delay };
        chunks.send(chunk).map_err(io::Error::other)?;
    }
    Ok(())
}

fn deliver(chunks: Receiver<Chunk>, mut server: TcpStream) -> io::Result<()> {
    for Chunk { bytes, due } in chunks {
        thread::sleep(due.saturating_duration_since(Instant::now()));
        server.write_all(&bytes)?;
    }
    server.shutdown(Shutdown::Write)
}
