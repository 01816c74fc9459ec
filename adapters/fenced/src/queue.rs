//! What the calls of one queue know of each other.

use core::time::Duration;

use tenure_core::{Instant, Token};

/// The shared state of the calls that run one at a time, whatever their databases: those of a lease,
/// those with a received token for one name, or those inside one block.
///
/// Each of them locks the fence's row. If they waited for that in the database, they would fill the
/// application's pool, which the lease's renewals may need too.
#[derive(Clone, Copy, Debug, Default)]
pub struct Queue {
    /// When a block last began or ended.
    changed_at: Option<Instant>,
    is_block_running: bool,
    /// The highest token that a call has received.
    pub(crate) newest_token: Option<Token>,
}

impl Queue {
    /// Records that the first call leaves the queue. The host calls this however that call ends.
    pub const fn end_turn(&mut self, now: Instant) {
        if self.is_block_running {
            self.is_block_running = false;
            self.changed_at = Some(now);
        }
    }

    pub(crate) const fn begin_block(&mut self, now: Instant) {
        self.is_block_running = true;
        self.changed_at = Some(now);
    }

    pub(crate) const fn has_run_block(&self) -> bool {
        self.changed_at.is_some()
    }

    /// Returns how long a call has waited behind one transaction.
    ///
    /// That starts again whenever a block begins or ends. A call that gives up does not restart it,
    /// because the other calls still wait for the same transaction.
    pub(crate) fn waited(&self, joined_at: Instant, now: Instant) -> Duration {
        now.saturating_since(self.changed_at.map_or(joined_at, |at| at.max(joined_at)))
    }

    /// Returns the message for a call whose time is up before its turn.
    pub(crate) const fn timeout_message(&self, has_lease: bool) -> &'static str {
        match (has_lease, self.is_block_running) {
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
