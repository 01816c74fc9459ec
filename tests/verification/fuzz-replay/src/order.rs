//! The check of event order that the oracles of leases and quorums share.
//!
//! A *generation* is one use of a machine. It reports either `Denied`, or `Acquired` and then
//! `Lost` or `Released`. `Closed` comes last (C1).

use tenure_core::{DenyReason, Event, Held, Instant, Token};

/// Checks the order of events in each generation (C1), and that `held` agrees with them.
#[derive(Debug, Default)]
pub(crate) struct EventOrder {
    generation: u32,
    reported: Reported,
    token: Option<Token>,
}

/// The state of the current generation, as the application sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Reported {
    acquired: bool,
    /// Whether `AtRisk` was reported, and no `Recovered` since.
    at_risk: bool,
    /// The deadline in the `Stopping` event, if there was one.
    stopping: Option<Instant>,
    /// Whether the application has released the lease. `Released` may not have been reported yet.
    released: bool,
    /// Whether `Lost`, `Released` or `Denied` has been reported.
    ended: bool,
    closed: bool,
}

impl Default for Reported {
    fn default() -> Self {
        Self {
            acquired: false,
            at_risk: false,
            stopping: None,
            released: false,
            ended: true,
            closed: true,
        }
    }
}

impl EventOrder {
    /// Checks and records an event. `now` is the time of the last input, and `held` the result of
    /// `held(now)`.
    pub(crate) fn check_event(
        &mut self,
        generation: u32,
        event: Event,
        now: Instant,
        held: Option<Held>,
    ) {
        // `InUse` rejects an `Acquire` during another generation, and does not affect that one.
        if event == (Event::Denied { reason: DenyReason::InUse }) {
            let is_open = generation == self.generation && !self.reported.closed;
            assert!(is_open || generation > self.generation, "C1: `InUse` after `Closed`");
            return;
        }

        if generation != self.generation {
            assert!(self.reported.closed, "a new generation before the last one closed");
            assert_eq!(generation, self.generation.wrapping_add(1), "a generation was skipped");
            self.generation = generation;
            self.reported = Reported { ended: false, closed: false, ..Reported::default() };
        }

        let reported = self.reported;
        assert!(!reported.closed, "{event:?} after Closed");
        match event {
            Event::Acquired { token, .. } => {
                assert!(!reported.acquired && !reported.ended, "{event:?} after {reported:?}");
                assert_eq!(held.map(|held| held.token), Some(token), "S14: another token is held");
                self.reported.acquired = true;
                self.token = Some(token);
            }
            Event::AtRisk => {
                assert!(self.holds() && !reported.at_risk, "{event:?} after {reported:?}");
                assert!(
                    reported.stopping.is_none() && held.is_some(),
                    "{event:?} after {reported:?}"
                );
                self.reported.at_risk = true;
            }
            Event::Recovered { .. } => {
                assert!(self.holds() && reported.at_risk, "{event:?} after {reported:?}");
                assert!(
                    reported.stopping.is_none() && held.is_some(),
                    "{event:?} after {reported:?}"
                );
                self.reported.at_risk = false;
            }
            Event::Stopping { until } => {
                assert!(
                    self.holds() && reported.stopping.is_none(),
                    "{event:?} after {reported:?}"
                );
                assert!(until > now && held.is_some(), "S21: {event:?} at {now:?}");
                self.reported.stopping = Some(until);
            }
            Event::Lost { .. } | Event::Released { .. } => {
                assert!(!reported.ended && held.is_none(), "S5: {event:?} after {reported:?}");
                self.reported.ended = true;
            }
            Event::Denied { .. } => {
                assert!(
                    !reported.acquired && !reported.ended && held.is_none(),
                    "{event:?} {reported:?}"
                );
                self.reported.ended = true;
            }
            Event::TokenWentBack { seen, got } => assert!(got <= seen, "S13: {event:?}"),
            Event::Closed => {
                assert!(reported.ended && held.is_none(), "{event:?} after {reported:?}");
                self.reported.closed = true;
            }
            other => panic!("unknown event: {other:?}"),
        }
    }

    /// Records a `Release` or `Cancel` input, if the application holds the lease.
    pub(crate) const fn record_release(&mut self) {
        if self.holds() {
            self.reported.released = true;
        }
    }

    /// Checks that `held` matches the events exactly. This applies once all of them have been
    /// polled.
    pub(crate) fn check_at_wait(&self, held: Option<Held>) {
        assert_eq!(held.is_some(), self.holds(), "S21: {held:?} after {:?}", self.reported);
        if let Some(held) = held {
            assert_eq!(Some(held.token), self.token, "S14: the token changed");
        }
    }

    /// Checks that an ended or released lease is not held (S5). This applies even with events
    /// pending.
    pub(crate) fn check_held(&self, held: Option<Held>) {
        let over = (self.reported.ended || self.reported.released) && !self.reported.closed;
        assert!(held.is_none() || !over, "S5: {held:?} after {:?}", self.reported);
    }

    /// Returns whether the application holds the lease, according to the events.
    pub(crate) const fn holds(&self) -> bool {
        self.reported.acquired && !self.reported.released && !self.reported.ended
    }

    pub(crate) const fn stopping(&self) -> Option<Instant> {
        self.reported.stopping
    }

    pub(crate) const fn has_ended(&self) -> bool {
        self.reported.ended
    }

    pub(crate) const fn is_closed(&self) -> bool {
        self.reported.closed
    }
}
