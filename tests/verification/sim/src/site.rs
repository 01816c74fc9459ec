//! Delivers requests to the stores and applies their effects. Each store has its own clock, and may
//! be down or stalled.

use std::time::Duration;

use tenure_core::{Failure, Instant, NodeReply, Nonce, OpId, Reply, RequestKind, Token};

use crate::{
    clock::{Clock, MILLIS, Micros, SECONDS},
    coverage::Covered,
    machine::{Answer, AnyInput, Request},
    scenario::{ClockPlan, Kind},
    store::{Arrival, Effects, Store, StorePlan},
    trace::TraceEvent,
    violation::{Violation, require},
    world::{SimEvent, World},
};

/// A store, or one node of a quorum.
#[derive(Debug)]
pub(crate) struct Site {
    pub(crate) store: Store,
    pub(crate) clock: Clock,
    pub(crate) stalled_until: Micros,
    pub(crate) down_until: Micros,
    /// The true time of its next scheduled expiry check.
    wake_at: Micros,
    last_renewal: Option<(Nonce, OpId)>,
}

impl Site {
    pub(crate) fn new(kind: Kind, plan: StorePlan, clock: &ClockPlan) -> Self {
        Self {
            store: match kind {
                Kind::Polled | Kind::Hinted => Store::ttl(plan),
                Kind::Queue if plan.hands_off => Store::hand_off(plan),
                Kind::Queue => Store::queue(plan),
                Kind::Session | Kind::Blocking => Store::session(plan),
                Kind::Quorum3 | Kind::Quorum4 | Kind::Quorum5 => Store::node(plan),
            },
            clock: Clock::new(clock.reading, clock.rates[0]),
            stalled_until: 0,
            down_until: 0,
            wake_at: Micros::MAX,
            last_renewal: None,
        }
    }

    pub(crate) fn is_down(&self, now: Micros) -> bool {
        now < self.down_until
    }

    pub(crate) fn owner(&self, now: Micros) -> Option<Nonce> {
        self.store.owner(self.clock.read(now))
    }

    /// Returns whether only `nonce` can have the lock here. Either it is the owner, or the node
    /// lost its unexpired lock and is not voting.
    pub(crate) fn is_reserved_for(&self, nonce: Nonce, now: Micros) -> bool {
        let kept = self.owner(now) == Some(nonce);
        let Store::Node(node) = &self.store else { return kept };
        let votes = node.votes() && !self.is_down(now);
        kept || (!votes && node.lost_owner(self.clock.read(now)) == Some(nonce))
    }

    /// Returns the time until the store's next expiry. For a single lock, this is the holder's
    /// remaining TTL.
    pub(crate) fn remaining(&self, now: Micros) -> Option<Duration> {
        let ends = self.store.next()?;
        Some(Duration::from_micros(ends.saturating_sub(self.clock.read(now))))
    }

    pub(crate) fn is_empty(&self, now: Micros) -> bool {
        self.store.is_empty(self.clock.read(now))
    }
}

impl World {
    /// Handles a request that reaches a site: delays, drops, refuses or executes it.
    pub(crate) fn on_arrival(&mut self, arrival: Arrival) -> Result<(), Violation> {
        let Arrival { client, site: number, op, request, .. } = arrival;
        let site = &self.sites[number];

        // A stalled site gets the request again when its stall ends.
        if self.now < site.stalled_until {
            self.at(site.stalled_until, SimEvent::ToStore(arrival));
            return Ok(());
        }
        if site.is_down(self.now) {
            // The connection is either refused or times out.
            if self.random.coin() {
                self.fail(client, op, Failure::NotSent);
            }
            return Ok(());
        }

        // A request on a broken connection never arrives.
        let nonce = request.nonce();
        if self.scenario.kind.is_session() && self.connections.get(nonce).is_none_or(|c| c.dead) {
            return Ok(());
        }

        self.coverage.messages += 1;
        if let Some(failure) = self.refusal(client) {
            self.answer(client, number, op, AnyInput::Failed { op, failure });
            return Ok(());
        }

        if request.acquires() && !self.executed.insert(op) {
            self.coverage.note(Covered::DuplicateExecuted);
        }
        self.trace.note(self.now, TraceEvent::Executed(client, number, request));

        // Execute the request. A renewal with a shorter TTL can end the lease earlier than the
        // store had promised.
        let mut effects = std::mem::take(&mut self.effects);
        let site = &mut self.sites[number];
        let promised = site.store.next();
        site.store.execute(site.clock.read(self.now), &arrival, &mut effects);
        if request.renews() && site.store.next() < promised {
            self.ended_early(nonce);
        }

        self.note_execution(&arrival, &effects);
        if request.releases()
            && let Some(connection) = self.connections.get(nonce)
        {
            connection.idle = true;
        }

        // A store refuses permanently if it has run out of tokens, and a node refuses temporarily
        // if it has lost its data.
        if let Some(permanent) = effects.refused {
            let failure = Failure::Refused { permanent, retry_after: None };
            self.answer(client, number, op, AnyInput::Failed { op, failure });
            if permanent {
                self.tokens_exhausted = true;
            }
            self.coverage.note(if permanent {
                Covered::TokensExhausted
            } else {
                Covered::AmnesiacRefused
            });
        }
        self.apply_effects(number, effects)
    }

    /// Records which notable situations the execution of a request has covered.
    fn note_execution(&mut self, arrival: &Arrival, effects: &Effects) {
        let Arrival { client, site, op, request, .. } = *arrival;
        let nonce = request.nonce();
        let taken = effects.taken.is_some() || !effects.granted.is_empty();
        let is_new_grant = taken && request.acquires();
        let client = &self.clients[client];
        if is_new_grant && (client.instance != op.instance || client.checker.has_abandoned(nonce)) {
            self.coverage.note(Covered::ExecutedAfterGivenUp);
        }
        if is_new_grant && self.released_early.contains(&(site, nonce)) {
            self.coverage.note(Covered::ReleaseOvertookAcquire);
        }

        if request.releases() && effects.released.is_none() {
            if self.taken.contains(&(site, nonce)) {
                if self.sites[site].owner(self.now).is_some_and(|owner| owner != nonce) {
                    self.coverage.note(Covered::ReleasedAfterSuccessor);
                }
            } else {
                self.released_early.insert((site, nonce));
            }
        }
        if is_new_grant {
            self.taken.insert((site, nonce));
        }

        if let Request::Store(RequestKind::Acquire { block: true, .. }) = request
            && effects.answers.is_empty()
        {
            self.coverage.note(Covered::Blocked);
        }
        if request.renews() {
            let last = &mut self.sites[site].last_renewal;
            let overtaken = last.is_some_and(|(known, last)| {
                known == nonce && last.instance == op.instance && op.sequence < last.sequence
            });
            if overtaken {
                self.coverage.note(Covered::RenewalsReordered);
            } else {
                *last = Some((nonce, op));
            }
        }

        let busy = effects.answers.iter().any(|(_, _, answer)| {
            matches!(
                answer,
                Answer::Store { reply: Reply::Busy { .. }, .. }
                    | Answer::Node(NodeReply::Busy { .. })
            )
        });
        let owner = if busy { self.sites[site].owner(self.now) } else { None };
        let by = owner.and_then(|owner| self.nonces.get(&owner));
        if by.is_some_and(|(_, instance, _)| *instance == op.instance) {
            self.coverage.note(Covered::BlockedByOwnNonce);
        }
    }

    pub(crate) fn refusal(&mut self, client: usize) -> Option<Failure> {
        if self.now < self.clients[client].locked_out_until {
            self.coverage.note(Covered::RefusedPermanently);
            return Some(Failure::Refused { permanent: true, retry_after: None });
        }
        if !self.fault_occurs(self.scenario.faults.refused) {
            return None;
        }
        self.coverage.note(Covered::Refused);
        let pause = Duration::from_micros(self.random.between(1, 500 * MILLIS));
        let retry_after = self.random.coin().then_some(pause);
        Some(Failure::Refused { permanent: false, retry_after })
    }

    pub(crate) fn advance_store(&mut self, number: usize) -> Result<(), Violation> {
        let mut effects = std::mem::take(&mut self.effects);
        let site = &mut self.sites[number];
        if site.wake_at == self.now {
            site.wake_at = Micros::MAX;
        }
        site.store.advance(site.clock.read(self.now), &mut effects);
        self.apply_effects(number, effects)
    }

    pub(crate) fn end_session(&mut self, nonce: Nonce) -> Result<(), Violation> {
        if let Some(connection) = self.connections.get(nonce) {
            connection.dead = true;
        }
        let mut effects = std::mem::take(&mut self.effects);
        self.sites[0].store.end_session(nonce, &mut effects);
        self.apply_effects(0, effects)
    }

    fn apply_effects(&mut self, site: usize, mut effects: Effects) -> Result<(), Violation> {
        for grant in &effects.granted {
            let client = self.nonces.get(&grant.nonce).map(|(client, ..)| *client);
            self.trace.note(self.now, TraceEvent::Granted(client, grant.token));
            self.grants.insert(grant.nonce, grant.token);
            let last = self.last_granted.replace(grant.token);
            require(!self.scenario.has_clock_tokens() || last < Some(grant.token), "S13", || {
                format!("token {} after {last:?}", grant.token)
            })?;
        }
        if let Some(nonce) = effects.taken {
            let client = self.nonces.get(&nonce).map(|(client, ..)| *client);
            self.trace.note(self.now, TraceEvent::Taken(client, site));
            self.note_split_vote();
        }
        if let Some((nonce, token)) = effects.accepted {
            self.accepted(site, nonce, token);
        }
        if effects.expired > 0 {
            self.trace.note(self.now, TraceEvent::Expired(site));
            self.coverage.note(Covered::TtlExpired);
        }
        if effects.unclaimed {
            self.coverage.note(Covered::HandOffUnclaimed);
        }
        if let Some(nonce) = effects.released {
            self.trace.note(self.now, TraceEvent::Freed(site));
            self.require_not_held(nonce)?;
            self.ended_early(nonce);
        }
        if effects.false_renewal {
            self.false_renewal = true;
            self.coverage.note(Covered::FalseRenewal);
        }
        for &(client, op, answer) in &effects.answers {
            self.trace.note(self.now, TraceEvent::Answered(client, site, answer));
            let answer = self.early_exchange(client, answer);
            let answer = self.garble(answer);
            let op = self.cross(client, site, op, answer);
            self.answer(client, site, op, AnyInput::Answered { op, answer });
        }
        if effects.hints.len() >= THUNDERING_HERD {
            self.coverage.note(Covered::AllWoken);
        }
        for &client in &effects.hints {
            self.hint(client);
        }
        if let Some((client, grant)) = effects.notified {
            self.notify_grant(client, grant);
        }
        effects.clear();
        self.effects = effects;
        self.schedule_expiry(site);
        Ok(())
    }

    fn accepted(&mut self, site: usize, nonce: Nonce, token: Token) {
        let nodes = self.tokens.entry(token).or_default();
        nodes.retain(|(at, _)| *at != site);
        nodes.push((site, nonce));
    }

    /// Counts a split vote: every node is locked, and no nonce has a majority.
    fn note_split_vote(&mut self) {
        let owners = self.sites.iter().map(|site| site.owner(self.now));
        let Some(owners) = owners.collect::<Option<Vec<_>>>() else { return };
        let most = owners.iter().map(|one| owners.iter().filter(|other| *other == one).count());
        if most.max() < Some(self.scenario.kind.majority()) {
            self.coverage.note(Covered::SplitVote);
        }
    }

    /// Schedules an event for the exact time of the store's next expiry.
    pub(crate) fn schedule_expiry(&mut self, number: usize) {
        let site = &mut self.sites[number];
        let Some(next) = site.store.next() else { return };
        let at = site.clock.when(self.now, next);
        if at < site.wake_at {
            site.wake_at = at;
            self.at(at, SimEvent::StoreAdvances(number));
        }
    }

    /// Sometimes adds an `as_of` time to a renewal's reply.
    fn early_exchange(&mut self, client: usize, answer: Answer) -> Answer {
        let Answer::Store { reply: reply @ Reply::Renewed { .. }, .. } = answer else {
            return answer;
        };
        if !self.random.chance(self.scenario.faults.early_exchange) {
            return answer;
        }
        // This is usually before the send time. If it is later, the machine must ignore it.
        let ago = self.random.between(0, 15 * SECONDS);
        let now = self.clients[client].clock.read(self.now);
        Answer::Store { reply, as_of: Some(Instant::from_micros(now.saturating_sub(ago))) }
    }

    /// Sometimes returns another attempt's op for a grant, like a client library that mismatches
    /// replies.
    fn cross(&mut self, client: usize, site: usize, op: OpId, answer: Answer) -> OpId {
        if self.scenario.kind.is_session() {
            return op;
        }
        let Some(nonce) = answer.granted_nonce() else { return op };
        let Some(other) = self.clients[client].checker.op_of_other_attempt(site, nonce) else {
            return op;
        };
        // A grant for a crashed process never gets an op ID of its successor.
        if other.instance != op.instance || !self.fault_occurs(self.scenario.faults.garbled) {
            return op;
        }
        self.coverage.note(Covered::Crossed);
        other
    }

    /// Sometimes replaces a reply with one of the wrong kind, as a faulty proxy might.
    fn garble(&mut self, answer: Answer) -> Answer {
        if !self.fault_occurs(self.scenario.faults.garbled) {
            return answer;
        }
        self.coverage.note(Covered::Garbled);
        match answer {
            Answer::Store { reply: Reply::Watching, .. } => {
                Answer::Store { reply: Reply::NotYet { retry_after: None }, as_of: None }
            }
            Answer::Store { .. } => Answer::Store { reply: Reply::Watching, as_of: None },
            Answer::Node(NodeReply::Raised | NodeReply::Higher { .. }) => {
                Answer::Node(NodeReply::Released)
            }
            Answer::Node(NodeReply::Gone | NodeReply::Released) => {
                Answer::Node(NodeReply::Busy { retry_after: None, counter: None })
            }
            Answer::Node(_) => Answer::Node(NodeReply::Raised),
        }
    }

    /// Starts the recovery of a node that lost its data. The operator reads the counters of a
    /// voting majority, and later seeds the node with a higher one.
    pub(crate) fn operator_reads(&mut self, site: usize) {
        let voting = |other: &Site| {
            !other.is_down(self.now) && matches!(&other.store, Store::Node(node) if node.votes())
        };
        let counters =
            self.sites.iter().filter(|other| voting(other)).map(|other| {
                if let Store::Node(node) = &other.store { node.counter() } else { None }
            });
        let counters: Vec<_> = counters.collect();
        if counters.len() < self.scenario.kind.majority() {
            self.after(SECONDS, SimEvent::OperatorReads(site));
            return;
        }
        let highest = counters.into_iter().max().flatten();
        let above = highest
            .map_or(Token::MIN, |highest| Token::new(highest.get() + 1).unwrap_or(Token::MAX));
        let pause = self.random.between(1, SECONDS);
        self.after(pause, SimEvent::OperatorSeeds(site, above));
    }

    pub(crate) fn operator_seeds(&mut self, number: usize, token: Token) {
        let site = &mut self.sites[number];
        if site.is_down(self.now) {
            self.after(SECONDS, SimEvent::OperatorReads(number));
        } else if let Store::Node(node) = &mut site.store {
            node.seed(Some(token));
            self.coverage.note(Covered::Seeded);
            self.trace.note(self.now, TraceEvent::Fault("seeds node", Some(number), 0));
        }
    }
}

/// The number of simultaneous hints that counts as waking all waiters. A run has at most five
/// clients.
const THUNDERING_HERD: usize = 4;
