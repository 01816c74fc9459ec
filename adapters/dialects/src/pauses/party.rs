//! What is known about one side during one run.

use alloc::{collections::VecDeque, string::String, vec::Vec};

use tenure_core::Role;

use super::{Ending, Grant};

#[derive(Debug, Default)]
pub(super) struct Party {
    pub(super) has_started: bool,
    pub(super) ending: Option<Ending>,
    /// The labels of the points at which it waits. Concurrent tasks can wait at several.
    pub(super) waiting_at: VecDeque<String>,
    pub(super) points_passed: u32,
    pub(super) points_under_lock: u32,
    /// Whether it waits at the point that the schedule has chosen for it.
    pub(super) is_paused: bool,
    /// Whether the store's latest answer to it was that a lock is held.
    pub(super) waits_for_lock: bool,
    /// What it has not released. An expired grant stays, because its token is still in use.
    pub(super) grants: Vec<Grant>,
    /// Every name that it has been granted.
    pub(super) names: Vec<Vec<u8>>,
}

impl Party {
    pub(super) fn is_at_point(&self) -> bool {
        !self.waiting_at.is_empty()
    }

    /// Returns whether it is between two points, so that it is either working or blocked.
    pub(super) fn is_running(&self) -> bool {
        self.has_started && self.ending.is_none() && !self.is_at_point()
    }

    pub(super) const fn next_point(&self) -> u32 {
        self.points_passed.saturating_add(1)
    }

    /// Returns whether it has acquired the lock `name`, or another slot of the same semaphore.
    pub(super) fn has_acquired(&self, name: &[u8]) -> bool {
        let owner = |name| Role::split(name).0;
        self.names.iter().any(|own| owner(own) == owner(name))
    }
}
