//! Counts the votes of a round, and decides its outcome.
//!
//! A *round* sends one request to each node: to lock it, to raise its token counter, or to renew. A
//! *probing* round asks one node first, and the others only if that node is not busy.

use core::time::Duration;

use super::{
    NodeReply, NodeRequest, Quorum,
    node::{Goal, Node, Round, Vote},
    sending::SHORT_TIMEOUT_DIVISOR,
};
use crate::{Failure, Input, Nonce, Reply, Token, lease::request::RequestState};

impl Round {
    /// Returns the request for one node. See [`Node::rejoining`].
    pub(super) const fn request(&self, rejoining: bool) -> NodeRequest {
        self.goal.request(self.nonce, self.ttl, rejoining)
    }
}

impl Goal {
    pub(super) const fn request(self, nonce: Nonce, ttl: Duration, rejoining: bool) -> NodeRequest {
        match self {
            Self::Lock { guess } => NodeRequest::Lock { nonce, term: ttl, guess },
            Self::Raise { token, .. } => NodeRequest::Raise { nonce, token },
            Self::Renew { token } if rejoining => {
                NodeRequest::Lock { nonce, term: ttl, guess: token }
            }
            Self::Renew { .. } => NodeRequest::Renew { nonce, term: ttl },
        }
    }
}

/// The number of votes of each kind.
#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    locked: usize,
    accepted: usize,
    raised: usize,
    renewed: usize,
    busy: usize,
    higher: usize,
    gone: usize,
    pending: usize,
}

impl<const N: usize> Quorum<N> {
    /// Converts the reply of node `index` into a vote, and counts it.
    pub(super) fn voted(&mut self, index: usize, reply: NodeReply) {
        let Some(round) = self.round else { return };
        let Some(node) = self.nodes.get(index) else { return };

        let vote = match (round.request(node.rejoining), reply) {
            (NodeRequest::Lock { .. }, NodeReply::Locked { nonce, term: ttl, accepted, .. })
                if nonce == round.nonce =>
            {
                Vote::Locked { ttl, accepted }
            }
            (NodeRequest::Lock { .. }, NodeReply::Busy { retry_after, .. }) => {
                Vote::Busy { retry_after }
            }
            (NodeRequest::Raise { .. }, NodeReply::Raised) => Vote::Raised,
            (NodeRequest::Raise { .. }, NodeReply::Higher { counter }) => {
                self.counter = self.counter.max(Some(counter));
                Vote::Higher
            }
            (NodeRequest::Renew { .. }, NodeReply::Renewed { term: ttl }) => Vote::Renewed { ttl },
            (NodeRequest::Raise { .. } | NodeRequest::Renew { .. }, NodeReply::Gone) => Vote::Gone,
            // The reply does not match the request.
            (
                _,
                NodeReply::Locked { .. }
                | NodeReply::Busy { .. }
                | NodeReply::Raised
                | NodeReply::Higher { .. }
                | NodeReply::Renewed { .. }
                | NodeReply::Gone
                | NodeReply::Released,
            ) => Vote::Failed(Failure::Unknown),
        };
        self.vote(index, vote);
    }

    pub(super) fn vote_failed(&mut self, index: usize, failure: Failure) {
        self.vote(index, Vote::Failed(failure));
    }

    /// Records the vote of node `index`, and decides the round if that is now possible.
    fn vote(&mut self, index: usize, vote: Vote) {
        let Some(round) = self.round else { return };
        let Some(node) = self.nodes.get_mut(index) else { return };

        node.vote = vote;
        match vote {
            Vote::Failed(Failure::Unknown) => node.mark_unresolved(),
            Vote::Busy { .. } | Vote::Gone => node.not_owner(),
            Vote::Failed(_)
                if matches!(round.request(node.rejoining), NodeRequest::Lock { .. }) =>
            {
                node.lock_not_executed();
            }
            Vote::Failed(_)
            | Vote::Pending
            | Vote::Locked { .. }
            | Vote::Raised
            | Vote::Renewed { .. }
            | Vote::Higher => {}
        }

        if round.probing && !matches!(vote, Vote::Busy { .. }) {
            return self.end_probe(round, matches!(vote, Vote::Failed(_)));
        }

        let tally = self.tally();
        if matches!(round.goal, Goal::Lock { .. })
            && tally.locked.saturating_add(tally.busy) >= Self::MAJORITY
        {
            self.shorten_timeouts(round);
        }
        match round.goal {
            Goal::Lock { guess } => self.decide_lock(round, guess, tally),
            Goal::Raise { token, min_ttl } => self.decide_raise(round, token, min_ttl, tally),
            Goal::Renew { .. } => self.decide_renewal(round, tally),
        }
    }

    /// Sends the round to the other nodes. If the probe `failed`, later rounds probe the next node.
    fn end_probe(&mut self, round: Round, failed: bool) {
        self.round = Some(Round { probing: false, ..round });
        let probe_node = usize::from(self.probe_node);
        for (index, node) in self.nodes.iter_mut().enumerate() {
            if index != probe_node {
                node.request = RequestState::Due;
            }
        }
        if failed {
            let next = probe_node.saturating_add(1).checked_rem(N);
            self.probe_node = next.and_then(|next| u8::try_from(next).ok()).unwrap_or_default();
        }
    }

    /// Cuts the remaining requests' timeouts to an eighth of the round. While a client waits for a
    /// slow node, the nodes that it has locked block all other clients.
    fn shorten_timeouts(&mut self, round: Round) {
        self.round = Some(Round { shortened: true, ..round });
        for node in &mut self.nodes {
            node.request.shorten_timeout(|sent| {
                sent.timer_after(round.until.since(sent).divided_by(SHORT_TIMEOUT_DIVISOR))
            });
        }
    }

    fn tally(&self) -> Tally {
        let mut tally = Tally::default();
        for node in &self.nodes {
            let count = match node.vote {
                // A rejoining node did not have the lock before this renewal.
                Vote::Locked { .. } | Vote::Busy { .. } if node.rejoining => &mut tally.gone,
                Vote::Locked { accepted, .. } => {
                    if accepted {
                        increment(&mut tally.accepted);
                    }
                    &mut tally.locked
                }
                Vote::Raised => &mut tally.raised,
                Vote::Renewed { .. } => &mut tally.renewed,
                Vote::Busy { .. } => &mut tally.busy,
                Vote::Higher => &mut tally.higher,
                Vote::Gone => &mut tally.gone,
                Vote::Pending if node.is_awaited() => &mut tally.pending,
                Vote::Pending | Vote::Failed(_) => continue,
            };
            increment(count);
        }
        tally
    }

    /// Decides phase one of an acquire: grants, gives up, starts phase two, or waits for votes.
    fn decide_lock(&mut self, round: Round, guess: Token, mut tally: Tally) {
        if tally.busy > 0 && self.should_probe() {
            // Contenders that each held some nodes while they waited for a stalled one would keep
            // blocking each other. A full round still asks it.
            tally.pending =
                self.nodes.iter().filter(|node| node.is_awaited() && !node.has_stalled()).count();
        }

        let min_ttl = self.min_granted_ttl();
        if tally.accepted >= Self::MAJORITY {
            return self.granted(round, guess, min_ttl);
        }

        if tally.locked.saturating_add(tally.pending) < Self::MAJORITY {
            // No majority is possible. A caller that tries only once still waits briefly for the
            // other nodes: a grant from one would suggest a split, which is worth a retry.
            let may_be_split = tally.busy > 0 && tally.locked == 0 && tally.pending > 0;
            if may_be_split && self.lease.tries_once() {
                return self.shorten_timeouts(round);
            }
            return self.not_granted(round, tally);
        }

        // A majority has granted the lock, but too few nodes can accept the guessed token.
        let accepted_at_most = tally.accepted.saturating_add(tally.pending);
        if tally.locked >= Self::MAJORITY && accepted_at_most < Self::MAJORITY {
            self.raise(round, min_ttl);
        }
    }

    /// Starts phase two on the nodes that granted the lock.
    fn raise(&mut self, round: Round, min_ttl: Duration) {
        let token = self.next_token();
        self.round =
            Some(Round { goal: Goal::Raise { token, min_ttl }, shortened: false, ..round });
        for node in &mut self.nodes {
            node.abandon_request();
            if let Vote::Locked { .. } | Vote::Raised | Vote::Higher = node.vote {
                node.request = RequestState::Due;
            }
            node.vote = Vote::Pending;
        }
    }

    /// Decides phase two of an acquire: grants, offers a higher token, fails, or waits for more
    /// votes.
    fn decide_raise(&mut self, round: Round, token: Token, min_ttl: Duration, tally: Tally) {
        if tally.raised >= Self::MAJORITY {
            return self.granted(round, token, min_ttl);
        }
        if tally.raised.saturating_add(tally.pending) >= Self::MAJORITY {
            return;
        }

        // No majority can accept this token. Offer a higher one if a majority has the lock.
        let answered = tally.raised.saturating_add(tally.higher);
        if answered >= Self::MAJORITY {
            return self.raise(round, min_ttl);
        }
        if answered.saturating_add(tally.pending) >= Self::MAJORITY {
            return;
        }
        self.fail_round(round, Failure::Unknown);
    }

    /// Decides a renewal: it succeeds, finds the lease gone, fails, or waits for more votes.
    fn decide_renewal(&mut self, round: Round, tally: Tally) {
        if tally.renewed >= Self::MAJORITY {
            let ttl = self.min_granted_ttl();
            self.end_round();
            return self.answer(round, Reply::Renewed { term: ttl });
        }
        if tally.gone > N.saturating_sub(Self::MAJORITY) {
            self.release_nonce(round.nonce);
            return self.answer(round, Reply::Gone);
        }

        // Do not fail yet if the remaining votes can still show that the lease is gone.
        let may_be_gone = tally.gone > 0
            && tally.gone.saturating_add(tally.pending) > N.saturating_sub(Self::MAJORITY);
        if tally.renewed.saturating_add(tally.pending) < Self::MAJORITY && !may_be_gone {
            let failure = self.worst_failure();
            self.fail_round(round, failure);
        }
    }

    fn granted(&mut self, round: Round, token: Token, ttl: Duration) {
        self.end_round();
        self.busy_rounds = 0;
        self.counter = self.counter.max(Some(token));
        let promise = crate::Promise::Term(ttl);
        self.answer(round, Reply::Granted { nonce: round.nonce, token, promise });
    }

    /// Ends an acquire that cannot reach a majority. The result is `Busy` if any node was busy, and
    /// otherwise a failure.
    ///
    /// If the result is `Unknown`, nothing is released here: the inner lease retries the nonce or
    /// releases it. For any other result, this releases the nonce on every node that may hold it.
    fn not_granted(&mut self, round: Round, tally: Tally) {
        let failure = self.worst_failure();
        if tally.busy == 0 && failure == Failure::Unknown {
            return self.fail_round(round, failure);
        }

        let retry_after = self.nodes.iter().filter_map(Node::holder_ttl).min();
        self.release_nonce(round.nonce);
        self.lease.attempt_released(tally.locked > 0 && self.busy_rounds < Self::MAX_SPLIT_RETRIES);
        if tally.busy > 0 {
            self.busy_rounds = self.busy_rounds.wrapping_add(1);
            self.answer(round, Reply::Busy { retry_after, holder: None });
        } else {
            self.fail_round(round, failure);
        }
    }

    fn fail_round(&mut self, round: Round, failure: Failure) {
        self.end_round();
        self.lease.handle(self.now, Input::Failed { op: round.parent, failure });
    }

    fn answer(&mut self, round: Round, reply: Reply) {
        self.lease.handle(self.now, Input::Reply { op: round.parent, reply, as_of: None });
    }

    /// Returns the shortest TTL that a node granted in this round. Rejoining nodes do not count.
    fn min_granted_ttl(&self) -> Duration {
        let voters = self.nodes.iter().filter(|node| !node.rejoining);
        let granted = voters.filter_map(|node| match node.vote {
            Vote::Locked { ttl, .. } | Vote::Renewed { ttl } => Some(ttl),
            Vote::Pending
            | Vote::Raised
            | Vote::Busy { .. }
            | Vote::Higher
            | Vote::Gone
            | Vote::Failed(_) => None,
        });
        granted.min().unwrap_or_default()
    }

    /// Returns the failure to report to the inner lease. It is permanent only if permanent refusals
    /// alone rule out a majority. Otherwise it is the node failure with the least certain outcome.
    ///
    /// If so many nodes have certainly not executed a `Lock` that no majority remains, the others'
    /// outcomes make no difference, and do not count (L19).
    fn worst_failure(&self) -> Failure {
        let failures = self.nodes.iter().filter_map(Node::failure);

        let is_permanent =
            |failure: &Failure| matches!(failure, Failure::Refused { permanent: true, .. });
        let mut refusals = failures.clone().filter(is_permanent);
        // `nth` finds a refusal only if there are more of them than a majority can do without.
        if let Some(refused) = refusals.nth(N.saturating_sub(Self::MAJORITY)) {
            return refused;
        }

        let certainty = |failure: &Failure| match failure {
            Failure::Unknown => 0,
            Failure::Refused { permanent: false, .. } => 1,
            Failure::NotSent => 2,
            Failure::Refused { permanent: true, .. } => 3,
        };
        let is_certain = |failure: &Failure| *failure != Failure::Unknown;
        let is_decided = matches!(self.round, Some(Round { goal: Goal::Lock { .. }, .. }))
            && failures.clone().filter(is_certain).count() > N.saturating_sub(Self::MAJORITY);
        let failures = failures.filter(|failure| !is_decided || is_certain(failure));

        let mut worst = failures.min_by_key(certainty).unwrap_or(Failure::Unknown);
        if let Failure::Refused { permanent, .. } = &mut worst {
            // The other nodes may form a majority on a retry.
            *permanent = false;
        }
        worst
    }
}

impl Node {
    /// Returns how this node's request failed. One that is still in flight counts as `Unknown`.
    const fn failure(&self) -> Option<Failure> {
        match self.vote {
            Vote::Failed(failure) => Some(failure),
            Vote::Pending if self.request.is_in_flight() => Some(Failure::Unknown),
            Vote::Pending
            | Vote::Locked { .. }
            | Vote::Raised
            | Vote::Renewed { .. }
            | Vote::Busy { .. }
            | Vote::Higher
            | Vote::Gone => None,
        }
    }

    /// Returns the remaining TTL of another client's lock, if this node reported one.
    fn holder_ttl(&self) -> Option<Duration> {
        match self.vote {
            Vote::Busy { retry_after } => retry_after,
            Vote::Pending
            | Vote::Locked { .. }
            | Vote::Raised
            | Vote::Renewed { .. }
            | Vote::Higher
            | Vote::Gone
            | Vote::Failed(_) => None,
        }
    }
}

const fn increment(count: &mut usize) {
    *count = count.saturating_add(1);
}
