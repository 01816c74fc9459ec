//! Chooses the next request to a node, and its timeout.

use super::{NodeRequest, Quorum, QuorumOutput};
use crate::{
    Instant,
    lease::request::{RequestState, SentRequest},
    micros::Micros,
};

impl<const N: usize> Quorum<N> {
    pub(super) fn next_request(&mut self) -> Option<QuorumOutput> {
        let (now, config) = (self.now, *self.lease.config());
        for index in 0..N {
            let node = self.nodes.get_mut(index)?;
            if !node.release.is_in_flight()
                && let Some(cleanup) = node.cleanups.start_next(now, || config.max_lifetime())
            {
                let respond_by = now.timer_after(config.timing().attempt_timeout);
                let kind = NodeRequest::Release { nonce: cleanup.nonce };
                let (request, pending) = self.send(index, kind, respond_by);
                self.nodes.get_mut(index)?.release = pending.into();
                return Some(request);
            }
            let node = self.nodes.get(index)?;
            if node.request == RequestState::Due
                && let Some(round) = self.round
            {
                // A node gets only part of the round's remaining time. If it does not reply, there
                // is still time for the other nodes or the second phase.
                let divisor = if round.probing { 8 } else { 2 };
                let timeout = round.until.since(now).divided_by(divisor).max(Micros(1));
                let respond_by = now.timer_after(timeout);
                let kind = round.request(node.rejoining);
                let (request, pending) = self.send(index, kind, respond_by);
                let node = self.nodes.get_mut(index)?;
                node.request = pending.into();
                if let NodeRequest::Lock { .. } = kind {
                    node.lock_sent();
                }
                return Some(request);
            }
        }
        None
    }

    fn send(
        &mut self,
        index: usize,
        kind: NodeRequest,
        respond_by: Instant,
    ) -> (QuorumOutput, SentRequest) {
        let node = u8::try_from(index).unwrap_or(u8::MAX);
        let (op, pending) = self.allocate_op(node, respond_by);
        (QuorumOutput::Request { node, op, kind, respond_by }, pending)
    }
}
