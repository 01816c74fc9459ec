use super::*;
use crate::lease::relative;

impl Election {
    /// Returns a copy normalised relative to `now`, for model checkers. See [`Lease::canonical`].
    #[must_use]
    pub fn canonical(&self, now: Instant) -> Self {
        let slot = |slot: Slot| slot.relative(self.lease.sequence(), now);
        let until = |seen: Sighting| Sighting { until: relative(seen.until, now), ..seen };
        Self {
            lease: self.lease.canonical(now),
            now: relative(self.now, now),
            proclaim: slot(self.proclaim),
            look: slot(self.look),
            sighting: self.sighting.map(until),
            ..*self
        }
    }
}
