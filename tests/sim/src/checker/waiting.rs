//! How long a machine goes on asking for the lease, and what it says when it stops.

use super::*;
use tenure_core::DenyReason;

/// What was met in one generation that may end the waiting.
#[derive(Debug, Default)]
pub(super) struct Patience {
    /// One answer is enough.
    once: bool,
    /// When the waiting ends.
    limit: Option<Micros>,
    cancelled: bool,
    clock_went_back: bool,
    /// A request to take the lease has come to an end, well or badly.
    met: bool,
    /// The one answer that is enough has come.
    answered: bool,
    /// Somebody else had it.
    busy: bool,
    refused_for_good: bool,
    /// It is known for certain only to the machine, since many answers decided it, or which one did
    /// cannot be told.
    may_give_up: bool,
    /// The store grants no term that could be used.
    hopeless: bool,
}

impl Patience {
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

    pub(super) fn meet(&mut self) {
        self.met = true;
    }

    pub(super) fn busy(&mut self) {
        self.busy = true;
    }

    pub(super) fn answer(&mut self) {
        self.answered = true;
    }

    pub(super) fn refuse_for_good(&mut self) {
        self.refused_for_good = true;
    }

    pub(super) fn despair(&mut self) {
        self.hopeless = true;
    }

    pub(super) fn may_give_up(&mut self) {
        self.may_give_up = true;
    }

    pub(super) fn is_over(&self, now: Micros) -> bool {
        self.cancelled || self.clock_went_back || self.limit.is_some_and(|limit| limit <= now)
    }

    /// The application is told that it does not get the lease.
    pub(super) fn denied(&self, reason: DenyReason, now: Micros) -> Result<(), Violation> {
        let enough =
            self.once && self.met || self.may_give_up || self.refused_for_good || self.hopeless;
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

    /// The waiting goes on, asleep until `wakes`.
    pub(super) fn goes_on(&self, now: Micros, wakes: Option<Instant>) -> Result<(), Violation> {
        let on = |ended: bool, number: &'static str, why: &str| {
            require(!ended, number, || format!("waits on at {now}, though {why}"))
        };
        on(self.clock_went_back, "S23", "the clock went backwards")?;
        on(self.cancelled, "C5", "it was told to stop")?;
        on(self.limit.is_some_and(|limit| limit <= now), "C5", "its time is over")?;
        on(self.once && self.answered, "C5", "one answer was enough")?;
        on(self.refused_for_good, "L6", "it was refused for good")?;
        on(self.hopeless, "L6", "no term that is granted can be used")?;
        let oversleeps = wakes.is_none_or(|at| Some(at.as_micros()) > self.limit);
        require(self.limit.is_none() || !oversleeps, "C5", || {
            format!("sleeps until {wakes:?}, though told to stop at {:?}", self.limit)
        })
    }
}
