//! A model of one node of a quorum.
//!
//! A node *votes* by answering requests. After it has lost its data, it must not vote until an
//! operator has *seeded* it, which restores its token counter.

use std::time::Duration;

use tenure_core::{NodeReply, NodeRequest, Nonce, Token};

use super::{Effects, StorePlan, truncate_to_tick};
use crate::clock::Micros;

/// One node of a quorum: a lock with a TTL, and a token counter that never expires.
#[derive(Debug)]
pub(crate) struct NodeStore {
    plan: StorePlan,
    data: NodeData,
    /// Whether the node has lost its data and was not seeded again. It then refuses to vote.
    needs_seeding: bool,
    /// The owner at the time of the data loss. Only the simulator's checks read it.
    lost_owner: Option<Owner>,
}

/// A node's stored data.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NodeData {
    owner: Option<Owner>,
    counter: Option<Token>,
}

#[derive(Clone, Copy, Debug)]
struct Owner {
    nonce: Nonce,
    ttl: Micros,
    expires: Micros,
}

impl NodeStore {
    pub(crate) fn new(plan: StorePlan) -> Self {
        Self { plan, data: NodeData::default(), needs_seeding: false, lost_owner: None }
    }

    /// Executes a request. Returns `None` if the node refuses to vote until it is seeded.
    pub(crate) fn answer(
        &mut self,
        now: Micros,
        request: NodeRequest,
        effects: &mut Effects,
    ) -> Option<NodeReply> {
        if self.needs_seeding {
            return None;
        }
        let now = truncate_to_tick(now, self.plan.tick);
        Some(match request {
            NodeRequest::Lock { nonce, term: ttl, guess } => {
                self.lock(now, nonce, ttl, guess, effects)
            }
            NodeRequest::Raise { nonce, token } => self.raise(nonce, token, effects),
            NodeRequest::Renew { nonce, term: ttl } => self.renew(now, nonce, ttl),
            NodeRequest::Release { nonce } => self.release(nonce, effects),
            other => unreachable!("{other:?} is not simulated"),
        })
    }

    /// Frees the lock if it has expired.
    pub(crate) fn advance(&mut self, now: Micros, effects: &mut Effects) {
        if self.data.owner.is_some() && self.owner(now).is_none() {
            self.data.owner = None;
            effects.expired += 1;
        }
    }

    /// Returns the time of the next expiry.
    pub(super) fn next(&self) -> Option<Micros> {
        self.data.owner.map(|owner| owner.expires.next_multiple_of(self.plan.tick))
    }

    pub(crate) fn owner(&self, now: Micros) -> Option<Nonce> {
        let now = truncate_to_tick(now, self.plan.tick);
        self.data.owner.filter(|owner| now < owner.expires).map(|owner| owner.nonce)
    }

    /// Returns the nonce that would still own the lock without the data loss.
    pub(crate) fn lost_owner(&self, now: Micros) -> Option<Nonce> {
        let now = truncate_to_tick(now, self.plan.tick);
        self.lost_owner.filter(|owner| now < owner.expires).map(|owner| owner.nonce)
    }

    pub(super) fn cap_ttl(&mut self, max: Micros) {
        self.plan.cap_ttl(max);
    }

    /// Returns a copy of the data, as a replica would have it now.
    pub(crate) fn snapshot(&self) -> NodeData {
        self.data
    }

    /// Fails over to a replica with this older data.
    pub(crate) fn fall_back_to(&mut self, data: NodeData) {
        self.data = data;
    }

    /// Deletes all data. With `has_sentinel`, the node notices that a marker key is gone, and stops
    /// voting.
    pub(crate) fn forget(&mut self, has_sentinel: bool) {
        self.lost_owner = self.data.owner.or(self.lost_owner);
        self.data = NodeData::default();
        self.needs_seeding = has_sentinel;
    }

    /// Returns whether the node accepts requests.
    pub(crate) fn votes(&self) -> bool {
        !self.needs_seeding
    }

    pub(crate) fn counter(&self) -> Option<Token> {
        self.data.counter
    }

    /// Sets the counter and lets the node vote again.
    pub(crate) fn seed(&mut self, counter: Option<Token>) {
        self.data.counter = counter;
        self.needs_seeding = false;
    }

    /// Grants the lock to `nonce` unless another attempt has it, and offers `guess` as its token.
    fn lock(
        &mut self,
        now: Micros,
        nonce: Nonce,
        requested: Duration,
        guess: Token,
        effects: &mut Effects,
    ) -> NodeReply {
        let owner = match self.data.owner {
            Some(owner) if owner.nonce != nonce => {
                let remaining = Duration::from_micros(owner.expires - now);
                return NodeReply::Busy {
                    retry_after: self.plan.reports_holder.then_some(remaining),
                    counter: self.data.counter,
                };
            }
            Some(owner) => owner,
            None => {
                let ttl = self.plan.granted_ttl(requested);
                effects.taken = Some(nonce);
                Owner { nonce, ttl, expires: now + ttl }
            }
        };
        self.data.owner = Some(owner);

        let remaining = if self.plan.reports_remaining { owner.expires - now } else { owner.ttl };
        let accepted = self.accept(nonce, guess, effects);
        let ttl = Duration::from_micros(remaining);
        NodeReply::Locked { nonce, term: ttl, accepted, counter: self.data.counter }
    }

    fn raise(&mut self, nonce: Nonce, token: Token, effects: &mut Effects) -> NodeReply {
        if self.data.owner.is_none_or(|owner| owner.nonce != nonce) {
            return NodeReply::Gone;
        }
        if self.accept(nonce, token, effects) {
            return NodeReply::Raised;
        }
        NodeReply::Higher { counter: self.data.counter.unwrap_or(token) }
    }

    /// Raises the counter to `token` if that is higher, so that no token is accepted twice.
    fn accept(&mut self, nonce: Nonce, token: Token, effects: &mut Effects) -> bool {
        let accepted = self.data.counter < Some(token);
        if accepted {
            self.data.counter = Some(token);
            effects.accepted = Some((nonce, token));
        }
        accepted
    }

    fn renew(&mut self, now: Micros, nonce: Nonce, requested: Duration) -> NodeReply {
        match &mut self.data.owner {
            Some(owner) if owner.nonce == nonce => {
                (owner.ttl, owner.expires) = self.plan.renews(now, requested, owner.expires);
                NodeReply::Renewed { term: Duration::from_micros(owner.ttl) }
            }
            Some(_) | None => NodeReply::Gone,
        }
    }

    fn release(&mut self, nonce: Nonce, effects: &mut Effects) -> NodeReply {
        if self.data.owner.is_none_or(|owner| owner.nonce != nonce) {
            return NodeReply::Gone;
        }
        self.data.owner = None;
        effects.released = Some(nonce);
        NodeReply::Released
    }
}
