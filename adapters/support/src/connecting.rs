//! The timeout of a connect, and *hedging*: starting further attempts while the first has no
//! result.

use std::{fmt, future::poll_fn, pin::pin, task::Poll, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tenure_store::{ConnectError, StoreError, UrlOptions};
use tokio::time::{Instant, sleep, timeout};

use crate::timeouts;

/// The default of `connect_timeout`.
pub const TIMEOUT: Duration = Duration::from_secs(15);

/// Stands for no timeout, and can still be added to an instant.
const UNLIMITED: Duration = Duration::from_secs(365 * 24 * 3_600);

/// The time between hedged attempts. It is shorter than the default attempt timeout, so that a new
/// connect has begun by each retry of a request.
const HEDGE_INTERVAL: Duration = Duration::from_millis(4_500);
/// The time until the next hedged attempt after one has failed.
const HEDGE_RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Takes the option `connect_timeout`: seconds, or a number with `s` or `ms`. As in libpq, zero or
/// less means no limit. An empty value, as from an unset variable, means [`TIMEOUT`].
///
/// # Errors
///
/// [`ConnectError::Invalid`] if the value is malformed.
pub fn take_timeout(options: &mut UrlOptions) -> Result<Duration, ConnectError> {
    let Some(text) = options.take("connect_timeout").filter(|text| !text.is_empty()) else {
        return Ok(TIMEOUT);
    };
    let (number, per_second) = match text.trim().strip_suffix("ms") {
        Some(number) => (number, 1_000.0),
        None => (text.trim().strip_suffix('s').unwrap_or(&text), 1.0),
    };
    match number.trim().parse::<f64>().ok().filter(|number| number.is_finite()) {
        Some(..=0.0) => Ok(UNLIMITED),
        Some(number) => {
            Ok(Duration::from_secs_f64(UNLIMITED.as_secs_f64().min(number / per_second)))
        }
        None => Err(ConnectError::Invalid(
            "the option `connect_timeout` is malformed: write a number of seconds, or a number with \
             s or ms, as in 30, 30s or 500ms"
                .into(),
        )),
    }
}

/// Returns whether a connect that began at `started` took so long that a request could time out
/// while it opens a further connection. That connection should then be opened in advance.
#[must_use]
pub fn was_slow(started: Instant) -> bool {
    started.elapsed() > timeouts::DEFAULT / 2
}

/// Limits a store's `connect` or `init`.
///
/// # Errors
///
/// The error of `connecting`, or [`ConnectError::Unreachable`] after `limit`.
pub async fn within<T>(
    server: &(impl fmt::Display + Sync),
    limit: Duration,
    connecting: impl Future<Output = Result<T, ConnectError>>,
) -> Result<T, ConnectError> {
    timeout(limit, connecting).await.unwrap_or_else(|_| {
        Err(ConnectError::Unreachable(StoreError::not_sent(format!(
            "{server}: no answer within {limit:?}; check the host, the port and any firewall, or \
             raise connect_timeout"
        ))))
    })
}

/// Returns the timeout for a step whose more specific error must arrive within `limit`.
#[must_use]
pub fn just_within(limit: Duration) -> Duration {
    limit.saturating_sub((limit / 10).min(Duration::from_millis(250)))
}

/// Returns how long a self-check waits for the remaining servers, once enough servers have answered
/// a connect that began at `started`. Healthy servers take about as long as those did. The connect
/// timeout must not shorten this, or a healthy server would go unchecked.
#[must_use]
pub fn time_for_others(started: Instant, at_least: Duration) -> Duration {
    at_least.max(2 * started.elapsed())
}

/// Runs `attempt`, and starts further attempts beside it for as long as it has no result.
///
/// A slow link needs one attempt to continue, while lost packets or a failover need a new one.
///
/// # Errors
///
/// The error of the first attempt. The others may fail only because it uses the last connection
/// that the server allows.
pub async fn hedged<T, E, F: Future<Output = Result<T, E>>>(
    attempt: impl Fn() -> F,
) -> Result<T, E> {
    let mut first = Box::pin(attempt());
    let mut others = FuturesUnordered::new();
    let mut next = pin!(sleep(HEDGE_INTERVAL));
    poll_fn(move |cx| {
        if let Poll::Ready(outcome) = first.as_mut().poll(cx) {
            return Poll::Ready(outcome);
        }
        loop {
            while let Poll::Ready(Some(outcome)) = others.poll_next_unpin(cx) {
                // The outer result is that of the attempt's timeout.
                match outcome {
                    Ok(Ok(connection)) => return Poll::Ready(Ok(connection)),
                    Ok(Err(_)) => next.as_mut().reset(Instant::now() + HEDGE_RETRY_PAUSE),
                    Err(_) => {}
                }
            }
            std::task::ready!(next.as_mut().poll(cx));
            next.as_mut().reset(Instant::now() + HEDGE_INTERVAL);
            others.push(timeout(TIMEOUT, Box::pin(attempt())));
        }
    })
    .await
}
