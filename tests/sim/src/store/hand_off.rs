use std::{collections::VecDeque, time::Duration};

use tenure_core::{Nonce, Promise, Reply, RequestKind, Token};

use super::{Arrival, Effects, Grant, StorePlan, is_used_up, next_token, ticked};
use crate::clock::{MILLIS, Micros, SECONDS};

/// Who is handed the lock has it for so long, and for a term once it claims or renews it.
pub(crate) const HANDED: Micros = 5 * SECONDS;

/// A lock that is handed on in the order of waiting, as the Redis script does: in the step that frees it,
/// and with one call, which may be lost.
#[derive(Debug)]
pub(crate) struct HandOffStore {
    plan: StorePlan,
    owner: Option<Owner>,
    places: VecDeque<Place>,
    counter: u64,
}

#[derive(Clone, Copy, Debug)]
struct Owner {
    grant: Grant,
    expires: Micros,
    /// Until when it is kept once it is claimed, at least.
    place: Micros,
    claimed: bool,
}

#[derive(Debug)]
struct Place {
    nonce: Nonce,
    client: usize,
    expires: Micros,
}

impl HandOffStore {
    pub(super) fn new(plan: StorePlan) -> Self {
        Self { counter: plan.counts_from, plan, owner: None, places: VecDeque::new() }
    }

    pub(super) fn execute(
        &mut self,
        now: Micros,
        arrival: &Arrival,
        kind: RequestKind,
        effects: &mut Effects,
    ) {
        let now = ticked(now, self.plan.tick);
        let reply = match kind {
            RequestKind::Release { nonce } => Some(self.release(now, nonce, effects)),
            RequestKind::Enqueue { nonce, term } => {
                self.enqueue(now, nonce, term, arrival.client, effects)
            }
            RequestKind::Claim { nonce, term } => self.claim(now, nonce, term, effects),
            RequestKind::Renew { nonce, term } => self.renew(now, nonce, term, effects),
            other => unreachable!("{other:?} is not asked of a store that hands on"),
        };
        match reply {
            Some(reply) => effects.answer(arrival, reply),
            None => effects.refused = Some(true),
        }
    }

    pub(super) fn advance(&mut self, now: Micros, effects: &mut Effects) {
        if let Some(owner) = self.owner
            && self.owner(now).is_none()
        {
            self.owner = None;
            effects.lapsed += 1;
            effects.unclaimed |= !owner.claimed;
        }
    }

    pub(super) fn next(&self) -> Option<Micros> {
        self.owner.map(|owner| owner.expires.next_multiple_of(self.plan.tick))
    }

    pub(super) fn owner(&self, now: Micros) -> Option<Nonce> {
        let now = ticked(now, self.plan.tick);
        self.owner.filter(|owner| now < owner.expires).map(|owner| owner.grant.nonce)
    }

    pub(super) fn is_empty(&self, now: Micros) -> bool {
        let ticked = ticked(now, self.plan.tick);
        self.owner(now).is_none() && self.places.iter().all(|place| place.expires <= ticked)
    }

    pub(super) fn limit_terms(&mut self, most: Micros) {
        self.plan.limit_terms(most);
    }

    pub(super) fn flush(&mut self) {
        self.owner = None;
        self.places.clear();
        self.counter = 0;
    }

    /// `None`, here and below: there is no token left.
    fn enqueue(
        &mut self,
        now: Micros,
        nonce: Nonce,
        asked: Duration,
        client: usize,
        effects: &mut Effects,
    ) -> Option<Reply> {
        self.hand_on_if_free(now, effects)?;
        let term = self.plan.grants(asked);
        if self.owner.is_none() {
            self.grant(nonce, now + term, now + term, effects)?;
        }
        if let Some(token) = self.keep_own(now, nonce, term) {
            let promise = Promise::Term(Duration::from_micros(term));
            return Some(Reply::Granted { nonce, token, promise });
        }
        match self.places.iter_mut().find(|place| place.nonce == nonce) {
            // A copy that comes late takes nothing back.
            Some(place) => place.expires = place.expires.max(now + term),
            None => self.places.push_back(Place { nonce, client, expires: now + term }),
        }
        let retry_after = self.look_again(nonce);
        Some(Reply::Enqueued { nonce, term: Duration::from_micros(term), retry_after })
    }

    fn claim(
        &mut self,
        now: Micros,
        nonce: Nonce,
        asked: Duration,
        effects: &mut Effects,
    ) -> Option<Reply> {
        self.hand_on_if_free(now, effects)?;
        let term = self.plan.grants(asked);
        if let Some(token) = self.keep_own(now, nonce, term) {
            return Some(Reply::Granted { nonce, token, promise: Promise::Place });
        }
        Some(match self.look_again(nonce) {
            None => Reply::Gone,
            retry_after => Reply::NotYet { retry_after },
        })
    }

    fn renew(
        &mut self,
        now: Micros,
        nonce: Nonce,
        asked: Duration,
        effects: &mut Effects,
    ) -> Option<Reply> {
        self.hand_on_if_free(now, effects)?;
        let owner = self.owner.as_mut().filter(|owner| owner.grant.nonce == nonce);
        let expires = match owner {
            Some(owner) => {
                owner.claimed = true;
                &mut owner.expires
            }
            None => match self.places.iter_mut().find(|place| place.nonce == nonce) {
                Some(place) => &mut place.expires,
                None => return Some(Reply::Gone),
            },
        };
        let term;
        (term, *expires) = self.plan.renews(now, asked, *expires);
        Some(Reply::Renewed { term: Duration::from_micros(term) })
    }

    fn release(&mut self, now: Micros, nonce: Nonce, effects: &mut Effects) -> Reply {
        if self.owner.is_some_and(|owner| owner.grant.nonce == nonce) {
            self.owner = None;
            effects.released = Some(nonce);
            self.hand_on_if_free(now, effects);
            return Reply::Released;
        }
        let before = self.places.len();
        self.places.retain(|place| place.nonce != nonce);
        if self.places.len() < before { Reply::Released } else { Reply::Gone }
    }

    /// Gives a free lock to the first whose place has not ended.
    fn hand_on_if_free(&mut self, now: Micros, effects: &mut Effects) -> Option<()> {
        while self.owner.is_none()
            && let Some(place) = self.places.pop_front()
        {
            if now < place.expires {
                let expires = place.expires.min(now + HANDED);
                self.grant(place.nonce, expires, place.expires, effects)?;
                effects.called = self.owner.map(|owner| (place.client, owner.grant));
            }
        }
        Some(())
    }

    fn grant(
        &mut self,
        nonce: Nonce,
        expires: Micros,
        place: Micros,
        effects: &mut Effects,
    ) -> Option<()> {
        if is_used_up(self.counter) {
            return None;
        }
        let grant = Grant { nonce, token: next_token(&mut self.counter) };
        self.owner = Some(Owner { grant, expires, place, claimed: false });
        effects.granted.push(grant);
        Some(())
    }

    fn keep_own(&mut self, now: Micros, nonce: Nonce, term: Micros) -> Option<Token> {
        let owner = self.owner.as_mut().filter(|owner| owner.grant.nonce == nonce)?;
        owner.claimed = true;
        owner.expires = owner.expires.max(owner.place).max(now + term);
        Some(owner.grant.token)
    }

    fn look_again(&self, nonce: Nonce) -> Option<Duration> {
        let ahead = self.places.iter().position(|place| place.nonce == nonce)? as Micros;
        Some(Duration::from_micros((500 * MILLIS * (ahead + 1)).min(5 * SECONDS)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use tenure_core::{Event, Input, Instant, Lease, LeaseConfig, Output, Wait, Waiting};

    use super::*;
    use crate::{
        machine::{Answer, Ask},
        notifications::Calls,
        store::Store,
    };

    const WAITERS: usize = 10_000;

    /// Ten thousand machines at one store, without a network between.
    struct Crowd {
        store: Store,
        leases: Vec<Lease>,
        calls: Vec<Calls>,
        /// Who has something to say.
        due: VecDeque<usize>,
        holder: Option<usize>,
        asked: usize,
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
                            let (ask, patience) = (Ask::Store(kind), 0);
                            if let Some(answer) = self.calls[client].answer(now, ask) {
                                self.effects.answers.push((client, op, answer));
                                continue;
                            }
                            self.asked += 1;
                            let arrival = Arrival { client, site: 0, op, ask, patience };
                            self.store.execute(now, &arrival, &mut self.effects);
                        }
                    }
                }
                assert!(self.effects.hints.is_empty(), "one is called, and nobody else woken");
                for (client, op, answer) in std::mem::take(&mut self.effects.answers) {
                    let Answer::Store { reply, as_of } = answer else { unreachable!() };
                    self.handle(client, now, Input::Reply { op, reply, as_of });
                }
                if let Some((client, grant)) = self.effects.called.take() {
                    self.calls[client].hear(grant);
                    self.handle(client, now, Input::Hint);
                }
            }
        }
    }

    #[test]
    fn of_ten_thousand_one_is_called_at_a_time_and_asks_nothing() {
        let config = LeaseConfig::builder().waiting(Waiting::Queue).build().unwrap();
        let mut crowd = Crowd {
            store: Store::hand_off(StorePlan::plain(1)),
            leases: (0..WAITERS as u32).map(|number| Lease::new(config, number)).collect(),
            calls: vec![Calls::default(); WAITERS],
            due: VecDeque::new(),
            holder: None,
            asked: 0,
            served: Vec::new(),
            effects: Effects::default(),
        };
        for client in 0..WAITERS {
            let entropy = (client as u128 + 1).to_le_bytes();
            crowd.handle(client, 1, Input::Acquire { entropy, wait: Wait::Forever });
            crowd.settle(1);
        }
        assert_eq!(crowd.asked, WAITERS, "to take a place is one request");
        for now in 2.. {
            let Some(holder) = crowd.holder.take() else { break };
            let asked = crowd.asked;
            crowd.handle(holder, now, Input::Release);
            crowd.settle(now);
            assert_eq!(crowd.asked, asked + 1, "a release, whoever waits");
        }
        assert_eq!(crowd.served, (0..WAITERS).collect::<Vec<_>>(), "first come, first served");
    }
}
