//! Chooses the next request to a node, and its timeout.
//!
//! Most drivers poll all requests at once, and then the order makes no difference. A *blocking*
//! driver waits for each result before it polls again (C7). Two rules exist for it:
//!
//! - An unresponsive node holds up every other request. After it has [stalled](super::Node::stall)
//!   the driver once, it is asked last, and its releases get a short timeout unless the majority
//!   needs them.
//! - A round is decided before every node has been asked. The [skipped](super::Node::skipped) nodes
//!   are asked afterwards, so that the lease does not depend on a bare majority.

use super::{NodeRequest, Quorum, QuorumOutput, node::Goal};
use crate::{
    lease::request::{RequestState, SentRequest},
    micros::Micros,
};

/// A request that the outcome is unlikely to depend on gets an eighth of the time.
pub(super) const SHORT_TIMEOUT_DIVISOR: u64 = 8;

/// A stall is measured in this many parts of the attempt timeout.
const STALL_UNITS: u64 = 32;

impl<const N: usize> Quorum<N> {
    /// Returns the next request that is due. Nodes that have stalled the driver come last.
    pub(super) fn next_request(&mut self) -> Option<QuorumOutput> {
        for index in 0..N {
            if !self.nodes.get(index)?.has_stalled()
                && let Some(request) = self.send_release(index).or_else(|| self.send_vote(index))
            {
                return Some(request);
            }
        }
        self.send_to_stalled(Self::send_vote).or_else(|| self.send_to_stalled(Self::send_release))
    }

    /// Tries the stalled nodes, starting with the shortest stall. That node may be healthy, and
    /// have timed out only because unresponsive ones had used up the round.
    fn send_to_stalled(
        &mut self,
        send: fn(&mut Self, usize) -> Option<QuorumOutput>,
    ) -> Option<QuorumOutput> {
        // Visits the keys `(stall, index)` in ascending order. The first key is above `(0, N)`,
        // which skips the nodes without a stall.
        let mut last = (0, N);
        loop {
            let keys = self.nodes.iter().map(|node| node.stall).zip(0..N);
            last = keys.filter(|key| *key > last).min()?;
            let (_, index) = last;
            if let Some(request) = send(self, index) {
                return Some(request);
            }
        }
    }

    /// Marks the node as stalled if its request has failed slowly, and the driver has not polled
    /// since that request. Returns whether it had stalled the driver before as well.
    pub(super) fn note_stall(&mut self, index: usize, request: SentRequest) -> bool {
        let timeout = self.config().timing().attempt_timeout;
        let waited = self.now.since(request.sent).min(timeout);
        let stall = waited.times(STALL_UNITS).divided_by(timeout.0).0 as u8;
        let driver_was_blocked = self.last_polled == Some(request.sequence);
        if !driver_was_blocked || stall == 0 {
            return false;
        }

        let Some(node) = self.nodes.get_mut(index) else { return false };
        let had_stalled = node.has_stalled();
        node.stall = stall;
        had_stalled
    }

    /// Sends the node's next release that is due, unless one is in flight.
    fn send_release(&mut self, index: usize) -> Option<QuorumOutput> {
        let config = self.lease.config();
        let node = self.nodes.get_mut(index).filter(|node| !node.release.is_in_flight())?;
        let cleanup = node.cleanups.start_next(self.now, || config.max_lifetime())?;

        let is_needed = self.releasing.is_some_and(|releasing| releasing.nonce == cleanup.nonce);
        let divisor = if node.has_stalled() && !is_needed { SHORT_TIMEOUT_DIVISOR } else { 1 };
        let timeout = config.timing().attempt_timeout.divided_by(divisor);
        let (request, pending) =
            self.send(index, NodeRequest::Release { nonce: cleanup.nonce }, timeout);
        self.nodes.get_mut(index)?.release = pending.into();
        Some(request)
    }

    /// Sends the node's request of the current round, or of the last one if that skipped it.
    fn send_vote(&mut self, index: usize) -> Option<QuorumOutput> {
        let (kind, timeout) = self.due_request(index).or_else(|| self.skipped_request(index))?;
        let (request, pending) = self.send(index, kind, timeout);
        let node = self.nodes.get_mut(index)?;
        node.request = pending.into();
        if let NodeRequest::Lock { .. } = kind {
            node.lock_sent();
        }
        Some(request)
    }

    /// Returns the node's request in the current round and its timeout, if the request is due.
    fn due_request(&self, index: usize) -> Option<(NodeRequest, Micros)> {
        let node = self.nodes.get(index).filter(|node| node.request == RequestState::Due)?;
        let round = self.round?;
        // A node gets only part of the round's remaining time. If it does not reply, there is still
        // time for the other nodes or the second phase.
        let is_short = round.probing || round.shortened;
        let divisor = if is_short { SHORT_TIMEOUT_DIVISOR } else { 2 };
        Some((round.request(node.rejoining), round.until.since(self.now).divided_by(divisor)))
    }

    /// Returns a renewal or a lock, and its timeout, for a node that the last round skipped.
    fn skipped_request(&mut self, index: usize) -> Option<(NodeRequest, Micros)> {
        let node = self.nodes.get_mut(index)?;
        if !node.skipped || self.round.is_some() {
            return None;
        }
        node.skipped = false;
        let (nonce, token) = self.lease.renewable_grant()?;

        // No round counts the reply.
        node.mark_unresolved();
        let timing = self.lease.config().timing();
        let needs_lock = node.rejoining || !node.may_own;
        let request = Goal::Renew { token }.request(nonce, timing.ttl.get(), needs_lock);
        Some((request, timing.attempt_timeout.divided_by(SHORT_TIMEOUT_DIVISOR)))
    }

    fn send(
        &mut self,
        index: usize,
        kind: NodeRequest,
        timeout: Micros,
    ) -> (QuorumOutput, SentRequest) {
        let node = u8::try_from(index).unwrap_or(u8::MAX);
        let respond_by = self.now.timer_after(timeout.max(Micros(1)));
        let (op, pending) = self.allocate_op(node, respond_by);
        self.last_polled = Some(op.sequence);
        (QuorumOutput::Request { node, op, kind, respond_by }, pending)
    }
}
