//! Counts the commits of one lease's fenced transactions, for the error of a lost lease.

use alloc::sync::Arc;
use core::{
    fmt,
    iter::Sum,
    sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst},
};

/// The counters of one lease. They are atomic, so that a forked child can read them.
#[derive(Debug, Default)]
pub struct CommitCounter {
    has_calls: AtomicBool,
    committed: AtomicU32,
    /// The transactions that are running their block or their commit, or whose commit got no reply.
    undecided: AtomicU32,
}

/// What a [`CommitCounter`] showed at one time. `Display` gives the end of the message of a lost
/// lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommitCount {
    /// Whether a fenced transaction was requested at all.
    pub has_calls: bool,
    /// How many are known to have committed.
    pub committed: u32,
    /// Whether another one may have committed, or may still commit.
    pub is_unknown: bool,
}

/// A transaction whose block is about to run. Dropping it counts as a rollback, unless it is
/// [committing](Self::begin_commit).
#[derive(Debug)]
pub(crate) struct Undecided {
    counter: Arc<CommitCounter>,
    is_committing: bool,
}

impl CommitCounter {
    /// Records that a fenced transaction was requested.
    pub(crate) fn record_call(&self) {
        self.has_calls.store(true, SeqCst);
    }

    /// Reads the counters.
    #[must_use]
    pub fn count(&self) -> CommitCount {
        // In this order, a commit that ends meanwhile shows in at least one of the two.
        let is_unknown = self.undecided.load(SeqCst) > 0;
        let committed = self.committed.load(SeqCst);

        CommitCount { has_calls: self.has_calls.load(SeqCst), committed, is_unknown }
    }
}

impl Undecided {
    /// Records that a transaction may commit.
    pub(crate) fn begin_block(counter: &Arc<CommitCounter>) -> Self {
        counter.undecided.fetch_add(1, SeqCst);
        Self { counter: Arc::clone(counter), is_committing: false }
    }

    /// Records that the commit is about to be sent. Without a verdict, it stays unknown.
    pub(crate) const fn begin_commit(&mut self) {
        self.is_committing = true;
    }

    /// Records that the server has committed.
    pub(crate) fn committed(mut self) {
        self.counter.committed.fetch_add(1, SeqCst);
        self.is_committing = false;
    }

    /// Records that the server has refused the commit.
    pub(crate) fn refused(mut self) {
        self.is_committing = false;
    }
}

impl Drop for Undecided {
    fn drop(&mut self) {
        if !self.is_committing {
            self.counter.undecided.fetch_sub(1, SeqCst);
        }
    }
}

impl fmt::Display for CommitCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.has_calls {
            return Ok(());
        }

        let plural = if self.committed == 1 { "" } else { "s" };
        write!(f, "; {} fenced transaction{plural} committed", self.committed)?;
        if self.is_unknown {
            f.write_str(", and the outcome of another is unknown")?;
        }
        Ok(())
    }
}

impl Sum for CommitCount {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        counts.fold(Self::default(), |total, count| Self {
            has_calls: total.has_calls || count.has_calls,
            committed: total.committed.saturating_add(count.committed),
            is_unknown: total.is_unknown || count.is_unknown,
        })
    }
}
