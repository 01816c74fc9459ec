//! The watches that wake waiters. Each waiter watches its *predecessor*, the key that it waits for
//! in the lock's queue, and need not poll while that watch can be trusted.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tenure_core::Nonce;
use tenure_store::Notices;
use tenure_support::{locked, timeouts::WatchCheck};
use tokio::task::JoinHandle;

use super::transport::Subscription;

/// Each waiter's watch on its predecessor's key.
#[derive(Default)]
pub(super) struct Watches {
    watches: Mutex<BTreeMap<Nonce, Watch>>,
}

struct Watch {
    task: Task,
    /// Whether the watch has reported an event or ended. This is set before the waiter is woken.
    fired: Arc<AtomicBool>,
    is_broken: Box<dyn Fn() -> bool + Send>,
    /// Tracks when the next poll is due. It is `None` until the watched key is known to have
    /// existed after the watch started, because a key that was deleted earlier causes no event.
    check: Option<WatchCheck>,
}

impl Watches {
    /// Wakes the waiter once, at the first event or when the watch ends.
    pub(super) fn start(&self, nonce: Nonce, subscription: Subscription, notices: Notices) {
        let Subscription { event, is_broken } = subscription;
        let fired = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&fired);
        let task = Task(tokio::spawn(async move {
            event.await;
            flag.store(true, Ordering::Release);
            notices.hint();
        }));

        let mut watches = self.watches();
        watches.retain(|_, watch| !watch.task.0.is_finished());
        watches.insert(nonce, Watch { task, fired, is_broken, check: None });
    }

    /// Returns whether the attempt's watch has fired, or `None` if it has no watch.
    pub(super) fn has_fired(&self, nonce: Nonce) -> Option<bool> {
        self.watches().get(&nonce).map(|watch| watch.fired.load(Ordering::Acquire))
    }

    /// Returns whether the attempt can skip a poll, because its watch would have reported any
    /// change. Its renewals reveal a connection that has gone silent.
    pub(super) fn replaces_poll(&self, nonce: Nonce, ttl: Duration) -> bool {
        self.watches().get(&nonce).is_some_and(|watch| {
            !watch.fired.load(Ordering::Acquire)
                && !(watch.is_broken)()
                && watch.check.is_some_and(|check| !check.is_due(ttl))
        })
    }

    /// Records that the watched key still existed after the watch had started.
    pub(super) fn verify(&self, nonce: Nonce) {
        if let Some(watch) = self.watches().get_mut(&nonce) {
            watch.check = Some(WatchCheck::default());
        }
    }

    /// Records that a poll has found the attempt still waiting.
    pub(super) fn confirm(&self, nonce: Nonce) {
        if let Some(watch) = self.watches().get_mut(&nonce)
            && let Some(check) = &mut watch.check
        {
            *check = WatchCheck::default();
        }
    }

    pub(super) fn stop(&self, nonce: Nonce) {
        self.watches().remove(&nonce);
    }

    fn watches(&self) -> MutexGuard<'_, BTreeMap<Nonce, Watch>> {
        locked(&self.watches)
    }
}

/// Aborts the task when dropped.
struct Task(JoinHandle<()>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl fmt::Debug for Watches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Watches({})", self.watches().len())
    }
}
