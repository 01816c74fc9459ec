use std::time::SystemTime;

use tenure_core::{DenyReason, Instant, Nonce};
use tenure_store::StoreError;

use crate::{context::Contended, error::AcquireError, local_queue::Waiter, status::TokenWentBack};

/// What went wrong in one acquire so far. An acquire that succeeds at once allocates it only
/// if it has a timeout or a `waiter`, or needs the `nonce`.
#[derive(Default)]
pub(super) struct History {
    pub(super) last_error: Option<StoreError>,
    pub(super) contended: Option<Contended>,
    /// Whether `contended` has come from the store, or a writer in the local queue must act as if it had.
    pub(super) was_refused: bool,
    /// Whether the caller has met another holder, and no request has failed by itself since. The
    /// machine knows that only of its own requests, and a composed lock runs one after another.
    pub(super) found_busy: bool,
    /// When the caller's wait ends.
    pub(super) until: Option<Instant>,
    /// The place in the local queue, until the wait ends.
    pub(super) waiter: Option<Waiter>,
    /// The quorum attempt that `contended` was last reported for.
    pub(super) contended_attempt: Option<Nonce>,
    pub(super) denial: Option<DenyReason>,
    pub(super) token_went_back: Option<TokenWentBack>,
    /// The nonce of the grant. It is kept only for a holder that identifies itself.
    pub(super) nonce: Option<Nonce>,
    /// The start time that such a holder has recorded.
    pub(super) since: Option<SystemTime>,
}

impl History {
    /// Returns the denial, if there was one, with what the store said last.
    pub(super) fn take_denial(&mut self) -> Option<AcquireError> {
        Some(match (self.denial?, self.last_error.take()) {
            (DenyReason::Failed(_), _) if self.found_busy => {
                AcquireError::Busy(self.contended.unwrap_or_default())
            }
            (DenyReason::Busy, _) => AcquireError::Busy(self.contended.unwrap_or_default()),
            (DenyReason::TooLate, _) => AcquireError::TooLate,
            (DenyReason::SessionLost, _) => AcquireError::SessionLost,
            (DenyReason::ClockWentBack, _) => AcquireError::ClockWentBack,
            (DenyReason::Failed(_), Some(error)) => AcquireError::Failed(error),
            (DenyReason::Failed(failure), None) => {
                AcquireError::Failed(StoreError::new(failure, "it did not answer in time"))
            }
            (other, _) => AcquireError::Failed(StoreError::not_sent(format!("denied: {other:?}"))),
        })
    }
}
