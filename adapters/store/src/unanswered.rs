use std::time::Duration;

use tenure_core::Instant;

use crate::{Clock as _, SystemClock};

/// A drop guard that detects a half-open connection, for adapters that share one connection among
/// many requests.
///
/// Create it when a request is sent, and call [`over`](Self::over) when the reply arrives. If it is
/// dropped after 90% of the request's timeout, and at least 50 ms, the request has timed out. The
/// guard then discards the connection, so that no other request waits on it. An earlier drop counts
/// as a cancellation and has no effect.
#[derive(Debug)]
#[must_use = "keep it until the request is answered or abandoned"]
pub struct Unanswered<G: FnOnce()> {
    sent: Instant,
    threshold: Duration,
    give_up: Option<G>,
}

impl<G: FnOnce()> Unanswered<G> {
    /// Creates the guard for a request that is being sent with the timeout `time_left`. `give_up`
    /// must ensure that the connection is not used again.
    pub fn new(time_left: Duration, give_up: G) -> Self {
        /// A shorter wait shows nothing about the connection, however short the timeout is.
        const MIN_THRESHOLD: Duration = Duration::from_millis(50);
        let threshold = time_left.mul_f32(0.9).max(MIN_THRESHOLD);
        Self { sent: SystemClock.now(), threshold, give_up: Some(give_up) }
    }

    /// Disarms the guard, because the reply has arrived.
    pub fn over(mut self) {
        self.give_up = None;
    }
}

impl<G: FnOnce()> Drop for Unanswered<G> {
    fn drop(&mut self) {
        if let Some(give_up) = self.give_up.take()
            && SystemClock.now().saturating_since(self.sent) >= self.threshold
        {
            give_up();
        }
    }
}
