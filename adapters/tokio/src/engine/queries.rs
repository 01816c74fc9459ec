//! Read-only questions about an engine's lease. Those about validity read the clock, so their
//! answers are correct even if a step is overdue.

use std::time::{Duration, SystemTime};

use tenure_core::{DenyReason, Held, Instant, LossReason, Nonce, Token};
use tenure_store::StoreError;

use super::{Engine, Milestone, Phase, Usage, publisher::StatusPublisher};
use crate::{
    error::AcquireError,
    status::{Released, Status, Stopping, TokenWentBack},
    store_call,
};

impl Engine {
    pub(crate) fn held(&self) -> Option<Held> {
        self.machine.held(self.context.now())
    }

    pub(crate) fn remaining(&self) -> Option<Duration> {
        let now = self.context.now();
        Some(self.machine.deadline(now)?.saturating_since(now))
    }

    /// Returns why the lease was lost, or `None` if it is held or was released.
    pub(crate) fn loss(&self) -> Option<LossReason> {
        if let Status::Lost { reason } = self.publisher.status() {
            return Some(reason);
        }
        let now = self.context.now();
        if self.machine.held(now).is_some() {
            return None;
        }
        let unexplained = (self.phase == Phase::Active).then_some(LossReason::Expired);
        self.machine.pending_loss(now).or(unexplained)
    }

    /// Returns the time left if the grace period has begun or the lease is lost.
    pub(super) fn stopping(&self) -> Option<Stopping> {
        // Read first, so that a deadline that passes in between is seen as a loss.
        let remaining = self.remaining();
        if self.loss().is_some() {
            return Some(Stopping { remaining: Duration::ZERO });
        }
        // A session lock has no deadline until it is warned.
        if let Status::Stopping { until } = self.publisher.status() {
            return Some(Stopping { remaining: until.saturating_since(self.context.now()) });
        }
        let remaining = remaining.filter(|remaining| *remaining <= self.context.config.grace())?;
        Some(Stopping { remaining })
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.phase >= Phase::Ended
    }

    pub(crate) fn has_reached(&self, milestone: Milestone) -> bool {
        let released = self.released.is_some() || self.phase == Phase::Closed;
        match milestone {
            Milestone::Answered => {
                let refused = self.history.as_ref().is_some_and(|history| history.was_refused);
                refused || self.has_reached(Milestone::Decided)
            }
            Milestone::Reported => self.has_reports() || self.has_reached(Milestone::Decided),
            Milestone::Decided => {
                self.token.is_some() || self.denial().is_some() || self.usage == Usage::Cancelled
            }
            Milestone::Released => released,
            Milestone::CleanedUp if self.token.is_none() => self.is_finished(),
            Milestone::CleanedUp => {
                // At the time limit the store still has the lease, whatever has failed.
                let lost = matches!(
                    self.publisher.status(),
                    Status::Lost { reason } if reason != LossReason::TimeLimit
                );
                released || (lost && self.last_error().is_some())
            }
        }
    }

    /// Returns whether no further step is needed.
    pub(crate) fn is_finished(&self) -> bool {
        self.phase == Phase::Closed && self.alarm == Instant::NEVER && self.in_flight.is_empty()
    }

    /// Returns the grant or the denial, after [`Milestone::Decided`].
    pub(crate) fn take_outcome(&mut self) -> Option<Result<Token, AcquireError>> {
        if self.usage == Usage::Cancelled {
            return Some(Err(AcquireError::Failed(store_call::closed())));
        }
        if let Some(token) = self.token {
            return Some(Ok(token));
        }

        let history = self.history.as_mut()?;
        let error = history.take_denial()?;
        // A permit's caller explains the wait itself, which began before that of any part.
        let has_blocked = history.blocked.is_some() && history.until.is_some();
        if has_blocked && self.context.parent().is_none() {
            let began = history.began;
            return Some(Err(self.outcomes().explain(error, began)));
        }
        Some(Err(error))
    }

    pub(crate) fn release_outcome(&self) -> Released {
        let found_gone = self.machine.release_found_gone();
        Released { confirmed: self.released == Some(true) && !found_gone, found_gone }
    }

    pub(crate) fn token_went_back(&self) -> Option<TokenWentBack> {
        self.history.as_ref()?.token_went_back
    }

    pub(crate) const fn nonce(&self) -> Option<Nonce> {
        self.nonce
    }

    /// Returns the grant's nonce, token and start time. The first call sets the start time to `now`.
    pub(crate) fn grant(&mut self, now: SystemTime) -> Option<(Nonce, Token, SystemTime)> {
        let nonce = self.nonce?;
        let token = self.token?;
        let since = *self.history.get_or_insert_default().since.get_or_insert(now);
        Some((nonce, token, since))
    }

    pub(crate) const fn publisher(&mut self) -> &mut StatusPublisher {
        &mut self.publisher
    }

    pub(super) fn denial(&self) -> Option<DenyReason> {
        self.history.as_ref()?.denial
    }

    pub(super) fn last_error(&self) -> Option<&StoreError> {
        self.history.as_ref()?.last_error.as_ref()
    }
}
