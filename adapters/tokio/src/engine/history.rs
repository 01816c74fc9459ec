//! The failures and refusals that an acquire has met, from which its final error is built.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use tenure_core::{DenyReason, FastPoller, Instant, Nonce, Refusal, Refusals, RequestKind, Token};
use tenure_store::{StoreError, WaitProgress};

use crate::{
    contention::{Epoch, Outcomes, correct},
    context::Contended,
    error::AcquireError,
    status::TokenWentBack,
    store_queue::StoreWaiter,
};

/// What went wrong in one acquire so far. An acquire that succeeds at once allocates it only
/// if it has a timeout or follows other waiters, or records its holder.
#[derive(Default)]
pub(super) struct History {
    pub(super) last_error: Option<StoreError>,
    pub(super) contended: Option<Contended>,
    /// Whether the store itself has refused this acquire. It is also set for a queued or stalled
    /// writer, which must take the turnstile as if it had been refused.
    pub(super) was_refused: bool,
    /// The causes of the refusals. Those of a local queue's attempt are reported to the queue.
    pub(super) refusals: Refusals,
    /// Set while the wait polls often, because the holder is foreign.
    pub(super) fast_poller: Option<FastPoller<'static>>,
    /// The outcomes of all requests of this process for the lock. For an acquire that follows no
    /// other waiter, this is set at its first refusal or failure.
    pub(super) outcomes: Option<Outcomes>,
    /// The start of a wait that has a timeout.
    pub(super) began: Epoch,
    /// Empty unless the acquire belongs to a local queue.
    pub(super) attempt: Attempt,
    /// Set if the store reports the progress of requests that block.
    pub(super) blocked: Option<Blocked>,
    /// When the caller's wait ends.
    pub(super) until: Option<Instant>,
    /// The place among the process's entries in the store's queue, until the wait ends.
    pub(super) waiter: Option<StoreWaiter>,
    /// The quorum attempt that `contended` was last reported for.
    pub(super) contended_attempt: Option<Nonce>,
    pub(super) denial: Option<DenyReason>,
    pub(super) token_went_back: Option<TokenWentBack>,
    /// The start time that a holder has recorded, if it identifies itself.
    pub(super) since: Option<SystemTime>,
}

/// The state of an acquire that a local queue runs for its waiters.
#[derive(Default)]
pub(super) struct Attempt {
    pub(super) reports: Vec<Report>,
    /// The highest token that a refusal has named.
    pub(super) highest_holder: Option<Token>,
}

/// The progress of a wait that blocks in the store.
pub(super) struct Blocked {
    pub(super) progress: Arc<WaitProgress>,
    /// The latest request that blocks, and when it was sent.
    pub(super) request: Option<(RequestKind, Epoch)>,
}

/// What an attempt tells its local queue.
pub(crate) enum Report {
    Replied {
        took: Duration,
    },
    TimedOut {
        after: Duration,
    },
    Refused(Contended),
    /// A request that blocks has had no reply for a moment, so it probably waits for a holder.
    Stalled,
    /// The cause of a refusal by one server, whose request was `sent` then.
    Cause {
        sent: Epoch,
        refusal: Refusal,
    },
    /// A request failed. For a quorum, `is_down` is true only if no majority is left.
    Failed {
        error: StoreError,
        is_down: bool,
    },
}

impl Attempt {
    pub(super) const fn is_empty(&self) -> bool {
        self.reports.is_empty() && self.highest_holder.is_none()
    }
}

impl History {
    /// Returns the denial, if there was one, with the store's last answer or error.
    pub(super) fn take_denial(&mut self) -> Option<AcquireError> {
        let error = match (self.denial?, self.last_error.take()) {
            (DenyReason::Busy, _) => AcquireError::Busy(self.contended.unwrap_or_default()),
            (DenyReason::TooLate, _) => AcquireError::TooLate,
            (DenyReason::SessionLost, _) => AcquireError::SessionLost,
            (DenyReason::ClockWentBack, _) => AcquireError::ClockWentBack,
            (DenyReason::Failed(_), Some(error)) => AcquireError::Failed(error),
            (DenyReason::Failed(failure), None) => {
                AcquireError::Failed(StoreError::new(failure, "it did not answer in time"))
            }
            (other, _) => AcquireError::Failed(StoreError::not_sent(format!("denied: {other:?}"))),
        };

        // `began` is set only for a wait with a timeout.
        let obstacle = match &self.outcomes {
            Some(outcomes) if self.until.is_some() => outcomes.obstacle(self.began),
            Some(_) | None => None,
        };
        Some(correct(error, obstacle))
    }
}
