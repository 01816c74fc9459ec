use std::{
    collections::{HashMap, hash_map::Entry},
    fmt,
    sync::{Mutex, MutexGuard, PoisonError},
};

use tenure_core::Nonce;
use tenure_dialects::sql::Key;
use tenure_store::Notices;

type ByLock = HashMap<Key, Vec<Watch>>;

/// Who waits for which lock. A wake-up's payload only looks up; it is never kept.
#[derive(Default)]
pub(crate) struct Watchers {
    by_lock: Mutex<ByLock>,
}

#[derive(Clone)]
struct Watch {
    nonce: Nonce,
    notices: Notices,
    /// It was told that the lock is free, and the others were not.
    woken: bool,
}

impl Watchers {
    pub(crate) fn add(&self, lock: Key, nonce: Nonce, notices: &Notices) {
        let mut by_lock = self.lock();
        let waiting = by_lock.entry(lock).or_default();
        waiting.retain(|watch| watch.nonce != nonce);
        waiting.push(Watch { nonce, notices: notices.clone(), woken: false });
    }

    /// Who was woken may leave without having asked, so the next is woken in its place.
    pub(crate) fn remove(&self, lock: Key, nonce: Nonce) {
        let mut left = None;
        if let Entry::Occupied(mut waiting) = self.lock().entry(lock) {
            left = waiting.get_mut().extract_if(.., |watch| watch.nonce == nonce).next();
            if waiting.get().is_empty() {
                waiting.remove();
            }
        }
        if left.is_some_and(|watch| watch.woken) {
            self.wake(lock);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    /// Hints one of those who wait for `lock`, in turn: only one can have it, and the others would ask in
    /// vain.
    pub(crate) fn wake(&self, lock: Key) {
        let woken = self.lock().get_mut(&lock).and_then(|waiting| {
            waiting.first_mut()?.woken = true;
            waiting.rotate_left(1);
            waiting.last().cloned()
        });
        hint(woken);
    }

    /// Hints everybody: wake-ups may have been missed.
    pub(crate) fn wake_all(&self) {
        let woken: Vec<_> = self.lock().values().flatten().cloned().collect();
        hint(woken);
    }

    fn lock(&self) -> MutexGuard<'_, ByLock> {
        self.by_lock.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Outside of the lock: what a notice sets off is not ours.
fn hint(woken: impl IntoIterator<Item = Watch>) {
    woken.into_iter().for_each(|watch| watch.notices.hint());
}

impl fmt::Debug for Watchers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Watchers({} locks)", self.lock().len())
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
        let watchers = Watchers::default();
        let (a, b) = (Key::of(b"a"), Key::of(b"b"));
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
        watchers.wake(a);
        watchers.wake(Key::of(b"c"));
        assert_eq!(heard(), [1, 0, 0]);
        watchers.wake(a);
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
