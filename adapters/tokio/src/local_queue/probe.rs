//! The probes of a local queue whose store blocks. A *probe* is an acquire that does not wait.
//!
//! A request that blocks is never refused, so it cannot tell a held lock from a silent store. A
//! probe, sent before or alongside it, can. That lets a wait end as `Busy` only if the lock was
//! really taken (L16). A store that reports the progress of a wait needs no probe before it.

use std::time::Duration;

use tokio::time::Instant;

use super::attempt::Attempt;

/// The state of a queue's latest probe.
#[derive(Default)]
pub(super) struct Probe {
    pub(super) running: Option<Attempt>,
    /// When the latest probe began.
    started_at: Option<Instant>,
    /// Whether a new waiter needs an answer that the attempt would not bring in time.
    pub(super) is_wanted: bool,
}

impl Probe {
    pub(super) fn started(&mut self, attempt: Attempt, now: Instant) {
        self.running = Some(attempt);
        self.started_at = Some(now);
        self.is_wanted = false;
    }

    pub(super) const fn has_finished_one(&self) -> bool {
        self.started_at.is_some() && self.running.is_none()
    }

    /// Returns when the next probe is due, if they are repeated at this `interval`.
    pub(super) fn next_at(&self, interval: Duration, now: Instant) -> Instant {
        self.started_at.map_or(now, |started_at| started_at + interval)
    }
}
