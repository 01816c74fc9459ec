//! Runs one SQL connection in a task of its own, which pings it while it is idle.

use std::{
    borrow::Cow,
    fmt,
    future::{pending, ready},
    panic::AssertUnwindSafe,
    process,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use tenure_core::Failure;
use tenure_store::StoreError;
use tokio::{
    sync::{mpsc, oneshot},
    task::AbortHandle,
    time::{Instant, sleep, timeout},
};

use super::{
    channel::{Channel, Datum, Response},
    error::connection_lost,
    silence::Timing,
};
use crate::timeouts;

/// How long a connection to a read-only server is kept, which limits the rate of reconnecting.
const MIN_RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// A client library's connection, which executes one statement at a time.
pub trait Client: Channel + 'static {
    /// The error numbers of a server that is not the primary. A new connection to the same host
    /// name may reach the primary.
    const NOT_PRIMARY: &[u32];

    /// The error numbers of refusals that make the connection unusable. An unknown outcome always
    /// makes it unusable.
    const FATAL: &[u32] = &[];

    /// Returns whether the server answers.
    fn ping(&mut self) -> impl Future<Output = bool> + Send;

    /// Returns how long the client may be silent before the server ends the session, if the client
    /// cannot raise that limit.
    #[doc(hidden)]
    fn fixed_silence_limit(&self) -> Option<Duration> {
        None
    }

    /// Shuts the connection down, even in the middle of a statement. Closing alone tells the server
    /// nothing while a forked child has a copy of the socket. Only a [session for
    /// locks](Session::start_for_locks)
    /// calls this.
    fn shut_down(&mut self) -> impl Future<Output = ()> + Send {
        ready(())
    }
}

/// A task that owns one connection, and executes its statements in order.
///
/// A statement that has been sent runs to its end even if its caller has gone. One that times out
/// closes the connection, and so does dropping the session.
pub struct Session {
    server: String,
    commands: mpsc::UnboundedSender<Command>,
    state: Arc<State>,
    task: Task,
    pub(super) timing: Timing,
}

enum Task {
    Abortable(AbortHandle),
    /// The task shuts the connection down when this sender is dropped.
    HoldingLocks {
        _alive: AssertUnwindSafe<oneshot::Sender<()>>,
    },
}

#[derive(Default)]
struct State {
    broken: AtomicBool,
    /// The number of running and queued statements.
    pending: AtomicUsize,
    /// How long the connection stays open after the session is dropped.
    linger: OnceLock<Duration>,
}

struct Command {
    text: Cow<'static, str>,
    values: Vec<Datum>,
    limit: Duration,
    reply: oneshot::Sender<Result<Response, StoreError>>,
}

impl Session {
    /// Starts the task on the caller's runtime.
    pub fn start(mut client: impl Client) -> Self {
        let timing = Timing::DEFAULT;
        Self::with_task(client.to_string(), timing, |queue, state| {
            let task = tokio::spawn(async move { serve(&mut client, queue, &state, timing).await });
            Task::Abortable(task.abort_handle())
        })
    }

    /// Like [`start`](Self::start), for a session that holds locks. Even after a failure or
    /// [`close`](Self::close) it stays open until it is dropped, so that the holders can be
    /// notified first.
    /// Then it is [shut down](Client::shut_down).
    pub fn start_for_locks(mut client: impl Client) -> Self {
        let (alive, dropped) = oneshot::channel();
        let opener = process::id();
        let timing = client.fixed_silence_limit().map_or(Timing::DEFAULT, Timing::within);
        Self::with_task(client.to_string(), timing, |queue, state| {
            tokio::spawn(async move {
                let serving = async {
                    serve(&mut client, queue, &state, timing).await;
                    pending().await
                };
                tokio::select! {
                    biased;
                    _ = dropped => {}
                    () = serving => {}
                }
                // A forked child must not shut down its parent's connection.
                if process::id() == opener {
                    if let Some(linger) = state.linger.get() {
                        sleep(*linger).await;
                    }
                    let _ = timeout(timeouts::DEFAULT, client.shut_down()).await;
                }
            });
            Task::HoldingLocks { _alive: AssertUnwindSafe(alive) }
        })
    }

    fn with_task(
        server: String,
        timing: Timing,
        start: impl FnOnce(mpsc::UnboundedReceiver<Command>, Arc<State>) -> Task,
    ) -> Self {
        let (commands, queue) = mpsc::unbounded_channel();
        let state = Arc::<State>::default();
        Self { server, commands, task: start(queue, Arc::clone(&state)), state, timing }
    }

    /// Returns the channel for a request that has `time_left`. Each statement may take at least
    /// [`timeouts::DEFAULT`], because a late grant must still be seen and released (invariant S7).
    /// Only a session for locks allows less, if its server would drop it sooner.
    #[must_use]
    pub fn channel(&self, time_left: Option<Duration>) -> impl Channel {
        let limit = time_left.unwrap_or_default().max(self.timing.timeout);
        SessionChannel { session: self, limit }
    }

    /// Closes the connection at once.
    pub fn close(&self) {
        self.state.broken.store(true, Ordering::Relaxed);
        if let Task::Abortable(task) = &self.task {
            task.abort();
        }
    }

    /// Keeps a session for locks open for `time` after it is dropped.
    pub(super) fn linger(&self, time: Duration) {
        self.state.linger.get_or_init(|| time);
    }

    pub(super) async fn closed(&self) {
        self.commands.closed().await;
    }

    pub(super) fn is_healthy(&self) -> bool {
        !self.state.broken.load(Ordering::Relaxed) && !self.commands.is_closed()
    }

    pub(super) fn pending(&self) -> usize {
        self.state.pending.load(Ordering::Relaxed)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.close();
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Session").field(&self.server).finish()
    }
}

struct SessionChannel<'a> {
    session: &'a Session,
    limit: Duration,
}

impl Channel for SessionChannel<'_> {
    async fn query(
        &mut self,
        text: Cow<'static, str>,
        values: Vec<Datum>,
    ) -> Result<Response, StoreError> {
        let Session { server, commands, state, .. } = self.session;
        let (reply, response) = oneshot::channel();
        state.pending.fetch_add(1, Ordering::Relaxed);
        if commands.send(Command { text, values, limit: self.limit, reply }).is_err() {
            return Err(StoreError::not_sent(format!("{server}: the connection has ended")));
        }
        response.await.unwrap_or_else(|_| Err(connection_lost(server, "the connection was closed")))
    }
}

impl fmt::Display for SessionChannel<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.session.server)
    }
}

async fn serve<C: Client>(
    client: &mut C,
    mut queue: mpsc::UnboundedReceiver<Command>,
    state: &State,
    timing: Timing,
) {
    let opened = Instant::now();
    loop {
        let Command { text, values, limit, reply } =
            match timeout(timing.ping_interval, queue.recv()).await {
                Ok(Some(command)) => command,
                Ok(None) => return,
                Err(_) if timeout(timing.timeout, client.ping()).await == Ok(true) => continue,
                Err(_) => return,
            };
        if reply.is_closed() {
            state.pending.fetch_sub(1, Ordering::Relaxed);
            continue;
        }
        let response = timeout(limit, client.query(text, values)).await;
        let response = response.unwrap_or_else(|_| {
            Err(connection_lost(&client, &format_args!("timed out after {limit:.1?}")))
        });
        let (fatal, not_primary) = match &response {
            Ok(Response::Error(error)) => (
                error.reply.failure() == Failure::Unknown || C::FATAL.contains(&error.number),
                C::NOT_PRIMARY.contains(&error.number),
            ),
            Ok(Response::Rows(_) | Response::Done { .. }) => (false, false),
            Err(_) => (true, false),
        };
        if fatal || (not_primary && opened.elapsed() > MIN_RECONNECT_INTERVAL) {
            state.broken.store(true, Ordering::Relaxed);
        }
        state.pending.fetch_sub(1, Ordering::Relaxed);
        let _ = reply.send(response);
        if fatal {
            return;
        }
    }
}
