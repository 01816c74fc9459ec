//! Tapped connections, whose replies the caller delivers instead of the proxy.

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::tcp::{OwnedReadHalf, OwnedWriteHalf},
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
};

use crate::BUFFER_SIZE;

/// The traffic of one connection. [`Proxy::tap`](crate::Proxy::tap) creates it.
#[derive(Debug)]
#[non_exhaustive]
pub struct Tap {
    /// Receives a copy of each request, before the proxy forwards it to the server.
    pub from_client: UnboundedReceiver<Vec<u8>>,
    /// Receives the server's replies. The proxy does not forward them.
    pub from_server: UnboundedReceiver<Vec<u8>>,
    /// Sends bytes to the client. When it is dropped, the client sees the end of the stream.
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
    /// Passes the server's replies to the tap, and the tap's bytes to the client.
    pub(crate) async fn forward(self, mut server: OwnedReadHalf, mut client: OwnedWriteHalf) {
        let Self { received, mut to_deliver } = self;
        let receive = async move {
            let mut buffer = vec![0; BUFFER_SIZE];
            while let Ok(length @ 1..) = server.read(&mut buffer).await {
                if received.send(buffer[..length].to_vec()).is_err() {
                    break;
                }
            }
        };
        let deliver = async move {
            while let Some(bytes) = to_deliver.recv().await {
                if client.write_all(&bytes).await.is_err() {
                    break;
                }
            }
        };
        tokio::join!(receive, deliver);
    }
}
