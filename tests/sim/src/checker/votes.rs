//! How a quorum takes its nodes' answers.

use super::*;
use tenure_core::NodeRequest;

/// The most nodes that a world has.
const MAX_NODES: usize = 5;

/// What each node has acknowledged of the present attempt.
#[derive(Debug)]
pub(super) struct Votes {
    majority: usize,
    nodes: usize,
    nonce: Option<Nonce>,
    /// Until when each node's acknowledgements justify relying on it.
    until: [Micros; MAX_NODES],
    /// The token that each node accepted last.
    accepted: [Option<Token>; MAX_NODES],
    /// When the last renewal was put to the nodes, and what they said.
    renewal: Micros,
    renewed: [Option<Duration>; MAX_NODES],
    gone: [bool; MAX_NODES],
    /// How many of them have failed, or stayed silent.
    failed: usize,
    /// When the last lock was asked for, and which nodes did not give it. One may have been asked before the others.
    locking: Micros,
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

    pub(super) fn begin_lock(&mut self, site: usize, now: Micros) {
        self.locking = now;
        self.refused[site] = false;
    }

    pub(super) fn begin(&mut self, nonce: Nonce) {
        self.nonce = Some(nonce);
        self.until = [0; MAX_NODES];
        self.accepted = [None; MAX_NODES];
        self.renewal = 0;
        self.refused = [false; MAX_NODES];
    }

    /// Returns whether it is another renewal than the last, rather than the same to another node.
    pub(super) fn begin_renewal(&mut self, nonce: Nonce, now: Micros) -> bool {
        let another = self.nonce != Some(nonce) || self.renewal != now || self.nodes == 1;
        if another {
            self.renewal = now;
            self.renewed = [None; MAX_NODES];
            self.gone = [false; MAX_NODES];
            self.failed = 0;
        }
        another
    }

    /// `sent` brought no answer, or no vote. Returns whether so many had not voted before that it
    /// could change nothing any more.
    pub(super) fn fail(&mut self, sent: &Sent) -> bool {
        self.failed += usize::from(sent.request.renews() && sent.at == self.renewal);
        if !sent.request.acquires() {
            return false;
        }
        if sent.at != self.locking {
            return true;
        }
        self.refused[sent.site] = true;
        let refused = self.refused.iter().filter(|&&refused| refused).count();
        self.nodes + 1 - refused < self.majority
    }

    /// The store at `site` may take it as the new term, though a longer one was granted before (D4).
    pub(super) fn shorten(&mut self, site: usize, to: Micros) -> Micros {
        self.until[site] = self.until[site].min(to);
        self.justify()
    }

    fn renewed_by(&self) -> usize {
        self.renewed.iter().flatten().count()
    }

    /// D5: until when a majority's acknowledgements justify relying on them.
    fn justify(&self) -> Micros {
        let mut until = self.until;
        until.sort_unstable_by(|a, b| b.cmp(a));
        until[self.majority - 1]
    }
}

impl Checker {
    /// Returns whether the reply may have shortened the deadline.
    pub(super) fn on_node_reply(
        &mut self,
        before: &Before,
        op: OpId,
        reply: NodeReply,
        held: Option<Held>,
        coverage: &mut Coverage,
    ) -> Result<bool, Violation> {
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
        let (site, nonce) = (sent.site, sent.request.nonce());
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
                require_unchanged(before, held, "S11", "an answer to something else")?;
            }
        }
        Ok(false)
    }

    /// Whether a renewal asked for the lock, of a node that was away.
    fn regains(&self, before: &Before, sent: &Sent) -> bool {
        let held = before.held.is_some() && self.nonce() == Some(sent.request.nonce());
        held && sent.at == self.votes.renewal
    }

    /// A node did not have the lock when it was to be renewed.
    fn on_node_without_lock(
        &mut self,
        sent: &Sent,
        before: &Before,
        held: Option<Held>,
    ) -> Result<(), Violation> {
        let gone = self.votes.gone.iter().filter(|&&gone| gone).count();
        // Unless so many have failed before that nothing could be decided any more.
        let undecided = self.votes.nodes - gone - self.votes.failed >= self.votes.majority;
        let fatal = self.votes.nodes - gone <= self.votes.majority;
        self.votes.gone[sent.site] |= sent.at == self.votes.renewal;
        if self.nonce() == Some(sent.request.nonce()) && fatal {
            let lost = held.is_none() || !undecided;
            return require(lost, "S5", || format!("held after {} nodes had lost it", gone + 1));
        }
        require_unchanged(before, held, "S25", "one node that had lost it")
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
            return require_unchanged(before, held, "S4", "a vote for what is held");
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
            return require_unchanged(before, held, "S6", "a renewal that is over").map(|()| false);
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
            format!("a renewal by a majority, good for {expected_deadline}, left {held:?}")
        })?;
        Ok(shorter)
    }

    /// An answer to a request that is over.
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
            _ => require_unchanged(before, held, "S6", "an answer to a request that is over"),
        }
    }
}
