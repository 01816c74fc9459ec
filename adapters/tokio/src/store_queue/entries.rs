//! Decides which of a process's entries in a store's queue need to watch and poll.

use std::{collections::BTreeMap, mem, task::Waker};

/// How many entries are *active*, that is, watch and poll. With several, the next ones set up their
/// watches during a hand-off.
const ACTIVE: usize = 4;

/// The entries of one lock and mode. One that is behind several others cannot be granted next, and
/// is dormant until they leave.
///
/// Only the store knows the order. But an entry must be behind every entry that was confirmed
/// before it was requested, as long as the store keeps those. So each request and confirmation is
/// an *event* with a rising number.
#[derive(Default)]
pub(super) struct Entries {
    events: u64,
    /// Maps each entry's ID, which is the event of its confirmation, to the event of its request.
    confirmed: BTreeMap<u64, u64>,
    /// The wakers of the dormant entries, by the event of their request.
    dormant: BTreeMap<u64, Waker>,
    /// How many readers have been granted. Readers hold the lock together, so each grant makes one
    /// more entry active.
    pub(super) granted_readers: usize,
}

impl Entries {
    pub(super) const fn next_event(&mut self) -> u64 {
        self.events += 1;
        self.events
    }

    /// Adds an entry that the store has confirmed, and returns its ID.
    pub(super) fn add(&mut self, requested: u64, waker: &Waker) -> u64 {
        if requested > self.last_active() {
            self.dormant.insert(requested, waker.clone());
        }

        let id = self.next_event();
        self.confirmed.insert(id, requested);
        id
    }

    pub(super) fn is_dormant(&self, id: u64) -> bool {
        self.confirmed.get(&id).is_some_and(|requested| self.dormant.contains_key(requested))
    }

    pub(super) fn activate(&mut self, id: u64) {
        if let Some(requested) = self.confirmed.get(&id) {
            self.dormant.remove(requested);
        }
    }

    /// Activates the oldest dormant entry, and returns its waker.
    pub(super) fn activate_oldest(&mut self) -> Option<Waker> {
        self.dormant.pop_first().map(|(_, waker)| waker)
    }

    /// Returns whether enough entries seem to be ahead of this one that it would be dormant.
    pub(super) fn is_far_back(&self, id: u64) -> bool {
        self.confirmed.get(&id).is_some_and(|requested| *requested > self.last_active())
    }

    /// Removes an entry, and returns the wakers of those that become active.
    pub(super) fn remove(&mut self, id: u64) -> Vec<Waker> {
        self.activate(id);
        self.confirmed.remove(&id);

        let still_dormant = self.dormant.split_off(&self.last_active());
        let activated = mem::replace(&mut self.dormant, still_dormant);
        activated.into_values().collect()
    }

    /// Returns the event after which a requested entry is dormant.
    fn last_active(&self) -> u64 {
        let active = ACTIVE + self.granted_readers;
        self.confirmed.keys().nth(active - 1).copied().unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_dormant_only_while_enough_others_are_certainly_ahead() {
        let mut entries = Entries::default();

        // One entry is requested first but confirmed last. Six others come in between.
        let slow = entries.next_event();
        let ids = [(); ACTIVE + 2].map(|()| {
            let requested = entries.next_event();
            entries.add(requested, Waker::noop())
        });
        let slow = entries.add(slow, Waker::noop());

        assert!(!entries.is_dormant(slow), "the store may have it first");
        assert_eq!(ids.map(|id| entries.is_dormant(id)), [false, false, false, false, true, true]);

        // Only the removal of an entry that is certainly ahead activates another.
        assert!(entries.remove(slow).is_empty());
        assert_eq!(entries.remove(ids[1]).len(), 1);
        assert!(!entries.is_dormant(ids[4]) && entries.is_dormant(ids[5]));
    }
}
