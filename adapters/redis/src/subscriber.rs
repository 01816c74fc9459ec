//! Receives wake-ups on a second connection, so that no message can be taken for a request's reply.
//!
//! No lock request waits for that connection. While it is missing, waiters poll.

use std::{
    convert::Infallible,
    pin::pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{
    StreamExt as _,
    future::{Either, select},
};
use redis::{
    RedisError,
    aio::{PubSub, PubSubSink, PubSubStream},
};
use tenure_core::Failure;
use tenure_store::StoreError;
use tenure_support::timeouts;
use tokio::{
    runtime::Handle,
    sync::{Notify, watch},
    task::JoinSet,
    time::{Instant, sleep_until, timeout},
};

use crate::{
    failure::{connection_lost, is_permanent, reply_of, server_error},
    session::Session,
    transport::{self, Stream},
    wakeups::Wakeups,
};

/// The least time between two connects, so that a full server does not get one with every poll.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// The subscription beside one [`Session`]. It connects at the first wait, and ends when it is
/// dropped.
pub(crate) struct Subscriber {
    shared: Arc<Shared>,
    /// The session's runtime, on which the task runs. A caller's runtime may stop while other
    /// callers are waiting.
    runtime: Handle,
    task: OnceLock<JoinSet<()>>,
}

struct Shared {
    session: Arc<Session>,
    wakeups: Arc<Wakeups>,
    state: watch::Sender<State>,
    /// Tells the task that a waiter needs a channel.
    needed: Notify,
    /// Whether waiters rely on a subscription that is not active, and may miss a wake-up.
    has_gap: AtomicBool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Connecting,
    /// It receives this many of [`Wakeups::channels`].
    Subscribed(usize),
    Failed,
}

impl Subscriber {
    pub(crate) fn new(session: Arc<Session>, wakeups: Arc<Wakeups>) -> Self {
        let shared = Shared {
            session,
            wakeups,
            state: watch::Sender::new(State::Connecting),
            needed: Notify::new(),
            has_gap: AtomicBool::new(false),
        };
        Self { shared: Arc::new(shared), runtime: Handle::current(), task: OnceLock::new() }
    }

    /// Waits up to `limit` for the subscription. If it comes later, it wakes every waiter.
    pub(crate) async fn subscribe(&self, limit: Duration) {
        let complete = self.shared.complete_state();
        let mut state = self.shared.state.subscribe();
        if *state.borrow() == complete {
            return;
        }

        self.notify_task();
        let has_outcome = |state: &State| *state == complete || *state == State::Failed;
        drop(timeout(limit, state.wait_for(has_outcome)).await);
        self.start();
    }

    /// Subscribes in the background, unless the subscription is complete. Once it is, every waiter
    /// is woken, in case it missed a wake-up.
    pub(crate) fn start(&self) {
        // The task cannot change the state while it is borrowed, so it does not miss the gap.
        let state = self.shared.state.borrow();
        if *state != self.shared.complete_state() {
            self.shared.has_gap.store(true, Ordering::Relaxed);
            self.notify_task();
        }
    }

    pub(crate) fn has_started(&self) -> bool {
        self.task.get().is_some()
    }

    pub(crate) fn is_subscribed(&self) -> bool {
        matches!(*self.shared.state.borrow(), State::Subscribed(1..))
    }

    fn notify_task(&self) {
        self.task.get_or_init(|| {
            let mut task = JoinSet::new();
            task.spawn_on(Arc::clone(&self.shared).run(), &self.runtime);
            task
        });
        self.shared.needed.notify_one();
    }
}

impl Shared {
    /// Returns the state in which every waiter gets its wake-ups.
    fn complete_state(&self) -> State {
        State::Subscribed(self.wakeups.channels().count())
    }

    /// Keeps a subscription open. One that has failed is replaced only if somebody waits.
    async fn run(self: Arc<Self>) {
        loop {
            let started = Instant::now();
            let Err(error) = self.receive().await;
            self.state.send_replace(State::Failed);
            self.has_gap.store(true, Ordering::Relaxed);
            if is_permanent(&error) {
                tracing::warn!(%error, "the server refuses wake-ups, so waiters poll");
                return;
            }
            tracing::debug!(%error, "waiters poll until wake-ups are restored");

            sleep_until(started + RECONNECT_INTERVAL).await;
            if self.wakeups.waiters.is_empty() {
                self.needed.notified().await;
            }
            // The session's replacement has its own subscriber, and may be on another server.
            if !self.session.is_healthy() {
                return;
            }
            self.state.send_replace(State::Connecting);
        }
    }

    /// Connects, and passes messages on until the connection fails.
    async fn receive(&self) -> Result<Infallible, StoreError> {
        let address = self.session.address();
        let connecting = timeouts::connection(address, address.connect_timeout, self.connect());
        let (commands, messages) = connecting.await?.split();

        let subscribing = pin!(self.add_channels(commands));
        let forwarding = pin!(self.forward(messages));
        match select(subscribing, forwarding).await {
            Either::Left((failed, _)) => failed,
            Either::Right(_) => {
                Err(StoreError::not_sent(format!("{address}: the connection for wake-ups ended")))
            }
        }
    }

    async fn connect(&self) -> Result<PubSub, StoreError> {
        let settings = self.session.current_settings();
        let opened = match transport::open(self.session.address()).await? {
            Stream::Tcp(stream) => PubSub::new(&settings, stream).await,
            Stream::Other(stream) => PubSub::new(&settings, stream).await,
        };
        // A password that is being rotated may be accepted later.
        opened.map_err(|error| self.explain(&error).with_failure(Failure::NotSent))
    }

    /// Subscribes to each channel when it is first needed.
    async fn add_channels(&self, mut commands: PubSubSink) -> Result<Infallible, StoreError> {
        let mut subscribed = 0;
        loop {
            let Some(channel) = self.wakeups.channels().nth(subscribed) else {
                self.needed.notified().await;
                continue;
            };
            timeouts::reply(self.session.address(), self.add_channel(&mut commands, channel))
                .await?;

            subscribed += 1;
            self.state.send_replace(State::Subscribed(subscribed));
            if self.has_gap.swap(false, Ordering::Relaxed) {
                self.wakeups.waiters.wake_all();
            }
        }
    }

    async fn add_channel(
        &self,
        commands: &mut PubSubSink,
        channel: &[u8],
    ) -> Result<(), StoreError> {
        let Err(cause) = commands.subscribe(channel).await else { return Ok(()) };
        let error = self.explain(&cause);

        // Proxies have no common code for a command that they do not support.
        let is_unknown_refusal = reply_of(&cause).is_some() && error.failure() == Failure::Unknown;
        if is_unknown_refusal {
            return Err(error.with_failure(Failure::Refused { permanent: true, retry_after: None }));
        }
        Err(error)
    }

    async fn forward(&self, mut messages: PubSubStream) {
        while let Some(message) = messages.next().await {
            // A prefix is text, so a channel is too.
            let channel = message.get_channel_name().as_bytes();
            self.wakeups.receive(channel, message.get_payload_bytes());
        }
    }

    fn explain(&self, error: &RedisError) -> StoreError {
        let address = self.session.address();
        match reply_of(error) {
            Some(line) => server_error(address, &line),
            None => connection_lost(address, error),
        }
    }
}
