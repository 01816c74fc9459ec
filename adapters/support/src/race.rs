use std::time::Duration;

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::timeout;

/// Tries several hosts in order, and returns the first connection that succeeds.
///
/// The next attempt starts as soon as one fails, or after `stagger` without a result. Slow attempts
/// continue meanwhile.
///
/// # Errors
///
/// Every attempt failed. The errors are in the order in which they occurred.
pub async fn race_connect<T, E, F: Future<Output = Result<T, E>>>(
    attempts: impl IntoIterator<Item = F>,
    stagger: Duration,
) -> Result<T, Vec<E>> {
    let mut running = FuturesUnordered::new();
    let mut errors = Vec::new();
    for attempt in attempts {
        running.push(attempt);
        if let Ok(Some(outcome)) = timeout(stagger, running.next()).await {
            match outcome {
                Ok(connection) => return Ok(connection),
                Err(error) => errors.push(error),
            }
        }
    }
    while let Some(outcome) = running.next().await {
        match outcome {
            Ok(connection) => return Ok(connection),
            Err(error) => errors.push(error),
        }
    }
    Err(errors)
}
