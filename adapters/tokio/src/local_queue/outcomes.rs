//! What the waiters that ask the store have learned, for those that do not.

use std::time::Duration;

use tenure_store::StoreError;
use tokio::time::Instant;

use crate::{
    context::{Contended, LockContext},
    request::{Request, copy},
};

/// Another holder, or a failure.
pub(crate) type Obstacle = Result<Contended, StoreError>;

#[derive(Default)]
pub(super) struct Outcomes {
    obstacle: Option<Obstacle>,
    /// Rises when the waiters should tell their callers: at each failure, and at the first of many
    /// refusals.
    pub(super) version: u64,
    /// How long the latest reply took.
    pub(super) round_trip: Duration,
    /// When the first request since that reply ran out of time.
    silent_since: Option<Instant>,
    /// A bit for each node of a quorum whose latest request failed.
    failing_nodes: u16,
}

impl Outcomes {
    pub(super) fn obstacle(&self) -> Option<Obstacle> {
        Some(self.obstacle.as_ref()?.as_ref().copied().map_err(copy))
    }

    pub(super) fn busy(&mut self, contended: Contended) {
        self.version += u64::from(!matches!(self.obstacle, Some(Ok(_))));
        self.obstacle = Some(Ok(contended));
    }

    pub(super) fn replied(
        &mut self,
        lock: &LockContext,
        request: &Request,
        contended: Option<Contended>,
        took: Duration,
    ) {
        (self.round_trip, self.silent_since) = (took, None);
        self.failing_nodes &= !node_bit(request);
        if self.has_majority(lock) {
            self.obstacle.take_if(|obstacle| obstacle.is_err());
            contended.into_iter().for_each(|contended| self.busy(contended));
        }
    }

    /// A request that its caller's timeout has cut short is no failure, unless all have ended that way
    /// for a whole attempt timeout.
    pub(super) fn failed(
        &mut self,
        lock: &LockContext,
        request: &Request,
        error: &StoreError,
        is_cut_short: bool,
    ) {
        let silent_since = self.silent_since.get_or_insert_with(Instant::now);
        if is_cut_short && silent_since.elapsed() < lock.config.attempt_timeout() {
            return;
        }
        self.failing_nodes |= node_bit(request);
        if !self.has_majority(lock) {
            self.version += 1;
            self.obstacle = Some(Err(copy(error)));
        }
    }

    fn has_majority(&self, lock: &LockContext) -> bool {
        let nodes = lock.store.nodes().map_or(1, |nodes| nodes.count());
        2 * self.failing_nodes.count_ones() < nodes.into()
    }
}

/// A single server counts as the only node.
const fn node_bit(request: &Request) -> u16 {
    if let Request::Node { node, .. } = request { 1 << *node } else { 1 }
}
