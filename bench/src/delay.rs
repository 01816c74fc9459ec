//! A relay that delays requests. It uses threads, because tokio's timers count whole milliseconds.

use std::{
    io::{self, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    thread,
    time::Duration,
};

/// Returns an address that leads to `server` with at least `delay` more for each round trip, for clients
/// with one request in flight. It is served until the process ends.
pub(crate) fn relay(server: SocketAddr, delay: Duration) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    thread::spawn(move || {
        listener.incoming().try_for_each(|client| {
            let (client, server) = (client?, TcpStream::connect(server)?);
            let replies = (server.try_clone()?, client.try_clone()?);
            thread::spawn(move || forward(client, server, delay));
            thread::spawn(move || forward(replies.0, replies.1, Duration::ZERO));
            io::Result::Ok(())
        })
    });
    Ok(address)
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
