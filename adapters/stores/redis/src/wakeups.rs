use std::{
    collections::HashSet,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use tenure_core::{Instant, Nonce, Role, Token};
use tenure_dialects::redis::{
    Arg, RESERVED,
    queue::{Client, Turn},
};
use tenure_store::{Clock as _, SystemClock};
use tenure_support::{Waiters, reconnections};

use crate::{key_options::KeyOptions, subscriptions::Channel};

/// Passes the messages of the store's channels to its waiters.
#[derive(Default)]
pub(crate) struct Wakeups {
    /// Its waiters are registered by lock name. Readers and permits have keys of their own.
    pub(crate) releases: Waiters<Vec<u8>, Waiter>,
    /// Its waiters are registered by nonce in hexadecimal. Only a store with a fair queue uses it.
    pub(crate) hand_offs: Waiters<Vec<u8>, Waiter>,
    /// The channel on which the fair queue hands locks to this store.
    pub(crate) hand_off_channel: Channel,
    /// The store's scope, once it has connected.
    pub(crate) scope: OnceLock<String>,
    keys: KeyOptions,
    /// Whether a reader has ever waited.
    readers: AtomicBool,
    /// Whether a permit has ever been waited for.
    permits: AtomicBool,
}

pub(crate) struct Waiter {
    /// When the waiter first enqueued.
    since: Instant,
    /// The token of the grant, once the lock has been handed off to the waiter.
    handed: Option<Token>,
}

impl Wakeups {
    /// `client` is the store's ID in queues, if it has a fair queue.
    pub(crate) fn new(keys: KeyOptions, client: Option<Client>) -> Self {
        let with_prefix = |name: Arg<'_>| [keys.prefix().as_bytes(), name.as_bytes()].concat();
        let hand_off_channel = client.map(Client::channel).map(with_prefix).unwrap_or_default();
        Self { hand_off_channel, keys, ..Self::default() }
    }

    /// Returns the channel that wakes the waiters for `lock`.
    pub(crate) fn channel_of(&self, lock: &[u8]) -> Channel {
        self.keys.namespace().unwrap_or_default().channel_of(lock).concat()
    }

    /// Returns the channels that somebody waits for.
    pub(crate) fn awaited(&self) -> HashSet<Channel> {
        let keys: Vec<_> = self.releases.keys();
        let mut channels: HashSet<_> =
            keys.iter().map(|key| self.channel_of(lock_of(key))).collect();
        if !self.hand_offs.is_empty() {
            channels.insert(self.hand_off_channel.clone());
        }
        channels
    }

    pub(crate) fn has_waiters(&self) -> bool {
        !self.releases.is_empty() || !self.hand_offs.is_empty()
    }

    pub(crate) fn wake_all(&self) {
        self.releases.wake_all();
        self.hand_offs.wake_all();
    }

    /// Wakes the waiters of `channels`, which may have missed a message.
    pub(crate) fn wake_after_gap(&self, channels: &[&[u8]]) {
        let mut channels: HashSet<_> = channels.iter().copied().collect();
        if channels.remove(self.hand_off_channel.as_slice()) {
            self.hand_offs.wake_all();
        }
        if channels.is_empty() {
            return;
        }

        for key in self.releases.keys::<Vec<_>>() {
            if channels.contains(self.channel_of(lock_of(&key)).as_slice()) {
                self.releases.wake_with(&key, |_| {});
            }
        }
    }

    /// Makes the store's holders renew at once.
    pub(crate) fn wake_holders(&self) {
        if let Some(scope) = self.scope.get() {
            reconnections::report(scope);
        }
    }

    /// Starts passing releases to readers, and returns the key for those that wait for `lock`.
    pub(crate) fn expect_readers(&self, lock: &[u8]) -> Vec<u8> {
        self.readers.store(true, Ordering::Relaxed);
        readers_key(lock)
    }

    /// Starts passing releases to permits, and returns the key for those of the semaphore `lock`.
    pub(crate) fn expect_permits(&self, lock: &[u8]) -> Vec<u8> {
        self.permits.store(true, Ordering::Relaxed);
        permits_key(lock)
    }

    /// Handles a published message, which is either a hand-off to one waiter or a release.
    pub(crate) fn receive(&self, channel: &[u8], payload: &[u8]) {
        if channel == self.hand_off_channel {
            let Some(Turn { nonce, token }) = Turn::read(payload) else { return };
            let hand = |waiter: &mut Waiter| waiter.handed = Some(token);
            self.hand_offs.wake_with(Arg::from(nonce).as_bytes(), hand);
        } else if let Some(lock) =
            self.keys.namespace().ok().and_then(|keys| keys.lock_name(payload))
        {
            let waiters = &self.releases;
            waiters.wake_one(lock);
            if self.readers.load(Ordering::Relaxed) {
                waiters.wake_with(readers_key(lock).as_slice(), |_| {});
            }
            // The driver lets one caller wait for each limit, so all of them are woken.
            if self.permits.load(Ordering::Relaxed) {
                waiters.wake_with(permits_key(Role::split(lock).0).as_slice(), |_| {});
            }
        }
    }

    /// If the lock was handed to `nonce`, removes that waiter, and returns its token and the time
    /// at which it first enqueued.
    pub(crate) fn take_hand_off(&self, nonce: Nonce) -> Option<(Token, Instant)> {
        let handed = |waiter: &Waiter| Some((waiter.handed?, waiter.since));
        self.hand_offs.take_if(Arg::from(nonce).as_bytes(), handed)
    }
}

/// Returns the key under which the readers of `lock` wait. No lock can have such a name.
fn readers_key(lock: &[u8]) -> Vec<u8> {
    [RESERVED.as_bytes(), lock].concat()
}

/// Returns the key under which the permits of `lock` wait. It has the reserved prefix twice, so it
/// differs from the key of any readers.
fn permits_key(lock: &[u8]) -> Vec<u8> {
    readers_key(&readers_key(lock))
}

/// Returns the lock whose waiters, readers or permits are registered under `key`.
fn lock_of(mut key: &[u8]) -> &[u8] {
    while let Some(rest) = key.strip_prefix(RESERVED.as_bytes()) {
        key = rest;
    }
    key
}

impl Default for Waiter {
    fn default() -> Self {
        Self { since: SystemClock::default().now(), handed: None }
    }
}
