//! Opens TCP connections.

mod names;

use std::{io, time::Duration};

use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

pub use self::names::resolve;
use crate::race::race_connect;

/// How long one address of a name may be silent before the next is tried as well, as in RFC 8305.
pub const STAGGER: Duration = Duration::from_millis(250);

/// Connects to the first address of `host` that accepts, with keepalives.
///
/// # Errors
///
/// The error of the look-up, or of the last address.
pub async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    let attempts: Vec<_> = resolve(host, port).await?.into_iter().map(TcpStream::connect).collect();
    let stream = race_connect(attempts, STAGGER).await.map_err(|mut errors| {
        errors.pop().unwrap_or_else(|| io::Error::other("the host has no address"))
    })?;
    configure(&stream)?;
    Ok(stream)
}

/// Turns Nagle's algorithm off, and keepalives on.
///
/// # Errors
///
/// The system's error for an option.
pub fn configure(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    // Keeps an idle connection known to a NAT, and detects a dead peer.
    let idle = Duration::from_secs(15);
    let interval = Duration::from_secs(5);
    let socket = SockRef::from(stream);
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(idle).with_interval(interval))?;
    #[cfg(any(target_os = "android", target_os = "linux"))]
    socket.set_tcp_user_timeout(Some(Duration::from_secs(30)))?;
    Ok(())
}
