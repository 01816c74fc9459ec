use std::sync::atomic::{AtomicBool, Ordering};

use tenure_core::{Instant, Nonce, Role, Token};
use tenure_dialects::redis::{
    Arg, CHANNEL, RESERVED,
    queue::{Client, Turn},
};
use tenure_store::{Clock as _, SystemClock};
use tenure_support::Waiters;

use crate::key_options::KeyOptions;

/// Passes the messages of the store's channels to its waiters.
#[derive(Default)]
pub(crate) struct Wakeups {
    /// The waiters by lock name, or with a queue by nonce in hexadecimal. Readers and permits have
    /// keys of their own.
    pub(crate) waiters: Waiters<Vec<u8>, Waiter>,
    channel: Vec<u8>,
    /// The channel of releases. Without a queue it is the same as `channel`.
    releases: Vec<u8>,
    keys: KeyOptions,
    /// Whether the store has a fair queue.
    queued: bool,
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
    /// With a `client`, the messages are hand-offs from a queue. Otherwise they announce releases.
    pub(crate) fn new(keys: KeyOptions, client: Option<Client>) -> Self {
        let channel = client.map_or_else(|| Arg::from(CHANNEL), Client::channel);
        let channel = [keys.prefix().as_bytes(), channel.as_bytes()].concat();
        let releases = [keys.prefix(), CHANNEL].concat().into_bytes();
        Self { channel, releases, keys, queued: client.is_some(), ..Self::default() }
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

    /// Returns the channels to subscribe to. A store with a queue needs a second one once a reader
    /// has waited.
    pub(crate) fn channels(&self) -> impl Iterator<Item = &[u8]> {
        let has_second = self.queued && self.readers.load(Ordering::Relaxed);
        let second = has_second.then_some(self.releases.as_slice());
        [self.channel.as_slice()].into_iter().chain(second)
    }

    /// Handles a published message, which is either a hand-off to one waiter or a release.
    pub(crate) fn receive(&self, channel: &[u8], payload: &[u8]) {
        if self.queued && channel == self.channel {
            let Some(Turn { nonce, token }) = Turn::read(payload) else { return };
            let hand = |waiter: &mut Waiter| waiter.handed = Some(token);
            self.waiters.wake_with(Arg::from(nonce).as_bytes(), hand);
        } else if channel == self.releases
            && let Some(lock) = self.keys.namespace().ok().and_then(|keys| keys.lock_name(payload))
        {
            if !self.queued {
                self.waiters.wake_one(lock);
            }
            if self.readers.load(Ordering::Relaxed) {
                self.waiters.wake_with(readers_key(lock).as_slice(), |_| {});
            }
            // The driver lets one caller wait for each limit, so all of them are woken.
            if self.permits.load(Ordering::Relaxed) {
                self.waiters.wake_with(permits_key(Role::split(lock).0).as_slice(), |_| {});
            }
        }
    }

    /// If the lock was handed to `nonce`, removes that waiter, and returns its token and the time
    /// at which it first enqueued.
    pub(crate) fn take_hand_off(&self, nonce: Nonce) -> Option<(Token, Instant)> {
        let handed = |waiter: &Waiter| Some((waiter.handed?, waiter.since));
        self.waiters.take_if(Arg::from(nonce).as_bytes(), handed)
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
