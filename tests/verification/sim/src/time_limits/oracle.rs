//! Computes independently which events a `TimeLimit` must pass to the holder, and compares them
//! with those that it does pass (S44).
//!
//! A *warning* is the event `Stopping`, which comes from the lease or from the limit.

use tenure_core::{Basis, Event, Instant, LossReason};

use super::seen;
use crate::{
    clock::Micros,
    tally::Tally,
    violation::{Violation, require},
};

/// A reference model of `TimeLimit`.
pub(super) struct Oracle<'t> {
    limit: Micros,
    grace: Micros,
    /// The current hold, from `Acquired` until the loss or the release.
    hold: Option<Hold>,
    tally: &'t mut Tally,
}

#[derive(Clone, Copy, Debug)]
struct Hold {
    since: Micros,
    /// When the limit is reached, or `Micros::MAX` while the holder waits for another lease.
    end: Micros,
    /// The deadline of the last warning.
    warned: Option<Micros>,
}

impl<'t> Oracle<'t> {
    pub(super) const fn new(limit: Micros, grace: Micros, tally: &'t mut Tally) -> Self {
        Self { limit, grace, hold: None, tally }
    }

    /// Records that the holder has paused the limit.
    pub(super) fn on_pause(&mut self, now: Micros) {
        self.on_adjust(now, false);
    }

    /// Records that the holder has restarted the limit.
    pub(super) fn on_restart(&mut self, now: Micros) {
        self.on_adjust(now, true);
    }

    /// Restarts the limit if `starts` is set, or else pauses it. Neither has an effect once the
    /// warning is due.
    fn on_adjust(&mut self, now: Micros, starts: bool) {
        let Some(hold) = &mut self.hold else { return };
        if hold.warned.is_some() || now >= hold.end - self.grace {
            self.tally.count(seen::TOO_LATE);
            return;
        }
        hold.end = if starts { now + self.limit } else { Micros::MAX };
        self.tally.count_if(starts, seen::RESTARTED);
    }

    /// Records that the holder has released the lease.
    pub(super) fn releases(&mut self) {
        let warned = self.hold.take().is_some_and(|hold| hold.warned.is_some());
        self.tally.count_if(warned, seen::RELEASED);
    }

    /// Checks `reported`, which `TimeLimit::filter` returned for `event`.
    pub(super) fn check_filter(
        &mut self,
        now: Micros,
        event: Event,
        reported: Option<Event>,
    ) -> Result<(), Violation> {
        let before = self.hold;
        let expected = match (event, &mut self.hold) {
            (Event::Acquired { token, basis }, hold) => {
                let end = now + self.limit;
                *hold = Some(Hold { since: now, end, warned: None });
                Some(Event::Acquired { token, basis: shortened(basis, end) })
            }
            // After a warning, the holder is no longer told about failed or successful renewals.
            (Event::AtRisk | Event::Recovered { .. }, Some(Hold { warned: Some(_), .. })) => {
                self.tally.count_if(event != Event::AtRisk, seen::RECOVERY_DROPPED);
                None
            }
            (Event::Recovered { basis }, Some(hold)) => {
                Some(Event::Recovered { basis: shortened(basis, hold.end) })
            }
            // A second warning is passed on only if its deadline is earlier.
            (Event::Stopping { until }, Some(hold)) => {
                let until = until.as_micros().min(hold.end);
                let is_news = hold.warned.is_none_or(|warned| until < warned);
                self.tally.count(match hold.warned.replace(until) {
                    None => seen::LEASE_WARNS_FIRST,
                    Some(_) if is_news => seen::WARNED_AGAIN,
                    Some(_) => seen::WARNING_DROPPED,
                });
                is_news.then_some(Event::Stopping { until: Instant::from_micros(until) })
            }
            (Event::Lost { .. }, hold) => {
                *hold = None;
                Some(event)
            }
            _ => Some(event),
        };
        require(reported == expected, "S44", || {
            format!("at {now}, {event:?} became {reported:?} instead of {expected:?}: {before:?}")
        })
    }

    /// Checks `reported`, which `TimeLimit::poll` returned.
    pub(super) fn check_poll(
        &mut self,
        now: Micros,
        reported: Option<Event>,
    ) -> Result<(), Violation> {
        let before = self.hold;
        let expected = match &mut self.hold {
            Some(hold) if now >= hold.end => {
                self.tally.count(if hold.warned.is_some() {
                    seen::REACHED
                } else {
                    seen::UNWARNED
                });
                self.hold = None;
                Some(Event::Lost { reason: LossReason::TimeLimit })
            }
            Some(hold) if now >= hold.end - self.grace && hold.warned.is_none() => {
                self.tally.count(seen::WARNED);
                hold.warned = Some(hold.end);
                Some(Event::Stopping { until: Instant::from_micros(hold.end) })
            }
            _ => None,
        };
        require(reported == expected, "S44", || {
            format!("at {now}, the limit reports {reported:?} instead of {expected:?}: {before:?}")
        })
    }

    /// Checks the limit's wake-up time `due`, and `validity`: the lease's basis before and after
    /// `TimeLimit::cap`.
    pub(super) fn waits(
        &mut self,
        now: Micros,
        due: Option<Instant>,
        validity: Option<(Basis, Basis)>,
    ) -> Result<(), Violation> {
        let hold = self.hold;
        let counting = hold.filter(|hold| hold.end != Micros::MAX);
        // The limit is next due for its warning, and after that at its end.
        let next =
            counting.map(|it| if it.warned.is_some() { it.end } else { it.end - self.grace });
        require(due.map(Instant::as_micros) == next, "S44", || {
            format!("at {now}, the limit is due at {due:?} instead of {next:?}: {hold:?}")
        })?;

        let Some((own, capped)) = validity else { return Ok(()) };
        self.tally.count_if(own != capped, seen::CAPPED);
        let outlasts = counting.is_none() && hold.is_some_and(|it| now > it.since + self.limit);
        self.tally.count_if(outlasts, seen::OUTLASTS);
        let right = hold.is_some_and(|hold| now < hold.end && capped == shortened(own, hold.end));
        require(right, "S44", || format!("at {now}, {own:?} is held as {capped:?}: {hold:?}"))
    }
}

/// Returns `basis` with its deadline capped at `end`.
fn shortened(basis: Basis, end: Micros) -> Basis {
    match basis {
        Basis::Term { until } if until.as_micros() > end => {
            Basis::Term { until: Instant::from_micros(end) }
        }
        _ => basis,
    }
}
