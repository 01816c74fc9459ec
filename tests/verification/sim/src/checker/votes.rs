//! Checks how a quorum handles the replies of its nodes.
//!
//! A *round* is one request that is sent to all nodes, and a *vote* is one node's success. A reply
//! *justifies* a deadline: the machine may rely on that node until then, but no longer.

use super::*;
use tenure_core::NodeRequest;

/// The size of the largest simulated quorum.
const MAX_NODES: usize = 5;

/// Each node's replies for the current attempt.
#[derive(Debug)]
pub(super) struct Votes {
    majority: usize,
    nodes: usize,
    nonce: Option<Nonce>,
    /// The deadline that each node's replies justify.
    until: [Micros; MAX_NODES],
    /// The token that each node accepted last.
    accepted: [Option<Token>; MAX_NODES],
    /// The send time of the last renewal round. `renewed` and `gone` hold its replies.
    renewal: Micros,
    renewed: [Option<Duration>; MAX_NODES],
    gone: [bool; MAX_NODES],
    /// How many requests of that round have failed or timed out.
    failed: usize,
    /// The send time of the last `Lock`. One node may be asked before the others.
    locking: Micros,
    /// The nodes whose last `Lock` produced no vote.
    refused: [bool; MAX_NODES],
}

impl Votes {
    pub(super) fn new(kind: Kind) -> Self {
        Self {
            majority: kind.majority(),
            nodes: kind.sites(),
            nonce: None,
            until: [0; MAX_NODES],
            accepted: [None; MAX_NODES],
            renewal: 0,
            renewed: [None; MAX_NODES],
            gone: [false; MAX_NODES],
            failed: 0,
            locking: 0,
            refused: [false; MAX_NODES],
        }
    }

    /// Records that a `Lock` is sent to `site`.
    pub(super) fn begin_lock(&mut self, site: usize, now: Micros) {
        self.locking = now;
        self.refused[site] = false;
    }

    /// Resets the votes for a new attempt.
    pub(super) fn begin(&mut self, nonce: Nonce) {
        self.nonce = Some(nonce);
        self.until = [0; MAX_NODES];
        self.accepted = [None; MAX_NODES];
        self.renewal = 0;
        self.refused = [false; MAX_NODES];
    }

    /// Records a renewal request, and returns whether it starts a new round.
    pub(super) fn begin_renewal(&mut self, nonce: Nonce, now: Micros) -> bool {
        let is_new_round = self.nonce != Some(nonce) || self.renewal != now || self.nodes == 1;
        if is_new_round {
            self.renewal = now;
            self.renewed = [None; MAX_NODES];
            self.gone = [false; MAX_NODES];
            self.failed = 0;
        }
        is_new_round
    }

    /// Records that `sent` produced no vote. Returns whether it was a `Lock` whose round had
    /// already failed or been replaced.
    pub(super) fn fail(&mut self, sent: &Sent) -> bool {
        if sent.request.renews() && sent.at == self.renewal {
            self.failed += 1;
        }
        if !sent.request.acquires() {
            return false;
        }
        if sent.at != self.locking {
            return true;
        }

        self.refused[sent.site] = true;
        let refused = self.refused.iter().filter(|&&refused| refused).count();
        // The round had failed already if it could not reach a majority even with this node.
        let possible_votes = self.nodes + 1 - refused;
        possible_votes < self.majority
    }

    /// Caps one node's deadline at `to`, and returns the quorum's deadline. A renewal with a
    /// shorter TTL must shorten the deadline as soon as it is sent (D4).
    pub(super) fn shorten(&mut self, site: usize, to: Micros) -> Micros {
        self.until[site] = self.until[site].min(to);
        self.justify()
    }

    /// Returns how many nodes have confirmed the last renewal round.
    fn renewed_by(&self) -> usize {
        self.renewed.iter().flatten().count()
    }

    /// Returns the latest deadline that a majority supports (D5).
    fn justify(&self) -> Micros {
        let mut until = self.until;
        until.sort_unstable_by(|a, b| b.cmp(a));
        until[self.majority - 1]
    }
}

impl Checker {
    /// Checks the effect of a node's reply. Returns whether it may have shortened the deadline.
    pub(super) fn on_node_reply(
        &mut self,
        before: &Before,
        op: OpId,
        reply: NodeReply,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<bool, Violation> {
        // Remember the highest token counter that any node has reported to this machine.
        if let NodeReply::Locked { counter, .. } | NodeReply::Busy { counter, .. } = reply
            && op.instance == self.instance
        {
            self.counter = self.counter.max(counter);
        }

        let Some(sent) = before.answers else {
            self.on_late_node_reply(before, op, reply, held, coverage)?;
            return Ok(false);
        };
        let Request::Node(request) = sent.request else { return Ok(false) };
        let site = sent.site;
        let nonce = sent.request.nonce();
        match (request, reply) {
            (NodeRequest::Lock { .. }, NodeReply::Locked { nonce: named, .. })
                if named != nonce =>
            {
                self.votes.fail(&sent);
                return self.on_mismatched_grant(before, &sent, named, false, held).map(|()| false);
            }
            (NodeRequest::Lock { guess, .. }, NodeReply::Locked { term: ttl, accepted, .. }) => {
                self.note_granted_ttl(ttl, coverage);
                if self.deductions.usable(ttl) <= self.grace {
                    self.wait.may_give_up();
                }
                self.acknowledged(site, nonce, sent.at, ttl);
                self.leftovers[site].locked(sent.op);
                if self.regains(before, &sent) {
                    coverage.note(Covered::Regained);
                    return self.on_node_without_lock(&sent, before, held).map(|()| false);
                }
                if accepted && self.votes.nonce == Some(nonce) {
                    self.votes.accepted[site] = Some(guess);
                }
                self.majority_grants(before, nonce, held, coverage)?;
            }
            (NodeRequest::Raise { token, .. }, NodeReply::Raised) => {
                if self.votes.nonce == Some(nonce) {
                    self.votes.accepted[site] = Some(token);
                }
                self.majority_grants(before, nonce, held, coverage)?;
            }
            (NodeRequest::Renew { .. }, NodeReply::Renewed { term: ttl }) => {
                self.acknowledged(site, nonce, sent.at, ttl);
                return self.node_renewed(before, &sent, ttl, held, coverage);
            }
            (NodeRequest::Renew { .. }, NodeReply::Gone) => {
                self.leftovers[site].confirm_absent(nonce);
                self.on_node_without_lock(&sent, before, held)?;
            }
            (NodeRequest::Release { .. }, NodeReply::Released | NodeReply::Gone) => {
                self.leftovers[site].acknowledge(nonce);
                self.releases.acknowledged(
                    site,
                    op,
                    sent.request,
                    reply == NodeReply::Gone,
                    self.now,
                );
                require_unchanged(before, held, "S6", "the end of a release")?;
            }
            (NodeRequest::Lock { .. }, NodeReply::Busy { .. }) => {
                coverage.note(Covered::Contended);
                self.wait.busy();
                let late = self.votes.fail(&sent);
                self.leftovers[site].had_no_effect(sent.op, late);
                self.leftovers[site].expired(nonce);
                if self.regains(before, &sent) {
                    self.on_node_without_lock(&sent, before, held)?;
                } else {
                    require_unchanged(before, held, "S25", "a node's `Busy`")?;
                }
            }
            (NodeRequest::Raise { .. }, NodeReply::Gone) => {
                self.leftovers[site].confirm_absent(nonce);
                require_unchanged(before, held, "S25", "one node's `Gone`")?;
            }
            (NodeRequest::Raise { .. }, NodeReply::Higher { .. }) => {
                coverage.note(Covered::TokenOvertaken);
                require_unchanged(before, held, "S25", "a counter that is higher")?;
            }
            _ => {
                self.votes.fail(&sent);
                self.treat_as_unknown(&sent, false);
                require_unchanged(before, held, "S11", "a reply of the wrong kind")?;
            }
        }
        Ok(false)
    }

    /// Returns whether the `Lock` in `sent` is part of a renewal round.
    fn regains(&self, before: &Before, sent: &Sent) -> bool {
        let held = before.held.is_some() && self.nonce() == Some(sent.request.nonce());
        held && sent.at == self.votes.renewal
    }

    /// Handles a renewal that found a node without the lock. The lease must end if no majority
    /// remains (S5), and otherwise stay unchanged (S25).
    fn on_node_without_lock(
        &mut self,
        sent: &Sent,
        before: &Before,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        let gone = self.votes.gone.iter().filter(|&&gone| gone).count();
        // If the round has already failed, the machine may ignore this reply.
        let undecided = self.votes.nodes - gone - self.votes.failed >= self.votes.majority;
        let fatal = self.votes.nodes - gone <= self.votes.majority;
        if sent.at == self.votes.renewal {
            self.votes.gone[sent.site] = true;
        }
        if self.nonce() == Some(sent.request.nonce()) && fatal {
            let lost = held.is_none() || !undecided;
            return require(lost, "S5", || format!("held after {} nodes had lost it", gone + 1));
        }
        require_unchanged(before, held, "S25", "a loss on a minority of nodes")
    }

    fn acknowledged(&mut self, site: usize, nonce: Nonce, sent: Micros, ttl: Duration) {
        if self.votes.nonce == Some(nonce) {
            let until = sent + self.deductions.usable(ttl);
            self.votes.until[site] = self.votes.until[site].max(until);
            self.raise(nonce, self.votes.justify());
        }
    }

    fn majority_grants(
        &mut self,
        before: &Before,
        nonce: Nonce,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let (None, Some(held)) = (before.held, held) else {
            return require_unchanged(
                before,
                held,
                "S4",
                "a vote that does not complete an acquire",
            );
        };
        let accepted =
            self.votes.accepted.iter().filter(|token| **token == Some(held.token)).count();
        require(accepted >= self.votes.majority, "S25", || {
            format!("held, but only {accepted} nodes have accepted token {}", held.token)
        })?;
        self.last_ttl = None;
        self.granted(nonce, held.token, before.highest, coverage);
        self.check_usable_on_grant(Some(held))
    }

    fn node_renewed(
        &mut self,
        before: &Before,
        sent: &Sent,
        ttl: Duration,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<bool, Violation> {
        self.last_renewed = self.last_renewed.max(sent.op.sequence);
        if sent.at != self.votes.renewal || self.votes.nonce != Some(sent.request.nonce()) {
            return require_unchanged(before, held, "S6", "a renewal of an earlier round")
                .map(|()| false);
        }
        self.votes.renewed[sent.site] = Some(ttl);
        let renewed = self.votes.renewed_by();
        if renewed != self.votes.majority {
            if renewed < self.votes.majority {
                coverage.note(Covered::RenewedByMinority);
            }
            return require_unchanged(before, held, "S25", "one node's renewal").map(|()| false);
        }
        coverage.note(Covered::Renewed);
        if std::mem::take(&mut self.renewals_failed) > 0 {
            coverage.note(Covered::RenewalRetried);
        }
        let least = self.votes.renewed.iter().flatten().min().copied().unwrap_or_default();
        if self.could_extend(before) {
            self.backoff.renewed(
                sent.request,
                self.now,
                sent.at,
                least,
                self.max_renewal_delay(least),
            );
            self.at_risk = false;
        }
        let shorter = self.last_ttl.is_none_or(|last| least < last);
        self.last_ttl = Some(least);
        let expected_deadline = sent.at + self.deductions.usable(least);
        self.renewal_attempts = (least >= self.ttl && self.could_extend(before)).then_some(0);
        let counts = self.could_extend(before) && expected_deadline > self.now;
        require(!counts || until(held) >= Some(expected_deadline), "L2", || {
            format!("a majority renewed until {expected_deadline}, but `held()` is {held:?}")
        })?;
        Ok(shorter)
    }

    /// Checks that a reply to a request that has ended does not change the lease.
    fn on_late_node_reply(
        &mut self,
        before: &Before,
        op: OpId,
        reply: NodeReply,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match reply {
            NodeReply::Locked { nonce, term: ttl, .. } => {
                self.on_late_grant(op, nonce, Some(ttl), coverage);
                coverage.note(if self.nonce() == Some(nonce) {
                    Covered::DuplicateGrant
                } else {
                    Covered::LateGrant
                });
                require_unchanged(before, held, "S7", "a late grant")
            }
            NodeReply::Renewed { .. } if op.instance == self.instance => {
                self.late_renewal(op, coverage);
                require_unchanged(before, held, "S6", "a late renewal")
            }
            _ => require_unchanged(before, held, "S6", "a late reply"),
        }
    }
}
