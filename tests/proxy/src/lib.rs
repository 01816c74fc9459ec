#![doc = include_str!("../README.md")]

mod tap;

use std::{
    fmt,
    future::pending,
    io,
    net::Ipv4Addr,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpSocket, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::{Notify, mpsc, watch},
};

pub use self::tap::Tap;

/// The most bytes that one read from a socket returns.
const BUFFER_SIZE: usize = 16 * 1024;

/// The length of the listener's queue of connections after the port is reopened.
const BACKLOG: u32 = 1024;

/// A TCP proxy that forwards connections to one server, counts the traffic and injects faults.
///
/// Clones control the same proxy. It keeps running after the last clone is dropped, until the tokio
/// runtime that started it shuts down.
#[derive(Clone, Debug)]
pub struct Proxy {
    port: u16,
    wire: Arc<Wire>,
}

/// The counters and fault settings that all connections of a proxy share.
#[derive(Debug, Default)]
struct Wire {
    connections: AtomicUsize,
    open: AtomicUsize,
    round_trips: AtomicUsize,
    /// Whether a request was read since the last reply was forwarded.
    awaits_reply: AtomicBool,
    swallow: AtomicBool,
    refuse: AtomicBool,
    keeps_client_ports: AtomicBool,
    is_port_closed: watch::Sender<bool>,
    stall: watch::Sender<Duration>,
    answer_pause: watch::Sender<Duration>,
    hold: watch::Sender<bool>,
    /// The number of requests read so far, which is the index of the next one.
    request_count: AtomicUsize,
    /// The index of the request to delay.
    detained: watch::Sender<Option<usize>>,
    /// The number of calls of [`Proxy::cut`]. A connection closes when it changes.
    cut: watch::Sender<u64>,
    heard: Notify,
    answered: Notify,
    hung_up: Notify,
    interceptor: watch::Sender<Option<Interceptor>>,
    taps: watch::Sender<Option<mpsc::UnboundedSender<Tap>>>,
}

impl Wire {
    /// Returns the interceptor's reply to `request`, if it has one.
    fn intercept(&self, request: &[u8]) -> Option<Vec<u8>> {
        self.interceptor.borrow().as_ref().and_then(|Interceptor(reply_to)| reply_to(request))
    }
}

type Intercept = dyn Fn(&[u8]) -> Option<Vec<u8>> + Send + Sync;

struct Interceptor(Box<Intercept>);

impl fmt::Debug for Interceptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Interceptor")
    }
}

impl Proxy {
    /// Starts a proxy on a free port, in front of the server at `127.0.0.1:server_port`.
    ///
    /// # Errors
    ///
    /// Fails if no port can be bound.
    pub async fn start(server_port: u16) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = listener.local_addr()?.port();
        let wire = Arc::<Wire>::default();
        tokio::spawn(listen(listener, server_port, Arc::clone(&wire)));
        Ok(Self { port, wire })
    }

    /// Like [`start`](Self::start), but connections reach the server from 127.0.0.2 and from their
    /// client's own port, as through network address translation. A PostgreSQL store takes them for
    /// direct ones, and so opens no second connection to rule out a pooler.
    #[doc(hidden)]
    pub async fn start_as_nat(server_port: u16) -> io::Result<Self> {
        let proxy = Self::start(server_port).await?;
        proxy.wire.keeps_client_ports.store(true, Ordering::SeqCst);
        Ok(proxy)
    }

    #[doc(hidden)]
    pub async fn before(server_port: u16) -> io::Result<Self> {
        Self::start(server_port).await
    }

    /// Returns the port on 127.0.0.1 that clients connect to.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// Returns the number of connections forwarded so far, including those that have closed.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.wire.connections.load(Ordering::SeqCst)
    }

    /// Returns the number of connections that are open now.
    #[must_use]
    pub fn open_connections(&self) -> usize {
        self.wire.open.load(Ordering::SeqCst)
    }

    /// Returns the number of round trips so far.
    ///
    /// A round trip begins with the first request after a reply, so pipelined requests count once.
    /// All connections are counted as one stream.
    #[must_use]
    pub fn round_trips(&self) -> usize {
        self.wire.round_trips.load(Ordering::SeqCst)
    }

    /// Discards all requests while `on` is true. The connections stay open.
    pub fn swallow(&self, on: bool) {
        self.wire.swallow.store(on, Ordering::SeqCst);
    }

    /// Delays all replies while `on` is true. They are delivered when it is set to false, except on
    /// connections that were [`cut`](Self::cut) in the meantime.
    pub fn hold(&self, on: bool) {
        self.wire.hold.send_replace(on);
    }

    /// Delays each later reply by `time`, so that a pipeline which the client sends in several
    /// writes counts as one round trip.
    #[doc(hidden)]
    pub fn pause_before_answers(&self, time: Duration) {
        self.wire.answer_pause.send_replace(time);
    }

    /// Lets `after` more requests pass, then delays the next one.
    ///
    /// Only that request's connection stalls, so requests on other connections can overtake it.
    /// `detain(None)` forwards the delayed request, even if its client has disconnected.
    pub fn detain(&self, after: Option<usize>) {
        let next_index = self.wire.request_count.load(Ordering::SeqCst);
        self.wire.detained.send_replace(after.map(|skipped| next_index + skipped));
    }

    /// Closes each new connection right after accepting it, while `on` is true.
    pub fn refuse(&self, on: bool) {
        self.wire.refuse.store(on, Ordering::SeqCst);
    }

    /// Stops listening while `on` is true. Connecting then fails, as it does when a server is down.
    #[doc(hidden)]
    pub fn close_port(&self, on: bool) {
        self.wire.is_port_closed.send_replace(on);
    }

    /// Calls `reply` with each later request, so that it can answer instead of the server.
    ///
    /// If it returns `None`, the request is forwarded. If it returns bytes, the client receives
    /// them and then the end of the stream, and the server receives nothing more on that
    /// connection. This replaces any earlier interceptor.
    pub fn intercept(&self, reply: impl Fn(&[u8]) -> Option<Vec<u8>> + Send + Sync + 'static) {
        self.wire.interceptor.send_replace(Some(Interceptor(Box::new(reply))));
    }

    /// Answers the next `times` HTTP requests that begin with `start`, such as `PUT`, instead of
    /// the server.
    ///
    /// `head` is the status, such as `503 Service Unavailable`, followed by any header lines. This
    /// replaces any earlier [interceptor](Self::intercept).
    pub fn respond(&self, start: &'static str, times: usize, head: &str, body: &str) {
        let length = body.len();
        let response = format!(
            "HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
        );
        let count = AtomicUsize::new(0);
        self.intercept(move |request| {
            if !request.starts_with(start.as_bytes()) {
                return None;
            }
            let earlier_matches = count.fetch_add(1, Ordering::SeqCst);
            (earlier_matches < times).then(|| response.clone().into())
        });
    }

    /// Returns a channel that receives a [`Tap`] for each later connection.
    ///
    /// The caller delivers the replies of these connections, so [`hold`](Self::hold),
    /// [`intercept`](Self::intercept), [`answered`](Self::answered) and
    /// [`round_trips`](Self::round_trips) do not work for them.
    #[must_use]
    pub fn tap(&self) -> mpsc::UnboundedReceiver<Tap> {
        let (sender, taps) = mpsc::unbounded_channel();
        self.wire.taps.send_replace(Some(sender));
        taps
    }

    /// Closes every open connection. New connections are still accepted.
    pub fn cut(&self) {
        self.wire.cut.send_modify(|cuts| *cuts += 1);
    }

    /// Waits for the next request, even one that is discarded or delayed.
    ///
    /// The wait begins with this call, not with the first poll.
    pub fn heard(&self) -> impl Future<Output = ()> + '_ {
        self.wire.heard.notified()
    }

    /// Waits for the server's next reply, even one that is [held](Self::hold).
    ///
    /// The wait begins with this call, not with the first poll.
    pub fn answered(&self) -> impl Future<Output = ()> + '_ {
        self.wire.answered.notified()
    }

    /// Forwards nothing during the first `time` of each new connection, like a slow DNS lookup or
    /// handshake. [`Duration::ZERO`] turns this off.
    pub fn stall_new_connections(&self, time: Duration) {
        self.wire.stall.send_replace(time);
    }

    /// Waits until a client closes its connection.
    ///
    /// Returns at once if one has done so while no call was waiting.
    pub async fn hung_up(&self) {
        self.wire.hung_up.notified().await;
    }
}

/// Accepts connections, and closes and reopens the port as [`Proxy::close_port`] requests.
async fn listen(mut listener: TcpListener, server_port: u16, wire: Arc<Wire>) -> io::Result<()> {
    let address = listener.local_addr()?;
    let mut is_closed = wire.is_port_closed.subscribe();
    loop {
        tokio::select! {
            biased;
            _ = is_closed.wait_for(|is_closed| *is_closed) => {}
            () = accept(listener, server_port, Arc::clone(&wire)) => return Ok(()),
        }

        // A bound socket reserves the port. Binding is retried because a child process keeps the
        // old listener open until its `exec`.
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        while socket.bind(address).is_err() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }

        let _ = is_closed.wait_for(|is_closed| !is_closed).await;
        listener = socket.listen(BACKLOG)?;
    }
}

/// Connects each new client to the server, and spawns a task that forwards their traffic.
async fn accept(listener: TcpListener, server_port: u16, wire: Arc<Wire>) {
    while let Ok((client, peer)) = listener.accept().await {
        if wire.refuse.load(Ordering::SeqCst) {
            continue;
        }
        let own_port = wire.keeps_client_ports.load(Ordering::SeqCst).then(|| peer.port());
        let Ok(server) = connect(server_port, own_port).await else {
            continue;
        };

        let stall = *wire.stall.borrow();
        let _ = client.set_nodelay(true);
        let _ = server.set_nodelay(true);
        wire.connections.fetch_add(1, Ordering::SeqCst);
        wire.open.fetch_add(1, Ordering::SeqCst);

        let wire = Arc::clone(&wire);
        tokio::spawn(async move {
            if !stall.is_zero() {
                tokio::time::sleep(stall).await;
            }
            forward(client, server, &wire).await;
            wire.open.fetch_sub(1, Ordering::SeqCst);
        });
    }
}

/// Connects to the server. The client has `own_port` on 127.0.0.1, so that needs another address.
async fn connect(server_port: u16, own_port: Option<u16>) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    if let Some(port) = own_port {
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv4Addr::new(127, 0, 0, 2), port).into())?;
    }
    socket.connect((Ipv4Addr::LOCALHOST, server_port).into()).await
}

/// Forwards one connection in both directions, until it ends or is cut.
async fn forward(client: TcpStream, server: TcpStream, wire: &Wire) {
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    let mut cut = wire.cut.subscribe();
    let (inject, injected) = mpsc::unbounded_channel();
    let (copies, diversion) = wire.taps.borrow().as_ref().map(tap::open).unzip();

    let mut requests = pin!(forward_requests(from_client, to_server, wire, inject, copies));
    let cuts = cut.clone();
    let replies = async move {
        match diversion {
            Some(diversion) => diversion.forward(from_server, to_client).await,
            None => forward_replies(from_server, to_client, wire, cuts, injected).await,
        }
    };

    tokio::select! {
        _ = cut.changed() => return,
        () = &mut requests => {}
        // The client sees the end of the stream, and then closes its side.
        () = replies => requests.await,
    }
    wire.hung_up.notify_one();
}

/// Forwards requests to the server. Sends the interceptor's replies to `inject`, and a copy of each
/// request to `copies`.
async fn forward_requests(
    mut client: OwnedReadHalf,
    mut server: OwnedWriteHalf,
    wire: &Wire,
    inject: mpsc::UnboundedSender<Vec<u8>>,
    copies: Option<mpsc::UnboundedSender<Vec<u8>>>,
) {
    let mut buffer = [0; BUFFER_SIZE];
    let mut is_intercepted = false;
    while let Ok(length @ 1..) = client.read(&mut buffer).await {
        let request = &buffer[..length];
        let is_pipelined = wire.awaits_reply.swap(true, Ordering::SeqCst);
        if !is_pipelined {
            wire.round_trips.fetch_add(1, Ordering::SeqCst);
        }
        wire.heard.notify_waiters();
        if let Some(copies) = &copies {
            let _ = copies.send(request.to_vec());
        }

        if let Some(reply) = wire.intercept(request)
            && inject.send(reply).is_ok()
        {
            is_intercepted = true;
        }
        let is_discarded = is_intercepted || wire.swallow.load(Ordering::SeqCst);

        let index = wire.request_count.fetch_add(1, Ordering::SeqCst);
        let _ = wire.detained.subscribe().wait_for(|detained| *detained != Some(index)).await;
        if !is_discarded && server.write_all(request).await.is_err() {
            break;
        }
    }
}

/// Forwards the server's replies to the client. A reply from `injected` is the last one.
async fn forward_replies(
    mut server: OwnedReadHalf,
    mut client: OwnedWriteHalf,
    wire: &Wire,
    cut: watch::Receiver<u64>,
    mut injected: mpsc::UnboundedReceiver<Vec<u8>>,
) {
    let mut buffer = [0; BUFFER_SIZE];
    loop {
        let read = tokio::select! {
            Some(reply) = injected.recv() => {
                let _ = client.write_all(&reply).await;
                return;
            }
            read = server.read(&mut buffer) => read,
        };
        let Ok(length @ 1..) = read else { break };
        wire.answered.notify_waiters();

        let pause = *wire.answer_pause.borrow();
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        let _ = wire.hold.subscribe().wait_for(|held| !held).await;
        // A reply that was held when the connection was cut is lost, even if the hold has ended.
        if cut.has_changed().unwrap_or(true) {
            return pending().await;
        }

        wire.awaits_reply.store(false, Ordering::SeqCst);
        if client.write_all(&buffer[..length]).await.is_err() {
            break;
        }
    }
}
