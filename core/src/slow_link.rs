//! Which waiters allow their requests too little time for the connection to the store.
//!
//! A queue then asks with the settings of a waiter that allows more, so that one at the front does
//! not block the others (L14). For Tenure's own drivers; not a stable API.
#![expect(clippy::exhaustive_structs, reason = "JavaScript keeps the fields between two calls")]

use core::time::Duration;

/// Remembers the longest request that has timed out, until a faster one is answered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlowLink {
    /// That request.
    pub longest: Option<TimedOut>,
}

/// A request that has timed out. Requests are ordered by their limit first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimedOut {
    /// Its waiter's attempt timeout, or a setting with which that grows.
    pub limit: Duration,
    /// How long it had. An adapter may give up before the attempt timeout.
    pub after: Duration,
}

impl SlowLink {
    /// Records a request that has timed out.
    pub fn timed_out(&mut self, request: TimedOut) {
        self.longest = self.longest.max(Some(request));
    }

    /// Records a request that was answered in time.
    pub fn replied(&mut self, took: Duration) {
        self.longest.take_if(|longest| took < longest.after);
    }

    /// Returns the longest limit that is known to be too short.
    #[must_use]
    pub fn too_short(&self) -> Option<Duration> {
        self.longest.map(|longest| longest.limit)
    }

    /// Returns whether requests with this limit may be answered in time.
    #[must_use]
    pub fn suits(&self, limit: Duration) -> bool {
        self.too_short().is_none_or(|too_short| limit > too_short)
    }
}
