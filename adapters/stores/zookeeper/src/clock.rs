//! The clock that times sessions and attempts.

use tenure_core::Instant;
use tenure_store::{Clock as _, SystemClock};

pub(crate) fn now() -> Instant {
    SystemClock::default().now()
}
