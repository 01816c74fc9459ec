//! Counts the commits of one lease's fenced transactions, for the error of a lost lease.

use std::{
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

/// What a [`CommitCounter`] showed at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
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
pub struct Undecided<'a> {
    counter: &'a CommitCounter,
    is_committing: bool,
}

impl CommitCounter {
    /// Records that a fenced transaction was requested.
    pub fn record_call(&self) {
        self.has_calls.store(true, SeqCst);
    }

    /// Records that a transaction may commit. Check the lease after this, so that either the block
    /// does not run, or the error of the loss counts it.
    #[must_use]
    pub fn begin_block(&self) -> Undecided<'_> {
        self.undecided.fetch_add(1, SeqCst);
        Undecided { counter: self, is_committing: false }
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

impl Undecided<'_> {
    /// Records that the commit is about to be sent. Without a verdict, it stays unknown.
    pub const fn begin_commit(&mut self) {
        self.is_committing = true;
    }

    /// Records that the server has committed.
    pub fn committed(mut self) {
        self.counter.committed.fetch_add(1, SeqCst);
        self.is_committing = false;
    }

    /// Records that the server has refused the commit.
    pub fn refused(mut self) {
        self.is_committing = false;
    }
}

impl Drop for Undecided<'_> {
    fn drop(&mut self) {
        if !self.is_committing {
            self.counter.undecided.fetch_sub(1, SeqCst);
        }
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
