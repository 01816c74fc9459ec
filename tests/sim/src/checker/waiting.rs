//! How long a machine goes on asking for the lease, and what it says when it stops.

use super::*;
use tenure_core::DenyReason;

/// What was met in one generation that may end the waiting.
#[derive(Debug, Default)]
pub(super) struct WaitState {
    /// One answer is enough.
    once: bool,
    /// When the waiting ends.
    limit: Option<Micros>,
    cancelled: bool,
    clock_went_back: bool,
    /// A request to take the lease has come to an end, well or badly.
    request_ended: bool,
    /// The one answer that is enough has come.
    answered: bool,
    /// Somebody else had it.
    busy: bool,
    refused_permanently: bool,
    /// It is known for certain only to the machine, since many answers decided it, or which one did
    /// cannot be told.
    may_give_up: bool,
    /// The store grants no term that could be used.
    ttl_unusable: bool,
}

impl WaitState {
    pub(super) fn new(wait: Wait, now: Micros) -> Self {
        let limit = if let Wait::Until(at) = wait { Some(at.as_micros()) } else { None };
        let once = wait == Wait::Once || limit.is_some_and(|limit| limit <= now);
        Self { once, limit: limit.filter(|_| !once), ..Self::default() }
    }

    pub(super) fn cancel(&mut self) {
        self.cancelled = true;
    }

    pub(super) fn clock_went_back(&mut self) {
        self.clock_went_back = true;
    }

    pub(super) fn request_ended(&mut self) {
        self.request_ended = true;
    }

    pub(super) fn busy(&mut self) {
        self.busy = true;
    }

    pub(super) fn definite_answer(&mut self) {
        self.answered = true;
    }

    pub(super) fn permanent_refusal(&mut self) {
        self.refused_permanently = true;
    }

    pub(super) fn unusable_ttl(&mut self) {
        self.ttl_unusable = true;
    }

    pub(super) fn may_give_up(&mut self) {
        self.may_give_up = true;
    }

    pub(super) fn is_over(&self, now: Micros) -> bool {
        self.cancelled || self.clock_went_back || self.limit.is_some_and(|limit| limit <= now)
    }

    /// The application is told that it does not get the lease.
    pub(super) fn check_denial(&self, reason: DenyReason, now: Micros) -> Result<(), Violation> {
        let enough = self.once && self.request_ended
            || self.may_give_up
            || self.refused_permanently
            || self.ttl_unusable;
        require(enough || self.is_over(now), "C5", || {
            format!("{reason:?} at {now} ends the waiting too soon: {self:?}")
        })?;
        match reason {
            DenyReason::Cancelled => {
                require(self.cancelled, "C5", || format!("{reason:?}, but nobody did"))
            }
            DenyReason::Busy => {
                require(self.busy, "C5", || format!("{reason:?}, though nobody else had it"))
            }
            DenyReason::ClockWentBack => {
                require(self.clock_went_back, "S23", || format!("{reason:?}, but it did not"))
            }
            _ => Ok(()),
        }
    }

    /// The waiting goes on, asleep until `wake_at`.
    pub(super) fn check_still_waiting(
        &self,
        now: Micros,
        wake_at: Option<Instant>,
    ) -> Result<(), Violation> {
        let on = |ended: bool, invariant: &'static str, why: &str| {
            require(!ended, invariant, || format!("waits on at {now}, though {why}"))
        };
        on(self.clock_went_back, "S23", "the clock went backwards")?;
        on(self.cancelled, "C5", "it was told to stop")?;
        on(self.limit.is_some_and(|limit| limit <= now), "C5", "its time is over")?;
        on(self.once && self.answered, "C5", "one answer was enough")?;
        on(self.refused_permanently, "L6", "it was refused for good")?;
        on(self.ttl_unusable, "L6", "no term that is granted can be used")?;
        let oversleeps = wake_at.is_none_or(|at| Some(at.as_micros()) > self.limit);
        require(self.limit.is_none() || !oversleeps, "C5", || {
            format!("sleeps until {wake_at:?}, though told to stop at {:?}", self.limit)
        })
    }
}
