//! Makes the fenced transactions of one lease run one at a time, in FIFO order.
//!
//! Each of them locks the fence's row. If they waited for that in the database, they would fill the
//! application's pool, which the lease's renewals may need too.
//!
//! A *call* is one request for such a transaction. Its *block* is the application's code, which
//! runs in the transaction once the fence has admitted the token.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{sync::OwnedMutexGuard, time::Instant};

use crate::mutex::locked;

/// The fenced transactions of one lease. It has no timer, so it works without a runtime.
#[derive(Clone, Debug, Default)]
pub struct FencedQueue(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    turn: Arc<tokio::sync::Mutex<()>>,
    activity: Mutex<Activity>,
    has_installed: AtomicBool,
}

#[derive(Debug, Default)]
struct Activity {
    /// When a block last began or ended.
    changed_at: Option<Instant>,
    is_block_running: bool,
}

impl FencedQueue {
    /// Creates the place of a new call, and starts its timeout.
    #[must_use]
    pub fn join(&self, timeout: Duration) -> Place {
        Place { queue: self.clone(), joined_at: Instant::now(), timeout }
    }

    /// Returns whether a block has begun, which proves that some database has the lease's token.
    #[must_use]
    pub fn has_installed(&self) -> bool {
        self.0.has_installed.load(Ordering::Relaxed)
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

    /// Returns the message for a call whose time is up before its turn.
    #[must_use]
    pub fn timeout_message(&self) -> &'static str {
        if locked(&self.queue.0.activity).is_block_running {
            "timed out waiting for the fence, which is blocked by an earlier fenced transaction of \
             this lease; if that one waits for this call, they are nested, which cannot work"
        } else {
            "timed out waiting for the fence, behind an earlier call of this lease that is waiting \
             for a connection, or is blocked by another holder's transaction"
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
