//! Checks when a machine stops waiting for the lease, and the reason that it reports (C5).

use super::*;
use tenure_core::DenyReason;

/// What has happened during one wait that allows or requires the machine to report `Denied`.
///
/// Most methods only record one such fact, in the field of a similar name.
#[derive(Debug, Default)]
pub(super) struct WaitState {
    /// Whether the caller asked for a single try.
    once: bool,
    /// The caller's deadline for the wait.
    limit: Option<Micros>,
    cancelled: bool,
    clock_went_back: bool,
    /// Whether any request other than a cleanup has ended. A single try may then stop.
    request_ended: bool,
    /// Whether an acquire or claim has definitely failed. A single try must then stop.
    answered: bool,
    /// Whether there was evidence of another holder, which `DenyReason::Busy` needs.
    busy: bool,
    refused_permanently: bool,
    /// A denial is allowed but not required: there was a permanent refusal or an unusable TTL,
    /// which may not have decided the attempt.
    may_give_up: bool,
    /// Whether the store granted a TTL that is too short to use.
    ttl_unusable: bool,
}

impl WaitState {
    pub(super) fn new(wait: Wait, now: Micros) -> Self {
        let limit = if let Wait::Until(at) = wait { Some(at.as_micros()) } else { None };
        let once = wait == Wait::Once || limit.is_some_and(|limit| limit <= now);
        Self { once, limit: if once { None } else { limit }, ..Self::default() }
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

    /// Returns whether the wait must end, whatever the store replies.
    pub(super) fn is_over(&self, now: Micros) -> bool {
        self.cancelled || self.clock_went_back || self.limit.is_some_and(|limit| limit <= now)
    }

    /// Checks that a `Denied` is not premature, and that its reason is true.
    pub(super) fn check_denial(&self, reason: DenyReason, now: Micros) -> Result<(), Violation> {
        let may_stop = (self.once && self.request_ended)
            || self.may_give_up
            || self.refused_permanently
            || self.ttl_unusable;
        require(may_stop || self.is_over(now), "C5", || {
            format!("{reason:?} at {now} ends the wait too early: {self:?}")
        })?;
        match reason {
            DenyReason::Cancelled => {
                require(self.cancelled, "C5", || format!("{reason:?} without a cancellation"))
            }
            DenyReason::Busy => require(self.busy, "C5", || {
                format!("{reason:?} without evidence of another holder")
            }),
            DenyReason::ClockWentBack => require(self.clock_went_back, "S23", || {
                format!("{reason:?}, but the clock did not go back")
            }),
            _ => Ok(()),
        }
    }

    /// Checks that the machine may keep waiting, and wakes by the caller's deadline.
    pub(super) fn check_still_waiting(
        &self,
        now: Micros,
        wake_at: Option<Instant>,
    ) -> Result<(), Violation> {
        let must_not_be = |ended: bool, invariant: &'static str, why: &str| {
            require(!ended, invariant, || format!("still waiting at {now}, though {why}"))
        };
        must_not_be(self.clock_went_back, "S23", "the clock went backwards")?;
        must_not_be(self.cancelled, "C5", "the wait was cancelled")?;
        must_not_be(self.limit.is_some_and(|limit| limit <= now), "C5", "the wait has timed out")?;
        must_not_be(self.once && self.answered, "C5", "its single try has failed")?;
        must_not_be(self.refused_permanently, "L6", "it was refused permanently")?;
        must_not_be(self.ttl_unusable, "L6", "the granted TTL is too short to use")?;

        let wakes_in_time =
            self.limit.is_none_or(|limit| wake_at.is_some_and(|at| at.as_micros() <= limit));
        require(wakes_in_time, "C5", || {
            format!("sleeps until {wake_at:?}, but the wait times out at {:?}", self.limit)
        })
    }
}
