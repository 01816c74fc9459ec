use std::collections::{BTreeMap, BTreeSet};

use tenure_core::{Nonce, OpId};

use crate::{
    clock::Micros,
    violation::{Violation, require},
};

/// What one machine's requests may have left in the store: each must be undone before the machine
/// says that nothing is owed (S7, S10).
#[derive(Debug, Default)]
pub(crate) struct Leftovers {
    /// So many debts are remembered in any case, of those that can be seen from outside.
    capacity: usize,
    open: BTreeMap<OpId, Nonce>,
    /// Those of them whose answer has come.
    answered: BTreeSet<OpId>,
    /// When an attempt was first undone: a term later its lease has lapsed by itself.
    cleanup_sent_at: BTreeMap<Nonce, Micros>,
    /// Undone, as far as we know, but the store has not said so.
    unconfirmed: BTreeSet<Nonce>,
    /// The machine undoes them once more: a grant came while the release was under way.
    again: BTreeSet<Nonce>,
    /// More was open at once than a machine's memory must hold. That is safe, for a ghost lapses.
    overflowed: bool,
}

impl Leftovers {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { capacity, ..Self::default() }
    }

    /// `op` may leave something under `nonce`.
    pub(crate) fn open(&mut self, op: OpId, nonce: Nonce) {
        self.open.insert(op, nonce);
        self.note_overflow();
    }

    /// The machine may undo `nonce` here, though nothing of it is known to be here.
    pub(crate) fn may_clean_up(&mut self, nonce: Nonce) {
        if !self.unconfirmed.insert(nonce) {
            self.again.insert(nonce);
        }
        self.note_overflow();
    }

    fn note_overflow(&mut self) {
        if self.open.len() + self.unconfirmed.len() > self.capacity {
            let nonces: BTreeSet<_> = self.open.values().chain(&self.unconfirmed).collect();
            self.overflowed |= nonces.len() > self.capacity;
        }
    }

    /// `op` has taken the lock.
    pub(crate) fn locked(&mut self, op: OpId) {
        if self.open.contains_key(&op) {
            self.answered.insert(op);
        }
    }

    /// Somebody else has the lock, so what `nonce` was known to have taken has lapsed. What was not
    /// answered may yet be executed.
    pub(crate) fn expired(&mut self, nonce: Nonce) {
        let Self { open, answered, .. } = self;
        open.retain(|op, open| *open != nonce || !answered.contains(op));
    }

    /// `op` has left nothing. `late`: the machine had stopped to listen, and may undo it all the same.
    pub(crate) fn had_no_effect(&mut self, op: OpId, late: bool) {
        if let Some(nonce) = self.open.remove(&op)
            && late
        {
            self.may_clean_up(nonce);
        }
    }

    /// The store is told to forget `nonce`, at `now`.
    pub(crate) fn cleanup_sent(&mut self, nonce: Nonce, now: Micros) {
        self.open.retain(|_, open| *open != nonce);
        self.cleanup_sent_at.entry(nonce).or_insert(now);
        self.unconfirmed.insert(nonce);
    }

    /// The store has done as it was told. What came since then is still open.
    pub(crate) fn acknowledge(&mut self, nonce: Nonce) {
        if !self.again.remove(&nonce) {
            self.unconfirmed.remove(&nonce);
        }
    }

    /// The store has nothing of `nonce`.
    pub(crate) fn confirm_absent(&mut self, nonce: Nonce) {
        self.open.retain(|_, open| *open != nonce);
        self.unconfirmed.remove(&nonce);
    }

    /// More was open at once, with `in_progress` that are being undone, than a machine must remember.
    pub(crate) fn has_overflowed(&mut self, in_progress: usize) -> bool {
        let open = self.open.values().enumerate();
        let first = |(at, nonce)| !self.open.values().take(at).any(|known| known == nonce);
        let distinct = open.filter(|one| first(*one)).take(self.capacity + 1).count();
        self.overflowed |= distinct + in_progress > self.capacity;
        self.overflowed
    }

    pub(crate) fn was_cleanup_sent(&self, nonce: Nonce) -> bool {
        self.cleanup_sent_at.contains_key(&nonce)
    }

    /// The clock went back: when a lease lapses cannot be told any more.
    pub(crate) fn disable_check(&mut self) {
        self.overflowed = true;
    }

    /// Nothing is said to be owed any more. `max_lifetime`: how long a lease lasts after it was undone in vain.
    pub(crate) fn close(&mut self, now: Micros, max_lifetime: Micros) -> Result<(), Violation> {
        let cleanup_sent_at = &self.cleanup_sent_at;
        let expired =
            |nonce| cleanup_sent_at.get(nonce).is_some_and(|at| now.abs_diff(*at) >= max_lifetime);
        let pending = self.open.iter().find(|(_, nonce)| !expired(nonce));
        require(self.overflowed || pending.is_none(), "S7", || {
            format!("nothing is said to be owed, but {pending:?} was never undone")
        })?;
        self.open.clear();
        self.answered.clear();
        self.unconfirmed.clear();
        self.again.clear();
        self.overflowed = false;
        Ok(())
    }
}
