//! When a process that passes a lock among its own waiters pauses, so that others can acquire it
//! (L13). For Tenure's own drivers; not a stable API.

use core::time::Duration;

use crate::{Instant, LeaseConfig};

/// Consecutive grants to one process, each of which has followed its own holder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "JavaScript keeps the fields between two calls")]
pub struct Streak {
    /// Whether the next grant follows an own holder, with no other process in between.
    pub follows_own_holder: bool,
    /// The first grant that has. Counting from then means that one long lease causes no pause.
    pub since: Option<Instant>,
}

impl Streak {
    /// Records that a caller waits for a holder in its own process.
    pub const fn found_own_holder(&mut self) {
        self.follows_own_holder = true;
    }

    /// Records that the store has refused a waiter, so that another process has had a turn.
    pub const fn found_other_holder(&mut self) {
        self.follows_own_holder = false;
    }

    /// Records a grant, which continues or ends the streak.
    pub fn granted(&mut self, now: Instant) {
        self.since = self.follows_own_holder.then(|| self.since.unwrap_or(now));
        self.follows_own_holder = false;
    }

    /// Returns the pause that a release would begin. `config` is that of the holder.
    #[must_use]
    pub fn pause_due(&self, now: Instant, config: &LeaseConfig) -> Option<Duration> {
        config.pause_for_others(now.saturating_since(self.since?))
    }

    /// Records the holder's release, and returns how long to leave the lock free, if at all.
    pub fn released(&mut self, now: Instant, config: &LeaseConfig) -> Option<Duration> {
        let pause = self.pause_due(now, config)?;
        self.since = None;
        Some(pause)
    }
}
