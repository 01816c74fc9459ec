//! A proxy that counts gRPC requests. Counting changes of direction would not work, because HTTP/2
//! sends pings and window updates between a request and its response.

use std::{
    net::Ipv4Addr,
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicUsize, Ordering},
    },
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream, tcp::OwnedReadHalf},
};

// HTTP/2 frame types.
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;

const FRAME_HEADER_LEN: usize = 9;
/// The position of the type in a frame's header.
const TYPE_OFFSET: usize = 3;
/// The length of the client's connection preface, which is not a frame.
const PREFACE_LEN: usize = 24;

pub(crate) struct Tap {
    pub(crate) port: u16,
    counts: Arc<Counts>,
}

#[derive(Default)]
struct Counts {
    requests: AtomicUsize,
    resets: AtomicUsize,
    connections: AtomicUsize,
    /// The stream of the latest request, or 0 once the server has begun its reply.
    unanswered: AtomicU32,
}

impl Tap {
    /// Starts a proxy for the server on this port.
    pub(crate) async fn start(server_port: u16) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let counts = Arc::<Counts>::default();
        let tap = Self { port, counts: Arc::clone(&counts) };
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                counts.connections.fetch_add(1, Ordering::SeqCst);
                tokio::spawn(forward(client, server_port, Arc::clone(&counts)));
            }
        });
        tap
    }

    /// Returns the number of requests started. Each is a separate stream.
    pub(crate) fn requests(&self) -> usize {
        self.counts.requests.load(Ordering::SeqCst)
    }

    pub(crate) fn latest_is_answered(&self) -> bool {
        self.counts.unanswered.load(Ordering::SeqCst) == 0
    }

    /// Returns the number of streams that the client reset before their end.
    pub(crate) fn resets(&self) -> usize {
        self.counts.resets.load(Ordering::SeqCst)
    }

    pub(crate) fn connections(&self) -> usize {
        self.counts.connections.load(Ordering::SeqCst)
    }
}

/// Relays one connection frame by frame, and updates `counts`.
async fn forward(client: TcpStream, server_port: u16, counts: Arc<Counts>) -> std::io::Result<()> {
    let server = TcpStream::connect((Ipv4Addr::LOCALHOST, server_port)).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) = server.into_split();

    let shared = Arc::clone(&counts);
    tokio::spawn(async move {
        while let Ok((frame, stream)) = read_frame(&mut from_server).await {
            to_client.write_all(&frame).await?;
            if frame[TYPE_OFFSET] == HEADERS {
                // Mark the latest request as answered, unless this response is for an earlier one.
                let order = Ordering::SeqCst;
                let _earlier_request = shared.unanswered.compare_exchange(stream, 0, order, order);
            }
        }
        std::io::Result::Ok(())
    });

    let mut preface = [0; PREFACE_LEN];
    from_client.read_exact(&mut preface).await?;
    to_server.write_all(&preface).await?;
    loop {
        let (frame, stream) = read_frame(&mut from_client).await?;
        if frame[TYPE_OFFSET] == HEADERS {
            counts.unanswered.store(stream, Ordering::SeqCst);
            counts.requests.fetch_add(1, Ordering::SeqCst);
        } else if frame[TYPE_OFFSET] == RST_STREAM {
            counts.resets.fetch_add(1, Ordering::SeqCst);
        }
        to_server.write_all(&frame).await?;
    }
}

/// Returns a frame and its stream. The header has three bytes of length, a type, flags and the
/// stream.
async fn read_frame(from: &mut OwnedReadHalf) -> std::io::Result<(Vec<u8>, u32)> {
    let mut frame = vec![0; FRAME_HEADER_LEN];
    from.read_exact(&mut frame).await?;
    let length = u32::from_be_bytes([0, frame[0], frame[1], frame[2]]);
    let stream = u32::from_be_bytes([frame[5], frame[6], frame[7], frame[8]]);
    frame.resize(FRAME_HEADER_LEN + usize::try_from(length).unwrap(), 0);
    from.read_exact(&mut frame[FRAME_HEADER_LEN..]).await?;
    Ok((frame, stream))
}
