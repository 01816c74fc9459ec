//! The record of a run: every call, and every state of the store.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use tenure::{ErrorKind, Token};

use super::scenario::Caller;
use crate::time::Micros;

/// Everything that the oracles examine after a run.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The calls, in the order of the scenario's callers.
    pub(super) calls: Vec<CallRecord>,
    /// The store's states, each of which lasts until the next.
    pub(super) states: Vec<StoreState>,
    /// How many requests for the lock itself were sent, by kind.
    pub(super) requests: BTreeMap<&'static str, u64>,
    /// The label in the holder's record of each grant.
    pub(super) labels: BTreeMap<Token, String>,
    /// The times at which an acquire of a free lock was refused, because it was reserved.
    pub(super) yields: Vec<Micros>,
    /// The tokens of the grants to clients of another library.
    pub(super) foreign_grants: BTreeSet<Token>,
    /// How many wake-ups and messages were lost or late.
    pub(super) losses: u64,
    /// How many requests were cancelled while they blocked in the store.
    pub(super) cancelled_blocks: u64,
}

/// One call: its plan, and what became of it.
#[derive(Debug)]
pub(super) struct CallRecord {
    pub(super) id: usize,
    pub(super) caller: Caller,
    /// When the wait ended.
    pub(super) ended: Micros,
    pub(super) outcome: Outcome,
    /// Whether the `on_contended` callback was called.
    pub(super) was_told_busy: bool,
    /// Whether the `on_failure` callback was called.
    pub(super) was_told_failure: bool,
    /// Whether it was cancelled, and could then report what had blocked it.
    pub(super) was_explained: bool,
    /// The holder's token, if the call failed as busy and its error has one.
    pub(super) named_holder: Option<Token>,
}

/// How a call's wait has ended, or `Waiting` if it has not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Waiting,
    Cancelled,
    Failed(ErrorKind),
    /// The caller got the lock, and relied on it up to `until`. Only an exclusive token is kept.
    Granted {
        token: Option<Token>,
        until: Micros,
    },
}

/// The store's state from `since` until its next change.
#[derive(Debug)]
pub(super) struct StoreState {
    pub(super) since: Micros,
    /// The token of the first entry, if any, of each of these in order: the lock, its turnstile,
    /// its semaphore's queue, and each slot.
    pub(super) heads: Vec<Option<Token>>,
}

impl CallRecord {
    /// Returns the interval in which the call waited.
    pub(super) const fn wait(&self) -> Range<Micros> {
        self.caller.at..self.ended
    }

    /// Returns the interval in which the call held the lock, if it got it.
    pub(super) const fn hold(&self) -> Option<Range<Micros>> {
        let Outcome::Granted { until, .. } = self.outcome else { return None };
        Some(self.ended..until)
    }

    pub(super) const fn token(&self) -> Option<Token> {
        let Outcome::Granted { token, .. } = self.outcome else { return None };
        token
    }
}

impl StoreState {
    /// Returns whether a writer holds the turnstile.
    pub(super) fn has_turnstile(&self) -> bool {
        const TURNSTILE: usize = 1;
        self.heads[TURNSTILE].is_some()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.heads.iter().all(Option::is_none)
    }
}

impl History {
    /// Adds a call that counts as waiting until `end`, and returns its ID.
    pub(super) fn add_call(&mut self, caller: Caller, end: Micros) -> usize {
        let id = self.calls.len();
        self.calls.push(CallRecord {
            id,
            caller,
            ended: end,
            outcome: Outcome::Waiting,
            was_told_busy: false,
            was_told_failure: false,
            was_explained: false,
            named_holder: None,
        });
        id
    }

    /// Returns the calls that got the lock, in that order, and when they held it.
    pub(super) fn grants(&self) -> Vec<(&CallRecord, Range<Micros>)> {
        let mut grants: Vec<_> =
            self.calls.iter().filter_map(|it| Some((it, it.hold()?))).collect();
        grants.sort_by_key(|(_, hold)| hold.start);
        grants
    }

    /// Returns whether a reservation kept a waiter from a free lock during `span`.
    pub(super) fn was_reserved(&self, span: &Range<Micros>) -> bool {
        self.yields.iter().any(|at| span.contains(at))
    }

    /// Returns the states that the store had at any time of `span`, including both ends.
    pub(super) fn states_in(&self, span: &Range<Micros>) -> &[StoreState] {
        let first = self.states.partition_point(|it| it.since < span.start).saturating_sub(1);
        &self.states[first..self.states.partition_point(|it| it.since <= span.end)]
    }
}

pub(super) fn overlap(one: &Range<Micros>, other: &Range<Micros>) -> bool {
    one.start.max(other.start) < one.end.min(other.end)
}
