//! Waits for a lock's release to be confirmed, even across a short outage of the store.

use std::{pin::pin, time::Duration};

use tenure::{LeaseConfig, Released};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use super::{report::Report, signals::Signals, waiting};
use crate::exit::Failure;

/// For this long, a release is neither reported as late nor interrupted by a signal.
const FIRST_ATTEMPT: Duration = Duration::from_secs(1);

/// What a run needs to wait for its releases.
pub(super) struct Releases {
    /// The value of `--release-timeout`.
    pub(super) timeout: Duration,
    /// The last failure of a release.
    pub(super) failure: watch::Receiver<Failure>,
}

impl Releases {
    /// Starts a release and waits for it, for at most the `remaining` time of the lease but for at
    /// least one attempt. Returns the signal that ended the wait, if any.
    pub(super) async fn wait<F: Future<Output = Released>>(
        &mut self,
        start: impl FnOnce() -> F,
        remaining: Duration,
        config: &LeaseConfig,
        signals: &mut Signals,
        report: &Report,
    ) -> Option<i32> {
        let started = Instant::now();
        let limit = self.timeout.min(remaining.max(config.attempt_timeout()));
        let left = || limit.saturating_sub(started.elapsed());
        self.failure.mark_unchanged();
        let mut release = pin!(start());
        let mut released = timeout(FIRST_ATTEMPT.min(limit), &mut release).await.ok();

        // Keep waiting until the limit or a signal, and report the first failure.
        let mut signal = None;
        let mut reported = false;
        while released.is_none() && signal.is_none() {
            tokio::select! {
                biased;
                outcome = &mut release => released = Some(outcome),
                () = sleep(left()) => break,
                Ok(()) = self.failure.changed(), if !reported && limit > config.attempt_timeout() => {
                    reported = true;
                    let error = self.failure.borrow().clone();
                    report.releasing(left(), &error);
                }
                number = waiting::fatal(signals) => signal = Some(number),
            }
        }

        match released {
            Some(released) if released.found_gone => report.released_gone(),
            Some(released) if released.confirmed => report.released(reported),
            _ => report.not_released(config.worst_case().map(|_| config.ttl())),
        }
        signal
    }

    /// Waits until a waiter has left the store's queue, which is when the future `left` completes.
    /// Returns whether it has left in time.
    ///
    /// The waiter's entry lasts for at most `ttl`. `refusal` is shown as the cause if this is slow.
    pub(super) async fn leave_queue(
        &self,
        left: impl Future<Output = ()>,
        ttl: Duration,
        refusal: &Failure,
        report: &Report,
    ) -> bool {
        let limit = self.timeout.min(ttl);
        let mut left = pin!(left);
        let rest = limit.saturating_sub(FIRST_ATTEMPT);
        let has_left = timeout(limit - rest, &mut left).await.is_ok();
        if has_left || rest.is_zero() {
            return has_left;
        }
        report.releasing(rest, refusal);
        timeout(rest, left).await.is_ok()
    }
}
