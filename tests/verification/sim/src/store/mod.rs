//! Models of lock stores, without the network. All times are on the store's clock.

mod hand_off;
mod node;
mod queue;
mod session;
mod ttl;

use std::time::Duration;

use tenure_core::{NodeReply, Nonce, OpId, Reply, Token};

use crate::{
    clock::Micros,
    machine::{Answer, Request},
};
pub(crate) use hand_off::HAND_OFF_TTL;
use hand_off::HandOffStore;
pub(crate) use node::{NodeData, NodeStore};
use queue::QueueStore;
use session::SessionStore;
use ttl::TtlStore;

/// A store's behaviour, derived from the seed.
#[derive(Clone, Debug)]
pub(crate) struct StorePlan {
    /// The resolution of its clock. A lease may expire this much early.
    pub(crate) tick: Micros,
    /// The minimum and maximum TTL that it grants.
    pub(crate) ttl_range: (Micros, Micros),
    /// Whether a repeated acquire returns the remaining TTL instead of the original one.
    pub(crate) reports_remaining: bool,
    /// Whether `Busy` includes the holder's remaining TTL and token.
    pub(crate) reports_holder: bool,
    /// Whether a queue grants the lock to the next waiter without a `Claim`.
    pub(crate) hands_off: bool,
    /// Whether an `Enqueue` on an empty queue is granted immediately.
    pub(crate) queue_grants: bool,
    /// Whether a renewal sets exactly the requested TTL, even if that shortens the lease.
    pub(crate) renews_exactly: bool,
    /// The initial value of the token counter.
    pub(crate) initial_counter: u64,
    /// Whether it breaks the store contract by confirming renewals of leases that it has freed.
    pub(crate) renews_falsely: bool,
    /// Tokens are at least the store's time in microseconds.
    pub(crate) clock_tokens: Option<ClockTokens>,
}

/// How a store derives tokens from its clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClockTokens {
    /// How far its time of day goes back each time it loses its data.
    pub(crate) setback: Micros,
    /// A client that only increments the counter.
    pub(crate) old_client: Option<usize>,
}

impl StorePlan {
    fn cap_ttl(&mut self, max: Micros) {
        let (min, _) = self.ttl_range;
        self.ttl_range = (min.min(max), max);
    }

    /// Returns the requested TTL, clamped to the store's range.
    fn granted_ttl(&self, requested: Duration) -> Micros {
        let (min, max) = self.ttl_range;
        (requested.as_micros() as Micros).clamp(min, max)
    }

    /// Returns the granted TTL and the new expiry for a renewal of a lease that ends at `expires`.
    fn renews(&self, now: Micros, requested: Duration, expires: Micros) -> (Micros, Micros) {
        if self.renews_exactly {
            let ttl = requested.as_micros() as Micros;
            return (ttl, now + ttl);
        }
        // Never shorten an earlier promise.
        let ttl = self.granted_ttl(requested);
        (ttl, expires.max(now + ttl))
    }
}

/// One request as the store sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrival {
    pub(crate) client: usize,
    pub(crate) site: usize,
    pub(crate) op: OpId,
    pub(crate) request: Request,
    /// How long a blocking request may wait.
    pub(crate) timeout: Micros,
}

/// The results of one step of a store.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// The replies, each with the client and the request that it is for.
    pub(crate) answers: Vec<(usize, OpId, Answer)>,
    /// Set if the request was refused, to `true` if permanently.
    pub(crate) refused: Option<bool>,
    /// The clients that get a wake-up.
    pub(crate) hints: Vec<usize>,
    /// The client to notify of a hand-off, and its grant.
    pub(crate) notified: Option<(usize, Grant)>,
    pub(crate) granted: Vec<Grant>,
    /// The new owner of a node's lock.
    pub(crate) taken: Option<Nonce>,
    /// The attempt and token for which a node raised its counter.
    pub(crate) accepted: Option<(Nonce, Token)>,
    /// The nonce whose lock a `Release` freed.
    pub(crate) released: Option<Nonce>,
    /// The number of locks that expired.
    pub(crate) expired: u32,
    /// Whether a lock expired unclaimed after a hand-off.
    pub(crate) unclaimed: bool,
    /// Whether the store confirmed a renewal for a nonce that is not the owner.
    pub(crate) false_renewal: bool,
}

impl Effects {
    /// Resets all fields, and keeps the vectors' allocations.
    pub(crate) fn clear(&mut self) {
        let Self { mut answers, mut hints, mut granted, .. } = std::mem::take(self);
        answers.clear();
        hints.clear();
        granted.clear();
        *self = Self { answers, hints, granted, ..Self::default() };
    }

    fn answer(&mut self, to: &Arrival, reply: Reply) {
        self.answers.push((to.client, to.op, Answer::Store { reply, as_of: None }));
    }

    /// Adds a node's reply. `None` means that the node refuses the request temporarily.
    fn vote(&mut self, to: &Arrival, vote: Option<NodeReply>) {
        match vote {
            Some(reply) => self.answers.push((to.client, to.op, Answer::Node(reply))),
            None => self.refused = Some(false),
        }
    }
}

/// A lock's owner and token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grant {
    pub(crate) nonce: Nonce,
    pub(crate) token: Token,
}

#[derive(Debug)]
pub(crate) enum Store {
    Ttl(TtlStore),
    Queue(QueueStore),
    HandOff(HandOffStore),
    Session(SessionStore),
    Node(NodeStore),
}

impl Store {
    pub(crate) fn ttl(plan: StorePlan) -> Self {
        Self::Ttl(TtlStore::new(plan))
    }

    pub(crate) fn queue(plan: StorePlan) -> Self {
        Self::Queue(QueueStore::new(plan))
    }

    pub(crate) fn hand_off(plan: StorePlan) -> Self {
        Self::HandOff(HandOffStore::new(plan))
    }

    pub(crate) fn session(plan: StorePlan) -> Self {
        Self::Session(SessionStore::new(plan))
    }

    pub(crate) fn node(plan: StorePlan) -> Self {
        Self::Node(NodeStore::new(plan))
    }

    pub(crate) fn execute(&mut self, now: Micros, arrival: &Arrival, effects: &mut Effects) {
        self.advance(now, effects);
        match (self, arrival.request) {
            (Self::Ttl(store), Request::Store(kind)) => store.execute(now, arrival, kind, effects),
            (Self::Queue(store), Request::Store(kind)) => {
                store.execute(now, arrival, kind, effects)
            }
            (Self::HandOff(store), Request::Store(kind)) => {
                store.execute(now, arrival, kind, effects)
            }
            (Self::Session(store), Request::Store(kind)) => {
                store.execute(now, arrival, kind, effects)
            }
            (Self::Node(store), Request::Node(request)) => {
                let vote = store.answer(now, request, effects);
                effects.vote(arrival, vote);
            }
            (store, request) => unreachable!("{request:?} is not supported by {store:?}"),
        }
    }

    /// Expires locks and queue entries, and times out blocked requests.
    pub(crate) fn advance(&mut self, now: Micros, effects: &mut Effects) {
        match self {
            Self::Ttl(store) => store.advance(now, effects),
            Self::Queue(store) => store.advance(now, effects),
            Self::HandOff(store) => store.advance(now, effects),
            Self::Session(store) => store.advance(now, effects),
            Self::Node(store) => store.advance(now, effects),
        }
    }

    /// Returns the time of the next expiry or timeout.
    pub(crate) fn next(&self) -> Option<Micros> {
        match self {
            Self::Ttl(store) => store.next(),
            Self::Queue(store) => store.next(),
            Self::HandOff(store) => store.next(),
            Self::Session(store) => store.next(),
            Self::Node(store) => store.next(),
        }
    }

    /// Returns the lock's owner at `now`. This is the ground truth for S2.
    pub(crate) fn owner(&self, now: Micros) -> Option<Nonce> {
        match self {
            Self::Ttl(store) => store.owner(now),
            Self::Queue(store) => store.owner(now),
            Self::HandOff(store) => store.owner(now),
            Self::Session(store) => store.owner(),
            Self::Node(store) => store.owner(now),
        }
    }

    pub(crate) fn is_empty(&self, now: Micros) -> bool {
        match self {
            Self::Ttl(store) => store.owner(now).is_none(),
            Self::Queue(store) => store.is_empty(now),
            Self::HandOff(store) => store.is_empty(now),
            Self::Session(store) => store.is_empty(),
            Self::Node(store) => store.owner(now).is_none(),
        }
    }

    /// Ends the session of `nonce`.
    pub(crate) fn end_session(&mut self, nonce: Nonce, effects: &mut Effects) {
        if let Self::Session(store) = self {
            store.end(nonce, effects);
        }
    }

    /// Sets the maximum TTL of future grants.
    pub(crate) fn cap_ttl(&mut self, max: Micros) {
        match self {
            Self::Ttl(store) => store.cap_ttl(max),
            Self::Queue(store) => store.cap_ttl(max),
            Self::HandOff(store) => store.cap_ttl(max),
            Self::Node(store) => store.cap_ttl(max),
            Self::Session(_) => {}
        }
    }

    /// Deletes all data, including the token counter. Session stores are unaffected.
    pub(crate) fn flush(&mut self) {
        match self {
            Self::Ttl(store) => store.flush(),
            Self::Queue(store) => store.flush(),
            Self::HandOff(store) => store.flush(),
            Self::Node(store) => store.forget(false),
            Self::Session(_) => {}
        }
    }
}

/// Rounds `now` down to the clock's resolution.
fn truncate_to_tick(now: Micros, tick: Micros) -> Micros {
    now - now % tick
}

/// Returns whether the highest possible token has been issued.
fn is_exhausted(counter: u64) -> bool {
    counter >= Token::MAX.get()
}

fn next_token(counter: &mut u64) -> Token {
    *counter += 1;
    Token::new(*counter).unwrap_or(Token::MAX)
}
