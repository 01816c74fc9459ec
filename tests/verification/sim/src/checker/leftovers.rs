//! Checks that a machine sends a cleanup for everything that it may have left in a store (S7).
//!
//! A *cleanup* is a `Release` or `Disconnect`. A request is *open* from when it is sent until a
//! cleanup for its nonce is sent, or until it is known to have left nothing behind.

use std::collections::{BTreeMap, BTreeSet};

use tenure_core::{Nonce, OpId};

use crate::{
    clock::Micros,
    violation::{Violation, require},
};

/// The locks and queue entries that one machine's requests may have created at one site.
#[derive(Debug, Default)]
pub(crate) struct Leftovers {
    /// How many pending cleanups the machine is required to remember.
    capacity: usize,
    /// Requests that may have created a lock or an entry, with no cleanup sent since.
    open: BTreeMap<OpId, Nonce>,
    /// The requests in `open` that are known to have taken the lock.
    answered: BTreeSet<OpId>,
    /// When the first cleanup was sent for each nonce.
    cleanup_sent_at: BTreeMap<Nonce, Micros>,
    /// Nonces with an unacknowledged cleanup, which may use up the machine's capacity.
    unconfirmed: BTreeSet<Nonce>,
    /// Nonces that may need a second cleanup, because a grant arrived during the first.
    again: BTreeSet<Nonce>,
    /// Disables the check, usually because `capacity` was exceeded. The machine may then drop a
    /// cleanup, which is safe because the lock expires.
    overflowed: bool,
}

impl Leftovers {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { capacity, ..Self::default() }
    }

    /// Records that `op` may create a lock or a queue entry for `nonce`.
    pub(crate) fn open(&mut self, op: OpId, nonce: Nonce) {
        self.open.insert(op, nonce);
        self.note_overflow();
    }

    /// Records that the machine may clean up `nonce` here, but is not required to.
    pub(crate) fn may_clean_up(&mut self, nonce: Nonce) {
        if !self.unconfirmed.insert(nonce) {
            self.again.insert(nonce);
        }
        self.note_overflow();
    }

    /// Disables the check if more nonces need a cleanup than the machine must remember.
    fn note_overflow(&mut self) {
        if self.open.len() + self.unconfirmed.len() > self.capacity {
            let nonces: BTreeSet<_> = self.open.values().chain(&self.unconfirmed).collect();
            if nonces.len() > self.capacity {
                self.overflowed = true;
            }
        }
    }

    /// Records that `op` took the lock.
    pub(crate) fn locked(&mut self, op: OpId) {
        if self.open.contains_key(&op) {
            self.answered.insert(op);
        }
    }

    /// Drops the confirmed locks of `nonce`, because another nonce owns the lock now. Unanswered
    /// requests stay open, since they may still be executed.
    pub(crate) fn expired(&mut self, nonce: Nonce) {
        let Self { open, answered, .. } = self;
        open.retain(|op, open| *open != nonce || !answered.contains(op));
    }

    /// Records that `op` created nothing. If the reply was `late`, the machine may still send a
    /// cleanup.
    pub(crate) fn had_no_effect(&mut self, op: OpId, late: bool) {
        if let Some(nonce) = self.open.remove(&op)
            && late
        {
            self.may_clean_up(nonce);
        }
    }

    /// Records that a cleanup for `nonce` was sent at `now`.
    pub(crate) fn cleanup_sent(&mut self, nonce: Nonce, now: Micros) {
        self.open.retain(|_, open| *open != nonce);
        self.cleanup_sent_at.entry(nonce).or_insert(now);
        self.unconfirmed.insert(nonce);
    }

    /// Records that a cleanup was acknowledged. Requests opened since it was sent stay open.
    pub(crate) fn acknowledge(&mut self, nonce: Nonce) {
        if !self.again.remove(&nonce) {
            self.unconfirmed.remove(&nonce);
        }
    }

    /// Records that the store has no lock or entry for `nonce`.
    pub(crate) fn confirm_absent(&mut self, nonce: Nonce) {
        self.open.retain(|_, open| *open != nonce);
        self.unconfirmed.remove(&nonce);
    }

    /// Returns whether `capacity` has been exceeded, counting the cleanups `in_progress`.
    pub(crate) fn has_overflowed(&mut self, in_progress: usize) -> bool {
        // Count the distinct nonces of the open requests, but no further than the capacity needs.
        let open = self.open.values().enumerate();
        let first = |(at, nonce)| !self.open.values().take(at).any(|known| known == nonce);
        let distinct = open.filter(|one| first(*one)).take(self.capacity + 1).count();
        if distinct + in_progress > self.capacity {
            self.overflowed = true;
        }
        self.overflowed
    }

    pub(crate) fn was_cleanup_sent(&self, nonce: Nonce) -> bool {
        self.cleanup_sent_at.contains_key(&nonce)
    }

    /// Skips the next check, because expiry times are unknown after the clock went back.
    pub(crate) fn disable_check(&mut self) {
        self.overflowed = true;
    }

    /// Checks that a cleanup was sent at least once for each open request.
    pub(crate) fn check_all_tried(&self) -> Result<(), Violation> {
        let untried = self.open.values().find(|nonce| !self.was_cleanup_sent(**nonce));
        require(self.overflowed || untried.is_none(), "S7", || {
            format!("closed without trying to release {untried:?}")
        })
    }

    /// Checks that a closed machine has no open request, and resets the state. A nonce is exempt if
    /// its first cleanup was sent at least `max_lifetime` ago.
    pub(crate) fn close(&mut self, now: Micros, max_lifetime: Micros) -> Result<(), Violation> {
        let cleanup_sent_at = &self.cleanup_sent_at;
        let expired =
            |nonce| cleanup_sent_at.get(nonce).is_some_and(|at| now.abs_diff(*at) >= max_lifetime);
        let pending = self.open.iter().find(|(_, nonce)| !expired(nonce));
        require(self.overflowed || pending.is_none(), "S7", || {
            format!("closed without a cleanup for {pending:?}")
        })?;
        self.open.clear();
        self.answered.clear();
        self.unconfirmed.clear();
        self.again.clear();
        self.overflowed = false;
        Ok(())
    }
}
