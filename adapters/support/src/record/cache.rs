use std::{collections::HashMap, fmt, sync::Mutex};

use tenure_core::Instant;
use tenure_dialects::record::Seen;
use tenure_store::LockName;

use crate::mutex::locked;

/// The last known state of each lock's record.
#[derive(Default)]
pub(super) struct RecordCache(Mutex<State>);

#[derive(Default)]
struct State {
    records: HashMap<LockName, Seen>,
    /// The size at which the entries of free locks are removed.
    sweep_at: usize,
}

impl RecordCache {
    pub(super) fn get(&self, lock: &LockName) -> Option<Seen> {
        locked(&self.0).records.get(lock).copied()
    }

    /// Stores `seen` and returns it. If the same version is already known, the earlier observation
    /// is kept instead, because a holder's TTL counts from then.
    pub(super) fn put(&self, lock: &LockName, seen: Seen, now: Instant) -> Seen {
        let mut state = locked(&self.0);
        let seen = state.records.get(lock).map_or(seen, |earlier| seen.or_earlier(*earlier));
        if state.records.len() >= state.sweep_at {
            // Acquiring a free lock without an entry costs only one more request.
            state.records.retain(|_, seen| seen.remaining(now).is_some());
            state.sweep_at = (state.records.len() * 2).max(1_024);
        }
        state.records.insert(lock.clone(), seen);
        seen
    }
}

impl fmt::Debug for RecordCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RecordCache({})", locked(&self.0).records.len())
    }
}
