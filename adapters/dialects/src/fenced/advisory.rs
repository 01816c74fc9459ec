//! When a check on PostgreSQL takes the advisory lock of its fence's name, and how long it waits.
//!
//! That is the lock which [a transaction's lock](crate::postgres::transaction_lock) takes, so the two
//! exclude each other. While it is busy, a call alternates between two kinds of transaction:
//!
//! 1. The check locks the fence's row, and only *tries* the advisory lock. So a stale holder is
//!    rejected even while another session has that lock.
//! 2. The check *waits* for the advisory lock, and then locks the row. So it does not keep the lock's
//!    holder from installing a token, and it compares the token that is current after the wait.

use core::time::Duration;

use super::{Call, Progress, Stage, WAIT_SLICE};

/// A call with more names takes no advisory locks, because they would fill the server's lock table.
/// This is the default of `max_locks_per_transaction`.
const MAX_NAMES: usize = 64;

/// The longest wait in the lock's queue. Only after it does the driver notice a lost lease.
const MAX_SLICE: Duration = Duration::from_secs(16);

/// What one transaction does about the advisory locks of its names.
#[derive(Clone, Copy, Debug)]
pub(super) enum Advisory {
    Skip,
    Try,
    /// It waits for this long, for all names together.
    Wait(Duration),
}

impl Advisory {
    /// `remaining` is how much longer the call may wait.
    pub(super) fn of(call: &Call<'_>, progress: Progress, remaining: Duration) -> Self {
        if progress.stage == Stage::Install || call.claims.len() > MAX_NAMES {
            return Self::Skip;
        }
        if progress.advisory_setbacks.is_multiple_of(2) {
            return Self::Try;
        }

        // Each wait starts at the back of the queue, so it must grow until it outlasts the queue.
        let earlier_waits = progress.advisory_setbacks / 2;
        let slice = WAIT_SLICE.saturating_mul(2_u32.saturating_pow(earlier_waits));
        Self::Wait(slice.min(MAX_SLICE).min(remaining))
    }
}
