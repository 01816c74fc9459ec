use tenure_core::{Instant, Nonce, Token};
use tenure_dialects::redis::{
    CHANNEL, Word,
    queue::{Client, Turn},
};
use tenure_store::{Clock as _, SystemClock};
use tenure_support::Waiters;

use crate::key_options::KeyOptions;

/// Passes the messages of the store's one channel to its waiters.
#[derive(Default)]
pub(crate) struct Wakeups {
    /// By lock name, or with a queue by nonce in hexadecimal.
    pub(crate) waiters: Waiters<Vec<u8>, Waiter>,
    channel: Vec<u8>,
    keys: KeyOptions,
    queued: bool,
}

pub(crate) struct Waiter {
    since: Instant,
    /// The token under which the lock was handed to it.
    handed: Option<Token>,
}

impl Wakeups {
    /// With a `client`, the messages are hand-offs from a queue. Otherwise they announce releases.
    pub(crate) fn new(keys: KeyOptions, client: Option<Client>) -> Self {
        let channel = client.map_or_else(|| Word::from(CHANNEL), Client::channel);
        let channel = [keys.prefix().as_bytes(), channel.as_bytes()].concat();
        Self { waiters: Waiters::default(), channel, keys, queued: client.is_some() }
    }

    pub(crate) fn channel(&self) -> &[u8] {
        &self.channel
    }

    pub(crate) fn receive(&self, channel: &[u8], payload: &[u8]) {
        if channel != self.channel {
            return;
        }
        if self.queued {
            let Some(Turn { nonce, token }) = Turn::read(payload) else { return };
            let hand = |waiter: &mut Waiter| waiter.handed = Some(token);
            self.waiters.wake_with(Word::from(nonce).as_bytes(), hand);
        } else if let Some(lock) =
            self.keys.namespace().ok().and_then(|keys| keys.lock_name(payload))
        {
            self.waiters.wake_one(lock);
        }
    }

    /// If the lock was handed to `nonce`, removes that waiter, and returns its token and the time at
    /// which it first enqueued.
    pub(crate) fn take_hand_off(&self, nonce: Nonce) -> Option<(Token, Instant)> {
        let handed = |waiter: &Waiter| Some((waiter.handed?, waiter.since));
        self.waiters.take_if(Word::from(nonce).as_bytes(), handed)
    }
}

impl Default for Waiter {
    fn default() -> Self {
        Self { since: SystemClock::default().now(), handed: None }
    }
}
