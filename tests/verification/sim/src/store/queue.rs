//! A model of a store whose waiters queue, and claim the lock once they are first.
//!
//! A *hint* is a wake-up for a waiter that has sent `Watch`.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};

use super::{Arrival, Effects, Grant, StorePlan, is_exhausted, next_token, truncate_to_tick};
use crate::clock::Micros;

/// A FIFO queue of entries that expire, like ZooKeeper's sequential nodes or etcd's leased keys.
#[derive(Debug)]
pub(crate) struct QueueStore {
    plan: StorePlan,
    entries: VecDeque<Entry>,
    counter: u64,
    /// The client of each watching attempt.
    watchers: BTreeMap<Nonce, usize>,
}

#[derive(Debug)]
struct Entry {
    nonce: Nonce,
    ttl: Micros,
    expires: Micros,
    /// Set when the entry is granted the lock.
    token: Option<Token>,
}

impl QueueStore {
    pub(super) fn new(plan: StorePlan) -> Self {
        Self {
            counter: plan.initial_counter,
            plan,
            entries: VecDeque::new(),
            watchers: BTreeMap::new(),
        }
    }

    /// Executes a request, and adds its reply to `effects`. If the tokens are exhausted, it refuses
    /// the request permanently.
    pub(super) fn execute(
        &mut self,
        now: Micros,
        arrival: &Arrival,
        kind: RequestKind,
        effects: &mut Effects,
    ) {
        let reply = match kind {
            RequestKind::Enqueue { nonce, term: ttl } => {
                match self.enqueue(now, nonce, ttl, effects) {
                    Some(reply) => reply,
                    None => return effects.refused = Some(true),
                }
            }
            RequestKind::Claim { nonce, .. } => match self.claim(nonce, effects) {
                Some(reply) => reply,
                None => return effects.refused = Some(true),
            },
            RequestKind::Renew { nonce, term: ttl } => self.renew(now, nonce, ttl),
            RequestKind::Release { nonce } => self.release(nonce, effects),
            RequestKind::Watch { nonce } => {
                self.watchers.insert(nonce, arrival.client);
                Reply::Watching
            }
            RequestKind::Unwatch { nonce } => {
                self.watchers.remove(&nonce);
                return;
            }
            other => unreachable!("{other:?} is not supported by a queueing store"),
        };
        effects.answer(arrival, reply);
    }

    /// Removes the expired entries, and sends a hint if another entry is now first.
    pub(super) fn advance(&mut self, now: Micros, effects: &mut Effects) {
        let now = truncate_to_tick(now, self.plan.tick);
        let first = self.first();
        let had_owner = self.claimed().is_some();
        self.entries.retain(|entry| now < entry.expires);
        if first != self.first() {
            if had_owner {
                effects.expired += 1;
            }
            self.hint(effects);
        }
    }

    /// Returns the time of the next expiry.
    pub(super) fn next(&self) -> Option<Micros> {
        let first = self.entries.iter().map(|entry| entry.expires).min()?;
        Some(first.next_multiple_of(self.plan.tick))
    }

    pub(super) fn owner(&self, now: Micros) -> Option<Nonce> {
        let now = truncate_to_tick(now, self.plan.tick);
        let first = self.entries.iter().find(|entry| now < entry.expires)?;
        first.token.map(|_| first.nonce)
    }

    pub(super) fn is_empty(&self, now: Micros) -> bool {
        let now = truncate_to_tick(now, self.plan.tick);
        self.entries.iter().all(|entry| entry.expires <= now)
    }

    pub(super) fn cap_ttl(&mut self, max: Micros) {
        self.plan.cap_ttl(max);
    }

    pub(super) fn flush(&mut self) {
        self.entries.clear();
        self.counter = 0;
    }

    /// Adds an entry for `nonce`, unless it has one. Returns `None` if the tokens are exhausted.
    fn enqueue(
        &mut self,
        now: Micros,
        nonce: Nonce,
        requested: Duration,
        effects: &mut Effects,
    ) -> Option<Reply> {
        let now = truncate_to_tick(now, self.plan.tick);
        if let Some(entry) = self.entries.iter().find(|entry| entry.nonce == nonce) {
            let remaining =
                if self.plan.reports_remaining { entry.expires - now } else { entry.ttl };
            let ttl = Duration::from_micros(remaining);
            return Some(match entry.token {
                Some(token) => Reply::Granted { nonce, token, promise: Promise::Term(ttl) },
                None => Reply::Enqueued { nonce, term: ttl, retry_after: None },
            });
        }

        let ttl = self.plan.granted_ttl(requested);
        let at_once = self.plan.queue_grants && self.entries.is_empty();
        self.entries.push_back(Entry { nonce, ttl, expires: now + ttl, token: None });
        let ttl = Duration::from_micros(ttl);
        if !at_once {
            return Some(Reply::Enqueued { nonce, term: ttl, retry_after: None });
        }
        let Some(token) = self.grant_first(effects) else {
            self.entries.pop_back();
            return None;
        };
        Some(Reply::Granted { nonce, token, promise: Promise::Term(ttl) })
    }

    fn claim(&mut self, nonce: Nonce, effects: &mut Effects) -> Option<Reply> {
        Some(match self.entries.iter().position(|entry| entry.nonce == nonce) {
            None => Reply::Gone,
            Some(0) => {
                let token = match self.entries[0].token {
                    Some(token) => token,
                    None => self.grant_first(effects)?,
                };
                Reply::Granted { nonce, token, promise: Promise::Place }
            }
            Some(_) => Reply::NotYet { retry_after: None },
        })
    }

    fn renew(&mut self, now: Micros, nonce: Nonce, requested: Duration) -> Reply {
        let now = truncate_to_tick(now, self.plan.tick);
        let Some(entry) = self.entries.iter_mut().find(|entry| entry.nonce == nonce) else {
            return Reply::Gone;
        };
        (entry.ttl, entry.expires) = self.plan.renews(now, requested, entry.expires);
        Reply::Renewed { term: Duration::from_micros(entry.ttl) }
    }

    fn release(&mut self, nonce: Nonce, effects: &mut Effects) -> Reply {
        let Some(at) = self.entries.iter().position(|entry| entry.nonce == nonce) else {
            return Reply::Gone;
        };
        if self.entries[at].token.is_some() {
            effects.released = Some(nonce);
        }
        self.entries.remove(at);
        if at == 0 {
            self.hint(effects);
        }
        Reply::Released
    }

    fn grant_first(&mut self, effects: &mut Effects) -> Option<Token> {
        if is_exhausted(self.counter) {
            return None;
        }
        let token = next_token(&mut self.counter);
        let entry = &mut self.entries[0];
        entry.token = Some(token);
        effects.granted.push(Grant { nonce: entry.nonce, token });
        Some(token)
    }

    fn first(&self) -> Option<Nonce> {
        self.entries.front().map(|entry| entry.nonce)
    }

    fn claimed(&self) -> Option<Token> {
        self.entries.front().and_then(|entry| entry.token)
    }

    /// Notifies the waiter at the head of the queue, if it is watching.
    fn hint(&self, effects: &mut Effects) {
        if let Some(client) = self.first().and_then(|nonce| self.watchers.get(&nonce)) {
            effects.hints.push(*client);
        }
    }
}
