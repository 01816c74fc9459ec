//! What a machine tells its application, and for how long it may sleep.

use super::*;
use tenure_core::{DenyReason, Event, LossReason};

use crate::machine::Said;

impl Ledger {
    pub(crate) fn drain_begins(&mut self) {
        self.first_of_drain = true;
    }

    /// Judges whether the release that has just ended revealed a loss.
    pub(crate) fn judge_release(&self, found_gone: bool) -> Result<(), Violation> {
        self.undoing.judge_gone(found_gone, self.now)
    }

    /// Judges one output. `held`: the claim at the instant of the last `handle`.
    pub(crate) fn said(
        &mut self,
        said: &Said,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let first = std::mem::take(&mut self.first_of_drain);
        match *said {
            Said::Event { generation, event } => {
                require(generation == self.generation, "C1", || {
                    format!("{event:?} of generation {generation} in {}", self.generation)
                })?;
                self.told(event, first, held, coverage)
            }
            Said::Request { site, op, ask, respond_by } => {
                self.requested(site, op, ask, respond_by.as_micros(), held)
            }
            Said::Election(_) => Ok(()),
            Said::Wait(until) => {
                require(until.is_none_or(|at| at.as_micros() > self.now), "C4", || {
                    format!("told to wait until {until:?} at {}", self.now)
                })?;
                self.alarm = until.map(Instant::as_micros);
                self.drained = true;
                self.kill_switch(until, held)?;
                self.sleeps(held)?;
                if self.stage == Stage::Closed && until.is_none() {
                    self.close_dues()?;
                }
                require(held.is_none() || self.regressed.is_none(), "S13", || {
                    format!("that token {:?} went back was not told", self.regressed)
                })?;
                if self.stage == Stage::Waiting && self.grant.is_none() {
                    self.patience.goes_on(self.now, until)?;
                }
                Ok(())
            }
        }
    }

    /// It asks again in time for whatever it still wants, and is owed.
    fn sleeps(&mut self, held: Option<Held>) -> Result<(), Violation> {
        let (now, alarm) = (self.now, self.alarm);
        let seeks = self.stage == Stage::Waiting && self.grant.is_none();
        let keeps = held.is_some() && matches!(self.stage, Stage::Acquired | Stage::AtRisk);
        let undoes_alone = self.in_flight.iter().all(|sent| Class::of(sent.ask).is_undoing());
        if undoes_alone && (seeks || keeps) {
            self.pace.sleeps(now, alarm)?;
        }
        require(!keeps || self.stage != Stage::AtRisk || self.at_risk, "C1", || {
            "that a renewal succeeded after `AtRisk` was not told".into()
        })?;
        let believed = self.gave_back && !matches!(self.stage, Stage::Over | Stage::Closed);
        let overflown = self.undoing.is_idle() || self.is_overflown();
        self.undoing.sleeps(now, alarm, believed, overflown)
    }

    /// Three pauses in a row that were left to chance, if one has just begun.
    pub(crate) fn pauses(&mut self) -> Option<[Micros; 3]> {
        if self.in_flight.is_empty() { self.pace.by_chance(self.now, self.alarm) } else { None }
    }

    /// Whoever was told that it holds is told in time that it must stop, and that it has lost.
    fn kill_switch(&self, wakes: Option<Instant>, held: Option<Held>) -> Result<(), Violation> {
        if !matches!(self.stage, Stage::Acquired | Stage::AtRisk | Stage::Stopping)
            || self.gave_back
        {
            return Ok(());
        }
        require(held.is_some(), "S21", || "the loss was not told".into())?;
        let Some(Held { basis: Basis::Term { until }, .. }) = held else { return Ok(()) };
        let until = until.as_micros();
        let next =
            if self.stage == Stage::Stopping { until } else { until.saturating_sub(self.grace) };
        require(self.now < next, "S21", || {
            format!("no `Stopping` at {}, {next} or later", self.now)
        })?;
        require(wakes.is_some_and(|at| at.as_micros() <= next), "S21", || {
            format!("sleeps until {wakes:?}, beyond {next}")
        })
    }

    fn told(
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
            (Event::Denied { reason: DenyReason::InUse }, _) => coverage.note(Seen::DeniedInUse),
            (Event::Acquired { token, .. }, Waiting) => {
                self.stage = Acquired;
                coverage.note(Seen::Acquired);
                if self.generation > 1 {
                    coverage.note(Seen::SecondGeneration);
                }
                let claimed = held.map(|held| held.token);
                require(self.gave_back || claimed == Some(token), "S21", || {
                    format!("told of token {token}, but what is held is {held:?}")
                })?;
            }
            (Event::AtRisk, Acquired | AtRisk) => {
                require(stage == Acquired || !self.at_risk, "C1", || "alarmed twice".into())?;
                self.at_risk = true;
                self.stage = AtRisk;
                coverage.note(Seen::AtRisk);
            }
            (Event::Recovered { .. }, AtRisk) => {
                self.stage = Acquired;
                coverage.note(Seen::Recovered);
                self.recoveries += 1;
                if self.recoveries == 2 {
                    coverage.note(Seen::Flapped);
                }
            }
            (Event::Stopping { until }, Acquired | AtRisk) => {
                self.stage = Stopping;
                coverage.note(Seen::Stopping);
                require(self.probes.is_none_or(|probes| probes > 1), "L2", || {
                    format!("told to stop after {:?} attempts to renew", self.probes)
                })?;
                let claimed = held.map(|held| held.basis);
                require(self.session || claimed == Some(Basis::Term { until }), "S21", || {
                    format!("told to stop by {until:?}, but the holding is {claimed:?}")
                })?;
            }
            (Event::Lost { reason }, Waiting | Acquired | AtRisk | Stopping) => {
                require(first, "C1", || format!("{event:?} after other outputs"))?;
                require(!self.gave_back, "C1", || format!("{event:?} after the release"))?;
                require(self.grant.is_some(), "C1", || format!("{event:?} without a grant"))?;
                if stage == Waiting {
                    coverage.note(Seen::LostBeforeTold);
                }
                let known = self.lost_by.is_empty() || self.lost_by.contains(&reason);
                let number = if reason == LossReason::ClockWentBack
                    || self.lost_by == [LossReason::ClockWentBack]
                {
                    "S23"
                } else {
                    "L4"
                };
                require(known, number, || format!("{event:?}, not {:?}", self.lost_by))?;
                coverage.note(match reason {
                    LossReason::Expired => Seen::LostExpired,
                    LossReason::Gone => Seen::LostGone,
                    LossReason::SessionLost => Seen::LostSession,
                    LossReason::SessionUnknown => Seen::LostSessionUnknown,
                    LossReason::ClockWentBack => Seen::LostClockWentBack,
                    _ => return out_of_order(),
                });
                self.stage = Over;
            }
            (Event::Released { confirmed }, Waiting | Acquired | AtRisk | Stopping) => {
                require(self.gave_back, "C1", || format!("{event:?} that nobody asked for"))?;
                self.undoing.told(confirmed, self.now)?;
                coverage.note(if confirmed {
                    Seen::ReleasedConfirmed
                } else {
                    Seen::ReleasedUnconfirmed
                });
                self.stage = Over;
            }
            (Event::Denied { reason }, Waiting) => {
                require(!self.gave_back, "C1", || format!("{event:?} of a lease that was held"))?;
                self.patience.denied(reason, self.now)?;
                coverage.note(match reason {
                    DenyReason::Busy => Seen::DeniedBusy,
                    DenyReason::Cancelled => Seen::DeniedCancelled,
                    _ => Seen::DeniedFailed,
                });
                self.stage = Over;
            }
            (Event::TokenWentBack { seen, got }, Waiting | Acquired | AtRisk | Stopping | Over) => {
                coverage.note(Seen::TokenWentBack);
                self.regressed = None;
                require(got <= seen, "S13", || format!("{event:?}, though the token rose"))?;
            }
            (Event::Closed, Over) => {
                self.stage = Closed;
                require(self.watched.is_none(), "S7", || "a watch was left behind".into())?;
                self.silent.clear();
                self.close_dues()?;
            }
            _ => return out_of_order(),
        }
        Ok(())
    }
}
