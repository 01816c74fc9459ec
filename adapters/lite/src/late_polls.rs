//! Notices that a holder's call is polled late, because its work blocks or the process was paused.

use alloc::{format, string::String};
use core::time::Duration;

use tenure_core::Instant;

use crate::alarm::{LONGEST_SLEEP, after};

/// A poll is late if its delay exceeds the attempt timeout divided by this: 0.5 s by default.
const TOLERANCE_DIVISOR: u32 = 10;

pub(crate) struct LatePolls {
    attempt_timeout: Duration,
    last_poll: Instant,
    /// When the next poll is due.
    due: Instant,
    /// The time between the current poll and the one before, or zero if it is not late.
    gap: Duration,
    /// The longest gap since the last renewal.
    longest_gap: Duration,
    /// See [`Self::head_start_end`].
    head_start_end: Instant,
}

impl LatePolls {
    pub(crate) const fn new(attempt_timeout: Duration) -> Self {
        Self {
            attempt_timeout,
            last_poll: Instant::ZERO,
            due: Instant::NEVER,
            gap: Duration::ZERO,
            longest_gap: Duration::ZERO,
            head_start_end: Instant::ZERO,
        }
    }

    /// Records that the work is about to run, and that the lease needs a poll at `until`.
    pub(crate) fn expect_poll(&mut self, until: Instant) {
        self.due = until.clamp(self.last_poll, after(self.last_poll, LONGEST_SLEEP));
    }

    pub(crate) fn polled(&mut self, now: Instant) {
        let tolerance = self.attempt_timeout / TOLERANCE_DIVISOR;
        if now.saturating_since(self.due) > tolerance {
            self.gap = now.saturating_since(self.last_poll);
            self.longest_gap = self.longest_gap.max(self.gap);
            self.head_start_end = after(now, tolerance);
        } else {
            self.gap = Duration::ZERO;
        }

        self.last_poll = now;
        self.due = Instant::NEVER;
    }

    /// Forgets the late polls before the current one, since the lease has survived them.
    pub(crate) const fn renewed(&mut self) {
        self.longest_gap = self.gap;
    }

    /// Returns until when the work is held back after a late poll, so that a renewal can finish. A
    /// client library needs several polls for one request, and work that has just blocked would
    /// delay each of them.
    pub(crate) const fn head_start_end(&self) -> Instant {
        self.head_start_end
    }

    /// Returns whether this poll is so late that a request fails even on a healthy store.
    pub(crate) fn explains_failures(&self) -> bool {
        self.gap >= self.attempt_timeout
    }

    /// Returns the cause to report for a loss: the longest late poll, the last `failure` of a
    /// request, or both.
    pub(crate) fn cause(&self, failure: Option<&str>) -> Option<String> {
        if self.longest_gap.is_zero() {
            return failure.map(String::from);
        }

        let mut cause = format!(
            "the call was polled late, after {} ms: the work did not yield, the executor was \
             blocked, or the process was paused",
            self.longest_gap.as_millis()
        );
        if let Some(failure) = failure {
            cause.push_str("; a request also failed: ");
            cause.push_str(failure);
        }
        Some(cause)
    }
}
