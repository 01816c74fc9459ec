use std::{fmt, sync::Mutex, time::Duration};

use tenure_core::{Failure, Instant};
use tenure_store::{Clock as _, ErrorKind, StoreError, SystemClock};

use super::response::Response;
use crate::mutex::locked;

/// Classifies the error statuses of one service by their standard meaning, and honours
/// `Retry-After`.
///
/// A 503 may come from a gateway that has passed the request on, so the outcome of a write is
/// unknown. An unknown outcome cannot carry a `Retry-After` delay, so the delay is stored here, and
/// the next request is refused with it.
#[derive(Debug, Default)]
pub struct Statuses(Mutex<Option<Instant>>);

impl Statuses {
    /// Checks whether a request may be sent now. Call this before each request.
    ///
    /// # Errors
    ///
    /// A temporary refusal, once, if a 503 asked for a delay that has not passed. The state machine
    /// then decides how long it can wait.
    pub fn admit(&self, server: &dyn fmt::Display) -> Result<(), StoreError> {
        let delay = locked(&self.0).take().map(|until| until.saturating_since(now()));
        let Some(delay) = delay.filter(|delay| !delay.is_zero()) else { return Ok(()) };
        let failure = Failure::Refused { permanent: false, retry_after: Some(delay) };
        let text = format!("{server}: the service asked for a pause, of which {delay:.1?} remain");
        Err(StoreError::new(failure, text).with_kind(ErrorKind::Overloaded))
    }

    /// Returns the error, with `message`, for an unexpected `response` to a read or a write.
    pub fn error(&self, response: &Response, is_read: bool, message: String) -> StoreError {
        let seconds = response.header("retry-after").and_then(|text| text.trim().parse().ok());
        let retry_after = seconds.map(Duration::from_secs);
        let failure = match response.status {
            429 => Failure::Refused { permanent: false, retry_after },
            408 | 500.. if is_read => Failure::Refused { permanent: false, retry_after },
            // The request may have been executed.
            ..300 | 408 | 500.. => {
                *locked(&self.0) = retry_after.and_then(|delay| now().checked_add(delay));
                Failure::Unknown
            }
            _ => Failure::Refused { permanent: true, retry_after: None },
        };
        let kind = match response.status {
            401 => ErrorKind::Authentication,
            403 => ErrorKind::Permission,
            404 => ErrorKind::NotInitialised,
            429 => ErrorKind::Overloaded,
            503 if retry_after.is_some() => ErrorKind::Overloaded,
            408 | 500.. => ErrorKind::Unreachable,
            _ => ErrorKind::Other,
        };
        StoreError::new(failure, message).with_kind(kind).with_code(response.status)
    }
}

fn now() -> Instant {
    SystemClock::default().now()
}
