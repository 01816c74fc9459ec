use core::{fmt, future::poll_fn, pin::pin, task::Poll};

use embassy_futures::select::{Either, select};
use tenure_core::{Basis, Held, LossReason, Token};

use crate::{
    Error, Lost, clock,
    slot::{Slot, State, Status},
};

/// A granted lease. The [`Runner`](crate::Runner) renews it until it is released, dropped or lost.
///
/// A guard can outlive its lease: check [`held`](Self::held), or pass the work to
/// [`run`](Self::run). Send the [`token`](Self::token) with every command to the protected
/// resource, where a [`Fence`](tenure_core::Fence) can reject older tokens.
///
/// A guard has its own alarm. If the runner is dropped, renewals stop, but `stopping`, `lost` and
/// `run` still complete in time. Several tasks of one executor can wait on one guard. From the
/// fifth on, they poll every 20 ms.
#[must_use = "a guard that is dropped at once releases the lease"]
pub struct Guard<'a> {
    attempt: Attempt<'a>,
    token: Token,
}

impl<'a> Guard<'a> {
    pub(crate) const fn new(attempt: Attempt<'a>, token: Token) -> Self {
        Self { attempt, token }
    }

    /// Returns the fencing token, which stays the same for the whole lease.
    #[must_use]
    pub const fn token(&self) -> Token {
        self.token
    }

    /// Returns the highest token seen for this lock, if this lease's token is not above it. That
    /// means that the server lost data, and a fence that has seen a higher token will reject this
    /// holder. No fence can tell it from an earlier holder with the same token.
    #[must_use]
    pub fn token_went_back(&self) -> Option<Token> {
        self.attempt.0.state().went_back
    }

    /// Returns the lease's current validity, or `None` once it is lost. It reads the clock, so the
    /// result is correct even if the runner has not been polled.
    #[must_use]
    pub fn held(&self) -> Option<Held> {
        self.attempt.0.state().machine.held()
    }

    /// Returns why the last renewal failed, if it did. See
    /// [`Lock::last_error`](crate::Lock::last_error).
    #[must_use]
    pub fn last_error(&self) -> Option<Error> {
        self.attempt.0.state().last_error
    }

    /// Completes when the work should stop: one [grace](tenure_core::LeaseConfigBuilder::grace)
    /// period before the deadline of a lease that could not be renewed, or when the lease is lost.
    pub async fn stopping(&self) {
        let over =
            |state: &State| matches!(state.status, Status::Stopping) || state.loss().is_some();
        self.attempt.0.until(|state| over(state).then_some(())).await;
    }

    /// Completes when the lease is lost, and returns the reason.
    pub async fn lost(&self) -> LossReason {
        self.attempt.0.until(State::loss).await
    }

    /// Runs `work`, and drops it if the lease is lost. No poll of `work` starts after the deadline.
    ///
    /// # Errors
    ///
    /// [`Lost`] if the lease was lost before `work` completed.
    pub async fn run<F: Future>(&self, work: F) -> Result<F::Output, Lost> {
        let mut work = pin!(work);
        poll_fn(|cx| match self.attempt.0.poll_until(cx, State::loss) {
            Poll::Ready(reason) => Poll::Ready(Err(Lost { reason })),
            Poll::Pending => work.as_mut().poll(cx).map(Ok),
        })
        .await
    }

    /// Releases the lease, and waits until the server confirms the release or the lease expires.
    ///
    /// This method is cancel-safe: the runner completes the release if the future is dropped.
    pub async fn release(self) -> Released {
        const UNCONFIRMED: Released = Released { confirmed: false, found_gone: false };
        let Some(Held { basis: Basis::Term { until }, .. }) = self.held() else {
            return UNCONFIRMED;
        };
        self.attempt.0.release();
        let released = self.attempt.0.until(|state| match state.status {
            Status::Released { confirmed, found_gone } => {
                Some(Released { confirmed: confirmed && !found_gone, found_gone })
            }
            Status::Lost(_) => Some(UNCONFIRMED),
            Status::Waiting | Status::Acquired(_) | Status::Stopping | Status::Denied(_) => None,
        });
        // Without a runner the release is never sent, and so never times out.
        match select(released, clock::alarm(until)).await {
            Either::First(released) => released,
            Either::Second(()) => UNCONFIRMED,
        }
    }
}

impl fmt::Debug for Guard<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guard")
            .field("lock", &self.attempt.0.name)
            .field("token", &self.token)
            .finish_non_exhaustive()
    }
}

/// The outcome of a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct Released {
    /// Whether the server confirmed the release. If not, the lease was already lost, or it expired
    /// before the server replied. In every case it is not held.
    pub confirmed: bool,
    /// Whether the release itself revealed a loss: the server no longer had the lease, although its
    /// deadline had not passed. Another holder may have overlapped with the work.
    pub found_gone: bool,
}

/// An acquire in progress, or its grant. Dropping it releases the lease.
pub(crate) struct Attempt<'a>(pub(crate) &'a Slot<'a>);

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.0.release();
    }
}
