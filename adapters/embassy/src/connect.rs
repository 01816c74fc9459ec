use embedded_io_async::{Read, Write};

/// Opens connections to the Redis server.
///
/// `Tcp` (feature `embedded-nal-async`) implements it for a fixed address. Implement it yourself to
/// add DNS or TLS:
///
/// ```
/// use embassy_net::{Stack, dns::DnsQueryType, tcp::TcpSocket};
///
/// struct Server {
///     stack: Stack<'static>,
///     received: [u8; 1024],
///     to_send: [u8; 1024],
/// }
///
/// impl tenure_embassy::Connect for Server {
///     type Connection<'c> = TcpSocket<'c>;
///
///     async fn connect(&mut self) -> Option<TcpSocket<'_>> {
///         // Resolve the name each time, to follow a failover.
///         let addresses = self.stack.dns_query("redis.example", DnsQueryType::A).await.ok()?;
///         let mut socket = TcpSocket::new(self.stack, &mut self.received, &mut self.to_send);
///         socket.connect((*addresses.first()?, 6379)).await.ok()?;
///         Some(socket)
///     }
/// }
/// ```
///
/// Any type that implements [`Read`] and [`Write`] also implements this trait, as one permanent
/// connection. A bare UART does not meet [the requirements on the link](crate#the-link).
///
/// # Buffers and slow links
///
/// [`run_with`](crate::Runner::run_with) sets up a connection in three round trips after TCP's own,
/// or a few more if the server refuses `CONFIG GET` or `HELLO`. It reads about 1 KB, or up to 4 KB
/// without `CONFIG GET`, so a buffer of 4 KiB for TLS records is enough. Replies arrive while it
/// still writes, so give a UART a receive buffer of 512 bytes. After two damaged handshakes, as on
/// a half-duplex line, it sends one command at a time.
///
/// A connect continues after the request that began it has failed. So on a slow link `acquire`
/// succeeds, but the first `try_acquire` needs [`Link::connect`](crate::Link::connect).
///
/// If the server has not cached a script, the client sends 2 KB within one `attempt_timeout`. That
/// takes 2 s at 9600 baud, so set the timeout to 2.5 s there. A TTL of 10 s leaves room for it, but
/// with `run_with` use 30 s, so that a lease survives a reconnect.
pub trait Connect {
    /// A connection to the server. It is read only while a reply is due, and it is dropped after
    /// any operation on it has failed or was cancelled.
    type Connection<'c>: Read + Write
    where
        Self: 'c;

    /// Opens a connection, or returns `None` if that fails, in which case the runner retries. The
    /// future is dropped after the [connect timeout](crate::Options::connect_timeout), 30 s by
    /// default. Requests that time out meanwhile fail as not sent.
    #[expect(async_fn_in_trait, reason = "embassy's executors do not require `Send`")]
    async fn connect(&mut self) -> Option<Self::Connection<'_>>;
}

impl<L: Read + Write> Connect for L {
    type Connection<'c>
        = &'c mut L
    where
        L: 'c;

    async fn connect(&mut self) -> Option<&mut L> {
        Some(self)
    }
}
