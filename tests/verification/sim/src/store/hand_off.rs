//! A model of a store that hands its lock off to the next waiter.
//!
//! A waiter sends `Enqueue` to get an *entry* in the queue, and `Claim` to ask whether the lock is
//! now its own.

use std::{collections::VecDeque, time::Duration};

use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};

use super::{Arrival, Effects, Grant, StorePlan, is_exhausted, next_token, truncate_to_tick};
use crate::clock::{MILLIS, Micros, SECONDS};

/// The maximum TTL of a lock that was handed to a waiter, until the waiter claims or renews it.
pub(crate) const HAND_OFF_TTL: Micros = 5 * SECONDS;

/// A FIFO lock modelled on the Redis script. A release atomically grants the lock to the next
/// waiter, and sends it one notification, which may be lost.
#[derive(Debug)]
pub(crate) struct HandOffStore {
    plan: StorePlan,
    owner: Option<Owner>,
    entries: VecDeque<Entry>,
    counter: u64,
}

#[derive(Clone, Copy, Debug)]
struct Owner {
    grant: Grant,
    expires: Micros,
    /// The expiry of the owner's queue entry. A claim extends the lock at least this far.
    entry: Micros,
    /// Whether the owner has claimed or renewed the lock since the hand-off.
    claimed: bool,
}

#[derive(Debug)]
struct Entry {
    nonce: Nonce,
    client: usize,
    expires: Micros,
}

impl HandOffStore {
    pub(super) fn new(plan: StorePlan) -> Self {
        Self { counter: plan.initial_counter, plan, owner: None, entries: VecDeque::new() }
    }

    pub(super) fn execute(
        &mut self,
        now: Micros,
        arrival: &Arrival,
        kind: RequestKind,
        effects: &mut Effects,
    ) {
        let now = truncate_to_tick(now, self.plan.tick);
        let reply = match kind {
            RequestKind::Release { nonce } => Some(self.release(now, nonce, effects)),
            RequestKind::Enqueue { nonce, term: ttl } => {
                self.enqueue(now, nonce, ttl, arrival.client, effects)
            }
            RequestKind::Claim { nonce, term: ttl } => self.claim(now, nonce, ttl, effects),
            RequestKind::Renew { nonce, term: ttl } => self.renew(now, nonce, ttl, effects),
            other => unreachable!("{other:?} is not supported by a hand-off store"),
        };
        match reply {
            Some(reply) => effects.answer(arrival, reply),
            // The tokens are exhausted, so the refusal is permanent.
            None => effects.refused = Some(true),
        }
    }

    /// Frees the lock if it has expired.
    pub(super) fn advance(&mut self, now: Micros, effects: &mut Effects) {
        if let Some(owner) = self.owner
            && self.owner(now).is_none()
        {
            self.owner = None;
            effects.expired += 1;
            if !owner.claimed {
                effects.unclaimed = true;
            }
        }
    }

    /// Returns the time of the next expiry.
    pub(super) fn next(&self) -> Option<Micros> {
        self.owner.map(|owner| owner.expires.next_multiple_of(self.plan.tick))
    }

    pub(super) fn owner(&self, now: Micros) -> Option<Nonce> {
        let now = truncate_to_tick(now, self.plan.tick);
        self.owner.filter(|owner| now < owner.expires).map(|owner| owner.grant.nonce)
    }

    pub(super) fn is_empty(&self, now: Micros) -> bool {
        let truncated = truncate_to_tick(now, self.plan.tick);
        self.owner(now).is_none() && self.entries.iter().all(|entry| entry.expires <= truncated)
    }

    pub(super) fn cap_ttl(&mut self, max: Micros) {
        self.plan.cap_ttl(max);
    }

    /// Deletes all data, including the token counter.
    pub(super) fn flush(&mut self) {
        self.owner = None;
        self.entries.clear();
        self.counter = 0;
    }

    /// Grants the lock to `nonce`, or adds it to the queue. Like the methods below, returns `None`
    /// if the tokens are exhausted.
    fn enqueue(
        &mut self,
        now: Micros,
        nonce: Nonce,
        requested: Duration,
        client: usize,
        effects: &mut Effects,
    ) -> Option<Reply> {
        self.hand_off_if_free(now, effects)?;
        let ttl = self.plan.granted_ttl(requested);
        if self.owner.is_none() {
            self.grant(nonce, now + ttl, now + ttl, effects)?;
        }
        if let Some(token) = self.extend_if_owner(now, nonce, ttl) {
            let promise = Promise::Term(Duration::from_micros(ttl));
            return Some(Reply::Granted { nonce, token, promise });
        }

        match self.entries.iter_mut().find(|entry| entry.nonce == nonce) {
            // A late duplicate must not shorten the entry's TTL.
            Some(entry) => entry.expires = entry.expires.max(now + ttl),
            None => self.entries.push_back(Entry { nonce, client, expires: now + ttl }),
        }
        let retry_after = self.retry_after(nonce);
        Some(Reply::Enqueued { nonce, term: Duration::from_micros(ttl), retry_after })
    }

    /// Tells a waiter whether it has the lock. `Promise::Place` means that the lock lasts as long
    /// as the waiter's queue entry would have.
    fn claim(
        &mut self,
        now: Micros,
        nonce: Nonce,
        requested: Duration,
        effects: &mut Effects,
    ) -> Option<Reply> {
        self.hand_off_if_free(now, effects)?;
        let ttl = self.plan.granted_ttl(requested);
        if let Some(token) = self.extend_if_owner(now, nonce, ttl) {
            return Some(Reply::Granted { nonce, token, promise: Promise::Place });
        }
        Some(match self.retry_after(nonce) {
            None => Reply::Gone,
            retry_after => Reply::NotYet { retry_after },
        })
    }

    fn renew(
        &mut self,
        now: Micros,
        nonce: Nonce,
        requested: Duration,
        effects: &mut Effects,
    ) -> Option<Reply> {
        self.hand_off_if_free(now, effects)?;
        let owner = self.owner.as_mut().filter(|owner| owner.grant.nonce == nonce);
        let expires = match owner {
            Some(owner) => {
                owner.claimed = true;
                &mut owner.expires
            }
            None => match self.entries.iter_mut().find(|entry| entry.nonce == nonce) {
                Some(entry) => &mut entry.expires,
                None => return Some(Reply::Gone),
            },
        };
        let ttl;
        (ttl, *expires) = self.plan.renews(now, requested, *expires);
        Some(Reply::Renewed { term: Duration::from_micros(ttl) })
    }

    fn release(&mut self, now: Micros, nonce: Nonce, effects: &mut Effects) -> Reply {
        if self.owner.is_some_and(|owner| owner.grant.nonce == nonce) {
            self.owner = None;
            effects.released = Some(nonce);
            self.hand_off_if_free(now, effects);
            return Reply::Released;
        }
        let before = self.entries.len();
        self.entries.retain(|entry| entry.nonce != nonce);
        if self.entries.len() < before { Reply::Released } else { Reply::Gone }
    }

    /// Grants a free lock to the first waiter whose entry has not expired.
    fn hand_off_if_free(&mut self, now: Micros, effects: &mut Effects) -> Option<()> {
        while self.owner.is_none()
            && let Some(entry) = self.entries.pop_front()
        {
            if now < entry.expires {
                let expires = entry.expires.min(now + HAND_OFF_TTL);
                self.grant(entry.nonce, expires, entry.expires, effects)?;
                effects.notified = self.owner.map(|owner| (entry.client, owner.grant));
            }
        }
        Some(())
    }

    fn grant(
        &mut self,
        nonce: Nonce,
        expires: Micros,
        entry: Micros,
        effects: &mut Effects,
    ) -> Option<()> {
        if is_exhausted(self.counter) {
            return None;
        }
        let grant = Grant { nonce, token: next_token(&mut self.counter) };
        self.owner = Some(Owner { grant, expires, entry, claimed: false });
        effects.granted.push(grant);
        Some(())
    }

    fn extend_if_owner(&mut self, now: Micros, nonce: Nonce, ttl: Micros) -> Option<Token> {
        let owner = self.owner.as_mut().filter(|owner| owner.grant.nonce == nonce)?;
        owner.claimed = true;
        owner.expires = owner.expires.max(owner.entry).max(now + ttl);
        Some(owner.grant.token)
    }

    fn retry_after(&self, nonce: Nonce) -> Option<Duration> {
        let ahead = self.entries.iter().position(|entry| entry.nonce == nonce)? as Micros;
        Some(Duration::from_micros((500 * MILLIS * (ahead + 1)).min(5 * SECONDS)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use tenure_core::{Event, Input, Instant, Lease, LeaseConfig, Output, Wait, Waiting};

    use super::*;
    use crate::{
        machine::{Answer, Request},
        notifications::Notifications,
        store::Store,
    };

    const WAITERS: usize = 10_000;

    /// Many machines connected directly to one store.
    struct Crowd {
        store: Store,
        leases: Vec<Lease>,
        notifications: Vec<Notifications>,
        /// The clients that need to be polled.
        due: VecDeque<usize>,
        holder: Option<usize>,
        requested: usize,
        served: Vec<usize>,
        effects: Effects,
    }

    impl Crowd {
        fn handle(&mut self, client: usize, now: Micros, input: Input) {
            self.leases[client].handle(Instant::from_micros(now), input);
            self.due.push_back(client);
        }

        fn settle(&mut self, now: Micros) {
            while let Some(client) = self.due.pop_front() {
                loop {
                    match self.leases[client].poll() {
                        Output::Wait(_) => break,
                        Output::Event { event: Event::Acquired { .. }, .. } => {
                            assert_eq!(self.holder.replace(client), None, "one at a time");
                            self.served.push(client);
                        }
                        Output::Event { .. } => {}
                        Output::Request { op, kind, .. } => {
                            let request = Request::Store(kind);
                            let timeout = 0;
                            if let Some(answer) = self.notifications[client].answer(now, request) {
                                self.effects.answers.push((client, op, answer));
                                continue;
                            }
                            self.requested += 1;
                            let arrival = Arrival { client, site: 0, op, request, timeout };
                            self.store.execute(now, &arrival, &mut self.effects);
                        }
                    }
                }
                assert!(self.effects.hints.is_empty(), "a hand-off wakes no other waiter");
                for (client, op, answer) in std::mem::take(&mut self.effects.answers) {
                    let Answer::Store { reply, as_of } = answer else { unreachable!() };
                    self.handle(client, now, Input::Reply { op, reply, as_of });
                }
                if let Some((client, grant)) = self.effects.notified.take() {
                    self.notifications[client].receive(grant);
                    self.handle(client, now, Input::Hint);
                }
            }
        }
    }

    #[test]
    fn each_hand_off_notifies_one_waiter_and_costs_one_request() {
        let config = LeaseConfig::builder().waiting(Waiting::Queue).build().unwrap();
        let mut crowd = Crowd {
            store: Store::hand_off(StorePlan::plain(1)),
            leases: (0..WAITERS as u32).map(|number| Lease::new(config, number)).collect(),
            notifications: vec![Notifications::default(); WAITERS],
            due: VecDeque::new(),
            holder: None,
            requested: 0,
            served: Vec::new(),
            effects: Effects::default(),
        };
        for client in 0..WAITERS {
            let entropy = (client as u128 + 1).to_le_bytes();
            crowd.handle(client, 1, Input::Acquire { entropy, wait: Wait::Forever });
            crowd.settle(1);
        }
        assert_eq!(crowd.requested, WAITERS, "one request per enqueue");
        for now in 2.. {
            let Some(holder) = crowd.holder.take() else { break };
            let requested = crowd.requested;
            crowd.handle(holder, now, Input::Release);
            crowd.settle(now);
            assert_eq!(crowd.requested, requested + 1, "one request per hand-off");
        }
        assert_eq!(crowd.served, (0..WAITERS).collect::<Vec<_>>(), "first come, first served");
    }
}
