//! The waiters of a lease store, which outlive any one of its connections.

use std::sync::Arc;

use tenure_core::{Nonce, Role};
use tenure_dialects::{
    postgres::marks::{Bucket, Buckets},
    sql::Key,
};
use tenure_store::{Call, LockName};
use tenure_support::{LISTEN_LINGER, Waiters};
use tokio::sync::watch;

use crate::session::SessionListener;

/// Routes wake-ups to the waiters, and says which marks they need.
#[derive(Default)]
pub(super) struct Wakeups {
    pub(super) by_key: Waiters<(Key, Waiter)>,
    by_bucket: Waiters<Bucket>,
    /// Counts the waits that have begun or ended.
    revision: watch::Sender<u64>,
}

/// The mode in which a lock is waited for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Waiter {
    Writer,
    Reader,
}

/// A wait that the release of any of `keys` ends. They are `lock` itself, or locks of its roles.
#[derive(Clone, Copy)]
pub(super) struct Wait<'a> {
    pub(super) lock: &'a LockName,
    pub(super) keys: &'a [(Key, Waiter)],
    pub(super) nonce: Nonce,
}

/// Removes its wait when it is dropped, unless [`keep`](Self::keep) was called.
pub(super) struct WaitGuard<'a> {
    wakeups: &'a Wakeups,
    wait: Option<Wait<'a>>,
}

impl Wakeups {
    pub(super) fn add<'a>(&'a self, wait: Wait<'a>, call: &Call<'_>) -> WaitGuard<'a> {
        for key in wait.keys {
            self.by_key.add(key, wait.nonce, call.notices).keep();
        }
        let bucket = Bucket::of(wait.lock.as_bytes());
        self.by_bucket.add(&bucket, wait.nonce, call.notices).keep();

        self.revision.send_modify(|revision| *revision += 1);
        WaitGuard { wakeups: self, wait: Some(wait) }
    }

    pub(super) fn remove(&self, wait: Wait<'_>) {
        for key in wait.keys {
            self.by_key.remove(key, wait.nonce);
        }
        self.by_bucket.remove(&Bucket::of(wait.lock.as_bytes()), wait.nonce);

        self.revision.send_modify(|revision| *revision += 1);
    }

    /// Wakes this store's waiters after its own release of `lock`, or of its lock with that `role`.
    /// The server sends no notification for them, because a session does not see its own marks.
    pub(super) fn released(&self, lock: &LockName, role: Role) {
        if !self.is_empty() {
            self.wake(key_of(lock, role));
        }
    }

    /// Wakes every waiter of `buckets`.
    pub(super) fn wake_buckets(&self, buckets: &Buckets) {
        for bucket in buckets.iter() {
            self.by_bucket.wake_with(&bucket, |()| {});
        }
    }

    /// Returns the buckets that have a waiter.
    pub(super) fn buckets(&self) -> Buckets {
        self.by_bucket.keys()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_bucket.is_empty()
    }

    /// Returns a number that rises whenever a wait begins or ends.
    pub(super) fn revision(&self) -> watch::Receiver<u64> {
        self.revision.subscribe()
    }

    /// Returns once nobody has waited for so long that the store should stop listening.
    pub(super) async fn idle(&self) {
        self.by_bucket.idle_for(LISTEN_LINGER).await;
    }

    /// Wakes one writer and all readers of a lock.
    fn wake(&self, key: Key) {
        self.by_key.wake_one(&(key, Waiter::Writer));
        self.by_key.wake_with(&(key, Waiter::Reader), |()| {});
    }
}

/// Returns the key of the lock that has this `role` for `lock`.
pub(super) fn key_of(lock: &LockName, role: Role) -> Key {
    Key::of(&[lock.as_bytes(), role.to_string().as_bytes()].concat())
}

impl SessionListener for Arc<Wakeups> {
    fn notified(&self, payload: &str) {
        if let Some(key) = Key::from_hex(payload.as_bytes()) {
            self.wake(key);
        }
    }
}

impl WaitGuard<'_> {
    /// Leaves the wait registered until [`Wakeups::remove`].
    pub(super) fn keep(mut self) {
        self.wait = None;
    }
}

impl Drop for WaitGuard<'_> {
    fn drop(&mut self) {
        if let Some(wait) = self.wait {
            self.wakeups.remove(wait);
        }
    }
}
