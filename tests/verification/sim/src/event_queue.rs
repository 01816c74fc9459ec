//! The queue of scheduled events that the small simulations share.

use std::collections::BTreeMap;

use crate::clock::Micros;

/// Future events, by time and then in the order in which they were added.
#[derive(Debug)]
pub(crate) struct EventQueue<T> {
    events: BTreeMap<(Micros, u64), T>,
    added: u64,
}

impl<T> EventQueue<T> {
    pub(crate) const fn new() -> Self {
        Self { events: BTreeMap::new(), added: 0 }
    }

    pub(crate) fn add(&mut self, at: Micros, event: T) {
        self.added += 1;
        self.events.insert((at, self.added), event);
    }

    pub(crate) fn pop(&mut self) -> Option<(Micros, T)> {
        self.events.pop_first().map(|((at, _), event)| (at, event))
    }
}
