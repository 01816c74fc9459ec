//! Repeats a ticket's requests, as the core decides.

use std::time::Duration;

use tenure_core::Detached;
use tenure_store::StoreError;
use tenure_support::timeouts;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use crate::store_call;

/// How a ticket's requests are retried. The libraries use the default, and only the `tenure`
/// command changes it.
#[derive(Clone, Debug, Default)]
#[expect(clippy::exhaustive_structs, reason = "only the command builds it")]
pub struct Retries {
    /// For how long a request is retried.
    pub limit: Option<Duration>,
    /// The timeout of one request.
    pub attempt_timeout: Option<Duration>,
    /// Receives the message of each failure that is retried.
    pub failures: Option<watch::Sender<String>>,
}

impl Retries {
    /// Calls `attempt` again and again while `is_temporary` accepts its error. `attempt` must apply
    /// its own timeout.
    ///
    /// # Errors
    ///
    /// The error of the last attempt.
    pub async fn repeat<T, E: ToString, F: Future<Output = Result<T, E>>>(
        &self,
        attempt: impl Fn() -> F,
        is_temporary: fn(&E) -> bool,
    ) -> Result<T, E> {
        let started = Instant::now();
        let mut attempts = 0;
        loop {
            let error = match attempt().await {
                Err(error) if is_temporary(&error) => error,
                result => return result,
            };

            attempts += 1;
            let Some(pause) = Detached::retry_pause(attempts, started.elapsed(), self.limit) else {
                return Err(error);
            };
            if let Some(failures) = &self.failures {
                failures.send_replace(error.to_string());
            }
            sleep(pause).await;
        }
    }

    pub(crate) async fn request<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        send: impl Fn() -> F,
    ) -> Result<T, StoreError> {
        let attempt = || async {
            timeout(self.timeout(), send()).await.unwrap_or_else(|_| Err(store_call::timed_out()))
        };
        self.repeat(attempt, |error| !store_call::is_permanent(error)).await
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.attempt_timeout.unwrap_or(timeouts::DEFAULT)
    }
}
