use embedded_io_async::{Read, Write};

/// Opens connections to the Redis server.
///
/// Any type that implements [`Read`] and [`Write`], such as a UART, already implements this trait.
/// For a network, implement it yourself:
///
/// ```ignore
/// impl Connect for Server {
///     type Connection<'c> = TcpSocket<'c>;
///
///     async fn connect(&mut self) -> Option<TcpSocket<'_>> {
///         let mut socket = TcpSocket::new(self.stack, &mut self.received, &mut self.to_send);
///         socket.connect(self.address).await.ok()?;
///         // Only if the server requires a password. You need not read the reply.
///         socket.write_all(b"AUTH hunter2\r\n").await.ok()?;
///         Some(socket)
///     }
/// }
/// ```
pub trait Connect {
    /// A connection to the server. It is dropped after an I/O error or a timeout.
    type Connection<'c>: Read + Write
    where
        Self: 'c;

    /// Opens a connection, or returns `None` if that fails, in which case the runner retries. The
    /// future is dropped shortly before
    /// [`attempt_timeout`](tenure_core::LeaseConfigBuilder::attempt_timeout) elapses.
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
