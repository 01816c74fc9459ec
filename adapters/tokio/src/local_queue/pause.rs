//! Decides when a process that passes a lock among its own waiters pauses, so that other processes
//! can acquire it (L13).

use std::time::Duration;

use tenure_core::LeaseConfig;
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Pause {
    /// Whether the next grant follows a local holder, with no other process in between.
    pub(super) follows_holder: bool,
    streak: Option<Streak>,
    /// When the current pause ends.
    pub(super) until: Option<Instant>,
}

/// Consecutive grants, each of which has followed a local holder.
#[derive(Clone, Copy)]
struct Streak {
    since: Instant,
    /// The settings of the latest grant.
    config: LeaseConfig,
}

impl Pause {
    /// Records a grant with the settings `config`, which continues or ends the streak.
    pub(super) fn granted(&mut self, config: LeaseConfig) {
        if self.follows_holder {
            let since = self.streak.map_or_else(Instant::now, |streak| streak.since);
            self.streak = Some(Streak { since, config });
        } else {
            self.streak = None;
        }

        self.follows_holder = false;
        self.until = None;
    }

    pub(super) const fn has_streak(&self) -> bool {
        self.streak.is_some()
    }

    /// Returns the length of the pause, if one is due after the holder's release.
    pub(super) fn due(&self) -> Option<Duration> {
        let streak = self.streak?;
        streak.config.pause_for_others(streak.since.elapsed())
    }

    /// Begins the pause, if one is due.
    pub(super) fn released(&mut self) {
        if let Some(length) = self.due() {
            self.until = Some(Instant::now() + length);
            self.streak = None;
        }
    }
}
