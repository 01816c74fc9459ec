//! The probes of a local queue whose store blocks. A *probe* is an acquire that does not wait.
//!
//! A request that blocks is never refused, so it cannot tell a held lock from a silent store. A
//! probe, sent before or alongside it, can. That lets a wait end as `Busy` only if the lock was
//! really taken (L16).

use std::time::Duration;

use tokio::time::Instant;

use super::attempt::Attempt;

/// The state of a queue's latest probe.
#[derive(Default)]
pub(super) struct Probe {
    pub(super) running: Option<Attempt>,
    /// When the latest probe began.
    started_at: Option<Instant>,
}

impl Probe {
    pub(super) fn started(&mut self, attempt: Attempt, now: Instant) {
        self.running = Some(attempt);
        self.started_at = Some(now);
    }

    pub(super) const fn has_finished_one(&self) -> bool {
        self.started_at.is_some() && self.running.is_none()
    }

    /// Returns when the next probe is due, if they are repeated at this `interval`.
    pub(super) fn next_at(&self, interval: Duration, now: Instant) -> Instant {
        self.started_at.map_or(now, |started_at| started_at + interval)
    }
}
