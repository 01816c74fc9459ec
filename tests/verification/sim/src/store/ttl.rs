//! A model of a store whose lock has a TTL, and whose waiters poll.

use std::{collections::BTreeSet, time::Duration};

use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};

use super::{Arrival, Effects, Grant, StorePlan, is_exhausted, next_token, truncate_to_tick};
use crate::clock::Micros;

/// One key with an owner, a token and an expiry, as a Redis script keeps it.
#[derive(Debug)]
pub(crate) struct TtlStore {
    plan: StorePlan,
    record: Option<Record>,
    counter: u64,
    /// The time of day at which the store's monotonic clock read zero.
    epoch: Micros,
    watchers: BTreeSet<usize>,
}

#[derive(Clone, Copy, Debug)]
struct Record {
    grant: Grant,
    ttl: Micros,
    expires: Micros,
}

impl TtlStore {
    pub(super) fn new(plan: StorePlan) -> Self {
        // Early in 2026.
        let epoch = 1_770_000_000_000_000;
        Self { counter: plan.initial_counter, epoch, plan, record: None, watchers: BTreeSet::new() }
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
            RequestKind::Acquire { nonce, term: ttl, .. } => {
                match self.acquire(now, arrival.client, nonce, ttl, effects) {
                    Some(reply) => reply,
                    None => return effects.refused = Some(true),
                }
            }
            RequestKind::Renew { nonce, term: ttl } => self.renew(now, nonce, ttl, effects),
            RequestKind::Release { nonce } => self.release(nonce, effects),
            RequestKind::Watch { .. } => {
                self.watchers.insert(arrival.client);
                Reply::Watching
            }
            RequestKind::Unwatch { .. } => {
                self.watchers.remove(&arrival.client);
                return;
            }
            other => unreachable!("{other:?} is not supported by a polled store"),
        };
        effects.answer(arrival, reply);
    }

    /// Frees the lock if it has expired, and notifies the watchers.
    pub(super) fn advance(&mut self, now: Micros, effects: &mut Effects) {
        if self.record.is_some() && self.owner(now).is_none() {
            self.record = None;
            effects.expired += 1;
            self.hint(effects);
        }
    }

    /// Returns the time of the next expiry.
    pub(super) fn next(&self) -> Option<Micros> {
        self.record.map(|record| record.expires.next_multiple_of(self.plan.tick))
    }

    pub(super) fn owner(&self, now: Micros) -> Option<Nonce> {
        let now = truncate_to_tick(now, self.plan.tick);
        self.record.filter(|record| now < record.expires).map(|record| record.grant.nonce)
    }

    pub(super) fn cap_ttl(&mut self, max: Micros) {
        self.plan.cap_ttl(max);
    }

    /// Deletes all data, including the token counter. The time of day may go back as well.
    pub(super) fn flush(&mut self) {
        self.record = None;
        self.counter = 0;
        self.epoch -= self.plan.clock_tokens.map_or(0, |tokens| tokens.setback);
    }

    /// Grants the lock if it is free. Returns `None` if the tokens are exhausted.
    fn acquire(
        &mut self,
        now: Micros,
        client: usize,
        nonce: Nonce,
        requested: Duration,
        effects: &mut Effects,
    ) -> Option<Reply> {
        let time_of_day = self.epoch + now;
        let now = truncate_to_tick(now, self.plan.tick);
        if let Some(record) = self.record {
            let remaining = record.expires - now;
            if record.grant.nonce != nonce {
                let report = self.plan.reports_holder;
                return Some(Reply::Busy {
                    retry_after: report.then(|| Duration::from_micros(remaining)),
                    holder: report.then_some(record.grant.token),
                });
            }
            let ttl = if self.plan.reports_remaining { remaining } else { record.ttl };
            return Some(granted(nonce, record.grant.token, ttl));
        }
        let ttl = self.plan.granted_ttl(requested);
        if is_exhausted(self.counter) {
            return None;
        }
        if self.plan.clock_tokens.is_some_and(|tokens| tokens.old_client != Some(client)) {
            self.counter = self.counter.max(time_of_day - 1);
        }
        let grant = Grant { nonce, token: next_token(&mut self.counter) };
        self.record = Some(Record { grant, ttl, expires: now + ttl });
        effects.granted.push(grant);
        Some(granted(nonce, grant.token, ttl))
    }

    fn renew(
        &mut self,
        now: Micros,
        nonce: Nonce,
        requested: Duration,
        effects: &mut Effects,
    ) -> Reply {
        let now = truncate_to_tick(now, self.plan.tick);
        match &mut self.record {
            Some(record) if record.grant.nonce == nonce => {
                (record.ttl, record.expires) = self.plan.renews(now, requested, record.expires);
                Reply::Renewed { term: Duration::from_micros(record.ttl) }
            }
            Some(_) | None if self.plan.renews_falsely => {
                effects.false_renewal = true;
                Reply::Renewed { term: requested }
            }
            Some(_) | None => Reply::Gone,
        }
    }

    fn release(&mut self, nonce: Nonce, effects: &mut Effects) -> Reply {
        if self.record.is_none_or(|record| record.grant.nonce != nonce) {
            return Reply::Gone;
        }
        self.record = None;
        effects.released = Some(nonce);
        self.hint(effects);
        Reply::Released
    }

    fn hint(&self, effects: &mut Effects) {
        effects.hints.extend(&self.watchers);
    }
}

fn granted(nonce: Nonce, token: Token, ttl: Micros) -> Reply {
    Reply::Granted { nonce, token, promise: Promise::Term(Duration::from_micros(ttl)) }
}
