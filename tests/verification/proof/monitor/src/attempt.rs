//! The state of one acquisition attempt (one nonce), as the proved model describes it.
//!
//! A *guard* here is the precondition of one of the model's steps. Each method that returns
//! [`Checked`] takes the step of the same name, and checks its guard.
//!
//! A reply *supports* a deadline if the lease may be held until then because of it. An *offer* is a
//! token that a quorum proposes to its nodes. A `Claim` is a queued waiter's request for the lock.

use std::{collections::BTreeMap, time::Duration};

use tenure_core::{Detached, Instant, Promise, Token};

use crate::{
    guard::{Checked, check},
    messages::{Kind, Outcome, Reply, Request},
    settings::Settings,
};

/// How far an attempt has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    New,
    Trying,
    Queued,
    Held,
    Detached,
    Ended,
    /// The attempt holds a session lock, which the model does not cover.
    Session,
}

/// A reply that grants a `Claim`.
#[derive(Clone, Copy, Debug)]
enum ClaimGrant {
    /// The grant keeps the deadline of the queue entry.
    Place,
    /// The lock was handed off with a TTL, which supports the deadline `until`.
    Handed { until: Instant },
}

/// The latest deadlines that one node's replies support, and the offers that it accepted.
#[derive(Clone, Debug, Default)]
struct Votes {
    granted: Instant,
    renewed: Instant,
    accepted: Vec<Token>,
}

/// An attempt's requests, and what their replies have promised.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    settings: Settings,
    pub(crate) phase: Phase,
    first_sent: Instant,
    /// The deadline of the lease. While the attempt is queued, it is the latest deadline that the
    /// entry may have, because a host cannot see the real one.
    pub(crate) deadline: Instant,
    token: Option<Token>,
    /// The requests that are not abandoned, and their send times, by instance and sequence number.
    requests: BTreeMap<(u32, u32), (Request, Instant)>,
    /// What each node has promised. A single store is node 0.
    votes: Vec<Votes>,
    /// The latest deadline that a reply to `Enqueue` supports.
    enqueued: Option<Instant>,
    /// The longest TTL that the store has reported for the queue entry.
    entry_ttl: Duration,
    claim_grant: Option<ClaimGrant>,
    has_session_grant: bool,
}

impl Attempt {
    pub(crate) fn new(settings: Settings, nodes: usize) -> Self {
        Self {
            settings,
            phase: Phase::New,
            first_sent: Instant::ZERO,
            deadline: Instant::ZERO,
            token: None,
            requests: BTreeMap::new(),
            votes: vec![Votes::default(); nodes],
            enqueued: None,
            entry_ttl: Duration::ZERO,
            claim_grant: None,
            has_session_grant: false,
        }
    }

    pub(crate) fn record_request(&mut self, now: Instant, request: Request) {
        self.requests.insert((request.op.instance, request.op.sequence), (request, now));
    }

    /// Records what a reply promises. One that does not match a request promises nothing.
    pub(crate) fn record_reply(&mut self, reply: Reply) {
        let id = (reply.op.instance, reply.op.sequence);
        let Some(&(request, sent_at)) = self.requests.get(&id) else { return };
        if reply.nonce.is_some_and(|nonce| nonce != request.nonce) {
            return;
        }

        // A grant counts from the attempt's first request, and a renewal from its own request.
        let grant_deadline = |ttl| self.settings.deadline(self.first_sent.min(reply.as_of), ttl);
        let reply_deadline = |ttl| self.settings.deadline(sent_at.min(reply.as_of), ttl);
        let votes = &mut self.votes[request.node];

        match (request.kind, reply.outcome) {
            (Kind::Lock { offer }, Outcome::Granted { promise: Promise::Term(ttl), accepted }) => {
                votes.granted = votes.granted.max(grant_deadline(ttl));
                if accepted && let Some(offer) = offer {
                    votes.accepted.push(offer);
                }
            }
            (Kind::Raise { offer }, Outcome::Raised) => votes.accepted.push(offer),
            (Kind::Lock { .. }, Outcome::Enqueued { ttl }) => {
                self.enqueued = self.enqueued.max(Some(grant_deadline(ttl)));
                self.entry_ttl = self.entry_ttl.max(ttl);
            }
            (Kind::Renew { .. }, Outcome::Renewed { ttl }) => {
                votes.renewed = votes.renewed.max(reply_deadline(ttl));
                self.entry_ttl = self.entry_ttl.max(ttl);
            }
            (Kind::Claim, Outcome::Granted { promise: Promise::Place, .. }) => {
                self.claim_grant = Some(ClaimGrant::Place);
            }
            (Kind::Claim, Outcome::Granted { promise: Promise::Term(ttl), .. }) => {
                let until = reply_deadline(ttl.min(self.entry_ttl));
                self.claim_grant = Some(ClaimGrant::Handed { until });
            }
            (
                Kind::Lock { .. } | Kind::Claim,
                Outcome::Granted { promise: Promise::Session, .. },
            ) => {
                self.has_session_grant = true;
            }
            _ => {}
        }
    }

    /// Returns the queue entry's new deadline, if it is unexpired and a renewal has extended it.
    pub(crate) fn entry_extension(&self, now: Instant) -> Option<Instant> {
        let renewed = self.votes[0].renewed;
        let is_alive = self.phase == Phase::Queued && now < self.deadline;
        (is_alive && renewed > self.deadline).then_some(renewed)
    }

    /// Returns whether `agrees` is true for more than half of the nodes.
    fn majority(&self, agrees: impl Fn(&Votes) -> bool) -> bool {
        2 * self.votes.iter().filter(|votes| agrees(votes)).count() > self.votes.len()
    }

    fn is_renewable(&self) -> bool {
        matches!(self.phase, Phase::Queued | Phase::Held)
    }

    pub(crate) fn send_lock(&mut self, now: Instant) -> Checked {
        if self.phase == Phase::New {
            self.phase = Phase::Trying;
            self.first_sent = now;
        }
        let is_active = matches!(self.phase, Phase::Trying | Phase::Held);
        check("send_lock", &[(is_active, "the nonce is new, being tried or held")])
    }

    pub(crate) fn acquire(&mut self, deadline: Instant) -> Checked {
        let guard = [
            (self.phase == Phase::Trying, "the nonce is being tried"),
            (self.majority(|votes| deadline <= votes.granted), "a majority granted the deadline"),
        ];
        self.phase = Phase::Held;
        self.deadline = deadline;
        check("acquire", &guard)
    }

    /// Leaves the model. A machine must not escape its deadline by reporting a session.
    pub(crate) fn hold_session(&mut self) -> Checked {
        let may_hold = matches!(self.phase, Phase::Trying | Phase::Queued | Phase::Session);
        self.phase = Phase::Session;
        check("is_valid", &[(may_hold && self.has_session_grant, "a lease has a deadline")])
    }

    pub(crate) fn send_renew(&self, now: Instant, ttl: Duration) -> Checked {
        let guard = [
            (self.is_renewable(), "the nonce is queued or held"),
            (ttl == self.settings.ttl, "the request has the configured TTL"),
            (self.deadline <= self.settings.deadline(now, ttl), "the deadline was shortened first"),
        ];
        check("send_renew", &guard)
    }

    pub(crate) fn extend(&mut self, now: Instant, deadline: Instant) -> Checked {
        let guard = [
            (self.is_renewable(), "the nonce is queued or held"),
            (now < self.deadline, "the old deadline has not passed"),
            (self.majority(|votes| deadline <= votes.renewed), "a majority renewed the deadline"),
        ];
        self.deadline = deadline;
        check("extend", &guard)
    }

    pub(crate) fn shorten(&mut self, deadline: Instant) -> Checked {
        self.deadline = self.deadline.min(deadline);
        Ok("shorten")
    }

    /// The model's `end`. No guard lets a machine hold the nonce afterwards.
    pub(crate) fn end(&mut self) {
        if self.phase != Phase::Detached {
            self.phase = Phase::Ended;
        }
        self.requests.clear();
    }

    pub(crate) fn send_release(&self) -> Checked {
        check("send_release", &[(self.phase == Phase::Ended, "the nonce is not detached")])
    }

    pub(crate) fn join_queue(&mut self) -> Checked {
        let guard = [
            (self.phase == Phase::Trying, "the nonce is being tried"),
            (self.enqueued.is_some(), "the store has acknowledged the entry"),
        ];
        (self.phase, self.deadline) = (Phase::Queued, self.enqueued.unwrap_or_default());
        check("join_queue", &guard)
    }

    pub(crate) fn send_claim(&self) -> Checked {
        check("send_claim", &[(self.phase == Phase::Queued, "the nonce is queued")])
    }

    pub(crate) fn acquire_from_queue(&mut self, deadline: Instant) -> Checked {
        let mut claim_deadline = self.deadline;
        if let Some(ClaimGrant::Handed { until }) = self.claim_grant {
            claim_deadline = claim_deadline.min(until);
            // The model's `abandons_renewals`.
            self.requests.clear();
            self.votes[0].renewed = Instant::ZERO;
        }
        let guard = [
            (self.claim_grant.is_some(), "the store has granted a claim"),
            (self.phase == Phase::Queued, "the nonce is queued"),
            (deadline <= claim_deadline, "the entry and the grant last until the deadline"),
        ];
        (self.phase, self.deadline) = (Phase::Held, deadline);
        check("acquire_from_queue", &guard)
    }

    pub(crate) fn detach(&mut self, ticket: &Detached) -> Checked {
        let guard = [
            (self.phase == Phase::Held, "the nonce is held"),
            (ticket.drift.ppm() >= self.settings.drift_ppm, "the ticket keeps the drift bound"),
            (ticket.margin >= self.settings.margin, "the ticket keeps the margin"),
        ];
        self.phase = Phase::Detached;
        check("detach", &guard)
    }

    pub(crate) fn take_token(&mut self, token: Token) -> Checked {
        let guard = [
            (*self.token.get_or_insert(token) == token, "the nonce has no other token"),
            (self.majority(|votes| votes.accepted.contains(&token)), "a majority accepted it"),
        ];
        check("take_token", &guard)
    }
}
