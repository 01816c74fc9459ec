//! A model of a store with session locks.

use std::collections::VecDeque;

use tenure_core::{Nonce, Promise, Reply, RequestKind};

use super::{Arrival, Effects, Grant, StorePlan, next_token};
use crate::clock::Micros;

/// A lock that lasts as long as its connection, like an advisory lock. It has no TTL: the next
/// waiter acquires it as soon as the session ends.
#[derive(Debug)]
pub(crate) struct SessionStore {
    plan: StorePlan,
    owner: Option<Grant>,
    counter: u64,
    waiting: VecDeque<Blocked>,
}

/// An acquire that waits in the store until the lock is free.
#[derive(Debug)]
struct Blocked {
    arrival: Arrival,
    times_out_at: Micros,
}

impl SessionStore {
    pub(super) fn new(plan: StorePlan) -> Self {
        Self { counter: plan.initial_counter, plan, owner: None, waiting: VecDeque::new() }
    }

    pub(super) fn execute(
        &mut self,
        now: Micros,
        arrival: &Arrival,
        kind: RequestKind,
        effects: &mut Effects,
    ) {
        match kind {
            RequestKind::Acquire { nonce, block, .. } => match self.owner {
                None => self.grant(arrival, effects),
                Some(owner) if owner.nonce == nonce => effects.answer(arrival, granted(owner)),
                Some(_) if block => {
                    let times_out_at = now.saturating_add(arrival.timeout);
                    self.waiting.push_back(Blocked { arrival: *arrival, times_out_at });
                }
                Some(_) => effects.answer(arrival, self.busy()),
            },
            RequestKind::Renew { nonce, term: ttl } => {
                let reply =
                    if self.is_owner(nonce) { Reply::Renewed { term: ttl } } else { Reply::Gone };
                effects.answer(arrival, reply);
            }
            RequestKind::Release { nonce } => {
                let is_owner = self.is_owner(nonce);
                effects.released = is_owner.then_some(nonce);
                self.cancel(nonce, effects);
                effects.answer(arrival, if is_owner { Reply::Released } else { Reply::Gone });
                self.end(nonce, effects);
            }
            other => unreachable!("{other:?} is not supported by a session store"),
        }
    }

    /// Answers the blocked requests that have timed out with `Busy`.
    pub(super) fn advance(&mut self, now: Micros, effects: &mut Effects) {
        let busy = self.busy();
        self.waiting.retain(|blocked| {
            let still_waiting = now < blocked.times_out_at;
            if !still_waiting {
                effects.answer(&blocked.arrival, busy);
            }
            still_waiting
        });
    }

    /// Returns the time of the next timeout.
    pub(super) fn next(&self) -> Option<Micros> {
        self.waiting.iter().map(|blocked| blocked.times_out_at).min()
    }

    pub(super) fn owner(&self) -> Option<Nonce> {
        self.owner.map(|owner| owner.nonce)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.owner.is_none() && self.waiting.is_empty()
    }

    /// Ends the session of `nonce`, which frees its lock and drops its blocked requests.
    pub(super) fn end(&mut self, nonce: Nonce, effects: &mut Effects) {
        self.waiting.retain(|blocked| blocked.arrival.request.nonce() != nonce);
        if self.is_owner(nonce) {
            self.owner = None;
            if let Some(next) = self.waiting.pop_front() {
                self.grant(&next.arrival, effects);
            }
        }
    }

    /// Answers the session's blocked requests with `Busy`, so that its replies stay in order.
    fn cancel(&self, nonce: Nonce, effects: &mut Effects) {
        let busy = self.busy();
        for blocked in self.waiting.iter().filter(|b| b.arrival.request.nonce() == nonce) {
            effects.answer(&blocked.arrival, busy);
        }
    }

    fn grant(&mut self, to: &Arrival, effects: &mut Effects) {
        let grant = Grant { nonce: to.request.nonce(), token: next_token(&mut self.counter) };
        self.owner = Some(grant);
        effects.granted.push(grant);
        effects.answer(to, granted(grant));
    }

    fn is_owner(&self, nonce: Nonce) -> bool {
        self.owner.is_some_and(|owner| owner.nonce == nonce)
    }

    fn busy(&self) -> Reply {
        let holder =
            if self.plan.reports_holder { self.owner.map(|owner| owner.token) } else { None };
        Reply::Busy { retry_after: None, holder }
    }
}

fn granted(Grant { nonce, token }: Grant) -> Reply {
    Reply::Granted { nonce, token, promise: Promise::Session }
}
