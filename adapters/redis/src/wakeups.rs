use std::sync::{
    OnceLock,
    atomic::{AtomicBool, Ordering},
};

use tenure_core::{Instant, Nonce, Role, Token};
use tenure_dialects::redis::{
    Arg, CHANNEL, RESERVED,
    queue::{Client, Turn},
};
use tenure_store::{Clock as _, SystemClock};
use tenure_support::{Waiters, reconnections};

use crate::key_options::KeyOptions;

/// Passes the messages of the store's channels to its waiters.
#[derive(Default)]
pub(crate) struct Wakeups {
    /// Its waiters are registered by lock name. Readers and permits have keys of their own.
    pub(crate) releases: Channel,
    /// Its waiters are registered by nonce in hexadecimal. Only a store with a fair queue uses it.
    pub(crate) hand_offs: Channel,
    /// The store's scope, once it has connected.
    pub(crate) scope: OnceLock<String>,
    keys: KeyOptions,
    /// Whether a reader has ever waited.
    readers: AtomicBool,
    /// Whether a permit has ever been waited for.
    permits: AtomicBool,
}

/// Selects one of the store's channels.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Topic {
    Releases,
    HandOffs,
}

#[derive(Default)]
pub(crate) struct Channel {
    pub(crate) name: Vec<u8>,
    pub(crate) waiters: Waiters<Vec<u8>, Waiter>,
}

pub(crate) struct Waiter {
    /// When the waiter first enqueued.
    since: Instant,
    /// The token of the grant, once the lock has been handed off to the waiter.
    handed: Option<Token>,
}

impl Topic {
    pub(crate) const ALL: [Self; 2] = [Self::Releases, Self::HandOffs];
}

impl Wakeups {
    /// `client` is the store's ID in queues, if it has a fair queue.
    pub(crate) fn new(keys: KeyOptions, client: Option<Client>) -> Self {
        let channel = |name: Arg<'_>| Channel {
            name: [keys.prefix().as_bytes(), name.as_bytes()].concat(),
            waiters: Waiters::default(),
        };
        let releases = channel(CHANNEL.into());
        let hand_offs = client.map(Client::channel).map(channel).unwrap_or_default();
        Self { releases, hand_offs, keys, ..Self::default() }
    }

    pub(crate) const fn channel(&self, topic: Topic) -> &Channel {
        match topic {
            Topic::Releases => &self.releases,
            Topic::HandOffs => &self.hand_offs,
        }
    }

    /// Returns the topics that somebody waits for.
    pub(crate) fn awaited(&self) -> impl Iterator<Item = Topic> {
        Topic::ALL.into_iter().filter(|topic| !self.channel(*topic).waiters.is_empty())
    }

    pub(crate) fn has_waiters(&self) -> bool {
        self.awaited().next().is_some()
    }

    pub(crate) fn wake_all(&self) {
        self.releases.waiters.wake_all();
        self.hand_offs.waiters.wake_all();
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
        if channel == self.hand_offs.name {
            let Some(Turn { nonce, token }) = Turn::read(payload) else { return };
            let hand = |waiter: &mut Waiter| waiter.handed = Some(token);
            self.hand_offs.waiters.wake_with(Arg::from(nonce).as_bytes(), hand);
        } else if channel == self.releases.name
            && let Some(lock) = self.keys.namespace().ok().and_then(|keys| keys.lock_name(payload))
        {
            let waiters = &self.releases.waiters;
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
        self.hand_offs.waiters.take_if(Arg::from(nonce).as_bytes(), handed)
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

impl Default for Waiter {
    fn default() -> Self {
        Self { since: SystemClock::default().now(), handed: None }
    }
}
