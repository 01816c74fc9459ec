use std::{sync::Arc, time::Duration};

use tenure_core::{Basis, Event, Held, Input, Instant, LossReason, OpId, Token};

use super::interface::{Machine, Output};
use crate::request::Response;

/// Implements `at_most` around any machine: it warns one grace period before the limit, and releases
/// the lease at the limit. It only ever shortens what the inner machine grants.
pub(super) struct TimeLimited {
    inner: Box<dyn Machine>,
    limit: Duration,
    grace: Duration,
    now: Instant,
    /// When the limit is reached. It is `NEVER` unless the lease is held.
    end: Instant,
    warned: bool,
    unreported_loss: bool,
}

impl TimeLimited {
    pub(super) fn new(inner: Box<dyn Machine>, limit: Duration, grace: Duration) -> Self {
        let (now, end) = (Instant::ZERO, Instant::NEVER);
        Self { inner, limit, grace, now, end, warned: false, unreported_loss: false }
    }

    fn advance(&mut self, now: Instant) {
        self.now = now;
        if now >= self.end {
            // If the lease has expired as well, the inner machine reports that.
            self.unreported_loss = self.inner.held(now).is_some();
            self.end = Instant::NEVER;
            self.inner.handle(now, Input::Release);
        }
    }

    /// Returns when this wrapper next has something to do.
    fn due(&self) -> Option<Instant> {
        let lead = if self.warned { 0 } else { self.grace.as_micros() as u64 };
        (self.end != Instant::NEVER)
            .then(|| Instant::from_micros(self.end.as_micros().saturating_sub(lead)))
    }

    fn capped(&self, basis: Basis) -> Basis {
        match basis {
            Basis::Term { until } => Basis::Term { until: until.min(self.end) },
            Basis::Session { .. } | _ => basis,
        }
    }

    /// Adjusts an event of the inner machine, or drops one that would undo the warning.
    fn filter(&mut self, event: Event) -> Option<Event> {
        match event {
            Event::Acquired { token, basis } => {
                self.end = self.now.checked_add(self.limit).unwrap_or(Instant::NEVER);
                Some(Event::Acquired { token, basis: self.capped(basis) })
            }
            Event::AtRisk | Event::Recovered { .. } if self.warned => None,
            Event::Recovered { basis } => Some(Event::Recovered { basis: self.capped(basis) }),
            Event::Stopping { until } if self.warned && until >= self.end => None,
            Event::Stopping { until } => {
                self.warned = true;
                Some(Event::Stopping { until: until.min(self.end) })
            }
            Event::Lost { .. } => {
                self.end = Instant::NEVER;
                Some(event)
            }
            Event::AtRisk
            | Event::Released { .. }
            | Event::Denied { .. }
            | Event::TokenWentBack { .. }
            | Event::Closed
            | _ => Some(event),
        }
    }
}

impl Machine for TimeLimited {
    fn handle(&mut self, now: Instant, input: Input) {
        self.advance(now);
        if input == Input::Release {
            self.end = Instant::NEVER;
        }
        self.inner.handle(now, input);
    }

    fn respond(&mut self, now: Instant, op: OpId, response: Response) {
        self.advance(now);
        self.inner.respond(now, op, response);
    }

    fn poll(&mut self) -> Output {
        if self.unreported_loss {
            self.unreported_loss = false;
            return Output::Event(Event::Lost { reason: LossReason::TimeLimit });
        }
        loop {
            match self.inner.poll() {
                Output::Event(event) => {
                    if let Some(event) = self.filter(event) {
                        return Output::Event(event);
                    }
                }
                Output::Wait(_) if !self.warned && self.due().is_some_and(|at| at <= self.now) => {
                    self.warned = true;
                    return Output::Event(Event::Stopping { until: self.end });
                }
                Output::Wait(due) => return Output::Wait(due.into_iter().chain(self.due()).min()),
                request @ Output::Request { .. } => return request,
            }
        }
    }

    fn held(&self, now: Instant) -> Option<Held> {
        let mut held = self.inner.held(now).filter(|_| now < self.end)?;
        held.basis = self.capped(held.basis);
        Some(held)
    }

    fn remember(&mut self, token: Token) {
        self.inner.remember(token);
    }

    fn release_found_gone(&self) -> bool {
        self.inner.release_found_gone()
    }

    fn pending_loss(&self, now: Instant) -> Option<LossReason> {
        let reached = self.unreported_loss || now >= self.end;
        self.inner.pending_loss(now).or_else(|| reached.then_some(LossReason::TimeLimit))
    }

    fn proclaim(&mut self, now: Instant, value: Arc<[u8]>) {
        self.advance(now);
        self.inner.proclaim(now, value);
    }

    fn restart_time_limit(&mut self, now: Instant) {
        if !self.warned && self.due().is_some_and(|warning| now < warning) {
            self.end = now.checked_add(self.limit).unwrap_or(Instant::NEVER);
        }
    }

    fn deadline(&self, now: Instant) -> Option<Instant> {
        self.held(now)?;
        let deadline = self.inner.deadline(now).unwrap_or(Instant::NEVER).min(self.end);
        (deadline != Instant::NEVER).then_some(deadline)
    }
}
