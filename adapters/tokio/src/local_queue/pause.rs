//! When a process that passes a lock among its own waiters leaves it to other processes (L13).

use std::{mem, time::Duration};

use tenure_core::LeaseConfig;
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Pause {
    /// Whether the next grant follows a local holder, with no other process in between.
    pub(super) follows_holder: bool,
    /// Since when every grant has done so, and the settings of the latest.
    passed: Option<(Instant, LeaseConfig)>,
    pub(super) until: Option<Instant>,
}

impl Pause {
    pub(super) fn granted(&mut self, config: LeaseConfig) {
        let since = || self.passed.map_or_else(Instant::now, |(since, _)| since);
        self.passed = mem::take(&mut self.follows_holder).then(|| (since(), config));
        self.until = None;
    }

    pub(super) const fn is_counting(&self) -> bool {
        self.passed.is_some()
    }

    /// Returns the length of the pause, if one is due after the holder's release.
    pub(super) fn due(&self) -> Option<Duration> {
        self.passed.and_then(|(since, config)| config.pause_for_others(since.elapsed()))
    }

    pub(super) fn released(&mut self) {
        if let Some(length) = self.due() {
            (self.until, self.passed) = (Some(Instant::now() + length), None);
        }
    }
}
