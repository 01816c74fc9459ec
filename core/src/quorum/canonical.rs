use super::Quorum;
use crate::{Instant, OpId};

impl<const N: usize> Quorum<N> {
    /// Returns a copy normalised relative to `now`, for model checkers. See
    /// [`Lease::canonical`](crate::Lease::canonical).
    #[must_use]
    pub fn canonical(&self, now: Instant) -> Self {
        let mut relative = self.clone();
        relative.lease = self.lease.canonical(now);
        relative.now = crate::lease::relative(self.now, now);
        relative.sequence = 0;
        relative.closing = self.closing.map(|_generation| 0);

        if let Some(round) = &mut relative.round {
            round.until = crate::lease::relative(round.until, now);
            round.parent = OpId { generation: 0, sequence: 0, ..round.parent };
        }
        if let Some(releasing) = &mut relative.releasing {
            releasing.parent = OpId { generation: 0, sequence: 0, ..releasing.parent };
        }

        // The next number that `allocate_op` can return. No difference from it is 0, which
        // `abandoned` uses for "none".
        let sequence = self.sequence.wrapping_add(1).wrapping_mul(Self::NODES);
        relative.last_polled = self.last_polled.map(|last| sequence.wrapping_sub(last));
        for node in &mut relative.nodes {
            node.request = node.request.relative(sequence, now);
            if node.abandoned != 0 {
                node.abandoned = sequence.wrapping_sub(node.abandoned);
            }
            node.release = node.release.relative(sequence, now);
            node.cleanups.shift(|at| crate::lease::relative(at, now));
        }
        relative
    }
}
