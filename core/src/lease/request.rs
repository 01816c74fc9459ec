//! The state of a request, from scheduling to its reply or timeout.

use crate::{Instant, OpId};

/// The state of one kind of request. A machine has one of these for each kind, which bounds the
/// number of requests in flight (C2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum RequestState {
    /// There is nothing to send.
    #[default]
    Idle,
    /// The request becomes due at this time.
    At(Instant),
    /// The next `poll` sends the request.
    Due,
    /// The request awaits its reply. Repeating the fields of [`SentRequest`] here, instead of
    /// nesting it, saves eight bytes.
    InFlight { sequence: u32, sent: Instant, respond_by: Instant },
}

/// A request that `poll` has returned, and that has no reply yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SentRequest {
    /// Identifies the request among this machine's.
    pub(crate) sequence: u32,
    /// The time of the last `handle` before the request was polled. The actual send is no earlier,
    /// so a deadline can safely count from this time (D1).
    pub(crate) sent: Instant,
    pub(crate) respond_by: Instant,
}

impl SentRequest {
    pub(crate) const fn matches(&self, op: OpId) -> bool {
        self.sequence == op.sequence
    }
}

impl RequestState {
    /// Makes a scheduled request due if its time has come.
    pub(crate) fn mark_due(&mut self, now: Instant) {
        if let Self::At(at) = *self
            && at <= now
        {
            *self = Self::Due;
        }
    }

    /// Returns whether the request is in flight and has reached its timeout.
    pub(crate) fn timed_out(&self, now: Instant) -> bool {
        matches!(*self, Self::InFlight { respond_by, .. } if respond_by <= now)
    }

    /// If the request in flight has reached its timeout, returns it and becomes idle.
    pub(crate) fn expire(&mut self, now: Instant) -> Option<SentRequest> {
        self.take_if(|pending| pending.respond_by <= now)
    }

    /// If `op` is the request in flight, returns it and becomes idle.
    pub(crate) fn complete(&mut self, op: OpId) -> Option<SentRequest> {
        self.take_if(|pending| pending.matches(op))
    }

    fn take_if(&mut self, is_over: impl FnOnce(SentRequest) -> bool) -> Option<SentRequest> {
        let Self::InFlight { sequence, sent, respond_by } = *self else { return None };
        let pending = SentRequest { sequence, sent, respond_by };
        if !is_over(pending) {
            return None;
        }
        *self = Self::Idle;
        Some(pending)
    }

    /// Moves the timeout to `by(sent)`, if that is earlier.
    pub(crate) fn shorten_timeout(&mut self, by: impl Fn(Instant) -> Instant) {
        if let Self::InFlight { sent, respond_by, .. } = self {
            *respond_by = by(*sent).min(*respond_by);
        }
    }

    /// Moves the timeout to `until`, if that is later.
    pub(crate) fn extend_timeout(&mut self, until: Instant) {
        if let Self::InFlight { respond_by, .. } = self {
            *respond_by = until.max(*respond_by);
        }
    }

    /// Returns whether `op` is in flight.
    pub(crate) const fn is_sent_as(&self, op: OpId) -> bool {
        matches!(self, Self::InFlight { sequence, .. } if *sequence == op.sequence)
    }

    pub(crate) const fn is_in_flight(&self) -> bool {
        matches!(self, Self::InFlight { .. })
    }

    pub(crate) const fn is_idle(&self) -> bool {
        matches!(self, Self::Idle)
    }

    pub(crate) const fn next_timer(&self) -> Instant {
        match *self {
            Self::At(at) => at,
            Self::InFlight { respond_by, .. } => respond_by,
            Self::Idle | Self::Due => Instant::NEVER,
        }
    }

    /// Makes the request due now, unless it is in flight.
    pub(crate) const fn expedite(&mut self) {
        if !self.is_in_flight() {
            *self = Self::Due;
        }
    }
}

impl From<SentRequest> for RequestState {
    fn from(SentRequest { sequence, sent, respond_by }: SentRequest) -> Self {
        Self::InFlight { sequence, sent, respond_by }
    }
}
