//! Makes the fenced transactions of one lease run one at a time, in FIFO order. So do those that
//! have received a token for one name.
//!
//! Each of them locks the fence's row. If they waited for that in the database, they would fill the
//! application's pool, which the lease's renewals may need too.
//!
//! A *call* is one request for such a transaction. Its *block* is the application's code, which
//! runs in the transaction once the fence has admitted the token.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use tenure_core::Token;
use tokio::{sync::OwnedMutexGuard, time::Instant};

use crate::{fenced_commits::CommitCounter, mutex::locked};

/// The queues of the names that have a call with a received token.
static NAMED: Mutex<BTreeMap<Box<[u8]>, Weak<Shared>>> = Mutex::new(BTreeMap::new());

/// The fenced transactions of one lease. It has no timer, so it works without a runtime.
#[derive(Clone, Debug, Default)]
pub struct FencedQueue(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    turn: Arc<tokio::sync::Mutex<()>>,
    activity: Mutex<Activity>,
    has_installed: AtomicBool,
    /// The highest token that a call has received, or 0.
    newest_token: AtomicU64,
    commits: CommitCounter,
    /// The queue's key in [`NAMED`], if it belongs to no lease.
    name: Option<Box<[u8]>>,
}

impl Drop for Shared {
    fn drop(&mut self) {
        let Some(name) = &self.name else { return };

        // A new call may have replaced the entry already.
        let mut queues = locked(&NAMED);
        if queues.get(name).is_some_and(|queue| queue.strong_count() == 0) {
            queues.remove(name);
        }
    }
}

#[derive(Debug, Default)]
struct Activity {
    /// When a block last began or ended.
    changed_at: Option<Instant>,
    is_block_running: bool,
}

impl FencedQueue {
    /// Returns this process's queue for the calls that have received a token for `name`. It exists
    /// only as long as one of them has it.
    #[must_use]
    pub fn of_name(name: &[u8]) -> Self {
        let mut queues = locked(&NAMED);
        if let Some(shared) = queues.get(name).and_then(Weak::upgrade) {
            return Self(shared);
        }

        let mut shared = Shared::default();
        shared.name = Some(name.into());
        let shared = Arc::new(shared);
        queues.insert(name.into(), Arc::downgrade(&shared));
        Self(shared)
    }

    /// Records the token that a new call has received.
    pub fn note_token(&self, token: Token) {
        self.0.newest_token.fetch_max(token.get(), Ordering::Relaxed);
    }

    /// Returns whether the calls of this queue have a lease, instead of a received token.
    #[must_use]
    pub fn has_lease(&self) -> bool {
        self.0.name.is_none()
    }

    /// Returns a number that no other queue has while this one exists.
    #[must_use]
    pub fn id(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }

    /// Returns the counter of the lease's commits.
    #[must_use]
    pub fn commits(&self) -> &CommitCounter {
        &self.0.commits
    }

    /// Creates the place of a new call, and starts its timeout.
    #[must_use]
    pub fn join(&self, timeout: Duration) -> Place {
        Place { queue: self.clone(), joined_at: Instant::now(), timeout }
    }

    /// Returns whether a block has begun, which proves that some database has the lease's token.
    /// Without a lease, each call may have another token.
    #[must_use]
    pub fn has_installed(&self) -> bool {
        self.has_lease() && self.0.has_installed.load(Ordering::Relaxed)
    }

    fn set_block_running(&self, is_block_running: bool) {
        let changed_at = Some(Instant::now());
        *locked(&self.0.activity) = Activity { changed_at, is_block_running };
    }
}

/// Two values are equal if they are clones of the same queue.
impl PartialEq for FencedQueue {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// One call in a [`FencedQueue`].
#[derive(Debug)]
pub struct Place {
    queue: FencedQueue,
    joined_at: Instant,
    timeout: Duration,
}

impl Place {
    /// Waits without a limit until the calls that were polled earlier have ended.
    pub fn wait(&self) -> impl Future<Output = Turn> + Send + use<> {
        let queue = self.queue.clone();
        async move {
            let guard = Arc::clone(&queue.0.turn).lock_owned().await;
            Turn { queue, _guard: guard }
        }
    }

    /// Takes the turn if it is free, for a caller that does the waiting itself.
    #[must_use]
    pub fn try_turn(&self) -> Option<Turn> {
        let guard = Arc::clone(&self.queue.0.turn).try_lock_owned().ok()?;
        Some(Turn { queue: self.queue.clone(), _guard: guard })
    }

    /// Returns how much longer the call may wait, in the queue or in the database.
    ///
    /// The timeout applies to the wait behind one transaction, so it starts again whenever a block
    /// begins or ends. A call that gives up does not restart it, because the other calls still wait
    /// for the same transaction.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        let changed_at = locked(&self.queue.0.activity).changed_at;
        let since = changed_at.map_or(self.joined_at, |at| at.max(self.joined_at));
        self.timeout.saturating_sub(since.elapsed())
    }

    /// Returns the highest token that a call of the queue has received, if any has.
    #[must_use]
    pub fn newest_token(&self) -> Option<Token> {
        Token::new(self.queue.0.newest_token.load(Ordering::Relaxed))
    }

    /// Returns the message for a call whose time is up before its turn.
    #[must_use]
    pub fn timeout_message(&self) -> &'static str {
        let is_block_running = locked(&self.queue.0.activity).is_block_running;
        match (self.queue.has_lease(), is_block_running) {
            (true, true) => {
                "timed out waiting for the fence, which is blocked by an earlier fenced transaction \
                 of this lease; if that one waits for this call, they are nested, which cannot work"
            }
            (true, false) => {
                "timed out waiting for the fence, behind an earlier call of this lease that is \
                 waiting for a connection, or is blocked by another holder's transaction"
            }
            (false, _) => {
                "timed out waiting for the fence, behind an earlier fenced call for this name in \
                 this process; if that one waits for this call, they are nested, which cannot work"
            }
        }
    }
}

/// The right to run a transaction. Dropping it lets the next call proceed.
#[derive(Debug)]
pub struct Turn {
    queue: FencedQueue,
    _guard: OwnedMutexGuard<()>,
}

impl Turn {
    /// Records that the fence has admitted the call.
    pub fn begin_block(&self) {
        self.queue.0.has_installed.store(true, Ordering::Relaxed);
        self.queue.set_block_running(true);
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let was_running = locked(&self.queue.0.activity).is_block_running;
        if was_running {
            self.queue.set_block_running(false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_one_queue_until_its_last_call_ends() {
        let first = FencedQueue::of_name(b"orders");
        let place = FencedQueue::of_name(b"orders").join(Duration::ZERO);
        assert_eq!(first, place.queue);
        assert_ne!(first, FencedQueue::of_name(b"accounts"));

        drop(first);
        assert_eq!(locked(&NAMED).len(), 1);
        drop(place);
        assert!(locked(&NAMED).is_empty());
    }
}
