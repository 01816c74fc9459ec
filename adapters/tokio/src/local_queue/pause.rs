//! Keeps a queue's [`Streak`], and the pause for other processes that it causes (L13).

use std::time::Duration;

use tenure_core::{LeaseConfig, Streak};
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Pause {
    pub(super) streak: Streak,
    /// The time of the first grant, from which the streak's times count.
    epoch: Option<Instant>,
    /// The settings of the latest grant.
    config: Option<LeaseConfig>,
    /// When the current pause ends.
    pub(super) until: Option<Instant>,
}

impl Pause {
    /// Records a grant with the settings `config`, which continues or ends the streak.
    pub(super) fn granted(&mut self, config: LeaseConfig) {
        self.epoch.get_or_insert_with(Instant::now);
        self.streak.granted(self.now());
        self.config = Some(config);
        self.until = None;
    }

    pub(super) const fn has_streak(&self) -> bool {
        self.streak.since.is_some()
    }

    /// Returns the length of the pause, if one is due after the holder's release.
    pub(super) fn due(&self) -> Option<Duration> {
        self.streak.pause_due(self.now(), self.config.as_ref()?)
    }

    /// Begins the pause, if one is due.
    pub(super) fn released(&mut self) {
        if let Some(config) = &self.config
            && let Some(length) = self.streak.released(self.now(), config)
        {
            self.until = Some(Instant::now() + length);
        }
    }

    fn now(&self) -> tenure_core::Instant {
        let elapsed = self.epoch.map_or(Duration::ZERO, |epoch| epoch.elapsed());
        tenure_core::Instant::ZERO.checked_add(elapsed).unwrap_or(tenure_core::Instant::NEVER)
    }
}
