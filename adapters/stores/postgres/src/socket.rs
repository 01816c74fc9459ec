//! Opens the sockets for the client library, which gives no access to those that it opens itself.

use std::{
    hash::{BuildHasher as _, RandomState},
    io,
    net::{IpAddr, Shutdown, SocketAddr},
    pin::Pin,
    process,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};

use socket2::{SockRef, TcpKeepalive};
use tenure_support::tcp;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tokio_postgres::config::{Config, Host, LoadBalanceHosts};

/// One address of a host.
pub(crate) enum Peer {
    Tcp(SocketAddr),
    #[cfg(unix)]
    Unix(std::path::PathBuf),
}

impl Peer {
    /// Returns the addresses of the only host in `config`, in the order in which to try them.
    pub(crate) async fn resolve(config: &Config) -> io::Result<Vec<Self>> {
        let port = port_of(config);
        match (config.get_hosts(), config.get_hostaddrs()) {
            ([_], [ip]) => Ok(vec![Self::Tcp((*ip, port).into())]),
            ([Host::Tcp(name)], []) => {
                let mut addresses = tcp::resolve(name, port).await?;
                if config.get_load_balance_hosts() == LoadBalanceHosts::Random {
                    let random = RandomState::new();
                    addresses.sort_by_key(|address| random.hash_one(address));
                }
                Ok(addresses.into_iter().map(Self::Tcp).collect())
            }
            #[cfg(unix)]
            ([Host::Unix(folder)], []) => {
                Ok(vec![Self::Unix(folder.join(format!(".s.PGSQL.{port}")))])
            }
            (hosts, ips) => Err(io::Error::other(format!(
                "number of hosts ({}) is different from number of hostaddrs ({})",
                hosts.len(),
                ips.len()
            ))),
        }
    }

    /// Connects, with the keepalive settings of `config`.
    pub(crate) async fn connect(&self, config: &Config) -> io::Result<Socket> {
        let stream: Box<dyn Stream> = match self {
            Self::Tcp(address) => Box::new(configured(TcpStream::connect(address).await?, config)?),
            #[cfg(unix)]
            Self::Unix(path) => Box::new(tokio::net::UnixStream::connect(path).await?),
        };
        Ok(Socket { stream, process: process::id(), user_timeout: UserTimeout::default() })
    }
}

/// A connection that is shut down when the process that opened it drops it. Closing alone tells the
/// server nothing while a forked child has a copy, so the session would keep its locks.
pub(crate) struct Socket {
    stream: Box<dyn Stream>,
    /// The ID of the process that opened the socket.
    process: u32,
    pub(crate) user_timeout: UserTimeout,
}

/// The two ends of a socket. A Unix socket has only the server's port, in its name.
#[derive(Clone, Copy)]
pub(crate) struct Ends {
    pub(crate) client_port: Option<u16>,
    pub(crate) server_ip: Option<IpAddr>,
    pub(crate) server_port: u16,
}

impl Socket {
    pub(crate) fn ends(&self, config: &Config) -> Ends {
        let socket = self.stream.socket();
        let [client, server] =
            [socket.local_addr(), socket.peer_addr()].map(|it| it.ok()?.as_socket());
        Ends {
            client_port: client.map(|it| it.port()),
            server_ip: server.map(|it| it.ip().to_canonical()),
            server_port: port_of(config),
        }
    }
}

fn port_of(config: &Config) -> u16 {
    config.get_ports().first().copied().unwrap_or(5432)
}

/// A pending change of `TCP_USER_TIMEOUT`, in milliseconds, or 0 for none. The client library owns
/// the socket, so the change is applied at its next write. Only Linux has that option.
#[derive(Clone, Default)]
pub(crate) struct UserTimeout(Arc<AtomicU32>);

impl UserTimeout {
    pub(crate) fn set(&self, timeout: Duration) {
        self.0.store(timeout.as_millis().try_into().unwrap_or(u32::MAX), Ordering::Relaxed);
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        if self.process == process::id() {
            let _ = self.stream.socket().shutdown(Shutdown::Both);
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        #[cfg(target_os = "linux")]
        if let millis @ 1.. = self.user_timeout.0.swap(0, Ordering::Relaxed) {
            // It fails on a Unix socket, which needs no timeout.
            let _ = self
                .stream
                .socket()
                .set_tcp_user_timeout(Some(Duration::from_millis(millis.into())));
        }
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {
    fn socket(&self) -> SockRef<'_>;
}

impl Stream for TcpStream {
    fn socket(&self) -> SockRef<'_> {
        self.into()
    }
}

#[cfg(unix)]
impl Stream for tokio::net::UnixStream {
    fn socket(&self) -> SockRef<'_> {
        self.into()
    }
}

fn configured(stream: TcpStream, config: &Config) -> io::Result<TcpStream> {
    stream.set_nodelay(true)?;
    #[cfg(target_os = "linux")]
    stream.socket().set_tcp_user_timeout(config.get_tcp_user_timeout().copied())?;
    if config.get_keepalives() {
        let keepalive = TcpKeepalive::new().with_time(config.get_keepalives_idle());
        #[cfg(any(target_os = "linux", target_os = "macos", target_os = "freebsd", windows))]
        let keepalive = config
            .get_keepalives_interval()
            .into_iter()
            .fold(keepalive, TcpKeepalive::with_interval);
        #[cfg(any(target_os = "linux", target_os = "macos", target_os = "freebsd"))]
        let keepalive =
            config.get_keepalives_retries().into_iter().fold(keepalive, TcpKeepalive::with_retries);
        stream.socket().set_tcp_keepalive(&keepalive)?;
    }
    Ok(stream)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use tokio::net::TcpListener;

    use super::*;
    use crate::address::Address;

    #[tokio::test]
    async fn a_socket_has_the_settings_of_its_address() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let url = format!("postgres://user@db.invalid:{port}/db?hostaddr=127.0.0.1");
        let address = Address::parse(&url).unwrap();
        let (_, config) = address.hosts().next().unwrap();
        let mut connected = Peer::resolve(config).await.unwrap()[0].connect(config).await.unwrap();
        let socket = connected.stream.socket();
        assert!(socket.tcp_nodelay().unwrap() && socket.keepalive().unwrap());
        assert_eq!(socket.tcp_keepalive_time().unwrap(), Duration::from_secs(15));
        assert_eq!(socket.tcp_keepalive_interval().unwrap(), Duration::from_secs(5));
        assert_eq!(socket.tcp_keepalive_retries().unwrap(), 3);
        assert_eq!(socket.tcp_user_timeout().unwrap(), Some(Duration::from_secs(30)));

        let longer = Duration::from_secs(70);
        connected.user_timeout.set(longer);
        std::future::poll_fn(|cx| Pin::new(&mut connected).poll_write(cx, b"x")).await.unwrap();
        assert_eq!(connected.stream.socket().tcp_user_timeout().unwrap(), Some(longer));
    }
}
