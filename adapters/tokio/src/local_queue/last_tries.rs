//! Decides which of a local queue's waiters end their wait with a last try (L23).

use tenure_core::{Refusal, Refusals};

use crate::contention::Epoch;

/// The refusals of a queue's attempts. Each counts for every waiter whose call had begun.
#[derive(Default)]
pub(super) struct LastTries {
    refusals: Refusals<Epoch>,
    /// The refusals when the rule last called for a try.
    ///
    /// That try leaves the reservation in place. The waiters that had the same refusals keep their
    /// claim, or its grant would count against them, and they would fail at a free lock after its
    /// release. Their own tries pass on no claim, so a process cannot go on overtaking.
    at_last_try: Refusals<Epoch>,
}

impl LastTries {
    /// Records the refusal of a request that was `sent` then.
    pub(super) fn refused(&mut self, sent: Epoch, refusal: Refusal) {
        self.refusals.record(sent, refusal);
    }

    /// Records that a caller of this process holds the lock, which the queue knows without asking.
    pub(super) fn held_locally(&mut self) {
        self.refusals.record(Epoch::current(), Refusal::Held);
    }

    /// Records that the call that began at `since` has timed out as busy, and returns whether it
    /// makes a last try.
    pub(super) fn timed_out(&mut self, since: Epoch) -> bool {
        if self.refusals.call_for_last_try(since) {
            self.at_last_try = self.refusals;
        }
        self.at_last_try.call_for_last_try(since)
    }
}
