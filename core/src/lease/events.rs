//! The events that the application has not polled yet.

use crate::{Basis, DenyReason, Event, Instant, LossReason, Token};

/// The pending events. Their order within a generation is fixed, so one field for each replaces a
/// queue, and the size is bounded however rarely the host polls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Events {
    /// Whether any event may be pending. This is a fast path, since most polls have none.
    any: bool,
    lost: Option<LossReason>,
    /// The highest token seen, and the token granted, for `TokenWentBack`.
    went_back: Option<(Token, Token)>,
    acquired: Option<(Token, Basis)>,
    risk: Option<Risk>,
    stopping: bool,
    /// Whether the release was confirmed, for `Released`.
    released: Option<bool>,
    denied: Option<DenyReason>,
    closed: bool,
    in_use: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Risk {
    AtRisk,
    Recovered,
}

impl Events {
    pub(super) const NONE: Self = Self {
        any: false,
        lost: None,
        went_back: None,
        acquired: None,
        risk: None,
        stopping: false,
        released: None,
        denied: None,
        closed: false,
        in_use: false,
    };

    /// Takes the next event: `Lost` first, then the others in the order in which they can happen.
    /// `holding` is the lease's current validity and deadline, which `Recovered` and `Stopping`
    /// carry.
    pub(super) fn next(&mut self, holding: Option<(Basis, Instant)>) -> Option<Event> {
        let event = self.take_first(holding);
        self.any = event.is_some();
        event
    }

    fn take_first(&mut self, holding: Option<(Basis, Instant)>) -> Option<Event> {
        if let Some(reason) = self.lost.take() {
            return Some(Event::Lost { reason });
        }
        if let Some((seen, got)) = self.went_back.take() {
            return Some(Event::TokenWentBack { seen, got });
        }
        if let Some((token, basis)) = self.acquired.take() {
            return Some(Event::Acquired { token, basis });
        }
        if let Some((basis, until)) = holding {
            match self.risk.take() {
                Some(Risk::AtRisk) => return Some(Event::AtRisk),
                Some(Risk::Recovered) => return Some(Event::Recovered { basis }),
                None => {}
            }
            if core::mem::take(&mut self.stopping) {
                return Some(Event::Stopping { until });
            }
        }
        if let Some(confirmed) = self.released.take() {
            return Some(Event::Released { confirmed });
        }
        if let Some(reason) = self.denied.take() {
            return Some(Event::Denied { reason });
        }
        if core::mem::take(&mut self.in_use) {
            return Some(Event::Denied { reason: DenyReason::InUse });
        }
        if core::mem::take(&mut self.closed) {
            return Some(Event::Closed);
        }
        None
    }

    pub(super) const fn lost(&mut self, reason: LossReason) {
        self.lost = Some(reason);
        self.any = true;
    }

    /// Discards the pending events of a lease that has ended. This includes `Acquired`, which would
    /// make the application start work without the lock.
    pub(super) const fn discard_holding_events(&mut self) {
        self.acquired = None;
        self.risk = None;
        self.stopping = false;
    }

    pub(super) const fn token_went_back(&mut self, seen: Token, got: Token) {
        self.went_back = Some((seen, got));
        self.any = true;
    }

    pub(super) const fn acquired(&mut self, token: Token, basis: Basis) {
        self.acquired = Some((token, basis));
        self.any = true;
    }

    pub(super) const fn at_risk(&mut self) {
        self.risk = Some(Risk::AtRisk);
        self.any = true;
    }

    /// Queues `Recovered`. If `AtRisk` has not been polled yet, the two cancel out.
    pub(super) const fn recovered(&mut self) {
        self.any = true;
        self.risk = match self.risk {
            Some(Risk::AtRisk) => None,
            Some(Risk::Recovered) | None => Some(Risk::Recovered),
        };
    }

    pub(super) const fn stopping(&mut self) {
        self.stopping = true;
        self.any = true;
    }

    pub(super) const fn released(&mut self, confirmed: bool) {
        self.released = Some(confirmed);
        self.any = true;
    }

    pub(super) const fn denied(&mut self, reason: DenyReason) {
        self.denied = Some(reason);
        self.any = true;
    }

    pub(super) const fn closed(&mut self) {
        self.closed = true;
        self.any = true;
    }

    pub(super) const fn in_use(&mut self) {
        self.in_use = true;
        self.any = true;
    }

    pub(super) const fn any(&self) -> bool {
        self.any
    }

    /// Returns whether `Closed` is pending. No new generation can start until it is polled.
    pub(super) const fn closing(&self) -> bool {
        self.closed
    }

    pub(super) fn shift(&mut self, shift: impl Fn(Instant) -> Instant) {
        if let Some((_, basis)) = &mut self.acquired {
            *basis = basis.shifted(&shift);
        }
    }
}

impl Basis {
    fn shifted(self, shift: impl Fn(Instant) -> Instant) -> Self {
        match self {
            Self::Term { until } => Self::Term { until: shift(until) },
            Self::Session { last_ok } => Self::Session { last_ok: shift(last_ok) },
        }
    }
}
