use core::time::Duration;

use crate::{
    Failure, Instant, Nonce, Token,
    lease::{
        cleanup::{Action, Cleanups},
        request::RequestState,
    },
};

/// One node, as the quorum sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Node {
    /// The request of the round that is under way.
    pub(super) request: RequestState,
    pub(super) vote: Vote,
    /// The live nonce may be the owner here.
    pub(super) may_own: bool,
    /// The same, before the last `Lock` was sent.
    may_own_before: bool,
    /// A `Lock` of the live nonce was not answered: it may yet be executed.
    unresolved: bool,
    /// Asked to take the lock again in a renewal, since it said `Gone` to the last. So it counts as gone.
    pub(super) rejoining: bool,
    /// It did not answer in time, and has said nothing since. Who asks a majority of others for the lock does not
    /// wait for it again.
    pub(super) unresponsive: bool,
    /// The request that the last round did not wait for; 0 if there is none.
    pub(super) abandoned: u32,
    /// Releases have a slot of their own, as in [`Lease`](crate::Lease): they wait for no round.
    pub(super) release: RequestState,
    pub(super) cleanups: Cleanups,
}

/// A node's part in the round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Vote {
    /// Not asked, or not answered yet.
    Pending,
    /// `Locked`; what it says of the counter has been noted.
    Locked { ttl: Duration, accepted: bool },
    /// `Raised`.
    Raised,
    /// `Renewed`.
    Renewed { ttl: Duration },
    /// `Busy`, with what is left of the other's term.
    Busy { retry_after: Option<Duration> },
    /// `Higher`.
    Higher,
    /// `Gone`.
    Gone,
    /// No vote.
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
        abandoned: 0,
        release: RequestState::Idle,
        cleanups: Cleanups::NONE,
    };

    /// A `Lock` is sent.
    pub(super) const fn lock_sent(&mut self) {
        self.may_own_before = self.may_own;
        self.may_own = true;
    }

    /// That `Lock` did nothing. An earlier one may have.
    pub(super) const fn lock_not_executed(&mut self) {
        self.may_own = self.may_own_before || self.unresolved;
    }

    /// The node said that the live nonce is not the owner.
    pub(super) const fn not_owner(&mut self) {
        self.may_own = self.unresolved;
    }

    /// What was asked may be executed, answered or not.
    pub(super) const fn mark_unresolved(&mut self) {
        self.unresolved = true;
    }

    /// The answer is of no use any more.
    pub(super) const fn abandon_request(&mut self) {
        if let RequestState::InFlight { sequence, .. } = self.request {
            self.mark_unresolved();
            self.abandoned = sequence;
        }
        self.request = RequestState::Idle;
    }

    /// Releases `nonce` here.
    pub(super) fn schedule_cleanup(&mut self, nonce: Nonce) {
        self.cleanups.add(nonce, Action::Release, self.release.is_in_flight());
    }

    /// The live nonce is another one from here on.
    pub(super) const fn reset_ownership(&mut self) {
        self.may_own = false;
        self.may_own_before = false;
        self.unresolved = false;
    }

    pub(super) const fn is_awaited(&self) -> bool {
        matches!(self.vote, Vote::Pending)
            && !matches!(self.request, RequestState::Idle)
            && !self.unresponsive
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
    /// Phase one: the lock, and the counters.
    Lock { guess: Token },
    /// Phase two: a token above every counter that phase one saw, on nodes that gave the lock. The
    /// term is the least that they granted.
    Raise { token: Token, min_ttl: Duration },
    /// Another term; `token` is the lease's, for nodes that were away for longer than one.
    Renew { token: Token },
}

/// One request of the lease inside, put to the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Round {
    pub(super) parent: crate::OpId,
    pub(super) nonce: Nonce,
    pub(super) ttl: Duration,
    /// The parent's `respond_by`.
    pub(super) until: Instant,
    pub(super) goal: Goal,
    /// Only the first node is asked so far.
    pub(super) probing: bool,
}
