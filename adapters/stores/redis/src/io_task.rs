//! The task that reads and writes a connection.
//!
//! On plain TCP, the *sender* of a request, which is the task that awaits it, may write it to the
//! socket itself. This avoids waking the I/O task, perhaps on another thread, which takes about as
//! long as a nearby server needs to reply. Only one request at a time is written in this way.
//!
//! In this file, the *driver* is the future in which the `redis` crate does a connection's I/O.

use std::{
    future::poll_fn,
    io,
    pin::Pin,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker, ready},
};

use futures_util::{
    FutureExt as _,
    future::{BoxFuture, Fuse},
    task::AtomicWaker,
};
use redis::{AsyncConnectionConfig, RedisConnectionInfo, RedisResult, aio::MultiplexedConnection};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf, join},
    net::{TcpStream, tcp::OwnedReadHalf},
    spawn,
    sync::{Semaphore, watch},
    task::{AbortHandle, coop::unconstrained},
};

use crate::reply_check::CheckedStream;

/// The handle of the task that polls the driver. Dropping the handle closes the connection.
pub(crate) struct IoTask {
    /// The task owns the driver, so that the driver is dropped when the task ends.
    driver: Weak<Mutex<Fuse<BoxFuture<'static, ()>>>>,
    wakers: Arc<Wakers>,
    task: AbortHandle,
    /// The task owns the other side, which closes when the task ends.
    running: watch::Sender<()>,
    /// The permit to write a request directly, which a sender holds until its reply arrives.
    /// Requests that are made meanwhile are left to the task, which writes them together.
    direct_write: Semaphore,
}

impl IoTask {
    /// Logs in and starts the task, which does all I/O. For `is_garbled`, see
    /// [`CheckedStream::new`].
    pub(crate) async fn start(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        is_garbled: Arc<AtomicBool>,
        settings: &RedisConnectionInfo,
        config: AsyncConnectionConfig,
    ) -> RedisResult<(MultiplexedConnection, Self)> {
        let stream = CheckedStream::new(stream, is_garbled);
        let (commands, driver) =
            MultiplexedConnection::new_with_config(settings, stream, config).await?;
        let direct_writes = 0;
        Ok((commands, Self::spawn(driver.boxed(), Arc::default(), direct_writes)))
    }

    /// Like [`start`](Self::start), but senders may write their own requests.
    pub(crate) async fn start_tcp(
        stream: TcpStream,
        is_garbled: Arc<AtomicBool>,
        settings: &RedisConnectionInfo,
        config: AsyncConnectionConfig,
    ) -> RedisResult<(MultiplexedConnection, Self)> {
        let wakers = Arc::<Wakers>::default();
        let (half, writer) = stream.into_split();
        let stream = join(Reader { half, wakers: Arc::clone(&wakers) }, writer);
        let stream = CheckedStream::new(stream, is_garbled);
        let (commands, driver) =
            MultiplexedConnection::new_with_config(settings, stream, config).await?;
        let direct_writes = 1;
        Ok((commands, Self::spawn(driver.boxed(), wakers, direct_writes)))
    }

    /// Spawns the task. `direct_writes` is how many senders at a time may write their own request.
    fn spawn(driver: BoxFuture<'static, ()>, wakers: Arc<Wakers>, direct_writes: usize) -> Self {
        let driver = Arc::new(Mutex::new(driver.fuse()));
        let weak = Arc::downgrade(&driver);
        let task_wakers = Arc::clone(&wakers);
        let waker = Waker::from(Arc::clone(&wakers));
        let (running, owned_by_task) = watch::channel(());
        let task = spawn(poll_fn(move |cx| {
            let _running = &owned_by_task;
            task_wakers.task.register(cx.waker());
            let Ok(mut driver) = driver.lock() else { return Poll::Ready(()) };
            driver.poll_unpin(&mut Context::from_waker(&waker))
        }));
        let task = task.abort_handle();
        let direct_write = Semaphore::new(direct_writes);
        Self { driver: weak, wakers, task, running, direct_write }
    }

    /// Awaits a request of this connection. If the permit for a direct write is free, the first
    /// poll also writes the request.
    pub(crate) async fn run<F: Future>(&self, mut request: Pin<&mut F>) -> F::Output {
        let permit = self.direct_write.try_acquire().ok();
        let mut unsent = permit.as_ref();
        poll_fn(|cx| match unsent.take() {
            Some(_) => self.send(request.as_mut(), cx),
            None => request.as_mut().poll(cx),
        })
        .await
    }

    /// Closes the connection.
    pub(crate) fn stop(&self) {
        self.task.abort();
    }

    /// Returns whether the connection has closed, or its runtime has shut down.
    pub(crate) fn has_ended(&self) -> bool {
        self.task.is_finished()
    }

    /// Returns a future that completes when the task has ended.
    pub(crate) fn ended(&self) -> impl Future<Output = ()> + use<> {
        let running = self.running.clone();
        async move { running.closed().await }
    }

    /// Polls `request` once, which hands it to the driver. Then polls the driver, which writes it.
    fn send<F: Future>(&self, request: Pin<&mut F>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let Some(driver) = self.driver.upgrade() else { return request.poll(cx) };
        let Ok(mut driver) = driver.try_lock() else { return request.poll(cx) };

        // Suppress the wake-up of the task, since this sender polls the driver itself. Unmuting is
        // a swap, not a store, because it must acquire what `Wakers::wake` has released.
        self.wakers.muted.swap(true, Ordering::Relaxed);
        let polled = request.poll(cx);
        self.wakers.muted.swap(false, Ordering::Acquire);

        let waker = Waker::from(Arc::clone(&self.wakers));
        self.wakers.sending.store(true, Ordering::Relaxed);
        // Ignore tokio's cooperative budget. If that deferred the write, the driver would be woken
        // only when the sender's thread yields.
        if unconstrained(&mut *driver).poll_unpin(&mut Context::from_waker(&waker)).is_ready() {
            self.stop();
        }
        self.wakers.sending.store(false, Ordering::Relaxed);
        self.wakers.sender.register(cx.waker());
        polled
    }
}

impl Drop for IoTask {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The driver's waker. It wakes the I/O task even if a sender polled the driver last, because that
/// sender may never be polled again.
#[derive(Default)]
struct Wakers {
    task: AtomicWaker,
    /// The last direct sender. It is woken as soon as the socket is readable, because waking its
    /// thread takes longer than reading its reply.
    sender: AtomicWaker,
    /// Whether wake-ups are suppressed, because a sender is about to poll the driver anyway.
    muted: AtomicBool,
    /// Whether a sender is polling the driver.
    sending: AtomicBool,
}

impl Wake for Wakers {
    fn wake(self: Arc<Self>) {
        // A write, not a load, so that the sender that unmutes sees the cause of this wake-up.
        if !self.muted.fetch_or(false, Ordering::Release) {
            self.task.wake();
        }
    }
}

/// A read half that leaves all reading to the task. A sender has its state machine locked, and a
/// server that never stops sending would make it miss its deadline.
struct Reader {
    half: OwnedReadHalf,
    wakers: Arc<Wakers>,
}

impl AsyncRead for Reader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.half.as_ref().poll_read_ready(cx))?;
        if self.wakers.sending.load(Ordering::Relaxed) {
            self.wakers.task.wake();
            return Poll::Pending;
        }
        self.wakers.sender.wake();
        Pin::new(&mut self.half).poll_read(cx, buffer)
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{Read as _, Write as _},
        net::{self, TcpListener},
        pin::pin,
        time::Duration,
    };

    use futures_util::poll;
    use redis::{Value, cmd};
    use tokio::{
        task::{
            coop::{consume_budget, has_budget_remaining},
            yield_now,
        },
        time::timeout,
    };

    use super::*;

    const PING: &[u8] = b"*1\r\n$4\r\nPING\r\n";
    const TIMEOUT: Duration = Duration::from_secs(30);

    /// The tests have one thread, so the task runs only while they await something.
    struct Client(MultiplexedConnection, IoTask);

    impl Client {
        async fn connect() -> (Self, net::TcpStream) {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            stream.set_nodelay(true).unwrap();
            let (server, _) = listener.accept().unwrap();
            server.set_read_timeout(Some(TIMEOUT)).unwrap();
            let settings = RedisConnectionInfo::default().set_skip_set_lib_name();
            let config = AsyncConnectionConfig::new().set_response_timeout(None);
            let (commands, io_task) =
                IoTask::start_tcp(stream, Arc::default(), &settings, config).await.unwrap();
            yield_now().await;
            (Self(commands, io_task), server)
        }

        async fn ping(&self) -> RedisResult<Value> {
            self.1.run(pin!(self.0.clone().send_packed_command(&cmd("PING")))).await
        }
    }

    fn received(server: &mut net::TcpStream) -> Vec<u8> {
        let mut bytes = [0; 64];
        let count = server.read(&mut bytes).unwrap();
        bytes[..count].to_vec()
    }

    #[tokio::test]
    async fn first_request_is_written_by_its_sender_and_second_by_task() {
        let (client, mut server) = Client::connect().await;
        let mut first = pin!(client.ping());
        let mut second = pin!(client.ping());
        assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
        assert_eq!(received(&mut server), PING);
        yield_now().await;
        assert_eq!(received(&mut server), PING);
        server.write_all(b":1\r\n:2\r\n").unwrap();
        assert_eq!(timeout(TIMEOUT, second).await, Ok(Ok(Value::Int(2))));
    }

    #[tokio::test]
    async fn sender_leaves_incoming_replies_to_task() {
        let (client, mut server) = Client::connect().await;
        let mut commands = client.0.clone();
        let ping = cmd("PING");
        let mut first = pin!(commands.send_packed_command(&ping));
        assert!(poll!(&mut first).is_pending());
        yield_now().await;
        client.1.wakers.muted.store(true, Ordering::Relaxed);
        server.write_all(b":1\r\n").unwrap();
        yield_now().await;

        assert!(poll!(pin!(client.ping())).is_pending());
        assert!(poll!(&mut first).is_pending(), "the sender has read it");
        assert_eq!(timeout(TIMEOUT, first).await, Ok(Ok(Value::Int(1))));
    }

    #[tokio::test]
    async fn request_is_written_when_senders_budget_is_exhausted() {
        let (client, mut server) = Client::connect().await;
        let request = pin!(async {
            let mut commands = client.0.clone();
            let ping = cmd("PING");
            let mut pending = pin!(commands.send_packed_command(&ping));
            assert!(poll!(&mut pending).is_pending());
            while has_budget_remaining() {
                consume_budget().await;
            }
            pending.await
        });
        assert!(poll!(pin!(client.1.run(request))).is_pending());
        assert_eq!(received(&mut server), PING);
    }

    #[tokio::test]
    async fn drop_closes_connection() {
        let (Client(_commands, io_task), mut server) = Client::connect().await;
        drop(io_task);
        yield_now().await;
        assert_eq!(received(&mut server), b"");
    }
}
