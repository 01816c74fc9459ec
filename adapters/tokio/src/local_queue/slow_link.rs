//! Tracks which attempt timeouts are too short for the connection to the store.
//!
//! The queue then asks with the settings of a waiter that allows more time, so that an impatient
//! waiter at the front does not block the others (L14).

use std::time::Duration;

use crate::context::LockContext;

/// Remembers the longest request that has timed out, until a faster one is answered.
#[derive(Default)]
pub(super) struct SlowLink {
    longest: Option<TimedOut>,
}

/// A request that timed out. Requests are ordered by their attempt timeout first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct TimedOut {
    attempt_timeout: Duration,
    /// How long the request had. An adapter may give up before the attempt timeout.
    after: Duration,
}

impl SlowLink {
    pub(super) fn timed_out(&mut self, lock: &LockContext, after: Duration) {
        let request = TimedOut { attempt_timeout: lock.config.attempt_timeout(), after };
        if self.longest.is_none_or(|longest| request > longest) {
            self.longest = Some(request);
        }
    }

    pub(super) fn replied(&mut self, took: Duration) {
        if self.longest.is_some_and(|longest| took < longest.after) {
            self.longest = None;
        }
    }

    /// Returns the longest attempt timeout that is known to be too short.
    pub(super) fn too_short(&self) -> Option<Duration> {
        self.longest.map(|longest| longest.attempt_timeout)
    }

    /// Returns whether the requests of `lock` may be answered in time.
    pub(super) fn suits(&self, lock: &LockContext) -> bool {
        self.too_short().is_none_or(|too_short| lock.config.attempt_timeout() > too_short)
    }
}
