use std::time::Duration;

use tenure_core::Failure;
use tenure_store::{ErrorKind, StoreError};

/// How often a throttled request is repeated. Some services allow one write a second to a record.
const RETRIES: usize = 3;

/// The longest pause before a retry.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// Repeats a request that no state machine retries, up to three times, while it is throttled and so
/// was certainly not executed. It pauses for as long as the service asks, or else for one second.
///
/// # Errors
///
/// The last attempt's error. A service that asks for a pause of more than 2 s gets no retry.
pub async fn retry_throttled<T, F>(attempt: impl Fn() -> F) -> Result<T, StoreError>
where
    F: Future<Output = Result<T, StoreError>>,
{
    for _ in 0..RETRIES {
        let error = match attempt().await {
            Err(error) if error.kind() == ErrorKind::Overloaded => error,
            outcome => return outcome,
        };
        let Failure::Refused { permanent: false, retry_after } = error.failure() else {
            return Err(error);
        };
        let pause = retry_after.unwrap_or(MAX_PAUSE / 2);
        if pause > MAX_PAUSE {
            return Err(error);
        }
        tokio::time::sleep(pause).await;
    }
    attempt().await
}
