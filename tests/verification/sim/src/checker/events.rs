//! Checks a machine's events, and the times at which it asks to be woken.
//!
//! A *drain* is a series of polls that ends with the output `Wait`. A *generation* is one use of
//! the machine, from `Acquire` to `Closed`.

use super::*;
use tenure_core::{DenyReason, Event, LossReason};

use crate::machine::AnyOutput;

impl Checker {
    /// Records that the driver starts to poll, so the next output is the first of this drain.
    pub(crate) fn drain_begins(&mut self) {
        self.first_of_drain = true;
    }

    /// Checks, when `Released` is reported, that the machine knows whether the release found the
    /// lease already gone (S9).
    pub(crate) fn check_release(&self, found_gone: bool) -> Result<(), Violation> {
        self.releases.check_found_gone(found_gone, self.now)
    }

    /// Checks one output. `held` is the machine's `held()` at the time of the last input.
    pub(crate) fn on_output(
        &mut self,
        output: &AnyOutput,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let first = std::mem::take(&mut self.first_of_drain);
        match *output {
            AnyOutput::Event { generation, event } => {
                require(generation == self.generation, "C1", || {
                    format!("{event:?} of generation {generation} in {}", self.generation)
                })?;
                self.on_event(event, first, held, coverage)
            }
            AnyOutput::Request { site, op, request, respond_by } => {
                self.on_request(site, op, request, respond_by.as_micros(), held)
            }
            AnyOutput::Election(_) => Ok(()),
            AnyOutput::Wait(until) => self.on_wait(until, held),
        }
    }

    /// Checks the wake-up time of a `Wait`, and that the machine has nothing left to report.
    fn on_wait(&mut self, until: Option<Instant>, held: Option<Held>) -> Result<(), Violation> {
        require(until.is_none_or(|at| at.as_micros() > self.now), "C4", || {
            format!("`Wait({until:?})` is not in the future at {}", self.now)
        })?;
        self.wake_at = until.map(Instant::as_micros);
        self.drained = true;

        self.check_stop_events(until, held)?;
        self.check_wake_time(held)?;
        if self.stage == Stage::Closed && until.is_none() {
            self.check_no_leftovers()?;
        }

        // A grant whose token did not rise must have been reported by now.
        require(held.is_none() || self.regressed.is_none(), "S13", || {
            format!("no `TokenWentBack` for token {:?}", self.regressed)
        })?;
        if self.stage == Stage::Waiting && self.grant.is_none() {
            self.wait.check_still_waiting(self.now, until)?;
        }
        Ok(())
    }

    /// Checks that the machine wakes in time for its next retry or cleanup, and has no unreported
    /// result.
    fn check_wake_time(&mut self, held: Option<Held>) -> Result<(), Violation> {
        let Self { now, wake_at, .. } = *self;
        let acquiring = self.stage == Stage::Waiting && self.grant.is_none();
        let renewing = held.is_some() && matches!(self.stage, Stage::Acquired | Stage::AtRisk);
        let only_cleanup = self.in_flight.iter().all(|sent| Class::of(sent.request).is_cleanup());

        // With no acquire or renewal in flight, the machine is pausing before its next one.
        if only_cleanup && (acquiring || renewing) {
            self.backoff.check_wake_time(now, wake_at)?;
        }

        require(!renewing || self.stage != Stage::AtRisk || self.at_risk, "C1", || {
            "no `Recovered` after a successful renewal".into()
        })?;

        // The machine must also wake in time to retry its releases, and to report their result.
        let result_pending =
            self.app_released && !matches!(self.stage, Stage::Over | Stage::Closed);
        let overflowed = self.releases.is_idle() || self.has_overflowed();
        self.releases.check_wake_time(now, wake_at, result_pending, overflowed)
    }

    /// Returns the last three random pauses, if a new one has just started.
    pub(crate) fn pauses(&mut self) -> Option<[Micros; 3]> {
        if self.in_flight.is_empty() {
            self.backoff.jittered_pauses(self.now, self.wake_at)
        } else {
            None
        }
    }

    /// Checks that `Stopping` and `Lost` are not overdue, and that the machine wakes in time to
    /// report them (S21).
    fn check_stop_events(
        &self,
        wake_at: Option<Instant>,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        if !matches!(self.stage, Stage::Acquired | Stage::AtRisk | Stage::Stopping)
            || self.app_released
        {
            return Ok(());
        }
        require(held.is_some(), "S21", || "the loss was not reported".into())?;

        // The next event is `Stopping`, one grace period before the deadline, and then `Lost`.
        let Some(Held { basis: Basis::Term { until }, .. }) = held else { return Ok(()) };
        let until = until.as_micros();
        let next =
            if self.stage == Stage::Stopping { until } else { until.saturating_sub(self.grace) };
        require(self.now < next, "S21", || {
            format!("no `Stopping` at {}, although it was due at {next}", self.now)
        })?;
        require(wake_at.is_some_and(|at| at.as_micros() <= next), "S21", || {
            format!("sleeps until {wake_at:?}, beyond {next}")
        })
    }

    /// Checks that `event` is allowed in the current stage (C1) and has a cause, and advances the
    /// stage.
    fn on_event(
        &mut self,
        event: Event,
        first: bool,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        use Stage::{Acquired, AtRisk, Closed, Over, Stopping, Waiting};
        let stage = self.stage;
        let out_of_order = || require(false, "C1", || format!("{event:?} while {stage:?}"));

        match (event, stage) {
            (Event::Denied { reason: DenyReason::InUse }, _) => coverage.note(Covered::DeniedInUse),
            (Event::Acquired { token, .. }, Waiting) => {
                self.stage = Acquired;
                coverage.note(Covered::Acquired);
                if self.generation > 1 {
                    coverage.note(Covered::SecondGeneration);
                }
                let claimed = held.map(|held| held.token);
                require(self.app_released || claimed == Some(token), "S21", || {
                    format!("`Acquired` has token {token}, but `held()` is {held:?}")
                })?;
            }
            (Event::AtRisk, Acquired | AtRisk) => {
                require(stage == Acquired || !self.at_risk, "C1", || {
                    "`AtRisk` was repeated".into()
                })?;
                self.at_risk = true;
                self.stage = AtRisk;
                coverage.note(Covered::AtRisk);
            }
            (Event::Recovered { .. }, AtRisk) => {
                self.stage = Acquired;
                coverage.note(Covered::Recovered);
                self.recoveries += 1;
                if self.recoveries == 2 {
                    coverage.note(Covered::Flapped);
                }
            }
            (Event::Stopping { until }, Acquired | AtRisk) => {
                self.stage = Stopping;
                coverage.note(Covered::Stopping);
                require(
                    self.renewal_attempts.is_none_or(|renewal_attempts| renewal_attempts > 1),
                    "L2",
                    || {
                        format!(
                            "`Stopping` after only {:?} renewal attempts",
                            self.renewal_attempts
                        )
                    },
                )?;
                let claimed = held.map(|held| held.basis);
                require(self.session || claimed == Some(Basis::Term { until }), "S21", || {
                    format!("`Stopping` has deadline {until:?}, but the basis is {claimed:?}")
                })?;
            }
            (Event::Lost { reason }, Waiting | Acquired | AtRisk | Stopping) => {
                require(first, "C1", || format!("{event:?} after other outputs"))?;
                require(!self.app_released, "C1", || format!("{event:?} after the release"))?;
                require(self.grant.is_some(), "C1", || format!("{event:?} without a grant"))?;
                if stage == Waiting {
                    coverage.note(Covered::LostBeforeReported);
                }
                let known = self.loss_reasons.is_empty() || self.loss_reasons.contains(&reason);
                let invariant = if reason == LossReason::ClockWentBack
                    || self.loss_reasons == [LossReason::ClockWentBack]
                {
                    "S23"
                } else {
                    "L4"
                };
                require(known, invariant, || {
                    format!("{event:?}, expected one of {:?}", self.loss_reasons)
                })?;
                coverage.note(match reason {
                    LossReason::Expired => Covered::LostExpired,
                    LossReason::Gone => Covered::LostGone,
                    LossReason::SessionLost => Covered::LostSession,
                    LossReason::SessionUnknown => Covered::LostSessionUnknown,
                    LossReason::ClockWentBack => Covered::LostClockWentBack,
                    _ => return out_of_order(),
                });
                self.stage = Over;
            }
            (Event::Released { confirmed }, Waiting | Acquired | AtRisk | Stopping) => {
                require(self.app_released, "C1", || format!("{event:?} without a release"))?;
                self.releases.check_released(confirmed, self.now)?;
                coverage.note(if confirmed {
                    Covered::ReleasedConfirmed
                } else {
                    Covered::ReleasedUnconfirmed
                });
                self.stage = Over;
            }
            (Event::Denied { reason }, Waiting) => {
                require(!self.app_released, "C1", || {
                    format!("{event:?} of a lease that was held")
                })?;
                self.wait.check_denial(reason, self.now)?;
                coverage.note(match reason {
                    DenyReason::Busy => Covered::DeniedBusy,
                    DenyReason::Cancelled => Covered::DeniedCancelled,
                    _ => Covered::DeniedFailed,
                });
                self.stage = Over;
            }
            (Event::TokenWentBack { seen, got }, Waiting | Acquired | AtRisk | Stopping | Over) => {
                coverage.note(Covered::TokenWentBack);
                self.regressed = None;
                require(got <= seen, "S13", || format!("{event:?}, though the token rose"))?;
            }
            (Event::Closed, Over) => {
                self.stage = Closed;
                require(self.watched.is_none(), "S7", || "a watch was left behind".into())?;
                self.unknown_sessions.clear();
                if self.releases.continue_after_closed() {
                    self.leftovers.iter().try_for_each(Leftovers::check_all_tried)?;
                } else {
                    self.check_no_leftovers()?;
                }
            }
            _ => return out_of_order(),
        }
        Ok(())
    }
}
