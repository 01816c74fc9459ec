//! When a request has waited too long to be sent, and the error that it then gets.

use std::{fmt::Display, time::Duration};

use tenure_store::{ErrorKind, StoreError};

use crate::timeouts;

pub(super) const TOO_MANY_REQUESTS: &str =
    "requests arrive faster than the server answers them; send fewer at once, or use a longer TTL";

/// The share of its timeout for which a request may wait to be sent. The rest is for the reply.
const WAITING_SHARE: f32 = 0.75;

/// Returns how long a request with `time_left` may wait to be sent.
pub(crate) fn longest_wait(time_left: Option<Duration>) -> Duration {
    time_left.unwrap_or(timeouts::DEFAULT).mul_f32(WAITING_SHARE)
}

/// Returns the error of a request that is not sent, because its reply would come too late.
pub(crate) fn overloaded(server: &(impl Display + ?Sized)) -> StoreError {
    StoreError::refused_for_now(format!("{server}: overloaded: {TOO_MANY_REQUESTS}"))
        .with_kind(ErrorKind::Overloaded)
}
