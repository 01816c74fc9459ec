use std::{
    fmt,
    sync::{Mutex, MutexGuard, PoisonError},
};

use foldhash::HashMap;
use tenure_core::{Instant, Nonce, Token};
use tenure_dialects::redis::{
    CHANNEL, Word,
    queue::{Client, Turn},
};
use tenure_store::{Clock as _, Notices, SystemClock};

type ByPayload = HashMap<Vec<u8>, Vec<Watch>>;

/// Who waits for which wake-up on the channel. A message's payload only looks up; it is never kept.
#[derive(Default)]
pub(crate) struct Watchers {
    channel: Vec<u8>,
    /// Locks are handed to them.
    in_line: bool,
    by_payload: Mutex<ByPayload>,
}

#[derive(Clone)]
struct Watch {
    nonce: Nonce,
    notices: Notices,
    /// When it began.
    since: Instant,
    /// It is its turn, under this token.
    turn: Option<Token>,
    /// It was told that the lock is free, and the others were not.
    woken: bool,
}

impl Watchers {
    /// Those of a free lock; or those whom somebody hands a lock to, who are called by their nonces.
    pub(crate) fn new(client: Option<Client>) -> Self {
        let channel =
            client.map_or_else(|| Word::from(CHANNEL), Client::channel).as_bytes().to_vec();
        Self { channel, in_line: client.is_some(), by_payload: Mutex::default() }
    }

    pub(crate) fn channel(&self) -> &[u8] {
        &self.channel
    }

    pub(crate) fn add(&self, payload: &[u8], nonce: Nonce, notices: &Notices) {
        let mut by_payload = self.lock();
        let waiting = by_payload.entry(payload.to_vec()).or_default();
        // Asked again after silence, it may be called for what it asked first.
        if waiting.iter().all(|watch| watch.nonce != nonce) {
            let (notices, since) = (notices.clone(), SystemClock::default().now());
            waiting.push(Watch { nonce, notices, since, turn: None, woken: false });
        }
    }

    /// Who was woken may leave without having asked, so the next is woken in its place.
    pub(crate) fn remove(&self, payload: &[u8], nonce: Nonce) {
        let mut by_payload = self.lock();
        let Some(waiting) = by_payload.get_mut(payload) else { return };
        let left = waiting.extract_if(.., |watch| watch.nonce == nonce).next();
        if waiting.is_empty() {
            by_payload.remove(payload);
        }
        drop(by_payload);
        if left.is_some_and(|watch| watch.woken) {
            self.wake(payload);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    /// Hints one whom a message with `payload` is for. Those who wait for a free lock take turns: only one can have it,
    /// and the others would ask in vain.
    pub(crate) fn wake(&self, payload: &[u8]) {
        if self.in_line {
            Turn::read(payload).into_iter().for_each(|turn| self.call(turn));
            return;
        }
        let woken = self.lock().get_mut(payload).and_then(|waiting| {
            waiting.first_mut()?.woken = true;
            waiting.rotate_left(1);
            waiting.last().cloned()
        });
        hint(woken);
    }

    /// Hints whoever has a lock now.
    fn call(&self, turn: Turn) {
        let called = Word::from(turn.nonce);
        let mut by_payload = self.lock();
        let Some(watches) = by_payload.get_mut(called.as_bytes()) else { return };
        watches.iter_mut().for_each(|watch| watch.turn = Some(turn.token));
        let woken = watches.clone();
        drop(by_payload);
        hint(woken);
    }

    /// The token of the lock that `nonce` was called to, and since when it had waited for that. It is
    /// not called again.
    pub(crate) fn answer_call(&self, nonce: Nonce) -> Option<(Token, Instant)> {
        let called = Word::from(nonce);
        let mut by_payload = self.lock();
        let watch = by_payload.get(called.as_bytes())?.first()?;
        let answer = (watch.turn?, watch.since);
        by_payload.remove(called.as_bytes());
        Some(answer)
    }

    /// Hints everybody: wake-ups may have been missed.
    pub(crate) fn wake_all(&self) {
        let woken: Vec<_> = self.lock().values().flatten().cloned().collect();
        hint(woken);
    }

    fn lock(&self) -> MutexGuard<'_, ByPayload> {
        self.by_payload.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A watch that ends with its request, unless it is kept.
pub(crate) struct Watching<'a> {
    watchers: &'a Watchers,
    payload: &'a [u8],
    nonce: Nonce,
    kept: bool,
}

impl<'a> Watching<'a> {
    pub(crate) fn begin(
        watchers: &'a Watchers,
        payload: &'a [u8],
        nonce: Nonce,
        notices: &Notices,
    ) -> Self {
        watchers.add(payload, nonce, notices);
        Self { watchers, payload, nonce, kept: false }
    }

    pub(crate) fn keep(mut self) {
        self.kept = true;
    }
}

impl Drop for Watching<'_> {
    fn drop(&mut self) {
        if !self.kept {
            self.watchers.remove(self.payload, self.nonce);
        }
    }
}

/// Outside of the lock: what a notice sets off is not ours.
fn hint(woken: impl IntoIterator<Item = Watch>) {
    woken.into_iter().for_each(|watch| watch.notices.hint());
}

impl fmt::Debug for Watchers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Watchers({} payloads)", self.lock().len())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    };

    use super::*;

    #[test]
    fn one_of_those_who_watch_the_lock_is_woken_in_turn() {
        let watchers = Watchers::new(None);
        let (a, b) = (b"a", b"b");
        let nonces = [1, 2, 3].map(|byte| Nonce::from_bytes([byte; 16]));
        let counts = [(); 3].map(|()| Arc::new(AtomicUsize::new(0)));
        let notices = counts.clone().map(|count| {
            Notices::new(move |_| {
                count.fetch_add(1, Ordering::Relaxed);
            })
        });
        let heard = || counts.each_ref().map(|count| count.load(Ordering::Relaxed));

        watchers.add(a, nonces[0], &notices[0]);
        watchers.add(a, nonces[0], &notices[0]);
        watchers.add(a, nonces[1], &notices[1]);
        watchers.add(b, nonces[2], &notices[2]);
        watchers.wake(b"a");
        watchers.wake(b"somebody's junk");
        assert_eq!(heard(), [1, 0, 0]);
        watchers.wake(b"a");
        assert_eq!(heard(), [1, 1, 0]);
        watchers.remove(a, nonces[0]);
        watchers.remove(b, nonces[0]);
        assert_eq!(heard(), [1, 2, 0], "who leaves passes its wake-up on");
        watchers.wake_all();
        assert_eq!(heard(), [1, 3, 1]);
        watchers.remove(a, nonces[1]);
        watchers.remove(b, nonces[2]);
        assert!(watchers.is_empty());
    }
}
