//! What a quorum tracks for each node and for the current round.

use core::time::Duration;

use crate::{
    Failure, Instant, Nonce, Token,
    lease::{
        cleanup::{Action, Cleanups},
        request::RequestState,
    },
};

/// The client's view of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Node {
    /// This node's request in the current round.
    pub(super) request: RequestState,
    pub(super) vote: Vote,
    /// Whether the current nonce may own the lock on this node, and so needs a release there.
    pub(super) may_own: bool,
    /// The value of `may_own` before the last `Lock` was sent.
    may_own_before: bool,
    /// Whether a request with the current nonce got no reply, so the node may still execute it.
    unresolved: bool,
    /// Whether this renewal sends `Lock` instead of `Renew`, because the node answered the previous
    /// round with `Gone`. The node has not held the lock continuously, so even a `Locked` reply
    /// counts as `Gone` in this round.
    pub(super) rejoining: bool,
    /// Whether a request timed out, and the node has not replied since. An acquire does not wait
    /// for such a node, provided that a majority is responsive.
    pub(super) unresponsive: bool,
    /// How long a blocking driver last waited for this node without a reply, in 32nds of the
    /// attempt timeout. Any reply resets it to 0.
    pub(super) stall: u8,
    /// Whether the round ended before the driver had polled this node's request.
    pub(super) skipped: bool,
    /// The sequence number of the request that the last round did not wait for, or 0.
    pub(super) abandoned: u32,
    /// This node's release. It is separate from `request`, so that it never waits for a round.
    pub(super) release: RequestState,
    /// Whether a release has failed, and the node has not replied since. `Closed` does not wait for
    /// such a node's reply.
    pub(super) release_failed: bool,
    pub(super) cleanups: Cleanups,
}

/// A node's reply in the current round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Vote {
    /// Not asked, or not answered yet.
    Pending,
    /// The node granted the lock. `accepted` says whether it also accepted the guessed token.
    Locked { ttl: Duration, accepted: bool },
    /// The node accepted the token.
    Raised,
    /// The node extended the lock.
    Renewed { ttl: Duration },
    /// Another client owns the lock, with this remaining TTL.
    Busy { retry_after: Option<Duration> },
    /// The node's counter is already at or above the token.
    Higher,
    /// The nonce does not own the lock.
    Gone,
    /// The request failed, which counts neither for nor against.
    Failed(Failure),
}

impl Node {
    pub(super) const NEW: Self = Self {
        request: RequestState::Idle,
        vote: Vote::Pending,
        may_own: false,
        may_own_before: false,
        unresolved: false,
        rejoining: false,
        unresponsive: false,
        stall: 0,
        skipped: false,
        abandoned: 0,
        release: RequestState::Idle,
        release_failed: false,
        cleanups: Cleanups::NONE,
    };

    /// Records that a `Lock` was sent.
    pub(super) const fn lock_sent(&mut self) {
        self.may_own_before = self.may_own;
        self.may_own = true;
    }

    /// Records that the last `Lock` was not executed. An earlier one may have been.
    pub(super) const fn lock_not_executed(&mut self) {
        self.may_own = self.may_own_before || self.unresolved;
    }

    /// Records that the nonce is not the owner. An unresolved request could still change that.
    pub(super) const fn not_owner(&mut self) {
        self.may_own = self.unresolved;
    }

    /// Records that the outcome of a request is unknown.
    pub(super) const fn mark_unresolved(&mut self) {
        self.unresolved = true;
    }

    /// Stops waiting for the reply to the round's request.
    pub(super) const fn abandon_request(&mut self) {
        if let RequestState::InFlight { sequence, .. } = self.request {
            self.mark_unresolved();
            self.abandoned = sequence;
        }
        if matches!(self.request, RequestState::Due) {
            self.skipped = true;
        }
        self.request = RequestState::Idle;
    }

    /// Records that the node has replied to any request.
    pub(super) const fn mark_alive(&mut self) {
        self.unresponsive = false;
        self.stall = 0;
        self.release_failed = false;
    }

    pub(super) const fn has_stalled(&self) -> bool {
        self.stall > 0
    }

    /// Schedules a release of `nonce` on this node.
    pub(super) fn schedule_cleanup(&mut self, nonce: Nonce) {
        self.cleanups.add(nonce, Action::Release, self.release.is_in_flight());
    }

    /// Forgets what was known about the previous nonce.
    pub(super) const fn reset_ownership(&mut self) {
        self.may_own = false;
        self.may_own_before = false;
        self.unresolved = false;
    }

    /// Returns whether the round waits for this node's vote. Even an unresponsive node is asked
    /// first, because only a reply shows that it has recovered (L18).
    pub(super) fn is_awaited(&self) -> bool {
        self.request == RequestState::Due || (self.request.is_in_flight() && !self.unresponsive)
    }

    pub(super) fn is_clean(&self) -> bool {
        self.cleanups.is_empty()
    }

    pub(super) fn next_timer(&self, now: Instant) -> Instant {
        self.request.next_timer().min(self.release.next_timer()).min(self.cleanups.next_timer(now))
    }
}

/// What a round asks of the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Goal {
    /// Phase one of an acquire: take the lock, read the counters, and offer `guess` as the token.
    Lock { guess: Token },
    /// Phase two, if no majority accepted the guess: offer a token above all the counters to the
    /// nodes that granted the lock. `min_ttl` is the shortest TTL that they granted.
    Raise { token: Token, min_ttl: Duration },
    /// Extend the lock. `token` is the lease's token, which a rejoining node needs.
    Renew { token: Token },
}

/// One acquire or renewal of the inner lease, sent to the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Round {
    /// The ID of the inner lease's request.
    pub(super) parent: crate::OpId,
    pub(super) nonce: Nonce,
    pub(super) ttl: Duration,
    /// The parent's `respond_by`.
    pub(super) until: Instant,
    pub(super) goal: Goal,
    /// Whether only the probe node has been asked so far.
    pub(super) probing: bool,
    /// Whether the remaining nodes get a short timeout.
    pub(super) shortened: bool,
}
