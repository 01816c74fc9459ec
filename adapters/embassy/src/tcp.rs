use core::{fmt, net::SocketAddr};

use embedded_nal_async::TcpConnect;

use crate::{Connect, diagnostics::emit};

/// Connects through any network stack that implements `embedded-nal-async`, such as embassy-net's
/// `TcpClient`. It needs the feature `embedded-nal-async`, and uses one socket at a time.
pub struct Tcp<'a, T> {
    stack: &'a T,
    address: SocketAddr,
}

impl<'a, T: TcpConnect> Tcp<'a, T> {
    /// Creates a connector for the server at `address`.
    pub const fn new(stack: &'a T, address: SocketAddr) -> Self {
        Self { stack, address }
    }
}

impl<T: TcpConnect> Connect for Tcp<'_, T> {
    type Connection<'c>
        = T::Connection<'c>
    where
        Self: 'c;

    async fn connect(&mut self) -> Option<T::Connection<'_>> {
        let socket = self.stack.connect(self.address).await;
        socket.inspect_err(|error| emit!(warn, "the socket failed: {}", error)).ok()
    }
}

impl<T> fmt::Debug for Tcp<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tcp").field(&self.address).finish()
    }
}
