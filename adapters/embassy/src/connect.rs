use embedded_io_async::{Read, Write};

/// Opens connections to the Redis server.
///
/// `Tcp` (feature `embedded-nal-async`) implements it for a fixed address. Implement it yourself to add
/// DNS or TLS:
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
pub trait Connect {
    /// A connection to the server. It is read only while a reply is due, and it is dropped after any
    /// operation on it has failed or was cancelled.
    type Connection<'c>: Read + Write
    where
        Self: 'c;

    /// Opens a connection, or returns `None` if that fails, in which case the runner retries. The
    /// future is dropped after the [connect timeout](crate::Options::connect_timeout), 30 s by
    /// default. Requests that time out meanwhile fail as not sent.
    #[expect(async_fn_in_trait, reason = "embassy's executors do not ask for `Send`")]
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
