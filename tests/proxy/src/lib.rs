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

/// Carries bytes between clients and a server, and counts how often the client spoke and then was
/// answered. It lives as long as the runtime that it was made in.
#[derive(Clone, Debug)]
pub struct Proxy {
    port: u16,
    wire: Arc<Wire>,
}

#[derive(Debug, Default)]
struct Wire {
    connections: AtomicUsize,
    open: AtomicUsize,
    round_trips: AtomicUsize,
    client_spoke_last: AtomicBool,
    swallow: AtomicBool,
    refuse: AtomicBool,
    is_port_closed: watch::Sender<bool>,
    stall: watch::Sender<Duration>,
    answer_pause: watch::Sender<Duration>,
    hold: watch::Sender<bool>,
    /// How often clients have spoken, and which of these times waits on the way.
    spoken: AtomicUsize,
    detained: watch::Sender<Option<usize>>,
    cut: watch::Sender<u64>,
    heard: Notify,
    answered: Notify,
    hung_up: Notify,
    interceptor: watch::Sender<Option<Interceptor>>,
    taps: watch::Sender<Option<mpsc::UnboundedSender<Tap>>>,
}

type Intercept = dyn Fn(&[u8]) -> Option<Vec<u8>> + Send + Sync;

struct Interceptor(Box<Intercept>);

impl fmt::Debug for Interceptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Interceptor")
    }
}

impl Proxy {
    /// A proxy before the server on this port.
    ///
    /// # Errors
    ///
    /// There is no free port.
    pub async fn start(server_port: u16) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = listener.local_addr()?.port();
        let wire = Arc::<Wire>::default();
        tokio::spawn(listen(listener, server_port, Arc::clone(&wire)));
        Ok(Self { port, wire })
    }

    #[doc(hidden)]
    pub async fn before(server_port: u16) -> io::Result<Self> {
        Self::start(server_port).await
    }

    /// Where it listens.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.port
    }

    /// How many connections were made through it.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.wire.connections.load(Ordering::SeqCst)
    }

    /// How many connections there are.
    #[must_use]
    pub fn open_connections(&self) -> usize {
        self.wire.open.load(Ordering::SeqCst)
    }

    /// How often a client spoke since it was last answered.
    #[must_use]
    pub fn round_trips(&self) -> usize {
        self.wire.round_trips.load(Ordering::SeqCst)
    }

    /// From now on what clients say gets lost on the way, and no connection ends.
    pub fn swallow(&self, on: bool) {
        self.wire.swallow.store(on, Ordering::SeqCst);
    }

    /// From now on answers wait on the way, until they may go on.
    pub fn hold(&self, on: bool) {
        self.wire.hold.send_replace(on);
    }

    /// From now on each answer waits this long, so that a pipeline which the client sends in several
    /// writes counts as one round trip.
    #[doc(hidden)]
    pub fn pause_before_answers(&self, time: Duration) {
        self.wire.answer_pause.send_replace(time);
    }

    /// After clients have spoken so many more times, the next words wait on the way, and with them their connection
    /// alone. With `None` they go on, even if their client has hung up.
    pub fn detain(&self, after: Option<usize>) {
        let spoken = self.wire.spoken.load(Ordering::SeqCst);
        self.wire.detained.send_replace(after.map(|times| spoken + times));
    }

    /// From now on new connections are closed at once.
    pub fn refuse(&self, on: bool) {
        self.wire.refuse.store(on, Ordering::SeqCst);
    }

    /// Stops or resumes listening. Meanwhile a connect fails, as it does when a server has stopped.
    #[doc(hidden)]
    pub fn close_port(&self, on: bool) {
        self.wire.is_port_closed.send_replace(on);
    }

    /// From now on, `reply` sees what each read from a client returns. If it returns bytes, the client
    /// gets those, the server gets nothing, and the rest of that connection is discarded.
    pub fn intercept(&self, reply: impl Fn(&[u8]) -> Option<Vec<u8>> + Send + Sync + 'static) {
        self.wire.interceptor.send_replace(Some(Interceptor(Box::new(reply))));
    }

    /// Answers the next `times` HTTP requests that start with `start`, such as `PUT`, in the server's
    /// place. `head` is the status, followed by any header lines. It replaces any other interception.
    pub fn respond(&self, start: &'static str, times: usize, head: &str, body: &str) {
        let length = body.len();
        let response = format!(
            "HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
        );
        let count = AtomicUsize::new(0);
        self.intercept(move |request| {
            let matches = request.starts_with(start.as_bytes());
            (matches && count.fetch_add(1, Ordering::SeqCst) < times)
                .then(|| response.clone().into())
        });
    }

    /// Returns a [`Tap`] for each connection that is made from now on. The caller delivers their replies,
    /// so [`hold`](Self::hold), [`intercept`](Self::intercept), [`answered`](Self::answered) and
    /// [`round_trips`](Self::round_trips) do not work for them.
    #[must_use]
    pub fn tap(&self) -> mpsc::UnboundedReceiver<Tap> {
        let (sender, taps) = mpsc::unbounded_channel();
        self.wire.taps.send_replace(Some(sender));
        taps
    }

    /// Closes every connection.
    pub fn cut(&self) {
        self.wire.cut.send_modify(|cuts| *cuts += 1);
    }

    /// The next time from now on that a client says something.
    pub fn heard(&self) -> impl Future<Output = ()> + '_ {
        self.wire.heard.notified()
    }

    /// The next time from now on that the server answers, whether or not the answer goes on.
    pub fn answered(&self) -> impl Future<Output = ()> + '_ {
        self.wire.answered.notified()
    }

    /// Each new connection carries nothing for this long, as during a slow look-up or handshake.
    pub fn stall_new_connections(&self, time: Duration) {
        self.wire.stall.send_replace(time);
    }

    /// The next time that a client closes its connection.
    pub async fn hung_up(&self) {
        self.wire.hung_up.notified().await;
    }
}

async fn listen(mut listener: TcpListener, server_port: u16, wire: Arc<Wire>) -> io::Result<()> {
    let (address, mut is_closed) = (listener.local_addr()?, wire.is_port_closed.subscribe());
    loop {
        tokio::select! {
            biased;
            _ = is_closed.wait_for(|is_closed| *is_closed) => {}
            () = accept(listener, server_port, Arc::clone(&wire)) => return Ok(()),
        }
        // A bound socket reserves the port. A child process keeps the old listener until its `exec`.
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        while socket.bind(address).is_err() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let _ = is_closed.wait_for(|is_closed| !is_closed).await;
        listener = socket.listen(1024)?;
    }
}

async fn accept(listener: TcpListener, server_port: u16, wire: Arc<Wire>) {
    while let Ok((client, _)) = listener.accept().await {
        if wire.refuse.load(Ordering::SeqCst) {
            continue;
        }
        let Ok(server) = TcpStream::connect((Ipv4Addr::LOCALHOST, server_port)).await else {
            continue;
        };
        let stall = *wire.stall.borrow();
        let _ = (client.set_nodelay(true), server.set_nodelay(true));
        wire.connections.fetch_add(1, Ordering::SeqCst);
        wire.open.fetch_add(1, Ordering::SeqCst);
        let wire = Arc::clone(&wire);
        tokio::spawn(async move {
            if !stall.is_zero() {
                tokio::time::sleep(stall).await;
            }
            carry(client, server, &wire).await;
            wire.open.fetch_sub(1, Ordering::SeqCst);
        });
    }
}

async fn carry(client: TcpStream, server: TcpStream, wire: &Wire) {
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    let mut cut = wire.cut.subscribe();
    let (reply, replies) = mpsc::unbounded_channel();
    let (copies, diversion) = wire.taps.borrow().as_ref().map(tap::open).unzip();
    let mut requests = pin!(requests(from_client, to_server, wire, reply, copies));
    let cuts = cut.clone();
    let answers = async move {
        match diversion {
            Some(diversion) => diversion.carry(from_server, to_client).await,
            None => answers(from_server, to_client, wire, cuts, replies).await,
        }
    };
    tokio::select! {
        _ = cut.changed() => return,
        () = &mut requests => {}
        // The client is told that the server closed, and closes in turn.
        () = answers => requests.await,
    }
    wire.hung_up.notify_one();
}

async fn requests(
    mut client: OwnedReadHalf,
    mut server: OwnedWriteHalf,
    wire: &Wire,
    replies: mpsc::UnboundedSender<Vec<u8>>,
    copies: Option<mpsc::UnboundedSender<Vec<u8>>>,
) {
    let (mut buffer, mut intercepted) = ([0; 16 * 1024], false);
    while let Ok(length @ 1..) = client.read(&mut buffer).await {
        if !wire.client_spoke_last.swap(true, Ordering::SeqCst) {
            wire.round_trips.fetch_add(1, Ordering::SeqCst);
        }
        wire.heard.notify_waiters();
        if let Some(copies) = &copies {
            let _ = copies.send(buffer[..length].to_vec());
        }
        let reply = wire.interceptor.borrow().as_ref().and_then(|it| it.0(&buffer[..length]));
        intercepted |= reply.is_some_and(|reply| replies.send(reply).is_ok());
        let lost = intercepted || wire.swallow.load(Ordering::SeqCst);
        let these = Some(wire.spoken.fetch_add(1, Ordering::SeqCst));
        let _ = wire.detained.subscribe().wait_for(|detained| *detained != these).await;
        if !lost && server.write_all(&buffer[..length]).await.is_err() {
            break;
        }
    }
}

async fn answers(
    mut server: OwnedReadHalf,
    mut client: OwnedWriteHalf,
    wire: &Wire,
    cut: watch::Receiver<u64>,
    mut replies: mpsc::UnboundedReceiver<Vec<u8>>,
) {
    let mut buffer = [0; 16 * 1024];
    loop {
        let read = tokio::select! {
            Some(reply) = replies.recv() => return drop(client.write_all(&reply).await),
            read = server.read(&mut buffer) => read,
        };
        let Ok(length @ 1..) = read else { break };
        wire.answered.notify_waiters();
        let pause = *wire.answer_pause.borrow();
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        let _ = wire.hold.subscribe().wait_for(|held| !held).await;
        // What was held when the connection was cut must not come through, though it may go on since.
        if cut.has_changed().unwrap_or(true) {
            return pending().await;
        }
        wire.client_spoke_last.store(false, Ordering::SeqCst);
        if client.write_all(&buffer[..length]).await.is_err() {
            break;
        }
    }
}
