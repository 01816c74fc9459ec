//! Receives wake-ups on a second connection, so that no message can be taken for a request's reply.
//!
//! No lock request depends on that connection. While it is missing, waiters poll.
//!
//! Each lock has a channel, which is subscribed to only while somebody waits for it, and briefly
//! afterwards. A waiter registers before it reads the [`State`], and a subscription ends only if nobody
//! is registered while the state is locked. So a new waiter either keeps the subscription, or sees that
//! it must ask for another.

use std::{
    pin::pin,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::{
    StreamExt as _,
    future::{Either, join_all, select, try_join_all},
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
    time::{Instant, sleep_until, timeout, timeout_at},
};

use crate::{
    failure::{connection_lost, is_permanent, reply_of, server_error},
    session::Session,
    subscriptions::{Channel, Phase, State},
    transport::{self, Stream},
    wakeups::Wakeups,
};

/// The least time between two connects, so that a full server does not get one with every poll.
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// How long the connection stays open without a subscription.
const MAX_IDLE: Duration = Duration::from_secs(60);

/// The longest that a request waits for a subscription to end, since the connection may hang.
const MAX_ENDING: Duration = Duration::from_secs(1);

/// How often unused subscriptions are looked for. With their linger, they end within 2 s.
const SWEEP_INTERVAL: Duration = Duration::from_millis(250);

/// How many unused subscriptions a connection may gather if the server refuses to end them.
const MAX_KEPT: usize = 1_024;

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
    /// Its receivers hear only of the server's replies, so that a new waiter does not wake the others.
    state: watch::Sender<State>,
    /// Tells the task of a new request.
    requested: Notify,
}

impl Subscriber {
    pub(crate) fn new(session: Arc<Session>, wakeups: Arc<Wakeups>) -> Self {
        let state = watch::Sender::default();
        let shared = Shared { session, wakeups, state, requested: Notify::new() };
        Self { shared: Arc::new(shared), runtime: Handle::current(), task: OnceLock::new() }
    }

    /// Waits up to `limit` for the subscription. If it comes later, it wakes its waiters.
    pub(crate) async fn subscribe(&self, channel: &[u8], limit: Duration) {
        if !self.shared.update_quietly(|state| state.request(channel)) {
            return;
        }

        self.wake_task();
        let has_outcome = |state: &State| state.phase(channel) == Phase::Active || state.has_failed;
        // It cannot fail, because `self` has the sender.
        drop(timeout(limit, self.shared.state.subscribe().wait_for(has_outcome)).await);
        self.start(channel);
    }

    /// Subscribes in the background, unless the subscription is active. Once it is, its waiters
    /// are woken, in case they missed a wake-up.
    pub(crate) fn start(&self, channel: &[u8]) {
        if self.shared.update_quietly(|state| state.request_after_gap(channel)) {
            self.wake_task();
        }
    }

    /// Starts the subscriptions of those who already wait.
    pub(crate) fn restore(&self) {
        for channel in self.shared.wakeups.awaited() {
            self.start(&channel);
        }
    }

    /// If the subscription is being ended, returns a future that waits up to `limit` for that.
    pub(crate) fn ending<'c>(
        &self,
        channel: &'c [u8],
        limit: Duration,
    ) -> Option<impl Future<Output = ()> + use<'c>> {
        if self.shared.state.borrow().phase(channel) != Phase::Ending {
            return None;
        }
        let mut state = self.shared.state.subscribe();
        Some(async move {
            let ended = state.wait_for(|state| state.phase(channel) != Phase::Ending);
            drop(timeout(limit.min(MAX_ENDING), ended).await);
        })
    }

    pub(crate) fn has_started(&self) -> bool {
        self.task.get().is_some()
    }

    pub(crate) fn is_subscribed(&self, channel: &[u8]) -> bool {
        self.shared.state.borrow().phase(channel) == Phase::Active
    }

    fn wake_task(&self) {
        self.shared.requested.notify_one();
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
                if is_permanent(&error) {
                    tracing::warn!(%error, "the server refuses wake-ups, so waiters poll");
                    break;
                }
                tracing::debug!(%error, "waiters poll until wake-ups are restored");

                self.state.send_modify(State::fail);
                sleep_until(started + RECONNECT_INTERVAL).await;
                self.request_for_waiters();
            }

            self.until_needed().await;
            // The session's replacement has its own subscriber, and may be on another server.
            if !self.session.is_healthy() {
                break;
            }
            self.state.send_modify(|state| state.has_failed = false);
        }
        self.state.send_modify(State::close);
    }

    fn request_for_waiters(&self) {
        self.update_quietly(|state| state.restore(&self.wakeups.awaited()));
    }

    /// Changes the state in a way that no caller waits for.
    fn update_quietly<T: Default>(&self, update: impl FnOnce(&mut State) -> T) -> T {
        let mut result = T::default();
        self.state.send_if_modified(|state| {
            result = update(state);
            false
        });
        result
    }

    async fn until_needed(&self) {
        while self.state.borrow().is_idle() {
            self.requested.notified().await;
        }
    }

    /// Connects, and passes messages on until the connection fails or has been idle for long.
    async fn receive(&self) -> Result<(), StoreError> {
        let address = self.session.address();
        let connecting = timeouts::connection(address, address.connect_timeout, self.connect());
        let (commands, messages) = connecting.await?.split();

        let serving = pin!(self.serve(&commands));
        let forwarding = pin!(self.forward(messages));
        match select(serving, forwarding).await {
            Either::Left((result, _)) => result,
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

    /// Starts and ends subscriptions, until there has been none for long.
    async fn serve(&self, commands: &PubSubSink) -> Result<(), StoreError> {
        let mut may_unsubscribe = true;
        while timeout(MAX_IDLE, self.until_needed()).await.is_ok() {
            let sweep = Instant::now() + SWEEP_INTERVAL;
            while Instant::now() < sweep {
                self.subscribe_requested(commands).await?;
                drop(timeout_at(sweep, self.requested.notified()).await);
            }

            if may_unsubscribe || !self.must_stay_open() {
                may_unsubscribe = self.end_unused(commands).await?;
            }
        }
        Ok(())
    }

    /// Each channel has a command of its own, because the library expects one reply to a command.
    async fn subscribe_requested(&self, commands: &PubSubSink) -> Result<(), StoreError> {
        let channels = self.update_quietly(State::take_requested);
        if channels.is_empty() {
            return Ok(());
        }

        let adding = channels.iter().map(|channel| self.add_channel(commands.clone(), channel));
        timeouts::reply(self.session.address(), try_join_all(adding)).await?;
        self.activate(&channels);
        Ok(())
    }

    fn activate(&self, channels: &[Channel]) {
        let mut with_gap = Vec::new();
        self.state.send_modify(|state| {
            for channel in channels {
                if state.activate(channel) {
                    with_gap.push(channel.as_slice());
                }
            }
        });
        self.wakeups.wake_after_gap(&with_gap);
    }

    /// Unsubscribes where nobody has waited for a while, and returns whether the server allows that.
    /// If it does not, this returns an error when it can, so that they end with the connection.
    async fn end_unused(&self, commands: &PubSubSink) -> Result<bool, StoreError> {
        let channels = self.update_quietly(|state| state.begin_ending(&self.wakeups.awaited()));
        if channels.is_empty() {
            return Ok(true);
        }

        let remove = async |channel: &Channel| commands.clone().unsubscribe(channel).await;
        let removing = async { Ok::<_, StoreError>(join_all(channels.iter().map(remove)).await) };
        let replies = timeouts::reply(self.session.address(), removing).await?;

        let is_refused = replies.iter().any(Result::is_err);
        let must_stay_open = is_refused && self.must_stay_open();
        let mut kept = Vec::new();
        for (channel, reply) in channels.into_iter().zip(replies) {
            match reply {
                Ok(()) => self.state.send_modify(|state| state.ended(&channel)),
                Err(cause) if reply_of(&cause).is_some() && must_stay_open => kept.push(channel),
                Err(cause) => return Err(self.explain(&cause).with_failure(Failure::NotSent)),
            }
        }
        self.activate(&kept);
        Ok(kept.is_empty())
    }

    /// Waiters need the connection, and in a queue they would lose their places without it.
    fn must_stay_open(&self) -> bool {
        let awaited = self.wakeups.awaited().len();
        awaited > 0 && self.state.borrow().len() <= awaited + MAX_KEPT
    }

    async fn add_channel(
        &self,
        mut commands: PubSubSink,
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
            // A lock's name, and so its channel, need not be text.
            let channel: Channel = message.get_channel().unwrap_or_default();
            self.wakeups.receive(&channel, message.get_payload_bytes());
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
