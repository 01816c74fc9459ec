//! Normalisation of a machine's state, for model checkers.

use super::{Lease, Phase, request::RequestState};
use crate::Instant;

/// Returns `at` relative to `now`. The markers `ZERO` and `NEVER` are unchanged.
pub(crate) const fn relative(at: Instant, now: Instant) -> Instant {
    // `now` maps to the middle of the range, which leaves room for earlier and later times.
    const ORIGIN: u64 = 1 << 63;
    match at.as_micros() {
        0 | u64::MAX => at,
        micros => Instant::from_micros(micros.wrapping_sub(now.as_micros()).wrapping_add(ORIGIN)),
    }
}

impl Lease {
    /// Returns a copy of the machine normalised relative to `now`, for model checkers.
    ///
    /// Two machines that differ only in their clock's origin, their generation and their request
    /// numbers have equal copies with equal hashes. The times and sequence numbers in the copy have
    /// no other meaning.
    #[must_use]
    pub fn canonical(&self, now: Instant) -> Self {
        let shift = |at| relative(at, now);
        let state = |state: RequestState| state.relative(self.sequence, now);
        let mut canonical = Self {
            generation: 0,
            sequence: 0,
            now: shift(self.now),
            ttl_request: state(self.ttl_request),
            claim: state(self.claim),
            watch: state(self.watch),
            release: state(self.release),
            ..self.clone()
        };
        canonical.cleanups.shift(shift);
        canonical.events.shift(shift);
        match &mut canonical.phase {
            Phase::Acquiring(acquiring) => acquiring.shift(shift),
            Phase::Held(holding) => holding.shift(shift),
            // A deadline that has passed makes no difference any more.
            Phase::Ending { deadline } if *deadline <= now => *deadline = Instant::ZERO,
            Phase::Ending { deadline } => *deadline = shift(*deadline),
            Phase::Closed => {}
        }
        canonical
    }
}

impl RequestState {
    /// Returns a copy that is relative to `now` and to the machine's last request, `sequence`. See
    /// [`canonical`](crate::Lease::canonical).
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
}
