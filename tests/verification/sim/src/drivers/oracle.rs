//! Checks that one client's events come in a legal order (C1), and that it makes progress:
//!
//! - A lease on a single store survives one lost renewal (D7).
//! - A quorum acquires, keeps and releases its lock while a majority is healthy (L18).
//! - A single try ends in time (L19).
//!
//! A *generation* is one use of the machine, from `Acquire` to `Closed`.

use tenure_core::{DenyReason, Event, Failure};

use super::{
    plan::{ATTEMPT_TIMEOUT, Driver, Health, PHASE, Plan, SETTLED, StoreKind, TTL},
    seen,
};
use crate::{
    clock::Micros,
    tally::Tally,
    violation::{Violation, require},
};

/// What the application knows of its machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Closed,
    /// Acquiring with a single try.
    Trying,
    /// Acquiring without a timeout.
    Waiting,
    Holding,
    Releasing,
    /// The generation's result was reported, but `Closed` was not.
    Closing,
}

/// Follows one client through the stages of each generation.
pub(super) struct Oracle<'p> {
    plan: &'p Plan,
    driver: Driver,
    pub(super) stage: Stage,
    /// When the stage began.
    pub(super) since: Micros,
    /// When the generation began.
    started: Micros,
    /// Whether `Acquire` was called during this generation.
    acquired_again: bool,
    /// The start of the last generation that ended with a release.
    last_released_start: Micros,
    has_released: bool,
}

impl<'p> Oracle<'p> {
    pub(super) const fn new(plan: &'p Plan, driver: Driver) -> Self {
        Self {
            plan,
            driver,
            stage: Stage::Closed,
            since: 0,
            started: 0,
            acquired_again: false,
            last_released_start: 0,
            has_released: false,
        }
    }

    /// Records a call of `Acquire`. `once` is whether it makes only one attempt.
    pub(super) fn on_acquire(&mut self, now: Micros, once: bool) {
        self.acquired_again = self.stage != Stage::Closed;
        if !self.acquired_again {
            self.started = now;
            self.has_released = false;
            self.stage = if once { Stage::Trying } else { Stage::Waiting };
            self.since = now;
        }
    }

    pub(super) const fn on_release(&mut self, now: Micros) {
        self.stage = Stage::Releasing;
        self.since = now;
        self.has_released = true;
    }

    /// Checks an event, and moves to the stage that follows it.
    pub(super) fn on_event(
        &mut self,
        now: Micros,
        event: Event,
        tally: &mut Tally,
    ) -> Result<(), Violation> {
        self.check_event(now, event, tally)?;
        self.stage = match (event, self.stage) {
            (Event::Denied { reason: DenyReason::InUse }, stage) => {
                tally.count(seen::IN_USE);
                let is_own = self.acquired_again && stage != Stage::Closed;
                return require(is_own, "C1", || "`InUse` after `Closed`".into());
            }
            (Event::AtRisk | Event::Recovered { .. } | Event::Stopping { .. }, Stage::Holding) => {
                return Ok(());
            }
            (Event::Acquired { .. }, Stage::Trying | Stage::Waiting) => Stage::Holding,
            (Event::Denied { .. }, Stage::Trying)
            | (Event::Lost { .. }, Stage::Holding | Stage::Releasing)
            | (Event::Released { .. }, Stage::Releasing) => Stage::Closing,
            (Event::Closed, Stage::Closing) => {
                if self.has_released {
                    self.last_released_start = self.started;
                }
                Stage::Closed
            }
            (_, stage) => return require(false, "C1", || format!("{event:?} while {stage:?}")),
        };
        self.since = now;
        Ok(())
    }

    /// Checks that nothing fails while a majority is healthy, and that a refusal is reported as
    /// one.
    fn check_event(&self, now: Micros, event: Event, tally: &mut Tally) -> Result<(), Violation> {
        let store = self.plan.store;
        match event {
            Event::Stopping { .. } | Event::Lost { .. } if self.may_lack_nodes(now) => {}
            Event::Stopping { .. } | Event::Lost { .. } | Event::Released { confirmed: false } => {
                let rule = if store.nodes() == 1 { "D7" } else { "L18" };
                // This is allowed only in a generation that the first phase's outage can affect.
                require(self.started < SETTLED, rule, || format!("{event:?} at {now}"))?;
            }
            Event::Denied { reason: DenyReason::InUse } => {}
            Event::Denied { reason } if self.is_refused(now) => {
                tally.count(seen::REFUSED);
                let is_right =
                    matches!(reason, DenyReason::Failed(Failure::NotSent) | DenyReason::Busy);
                require(is_right, "L19", || format!("a majority refused, but {event:?}"))?;
            }
            Event::Denied { .. } if matches!(store, StoreKind::BrokenQueue { .. }) => {
                tally.count(seen::BROKEN_QUEUE);
            }
            Event::Acquired { .. } if self.plan.count(Health::Silent, now, now) > 0 => {
                tally.count(match self.driver {
                    Driver::Draining => seen::DRAINING,
                    Driver::Blocking => seen::BLOCKING,
                    Driver::Interleaving => seen::INTERLEAVING,
                });
            }
            Event::Recovered { .. } => {
                let is_capped = matches!(store, StoreKind::Single { max_ttl, .. } if max_ttl < TTL);
                tally.count_if(is_capped, seen::RECOVERED);
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks that the current stage has not lasted too long. No client has held the lock since
    /// `free_since`.
    pub(super) fn check_progress(&self, now: Micros, free_since: Micros) -> Result<(), Violation> {
        let since = self.since.max(SETTLED);
        let (rule, due) = match self.stage {
            Stage::Closed | Stage::Holding => return Ok(()),
            Stage::Trying if self.is_refused(now) => ("L19", self.since + self.plan.round_trips()),
            Stage::Trying => ("L19", since + TTL),
            Stage::Waiting if self.plan.drivers.len() == 1 => ("L18", since + self.step_time(now)),
            // Contenders can split the nodes between them several times.
            Stage::Waiting => ("L18", since.max(free_since) + TTL),
            Stage::Releasing => ("L18", since + self.step_time(now)),
            Stage::Closing if self.knows_silent_nodes(now) => {
                ("L18", since + self.plan.round_trips())
            }
            Stage::Closing => ("L18", since + self.step_time(now) + ATTEMPT_TIMEOUT),
        };
        require(now <= due, rule, || {
            format!(
                "{:?} driver: still {:?} at {now}, since {}",
                self.driver, self.stage, self.since
            )
        })
    }

    /// Returns how long an acquire or a release may take. A blocking driver may wait for one
    /// timeout of each silent node. Another may wait for one node's vote on the token.
    fn step_time(&self, now: Micros) -> Micros {
        let silent = self.plan.count(Health::Silent, self.since, now);
        self.plan.round_trips()
            + match self.driver {
                Driver::Blocking => silent * (ATTEMPT_TIMEOUT + ATTEMPT_TIMEOUT / 2),
                Driver::Draining | Driver::Interleaving => silent.min(1) * ATTEMPT_TIMEOUT / 8,
            }
    }

    /// Returns whether the outage began so soon after the grant that no renewal may have locked the
    /// nodes that a contender had.
    fn may_lack_nodes(&self, now: Micros) -> bool {
        let is_contended = self.plan.drivers.len() > 1 && self.plan.store.nodes() > 1;
        is_contended && (self.since..self.since + TTL).contains(&(now - now % PHASE))
    }

    /// Returns whether the last release has already failed on the nodes that are silent now.
    fn knows_silent_nodes(&self, now: Micros) -> bool {
        let phase_start = now - now % PHASE;
        self.driver == Driver::Draining && self.last_released_start > phase_start
    }

    /// Returns whether refusals have ruled out a majority during the whole stage, and no silent
    /// node can have delayed them.
    fn is_refused(&self, now: Micros) -> bool {
        let count = |health| self.plan.count(health, now, now);
        2 * count(Health::Refusing) >= self.plan.store.nodes() as u64
            && (count(Health::Silent) == 0
                || (self.driver != Driver::Blocking && self.plan.drivers.len() == 1))
    }
}
