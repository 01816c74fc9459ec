//! The simulated stores of the simulation of drivers, one for each [`StoreKind`].

use std::time::Duration;

use tenure_core::{ElectionInput, ElectionOutput, Leader, Promise, Reply, RequestKind, Token};

use super::plan::{StoreKind, TTL};
use crate::{
    clock::Micros,
    machine::{Answer, AnyInput, AnyOutput, Request},
    single_lock::SingleLock,
    store::{Effects, NodeStore, StorePlan},
};

/// The behaviour of each node of a quorum: an exact clock, and always the requested TTL.
const NODE: StorePlan = StorePlan {
    tick: 1,
    ttl_range: (TTL, TTL),
    reports_remaining: false,
    reports_holder: true,
    hands_off: false,
    queue_grants: false,
    renews_exactly: true,
    initial_counter: 0,
    renews_falsely: false,
    clock_tokens: None,
};

/// The least time between two failovers.
const FAILOVER_INTERVAL: Micros = 2 * TTL;

/// The stores of a run. `kind` decides whether `nodes`, `single` or neither is used.
pub(super) struct Stores {
    kind: StoreKind,
    nodes: Vec<NodeStore>,
    single: SingleLock,
    /// The leader whose value the store has, in an election.
    published: Option<Leader>,
    pub(super) last_failover: Micros,
}

impl Stores {
    pub(super) fn new(kind: StoreKind) -> Self {
        let nodes = (0..kind.nodes()).map(|_| NodeStore::new(NODE)).collect();
        Self { kind, nodes, single: SingleLock::default(), published: None, last_failover: 0 }
    }

    /// Executes a request, and returns its reply unless the store loses it.
    pub(super) fn execute(&mut self, now: Micros, request: AnyOutput) -> Option<AnyInput> {
        Some(match request {
            AnyOutput::Request { site, op, request: Request::Node(request), .. } => {
                let node = &mut self.nodes[site];
                let effects = &mut Effects::default();
                node.advance(now, effects);
                AnyInput::Answered { op, answer: Answer::Node(node.answer(now, request, effects)?) }
            }
            AnyOutput::Request { op, request: Request::Store(request), .. } => {
                let reply = self.reply(now, request)?;
                AnyInput::Answered { op, answer: Answer::Store { reply, as_of: None } }
            }
            AnyOutput::Election(ElectionOutput::Proclaim { op, leader, .. }) => {
                // A leader with a higher token is never replaced.
                let later = self.published.filter(|other| other.token > leader.token);
                self.published = later.or(Some(leader));
                ElectionInput::Proclaimed { op }.into()
            }
            // `Look` is an observer's read of the leader.
            AnyOutput::Election(ElectionOutput::Look { op, .. }) => {
                let expiry = self.published.and_then(|leader| self.single.expiry(leader.token));
                let remaining = expiry.map(|at| Duration::from_micros(at.saturating_sub(now)));
                ElectionInput::Seen { op, leader: self.published, remaining }.into()
            }
            other => unreachable!("{other:?} is not a request"),
        })
    }

    /// Returns the reply of a store that is not a quorum, or `None` if a failover loses it.
    fn reply(&mut self, now: Micros, mut request: RequestKind) -> Option<Reply> {
        let StoreKind::Single { max_ttl, fails_over } = self.kind else {
            return Some(self.broken_queue_reply(request));
        };
        let is_renewal = matches!(request, RequestKind::Renew { .. });
        if fails_over && is_renewal && now > self.last_failover + FAILOVER_INTERVAL {
            self.last_failover = now;
            self.published = None;
            return None;
        }

        // The store grants `max_ttl`, whatever was requested.
        if let RequestKind::Acquire { term, .. } | RequestKind::Renew { term, .. } = &mut request {
            *term = Duration::from_micros(max_ttl);
        }
        Some(self.single.execute(now, request))
    }

    /// Returns the reply of a queue that accepts entries, but never gives a usable grant.
    fn broken_queue_reply(&self, request: RequestKind) -> Reply {
        let keeps_entries = self.kind == StoreKind::BrokenQueue { loses_entries: false };
        match request {
            RequestKind::Enqueue { nonce, term } => {
                Reply::Enqueued { nonce, term, retry_after: None }
            }
            RequestKind::Renew { term, .. } => Reply::Renewed { term },
            RequestKind::Claim { nonce, .. } if keeps_entries => {
                Reply::Granted { nonce, token: Token::MIN, promise: Promise::Term(Duration::ZERO) }
            }
            _ => Reply::Gone,
        }
    }
}
