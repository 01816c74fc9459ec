//! The timeout policy of every network store.

use std::{fmt, time::Duration};

use tenure_store::StoreError;
use tokio::time::{Instant, timeout};

/// The timeout for a request that has none of its own.
pub const DEFAULT: Duration = Duration::from_secs(5);

/// Returns how long a request with `time_left` may wait before it is sent: 90% of that time, so that
/// the state machine learns that it was not sent before it would assume an unknown outcome.
#[must_use]
pub fn before_sending(time_left: Option<Duration>) -> Duration {
    time_left.unwrap_or(DEFAULT).mul_f32(0.9)
}

/// Waits up to `limit` for a connection to `server`.
///
/// # Errors
///
/// The error of `connecting`, or a `NotSent` error after `limit`.
pub async fn connection<T>(
    server: &(impl fmt::Display + Sync + ?Sized),
    limit: Duration,
    connecting: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    timeout(limit, connecting).await.unwrap_or_else(|_| {
        Err(StoreError::not_sent(format!("{server}: no connection within {limit:.1?}")))
    })
}

/// Waits up to [`DEFAULT`] for a request that no state machine times, such as a fence check.
///
/// # Errors
///
/// The error of `request`, or an `Unknown` error after the timeout.
pub async fn reply<T, E: From<StoreError>>(
    server: &(impl fmt::Display + Sync + ?Sized),
    request: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    timeout(DEFAULT, request).await.unwrap_or_else(|_| {
        Err(StoreError::unknown(format!("{server}: no reply within {DEFAULT:?}")).into())
    })
}

/// Records when a waiter last confirmed that its watch had missed no change. A poll reads the
/// store's whole queue, so a waiter with a live watch polls only once per TTL, but at least every
/// 30 s.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct WatchCheck(Instant);

impl WatchCheck {
    /// Returns whether it is time for a poll.
    #[must_use]
    pub fn is_due(self, ttl: Duration) -> bool {
        self.0.elapsed() >= ttl.min(Duration::from_secs(30))
    }
}

impl Default for WatchCheck {
    fn default() -> Self {
        Self(Instant::now())
    }
}
