//! Explains why a lease is ending.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use tenure::{Clock as _, Instant, LossReason, Lost, StoreError, SystemClock};
use tenure_support::locked;

use crate::{
    error::Error,
    status::tenure_client_status::{TENURE_CLIENT_LEASE_LOST, TENURE_CLIENT_STOPPING},
};

/// The time and the message of the last failed request of an acquire or of its lease.
#[derive(Clone, Default)]
pub(crate) struct LastFailure(Arc<Mutex<Option<(Instant, String)>>>);

impl LastFailure {
    pub(crate) fn record(&self, error: &StoreError) {
        *locked(&self.0) = Some((now(), error.to_string()));
    }

    /// Returns a clause for the end of a message, or nothing if no request has failed.
    fn clause(&self) -> String {
        let failure = locked(&self.0);
        let Some((when, error)) = failure.as_ref() else { return String::new() };
        let seconds = now().saturating_since(*when).as_secs_f64();
        format!(" (a request failed {seconds:.1} s ago: {error})")
    }
}

/// What is known about a lease besides its status.
#[derive(Clone)]
pub(crate) struct Causes {
    failure: LastFailure,
    /// When the warning for `at_most` is due.
    limit_warning: Option<Instant>,
    /// When `at_most` has passed.
    limit: Option<Instant>,
}

impl Causes {
    /// Call this at the grant. It clears `failure`, because failures during the wait do not explain
    /// the end of the lease.
    pub(crate) fn new(failure: LastFailure, at_most: Option<Duration>, grace: Duration) -> Self {
        *locked(&failure.0) = None;
        // Half a grace period early, because the grant reaches the caller with a delay.
        let warning = at_most.map(|limit| limit.saturating_sub(grace + grace / 2));
        let after = |delay| now().checked_add(delay);
        Self { failure, limit_warning: warning.and_then(after), limit: at_most.and_then(after) }
    }

    /// Returns the time until `at_most` has passed, even if the lease is lost earlier.
    pub(crate) fn time_to_limit(&self) -> Option<Duration> {
        self.limit.map(|limit| limit.saturating_since(now()))
    }

    /// Returns the status for the grace period, with its likely cause.
    pub(crate) fn stopping(&self, remaining: Duration) -> Error {
        let cause = if self.limit_warning.is_some_and(|due| due <= now()) {
            "it is near its time limit (at_most)"
        } else {
            "it could not be renewed"
        };
        let remaining = remaining.as_millis();
        let failure = self.failure.clause();
        let message = format!("the lease ends in {remaining} ms: {cause}{failure}");
        Error::new(TENURE_CLIENT_STOPPING, message)
    }

    pub(crate) fn lost(&self, reason: LossReason) -> Error {
        let message = format!("{}{}", Lost::from(reason), self.failure.clause());
        Error::new(TENURE_CLIENT_LEASE_LOST, message)
    }
}

fn now() -> Instant {
    SystemClock::default().now()
}
