use std::{
    borrow::Cow,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use tenure_core::Failure;
use tenure_store::StoreError;
use tokio::{
    sync::{mpsc, oneshot},
    task::AbortHandle,
    time::{Instant, timeout},
};

use super::{
    channel::{Channel, Datum, Response},
    error::connection_lost,
};
use crate::timeouts;

/// The idle time after which a connection is pinged. The client libraries notice a closed
/// connection only when they use it, and a server may close an idle one.
pub const PING_INTERVAL: Duration = Duration::from_secs(2);

/// How long a connection to a read-only server is kept, which limits the rate of reconnecting.
const MIN_RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// A client library's connection, which executes one statement at a time.
pub trait Client: Channel + 'static {
    /// The errors of a server that is not the primary. Its name may lead to the primary by now.
    const NOT_PRIMARY: &[u32];

    /// The refusals that make the connection unusable. An unknown outcome always does.
    const FATAL: &[u32] = &[];

    /// Returns whether the server answers.
    fn ping(&mut self) -> impl Future<Output = bool> + Send;
}

/// A task that owns one connection, and executes its statements in order.
///
/// A statement that has been sent runs to its end even if its caller has gone. One that times out
/// closes the connection, and so does dropping the session.
pub struct Session {
    server: String,
    commands: mpsc::UnboundedSender<Command>,
    state: Arc<State>,
    task: AbortHandle,
}

#[derive(Default)]
struct State {
    broken: AtomicBool,
    /// The number of running and queued statements.
    pending: AtomicUsize,
}

struct Command {
    text: Cow<'static, str>,
    values: Vec<Datum>,
    limit: Duration,
    reply: oneshot::Sender<Result<Response, StoreError>>,
}

impl Session {
    /// Starts the task on the caller's runtime.
    pub fn start(client: impl Client) -> Self {
        let (commands, queue) = mpsc::unbounded_channel();
        let (server, state) = (client.to_string(), Arc::<State>::default());
        let task = tokio::spawn(serve(client, queue, Arc::clone(&state))).abort_handle();
        Self { server, commands, state, task }
    }

    /// Returns the channel for a request that has `time_left`. Each statement may take at least
    /// [`timeouts::DEFAULT`], because a late grant must still be seen and released (invariant S7).
    #[must_use]
    pub fn channel(&self, time_left: Option<Duration>) -> impl Channel {
        let limit = time_left.unwrap_or_default().max(timeouts::DEFAULT);
        SessionChannel { session: self, limit }
    }

    /// Closes the connection at once.
    pub fn close(&self) {
        self.state.broken.store(true, Ordering::Relaxed);
        self.task.abort();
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
        self.task.abort();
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
    mut client: C,
    mut queue: mpsc::UnboundedReceiver<Command>,
    state: Arc<State>,
) {
    let opened = Instant::now();
    loop {
        let Command { text, values, limit, reply } =
            match timeout(PING_INTERVAL, queue.recv()).await {
                Ok(Some(command)) => command,
                Ok(None) => return,
                Err(_) if timeout(timeouts::DEFAULT, client.ping()).await == Ok(true) => continue,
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
