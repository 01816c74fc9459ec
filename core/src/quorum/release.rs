//! Releases a nonce on the nodes, and counts their acknowledgements.

use super::{NodeReply, Quorum, node::Node};
use crate::{
    Failure, Input, Nonce, OpId, Reply,
    lease::request::{RequestState, SentRequest},
};

/// The inner lease's release, and the nodes that have acknowledged it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Releasing<const N: usize> {
    /// The ID of the inner lease's request, which is answered once a majority has acknowledged.
    pub(super) parent: OpId,
    pub(super) nonce: Nonce,
    acknowledged: [bool; N],
    /// How many of the nodes that have acknowledged did not have the lock.
    gone: u8,
}

impl<const N: usize> Quorum<N> {
    /// Turns the inner lease's release into releases on the nodes.
    pub(super) fn start_release(&mut self, parent: OpId, nonce: Nonce) {
        if let Some(releasing) = self.releasing.as_mut().filter(|it| it.nonce == nonce) {
            // This is a retry, and the earlier acknowledgements still count (L5).
            releasing.parent = parent;
            for (node, acknowledged) in self.nodes.iter_mut().zip(releasing.acknowledged) {
                if !acknowledged && !node.release.is_in_flight() {
                    node.schedule_cleanup(nonce);
                }
            }
            return;
        }

        let targets = self.release_nonce(nonce);
        if self.releasing.is_some_and(|releasing| self.lease.is_releasing(releasing.nonce)) {
            // Keep counting for the application's release. The inner lease retries this one later.
            return;
        }

        // A node that cannot have the lock needs no request, and counts as `Gone`.
        let acknowledged = targets.map(|is_target| !is_target);
        let gone = acknowledged.iter().filter(|&&done| done).count() as u8;
        self.releasing = Some(Releasing { parent, nonce, acknowledged, gone });
        self.release_acknowledged();
    }

    /// Schedules a release of `nonce` on every node where it may be the owner, and returns those
    /// nodes.
    pub(super) fn release_nonce(&mut self, nonce: Nonce) -> [bool; N] {
        if self.round.is_some_and(|round| round.nonce == nonce) {
            self.end_round();
        }
        let current = self.current == Some(nonce);
        if current {
            self.current = None;
        }

        let is_requested = current && self.lease.is_releasing(nonce);
        let mut targets = [true; N];
        for (node, is_target) in self.nodes.iter_mut().zip(&mut targets) {
            if current {
                *is_target = node.may_own;
                node.reset_ownership();
            }
            if !*is_target {
                continue;
            }
            if is_requested {
                node.cleanups.add_requested(nonce, &mut node.release);
            } else {
                node.schedule_cleanup(nonce);
            }
        }
        targets
    }

    pub(super) fn release_answered(&mut self, index: usize, reply: NodeReply) {
        if !matches!(reply, NodeReply::Released | NodeReply::Gone) {
            return self.release_failed(index, Failure::Unknown);
        }

        let Some(node) = self.nodes.get_mut(index) else { return };
        let gone = reply == NodeReply::Gone && node.cleanups.sent_once().is_some();
        let Some(cleanup) = node.cleanups.acknowledged() else { return };
        if let Some(releasing) = &mut self.releasing
            && releasing.nonce == cleanup.nonce
            && let Some(acknowledged) = releasing.acknowledged.get_mut(index)
        {
            // Count each node once, even if a late grant caused a second release.
            if gone && !*acknowledged {
                releasing.gone = releasing.gone.saturating_add(1);
            }
            *acknowledged = true;
            self.release_acknowledged();
        }
    }

    /// Answers the inner lease's release once a majority has acknowledged it.
    fn release_acknowledged(&mut self) {
        let Some(releasing) = self.releasing else { return };
        let has_majority =
            releasing.acknowledged.iter().filter(|&&done| done).count() >= Self::MAJORITY;
        if !has_majority {
            return;
        }
        self.releasing = None;

        let Releasing { parent: op, nonce, gone, .. } = releasing;
        let was_lost = usize::from(gone) > N.saturating_sub(Self::MAJORITY);
        let reply = if was_lost { Reply::Gone } else { Reply::Released };
        self.lease.handle(self.now, Input::Reply { op, reply, as_of: None });
        self.lease.release_confirmed(nonce);
    }

    /// Returns the generation that is closing, once a majority has nothing left to release and
    /// every remaining release has been tried. A node that is down thus cannot block the next
    /// acquire (L18).
    pub(super) fn try_to_close(&mut self) -> Option<u32> {
        let generation = self.closing?;
        if self.nodes.iter().filter(|node| node.is_clean()).count() < Self::MAJORITY {
            return None;
        }

        for index in 0..N {
            // A node that keeps failing is sent each release, but its reply is not awaited.
            let Node { release, release_failed, cleanups, .. } = self.nodes.get_mut(index)?;
            if release.is_in_flight() && *release_failed && !cleanups.all_failed() {
                *release = RequestState::Idle;
                self.release_failed(index, Failure::Unknown);
            }
        }

        let all_tried = self.nodes.iter().all(|node| node.cleanups.all_failed());
        if !all_tried {
            return None;
        }
        self.closing = None;
        Some(generation)
    }

    /// Handles a release that failed or timed out.
    ///
    /// Retries to a node that keeps stalling the driver would take up all of its time, so the lock
    /// is left to expire there. The inner lease still retries until a majority has acknowledged.
    pub(super) fn release_unanswered(
        &mut self,
        index: usize,
        request: SentRequest,
        failure: Failure,
    ) {
        if self.note_stall(index, request)
            && let Some(node) = self.nodes.get_mut(index)
        {
            return node.cleanups.give_up();
        }
        self.release_failed(index, failure);
    }

    fn release_failed(&mut self, index: usize, failure: Failure) {
        let config = *self.lease.config();
        if let Some(node) = self.nodes.get_mut(index) {
            let now = self.now;
            node.release_failed = true;
            node.cleanups.failed(config.effective_failure(failure), false, now, |failures| {
                config.retry_pause(failures)
            });
        }
    }
}
