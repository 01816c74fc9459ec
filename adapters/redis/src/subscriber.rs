//! Receives wake-ups on a second connection, so that no message can be taken for a request's reply.
//!
//! No lock request depends on that connection. While it is missing, waiters poll.
//!
//! A channel is subscribed to only while somebody waits for it, and briefly afterwards, because the
//! server sends every release to every subscriber. A waiter registers before it reads the [`State`],
//! and a subscription ends only if nobody is registered while the state is locked. So a new waiter
//! either keeps the subscription, or sees that it must ask for another.

use std::{
    convert::Infallible,
    pin::pin,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::{
    StreamExt as _,
    future::{Either, select, try_join},
};
use redis::{
    RedisError,
    aio::{PubSub, PubSubSink, PubSubStream},
};
use tenure_core::Failure;
use tenure_store::StoreError;
use tenure_support::{LISTEN_LINGER, timeouts};
use tokio::{
    runtime::Handle,
    sync::watch,
    task::JoinSet,
    time::{Instant, sleep_until, timeout},
};

use crate::{
    failure::{connection_lost, is_permanent, reply_of, server_error},
    session::Session,
    subscriptions::{Phase, State},
    transport::{self, Stream},
    wakeups::{Topic, Wakeups},
};

/// The least time between two connects, so that a full server does not get one with every poll.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// How long the connection stays open without a subscription.
const MAX_IDLE: Duration = Duration::from_secs(60);

/// The longest that a request waits for a subscription to end, since the connection may hang.
const MAX_ENDING: Duration = Duration::from_secs(1);

/// The subscriptions beside one [`Session`]. It connects when somebody waits, and ends when it is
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
}

impl Subscriber {
    pub(crate) fn new(session: Arc<Session>, wakeups: Arc<Wakeups>) -> Self {
        let shared = Shared { session, wakeups, state: watch::Sender::default() };
        Self { shared: Arc::new(shared), runtime: Handle::current(), task: OnceLock::new() }
    }

    /// Waits up to `limit` for the subscription. If it comes later, it wakes its waiters.
    pub(crate) async fn subscribe(&self, topic: Topic, limit: Duration) {
        if !self.shared.state.send_if_modified(|state| state[topic].request()) {
            return;
        }

        self.spawn_task();
        let has_outcome = |state: &State| state[topic].phase == Phase::Active || state.has_failed;
        drop(timeout(limit, self.shared.until(has_outcome)).await);
        self.start(topic);
    }

    /// Subscribes in the background, unless the subscription is active. Once it is, its waiters
    /// are woken, in case they missed a wake-up.
    pub(crate) fn start(&self, topic: Topic) {
        if self.shared.state.send_if_modified(|state| state[topic].request_after_gap()) {
            self.spawn_task();
        }
    }

    /// Starts the subscriptions of those who already wait.
    pub(crate) fn restore(&self) {
        for topic in self.shared.wakeups.awaited() {
            self.start(topic);
        }
    }

    /// If the subscription is being ended, returns a future that waits up to `limit` for that.
    pub(crate) fn ending(
        &self,
        topic: Topic,
        limit: Duration,
    ) -> Option<impl Future<Output = ()> + use<>> {
        if self.shared.state.borrow()[topic].phase != Phase::Ending {
            return None;
        }
        let mut state = self.shared.state.subscribe();
        Some(async move {
            let ended = state.wait_for(|state| state[topic].phase != Phase::Ending);
            drop(timeout(limit.min(MAX_ENDING), ended).await);
        })
    }

    pub(crate) fn has_started(&self) -> bool {
        self.task.get().is_some()
    }

    pub(crate) fn is_subscribed(&self, topic: Topic) -> bool {
        self.shared.state.borrow()[topic].phase == Phase::Active
    }

    fn spawn_task(&self) {
        self.task.get_or_init(|| {
            let mut task = JoinSet::new();
            task.spawn_on(Arc::clone(&self.shared).run(), &self.runtime);
            task
        });
    }
}

impl Shared {
    /// Keeps a connection open while it is needed. One that has failed is replaced only if somebody
    /// waits.
    async fn run(self: Arc<Self>) {
        loop {
            self.request_for_waiters();
            let started = Instant::now();
            if let Err(error) = self.receive().await {
                self.state.send_modify(State::fail);
                if is_permanent(&error) {
                    tracing::warn!(%error, "the server refuses wake-ups, so waiters poll");
                    return;
                }
                tracing::debug!(%error, "waiters poll until wake-ups are restored");

                sleep_until(started + RECONNECT_INTERVAL).await;
                self.request_for_waiters();
            }

            self.until(|state| !state.is_idle()).await;
            // The session's replacement has its own subscriber, and may be on another server.
            if !self.session.is_healthy() {
                self.state.send_modify(State::fail);
                return;
            }
            self.state.send_modify(|state| state.has_failed = false);
        }
    }

    /// Requests the subscriptions that waiters had on an earlier connection.
    fn request_for_waiters(&self) {
        self.state.send_modify(|state| {
            for topic in self.wakeups.awaited() {
                if !state[topic].is_requested {
                    state[topic].request_after_gap();
                }
            }
        });
    }

    async fn until(&self, condition: impl FnMut(&State) -> bool) {
        // It cannot fail, because `self` has the sender.
        drop(self.state.subscribe().wait_for(condition).await);
    }

    /// Connects, and passes messages on until the connection fails or has been idle for long.
    async fn receive(&self) -> Result<(), StoreError> {
        let address = self.session.address();
        let connecting = timeouts::connection(address, address.connect_timeout, self.connect());
        let (commands, messages) = connecting.await?.split();

        let releases = self.serve(Topic::Releases, commands.clone());
        let hand_offs = self.serve(Topic::HandOffs, commands);
        let serving = pin!(try_join(releases, hand_offs));
        let forwarding = pin!(self.forward(messages));
        let idle = pin!(self.until_long_idle());
        match select(select(serving, forwarding), idle).await {
            Either::Left((Either::Left((Err(error), _)), _)) => Err(error),
            Either::Left((Either::Right(_), _)) => {
                Err(StoreError::not_sent(format!("{address}: the connection for wake-ups ended")))
            }
            Either::Right(_) => Ok(()),
        }
    }

    async fn until_long_idle(&self) {
        loop {
            self.until(State::is_idle).await;
            if timeout(MAX_IDLE, self.until(|state| !state.is_idle())).await.is_err() {
                return;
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

    /// Subscribes to `topic` whenever that is requested, until its waiters have left.
    async fn serve(
        &self,
        topic: Topic,
        mut commands: PubSubSink,
    ) -> Result<Infallible, StoreError> {
        let channel = &self.wakeups.channel(topic).name;
        loop {
            self.until(|state| state[topic].is_requested).await;
            timeouts::reply(self.session.address(), self.add_channel(&mut commands, channel))
                .await?;
            self.activate(topic);
            self.end_when_unused(topic, &mut commands).await?;
        }
    }

    fn activate(&self, topic: Topic) {
        let mut had_gap = false;
        self.state.send_modify(|state| had_gap = state[topic].activate());
        if had_gap {
            self.wakeups.channel(topic).waiters.wake_all();
        }
    }

    /// Unsubscribes once nobody has waited for a while. If the server refuses that, it returns an
    /// error, so that the subscription ends with the connection.
    async fn end_when_unused(
        &self,
        topic: Topic,
        commands: &mut PubSubSink,
    ) -> Result<(), StoreError> {
        let channel = self.wakeups.channel(topic);
        loop {
            channel.waiters.idle_for(LISTEN_LINGER).await;
            let is_ending = self.state.send_if_modified(|state| {
                let is_unused = channel.waiters.is_empty();
                if is_unused {
                    state[topic].phase = Phase::Ending;
                }
                is_unused
            });
            if !is_ending {
                continue;
            }

            let unsubscribing =
                async { Ok::<_, StoreError>(commands.unsubscribe(&channel.name).await) };
            let Err(cause) = timeouts::reply(self.session.address(), unsubscribing).await? else {
                self.state.send_modify(|state| state[topic].phase = Phase::Inactive);
                return Ok(());
            };

            // Waiters still need the connection, and in a queue they would lose their places.
            let is_refusal = reply_of(&cause).is_some();
            let Some(awaited) = self.wakeups.awaited().next().filter(|_| is_refusal) else {
                return Err(self.explain(&cause).with_failure(Failure::NotSent));
            };
            self.activate(topic);
            self.wakeups.channel(awaited).waiters.idle_for(LISTEN_LINGER).await;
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
