//! The state of the subscriptions, which waiters share with the task that makes them.

use std::{
    collections::{HashMap, HashSet},
    mem,
    time::Duration,
};

use tokio::time::Instant;

/// How long a channel stays subscribed after it was last seen in use, in case another waiter follows.
const LINGER: Duration = Duration::from_millis(1_500);

/// The name of a channel.
pub(crate) type Channel = Vec<u8>;

/// The subscriptions of one connection.
#[derive(Default)]
pub(crate) struct State {
    by_channel: HashMap<Channel, Subscription>,
    /// The channels that are requested, and for which no `SUBSCRIBE` has been sent.
    to_subscribe: Vec<Channel>,
    /// Whether the last connection has failed, and no other is being opened.
    pub(crate) has_failed: bool,
    /// Whether no other connection will follow.
    is_closed: bool,
}

struct Subscription {
    phase: Phase,
    /// Whether a waiter has asked for it since it was last active.
    is_requested: bool,
    /// Whether waiters rely on it although it is not active, and may miss a wake-up.
    has_gap: bool,
    last_used: Instant,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    #[default]
    Inactive,
    Active,
    /// The server has not yet confirmed `UNSUBSCRIBE`.
    Ending,
}

impl State {
    pub(crate) fn phase(&self, channel: &[u8]) -> Phase {
        self.by_channel.get(channel).map(|it| it.phase).unwrap_or_default()
    }

    pub(crate) fn len(&self) -> usize {
        self.by_channel.len()
    }

    /// Returns whether the connection is neither used nor needed.
    pub(crate) fn is_idle(&self) -> bool {
        self.by_channel.values().all(|it| it.phase == Phase::Inactive && !it.is_requested)
    }

    /// Asks for the subscription. Returns `false` if it is already active, or never will be.
    pub(crate) fn request(&mut self, channel: &[u8]) -> bool {
        if self.is_closed {
            return false;
        }

        let now = Instant::now();
        let new = Subscription {
            phase: Phase::Inactive,
            is_requested: false,
            has_gap: false,
            last_used: now,
        };
        let subscription = self.by_channel.entry(channel.to_vec()).or_insert(new);
        subscription.last_used = now;
        if subscription.phase == Phase::Active {
            return false;
        }

        if !mem::replace(&mut subscription.is_requested, true) {
            self.to_subscribe.push(channel.to_vec());
        }
        true
    }

    /// Like [`request`](Self::request), for a waiter that goes on without the subscription.
    pub(crate) fn request_after_gap(&mut self, channel: &[u8]) -> bool {
        let is_missing = self.request(channel);
        if let Some(subscription) = self.by_channel.get_mut(channel) {
            subscription.has_gap = is_missing;
        }
        is_missing
    }

    /// Requests the subscriptions that waiters had on an earlier connection, and forgets the others.
    pub(crate) fn restore(&mut self, awaited: &HashSet<Channel>) {
        self.by_channel.retain(|channel, it| it.is_requested || awaited.contains(channel));
        for channel in awaited {
            if !self.by_channel.get(channel).is_some_and(|it| it.is_requested) {
                self.request_after_gap(channel);
            }
        }
    }

    /// Returns the channels for which `SUBSCRIBE` is to be sent now.
    pub(crate) fn take_requested(&mut self) -> Vec<Channel> {
        let mut requested = mem::take(&mut self.to_subscribe);
        // A refused `UNSUBSCRIBE` may have left one active.
        requested.retain(|channel| self.phase(channel) != Phase::Active);
        requested
    }

    /// Records that the channel is subscribed, and returns whether waiters may have missed a wake-up.
    pub(crate) fn activate(&mut self, channel: &[u8]) -> bool {
        let Some(subscription) = self.by_channel.get_mut(channel) else { return false };
        subscription.phase = Phase::Active;
        subscription.is_requested = false;
        mem::take(&mut subscription.has_gap)
    }

    /// Returns the channels that have been unused for long enough, for which `UNSUBSCRIBE` must follow.
    pub(crate) fn begin_ending(&mut self, awaited: &HashSet<Channel>) -> Vec<Channel> {
        let now = Instant::now();
        let mut unused = Vec::new();
        for (channel, subscription) in &mut self.by_channel {
            if awaited.contains(channel) {
                subscription.last_used = now;
            } else if subscription.phase == Phase::Active && now >= subscription.last_used + LINGER
            {
                subscription.phase = Phase::Ending;
                unused.push(channel.clone());
            }
        }
        unused
    }

    /// Records that the server has ended the subscription.
    pub(crate) fn ended(&mut self, channel: &[u8]) {
        match self.by_channel.get_mut(channel) {
            Some(subscription) if subscription.is_requested => subscription.phase = Phase::Inactive,
            Some(_) | None => drop(self.by_channel.remove(channel)),
        }
    }

    /// Records that the connection has failed. A waiter that is left may miss a wake-up.
    pub(crate) fn fail(&mut self) {
        self.has_failed = true;
        self.to_subscribe.clear();
        for subscription in self.by_channel.values_mut() {
            subscription.phase = Phase::Inactive;
            subscription.is_requested = false;
            subscription.has_gap = true;
        }
    }

    /// Records that no other connection will follow.
    pub(crate) fn close(&mut self) {
        *self = Self { has_failed: true, is_closed: true, ..Self::default() };
    }
}
