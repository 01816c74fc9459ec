//! Checks the server before the first request of sqlx or redis-rs.

use core::{fmt, time::Duration};
use std::sync::OnceLock;

use tenure_core::Failure;
use tokio::sync::Mutex;

use crate::{backend::BackendError, host::Host as _, tokio::Tokio};

/// The result of a client's self-check, which runs until it has passed once.
pub(crate) struct SelfCheck<T> {
    passed: OnceLock<T>,
    running: Mutex<()>,
}

impl<T: Copy> SelfCheck<T> {
    /// How long a request waits for a check that another request is running. That request may no
    /// longer be polled, so this one then runs a check of its own.
    const LONGEST_WAIT: Duration = Duration::from_secs(1);

    pub(crate) const fn new() -> Self {
        Self { passed: OnceLock::new(), running: Mutex::const_new(()) }
    }

    /// Runs `check` unless one has passed.
    pub(crate) async fn get_or_run(
        &self,
        check: impl Future<Output = Result<T, BackendError>>,
    ) -> Result<T, BackendError> {
        if let Some(result) = self.passed.get() {
            return Ok(*result);
        }

        let _running = tokio::time::timeout(Self::LONGEST_WAIT, self.running.lock()).await;
        if let Some(result) = self.passed.get() {
            return Ok(*result);
        }

        let result = check.await?;
        Ok(*self.passed.get_or_init(|| result))
    }
}

/// Refuses the server if a settings issue is unsafe, and logs the issue otherwise.
pub(crate) fn report(is_unsafe: bool, issue: impl fmt::Display) -> Result<(), BackendError> {
    if is_unsafe {
        return Err(BackendError::refused(issue));
    }
    Tokio.warn(&issue);
    Ok(())
}

/// Converts the error of a step that precedes the request, which the store therefore has not seen.
pub(crate) fn not_sent(mut error: BackendError) -> BackendError {
    if error.failure == Failure::Unknown {
        error.failure = Failure::NotSent;
    }
    error
}
