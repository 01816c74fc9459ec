//! What the pause test knows about one of its two functions (a *side*) during one run.
//!
//! A *point* is a labelled place in the side's code at which the test can pause it.

use alloc::{collections::VecDeque, string::String, vec::Vec};

use tenure_core::Role;

use crate::{Ending, Grant, Point, timeline::one_line};

/// A point counts as a write if its label, in lower case, contains one of these words.
const WRITES: [&str; 4] = ["insert", "update", "delete", "write"];

/// The progress of one side in the current run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Party {
    pub(crate) has_started: bool,
    pub(crate) ending: Option<Ending>,
    /// The points at which it waits. Concurrent tasks can wait at several.
    pub(crate) waiting_at: VecDeque<Reached>,
    pub(crate) points_passed: u32,
    pub(crate) points_under_lock: u32,
    points_at_writes: u32,
    last_label: String,
    /// Whether it waits at the point that the schedule has chosen for it.
    pub(crate) is_paused: bool,
    /// Whether the store's latest answer to it was that a lock is held.
    pub(crate) waits_for_lock: bool,
    /// The grants that it has not released. An expired grant stays in the list, because the side
    /// still uses its token.
    pub(crate) grants: Vec<Grant>,
    /// Every name that it has been granted.
    pub(crate) names: Vec<Vec<u8>>,
}

/// A [`Point`] that a side has reached.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reached {
    pub(crate) label: String,
    pub(crate) is_own: bool,
}

impl From<Point<'_>> for Reached {
    fn from(point: Point<'_>) -> Self {
        let (Point::User(label) | Point::Own(label)) = point;
        Self { label: one_line(label), is_own: matches!(point, Point::Own(_)) }
    }
}

impl Party {
    pub(crate) fn is_at_point(&self) -> bool {
        !self.waiting_at.is_empty()
    }

    /// Returns whether it is between two points, so that it is either working or blocked.
    pub(crate) fn is_running(&self) -> bool {
        self.has_started && self.ending.is_none() && !self.is_at_point()
    }

    pub(crate) const fn next_point(&self) -> u32 {
        self.points_passed.saturating_add(1)
    }

    pub(crate) fn count_point(&mut self, label: String) {
        self.points_passed = self.next_point();
        if !self.grants.is_empty() {
            self.points_under_lock = self.points_under_lock.saturating_add(1);
        }

        let words = label.to_ascii_lowercase();
        if WRITES.iter().any(|write| words.contains(write)) {
            self.points_at_writes = self.points_at_writes.saturating_add(1);
        }
        self.last_label = label;
    }

    /// Returns whether this run has left out work that the `earlier` run did.
    ///
    /// Fewer points alone do not show that, because a cache may have saved reads. A cache does not
    /// save writes, or change the point at which the function ends.
    pub(crate) fn has_done_less_than(&self, earlier: &Self) -> bool {
        let has_fewer_writes = self.points_at_writes < earlier.points_at_writes;
        let ends_elsewhere = self.last_label != earlier.last_label;
        self.points_passed < earlier.points_passed && (has_fewer_writes || ends_elsewhere)
    }

    /// Returns whether it has acquired the lock `name`, or another slot of the same semaphore.
    pub(crate) fn has_acquired(&self, name: &[u8]) -> bool {
        let owner = |name| Role::split(name).0;
        self.names.iter().any(|own| owner(own) == owner(name))
    }
}
