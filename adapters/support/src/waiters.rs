//! Routes a store's wake-ups to the waiters in this process.

use std::{
    borrow::Borrow,
    fmt,
    hash::Hash,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use foldhash::HashMap;
use tenure_core::Nonce;
use tenure_store::Notices;
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};

use crate::locked;

/// How long a store keeps its subscription after its last waiter, in case another one follows.
#[doc(hidden)]
pub const LISTEN_LINGER: Duration = Duration::from_secs(2);

/// The local waiters of a store, by the key of the wake-up that each expects. Each waiter may carry a
/// state `T`.
///
/// A wake-up's key is only looked up and never stored, so a server cannot make the registry grow.
/// Waiters are notified after the registry is unlocked, so a notification may call back into it.
pub struct Waiters<K, T = ()> {
    by_key: Mutex<HashMap<K, Vec<Waiter<T>>>>,
    /// When the last waiter left. It is only used while `by_key` is locked.
    emptied_at: Mutex<Option<Instant>>,
    emptied: Notify,
}

/// Removes its waiter when it is dropped, unless [`keep`](Self::keep) was called. It covers a
/// request that fails or is cancelled before the subscription is confirmed.
#[must_use = "dropping it removes the waiter"]
pub struct WaiterGuard<'a, Q: Hash + Eq + ToOwned<Owned: Hash + Eq> + ?Sized, T = ()> {
    waiters: &'a Waiters<Q::Owned, T>,
    key: &'a Q,
    nonce: Nonce,
    kept: bool,
}

struct Waiter<T> {
    nonce: Nonce,
    notices: Notices,
    /// Whether this waiter received a wake-up that the others did not.
    woken: bool,
    /// The order of arrival: higher than that of every waiter that was already registered.
    arrival: u64,
    /// Whether this waiter may have reserved the next grant, so that every release must wake it.
    reserves: bool,
    state: T,
}

impl<T> Waiter<T> {
    /// Returns the waiter's reservation ID, or `None` if it never reserves.
    fn id(&self) -> Option<u64> {
        self.notices.seniority().map(|seniority| seniority.id)
    }
}

impl<K: Hash + Eq, T> Waiters<K, T> {
    /// Adds a waiter. One that is already registered under `key` keeps its position and its state,
    /// since its request is being retried, and is notified through the new `notices`.
    pub fn add<'a, Q>(
        &'a self,
        key: &'a Q,
        nonce: Nonce,
        notices: &Notices,
    ) -> WaiterGuard<'a, Q, T>
    where
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        T: Default,
    {
        let notices = notices.clone();
        let mut by_key = locked(&self.by_key);
        let waiting = by_key.entry(key.to_owned()).or_default();
        match waiting.iter_mut().find(|waiter| waiter.nonce == nonce) {
            Some(waiter) => waiter.notices = notices,
            None => {
                let arrival = waiting.iter().map(|waiter| waiter.arrival + 1).max().unwrap_or(0);
                let state = T::default();
                waiting.push(Waiter {
                    nonce,
                    notices,
                    woken: false,
                    arrival,
                    reserves: false,
                    state,
                });
            }
        }
        WaiterGuard { waiters: self, key, nonce, kept: false }
    }

    /// Removes a waiter. If it was woken it may not have tried the lock, so the next one is woken.
    pub fn remove<Q: Hash + Eq + ?Sized>(&self, key: &Q, nonce: Nonce)
    where
        K: Borrow<Q>,
    {
        let mut by_key = locked(&self.by_key);
        let Some(waiting) = by_key.get_mut(key) else { return };
        let removed = waiting.extract_if(.., |waiter| waiter.nonce == nonce).next();
        if waiting.is_empty() {
            self.remove_key(by_key, key);
            return;
        }
        drop(by_key);
        if removed.is_some_and(|waiter| waiter.woken) {
            self.wake_one(key);
        }
    }

    /// Wakes one waiter of `key`, in rotation: only one can acquire the lock. One that has reserved
    /// the lock is woken as well.
    pub fn wake_one<Q: Hash + Eq + ?Sized>(&self, key: &Q)
    where
        K: Borrow<Q>,
    {
        // The first waiter is skipped here, because it is woken below. `hint` sends a wake-up.
        let reserver = locked(&self.by_key).get(key).and_then(|waiting| {
            let reserver = waiting.iter().skip(1).find(|waiter| waiter.reserves)?;
            Some(reserver.notices.clone())
        });
        if let Some(reserver) = reserver {
            reserver.hint();
        }

        // Wake the first waiter, and move it to the back.
        let woken = locked(&self.by_key).get_mut(key).and_then(|waiting| {
            waiting.first_mut()?.woken = true;
            waiting.rotate_left(1);
            Some(waiting.last()?.notices.clone())
        });
        if let Some(woken) = woken {
            woken.hint();
        }
    }

    /// Lets the waiter `id` reserve if it is the oldest of `key`. If all could, each release would have
    /// to wake them all.
    pub(crate) fn allow_reserving<Q: Hash + Eq + ?Sized>(&self, key: &Q, id: u64)
    where
        K: Borrow<Q>,
    {
        let mut by_key = locked(&self.by_key);
        let candidates = by_key.get_mut(key).into_iter().flatten().filter(|it| it.id().is_some());
        if let Some(oldest) = candidates.min_by_key(|waiter| waiter.arrival)
            && oldest.id() == Some(id)
        {
            oldest.reserves = true;
        }
    }

    /// Returns whether the waiter `id` is still there, and was allowed to reserve.
    pub(crate) fn is_reserving<Q: Hash + Eq + ?Sized>(&self, key: &Q, id: u64) -> bool
    where
        K: Borrow<Q>,
    {
        let by_key = locked(&self.by_key);
        by_key.get(key).into_iter().flatten().any(|it| it.reserves && it.id() == Some(id))
    }

    /// Updates the state of every waiter of `key`, and wakes them.
    pub fn wake_with<Q: Hash + Eq + ?Sized>(&self, key: &Q, update: impl Fn(&mut T))
    where
        K: Borrow<Q>,
    {
        let updated = |waiter: &mut Waiter<T>| {
            update(&mut waiter.state);
            waiter.notices.clone()
        };
        let woken: Vec<_> =
            locked(&self.by_key).get_mut(key).into_iter().flatten().map(updated).collect();
        woken.iter().for_each(Notices::hint);
    }

    /// Wakes every waiter, after a reconnect during which wake-ups may have been missed.
    pub fn wake_all(&self) {
        let woken: Vec<_> =
            locked(&self.by_key).values().flatten().map(|waiter| waiter.notices.clone()).collect();
        woken.iter().for_each(Notices::hint);
    }

    /// Removes the waiters of `key` if `read` returns a value for the state of the first one.
    pub fn take_if<Q: Hash + Eq + ?Sized, R>(
        &self,
        key: &Q,
        read: impl FnOnce(&T) -> Option<R>,
    ) -> Option<R>
    where
        K: Borrow<Q>,
    {
        let by_key = locked(&self.by_key);
        let value = read(&by_key.get(key)?.first()?.state)?;
        self.remove_key(by_key, key);
        Some(value)
    }

    /// Returns whether `key` has a waiter.
    #[doc(hidden)]
    pub fn contains<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        locked(&self.by_key).contains_key(key)
    }

    /// Returns the keys that have a waiter.
    #[doc(hidden)]
    pub fn keys<C: FromIterator<K>>(&self) -> C
    where
        K: Clone,
    {
        locked(&self.by_key).keys().cloned().collect()
    }

    /// Returns whether nobody waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        locked(&self.by_key).is_empty()
    }

    /// Returns once nobody has waited for `period` without interruption, counted from this call at
    /// the earliest. It sets no timer while somebody waits.
    ///
    /// A waiter may arrive at any moment afterwards, also before the caller has acted on the result.
    #[doc(hidden)]
    pub async fn idle_for(&self, period: Duration) {
        let called = Instant::now();
        loop {
            // Created before the look, so that it also hears of a waiter that leaves right after it.
            let emptied = self.emptied.notified();
            match self.idle_time_since(called) {
                None => emptied.await,
                Some(idle) if idle < period => sleep(period.saturating_sub(idle)).await,
                Some(_) => return,
            }
        }
    }

    /// Returns how long nobody has waited since `start`, or `None` if somebody waits.
    fn idle_time_since(&self, start: Instant) -> Option<Duration> {
        let by_key = locked(&self.by_key);
        if !by_key.is_empty() {
            return None;
        }
        let emptied_at = locked(&self.emptied_at).unwrap_or(start);
        Some(emptied_at.max(start).elapsed())
    }

    /// Removes the waiters of `key`, unlocks the registry, and tells `idle_for` if it is now empty.
    fn remove_key<Q: Hash + Eq + ?Sized>(
        &self,
        mut by_key: MutexGuard<'_, HashMap<K, Vec<Waiter<T>>>>,
        key: &Q,
    ) where
        K: Borrow<Q>,
    {
        by_key.remove(key);
        if by_key.is_empty() {
            *locked(&self.emptied_at) = Some(Instant::now());
            drop(by_key);
            self.emptied.notify_waiters();
        }
    }
}

impl<K, T> Default for Waiters<K, T> {
    fn default() -> Self {
        Self { by_key: Mutex::default(), emptied_at: Mutex::default(), emptied: Notify::new() }
    }
}

impl<K, T> fmt::Debug for Waiters<K, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Waiters({} keys)", locked(&self.by_key).len())
    }
}

impl<Q: Hash + Eq + ToOwned<Owned: Hash + Eq> + ?Sized, T> WaiterGuard<'_, Q, T> {
    /// Leaves the waiter registered until [`Waiters::remove`].
    pub fn keep(mut self) {
        self.kept = true;
    }
}

impl<Q: Hash + Eq + ToOwned<Owned: Hash + Eq> + ?Sized, T> Drop for WaiterGuard<'_, Q, T> {
    fn drop(&mut self) {
        if !self.kept {
            self.waiters.remove(self.key, self.nonce);
        }
    }
}

impl<Q: Hash + Eq + ToOwned<Owned: Hash + Eq> + ?Sized, T> fmt::Debug for WaiterGuard<'_, Q, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WaiterGuard").field("kept", &self.kept).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    };

    use super::*;

    const NONCES: [Nonce; 3] =
        [Nonce::from_bytes([1; 16]), Nonce::from_bytes([2; 16]), Nonce::from_bytes([3; 16])];

    /// Returns three notifiers, and a function that returns how often each was woken.
    fn counted() -> ([Notices; 3], impl Fn() -> [usize; 3]) {
        let counts = [(); 3].map(|()| Arc::new(AtomicUsize::new(0)));
        let notices = counts.clone().map(|count| {
            Notices::new(move |_| {
                count.fetch_add(1, Ordering::Relaxed);
            })
        });
        (notices, move || counts.each_ref().map(|count| count.load(Ordering::Relaxed)))
    }

    #[test]
    fn the_waiters_of_a_lock_are_woken_one_at_a_time() {
        let waiters = Waiters::<String>::default();
        let (notices, woken) = counted();
        for (key, index) in [("a", 0), ("a", 1), ("a", 0), ("b", 2)] {
            waiters.add(key, NONCES[index], &notices[index]).keep();
        }
        waiters.wake_one("a");
        waiters.wake_one("unknown");
        assert_eq!(woken(), [1, 0, 0]);
        waiters.wake_one("a");
        assert_eq!(woken(), [1, 1, 0]);
        waiters.remove("a", NONCES[0]);
        waiters.remove("b", NONCES[0]);
        assert_eq!(woken(), [1, 2, 0], "a waiter that leaves passes its wake-up on");
        waiters.wake_all();
        assert_eq!(woken(), [1, 3, 1]);
        waiters.remove("a", NONCES[1]);
        waiters.remove("b", NONCES[2]);
        assert!(waiters.is_empty());
    }

    #[test]
    fn a_dropped_guard_removes_its_waiter() {
        let waiters = Waiters::<u8>::default();
        let (notices, _) = counted();
        let guard = waiters.add(&7, NONCES[0], &notices[0]);
        assert!(!waiters.is_empty());
        drop(guard);
        assert!(waiters.is_empty());
    }

    #[test]
    fn a_waiter_that_is_added_again_keeps_its_state() {
        let waiters = Waiters::<u8, Option<u32>>::default();
        let (notices, woken) = counted();
        waiters.add(&7, NONCES[0], &notices[0]).keep();
        assert_eq!(waiters.take_if(&7, |state| *state), None);
        waiters.wake_with(&7, |state| *state = Some(42));
        waiters.add(&7, NONCES[0], &notices[1]).keep();
        waiters.wake_all();
        assert_eq!(woken(), [1, 1, 0]);
        assert_eq!(waiters.take_if(&7, |state| *state), Some(42));
        assert!(waiters.is_empty());
    }

    /// Returns how long `idle_for(LISTEN_LINGER)` takes while `meanwhile` runs.
    async fn time_until_idle(waiters: &Waiters<u8>, meanwhile: impl Future<Output = ()>) -> u64 {
        let start = Instant::now();
        let idle = async {
            waiters.idle_for(LISTEN_LINGER).await;
            start.elapsed().as_secs()
        };
        tokio::join!(idle, meanwhile).0
    }

    #[tokio::test(start_paused = true)]
    async fn idle_time_counts_from_the_call_at_the_earliest() {
        let waiters = Waiters::<u8>::default();
        assert_eq!(time_until_idle(&waiters, async {}).await, 2);

        drop(waiters.add(&7, NONCES[0], &counted().0[0]));
        sleep(Duration::from_secs(1)).await;
        assert_eq!(time_until_idle(&waiters, async {}).await, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn idle_time_counts_from_the_last_waiter() {
        let waiters = Waiters::<u8>::default();
        let (notices, _) = counted();
        waiters.add(&7, NONCES[0], &notices[0]).keep();
        waiters.add(&8, NONCES[1], &notices[1]).keep();
        let leaving = async {
            sleep(Duration::from_secs(5)).await;
            waiters.remove(&7, NONCES[0]);
            sleep(Duration::from_secs(6)).await;
            waiters.take_if(&8, |()| Some(()));
        };
        assert_eq!(time_until_idle(&waiters, leaving).await, 13);
    }

    #[tokio::test(start_paused = true)]
    async fn a_waiter_that_came_and_went_restarts_the_idle_time() {
        let waiters = Waiters::<u8>::default();
        let passing = async {
            sleep(Duration::from_secs(1)).await;
            drop(waiters.add(&7, NONCES[0], &counted().0[0]));
        };
        assert_eq!(time_until_idle(&waiters, passing).await, 3);
    }
}
