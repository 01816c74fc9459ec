use super::relative;
use crate::{Instant, OpId};

/// One kind of request: nothing to do, planned, to be sent at the next poll, or under way. There is
/// one slot for each kind, which is what bounds the requests in flight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum RequestState {
    #[default]
    Idle,
    At(Instant),
    Due,
    /// The fields of a [`Flight`], inline, which saves eight bytes a slot.
    InFlight {
        sequence: u32,
        sent: Instant,
        respond_by: Instant,
    },
}

/// A request that was polled and not answered yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SentRequest {
    /// Alone names the request: no machine uses a number twice.
    pub(crate) sequence: u32,
    /// The last `handle` before it was polled, hence not later than its bytes left.
    pub(crate) sent: Instant,
    pub(crate) respond_by: Instant,
}

impl SentRequest {
    pub(crate) const fn matches(&self, op: OpId) -> bool {
        self.sequence == op.sequence
    }
}

impl RequestState {
    pub(crate) fn mark_due(&mut self, now: Instant) {
        if let Self::At(at) = *self
            && at <= now
        {
            *self = Self::Due;
        }
    }

    /// The flight whose time for an answer is over.
    pub(crate) fn timed_out(&self, now: Instant) -> bool {
        matches!(*self, Self::InFlight { respond_by, .. } if respond_by <= now)
    }

    /// Ends the flight that `op` names.
    pub(crate) fn complete(&mut self, op: OpId) -> Option<SentRequest> {
        let Self::InFlight { sequence, sent, respond_by } = *self else { return None };
        let pending = SentRequest { sequence, sent, respond_by };
        if !pending.matches(op) {
            return None;
        }
        *self = Self::Idle;
        Some(pending)
    }

    /// Less time for the answer: until `by`.
    pub(crate) fn shorten_timeout(&mut self, by: impl Fn(Instant) -> Instant) {
        if let Self::InFlight { sent, respond_by, .. } = self {
            *respond_by = by(*sent).min(*respond_by);
        }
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

    /// See [`canonical`](crate::Lease::canonical).
    pub(crate) const fn relative(self, sequence: u32, now: Instant) -> Self {
        match self {
            Self::At(at) => Self::At(relative(at, now)),
            Self::InFlight { sequence: own, sent, respond_by } => Self::InFlight {
                sequence: sequence.wrapping_sub(own),
                sent: relative(sent, now),
                respond_by: relative(respond_by, now),
            },
            Self::Idle | Self::Due => self,
        }
    }

    /// Makes it due now, unless it is under way.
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
