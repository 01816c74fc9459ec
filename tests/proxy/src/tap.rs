//! Connections whose replies the proxy's user delivers.

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::tcp::{OwnedReadHalf, OwnedWriteHalf},
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
};

/// The traffic of one connection, from [`Proxy::tap`](crate::Proxy::tap).
#[derive(Debug)]
#[non_exhaustive]
pub struct Tap {
    /// A copy of what the client sends. It is available before the server gets it.
    pub from_client: UnboundedReceiver<Vec<u8>>,
    /// What the server sends. The proxy does not forward it.
    pub from_server: UnboundedReceiver<Vec<u8>>,
    /// Sends bytes to the client. Dropping it ends the client's input.
    pub to_client: UnboundedSender<Vec<u8>>,
}

/// The proxy's ends of a tap's channels for replies.
pub(crate) struct Diversion {
    received: UnboundedSender<Vec<u8>>,
    to_deliver: UnboundedReceiver<Vec<u8>>,
}

/// Sends a new tap to `taps`, and returns the proxy's ends for requests and for replies.
pub(crate) fn open(taps: &UnboundedSender<Tap>) -> (UnboundedSender<Vec<u8>>, Diversion) {
    let (requests, from_client) = unbounded_channel();
    let (received, from_server) = unbounded_channel();
    let (to_client, to_deliver) = unbounded_channel();
    let _ = taps.send(Tap { from_client, from_server, to_client });
    (requests, Diversion { received, to_deliver })
}

impl Diversion {
    pub(crate) async fn carry(self, mut server: OwnedReadHalf, mut client: OwnedWriteHalf) {
        let Self { received, mut to_deliver } = self;
        let receive = async move {
            let mut buffer = vec![0; 16 * 1024];
            while let Ok(length @ 1..) = server.read(&mut buffer).await
                && received.send(buffer[..length].to_vec()).is_ok()
            {}
        };
        let deliver = async move {
            while let Some(bytes) = to_deliver.recv().await
                && client.write_all(&bytes).await.is_ok()
            {}
        };
        tokio::join!(receive, deliver);
    }
}
