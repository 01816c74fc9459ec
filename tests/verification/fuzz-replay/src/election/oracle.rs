//! Checks how an election publishes (`Proclaim`) and observes (`Look`) the leader's value.
//!
//! - Only the holder of the lease publishes (S28).
//! - It publishes its latest value. Values are numbered by their *edition* (S32).
//! - An observer reports a leader only while its last reply shows that the lease is valid (S31).

use std::collections::BTreeSet;

use tenure_core::{ElectionInput, Event, Input, Instant, Leader, LeaseConfig, OpId};

use super::machines::{INSTANCE, Machine, Step};
use crate::source::{Deductions, is_near_overflow};

/// Tracks an election's requests and replies, and checks each output against them.
pub(super) struct Oracle {
    config: LeaseConfig,
    deductions: Deductions,
    now: Instant,
    timer: Option<Instant>,
    /// The sequence numbers of the requests so far, which must be unique.
    sequences: BTreeSet<u32>,
    /// The IDs of every `Proclaim` and `Look`.
    requests: Vec<OpId>,
    /// The edition of the value that the leader must publish.
    edition: u32,
    /// Whether the current edition has been sent since the last grant.
    sent: bool,
    /// Whether the last `Proclaim` failed, so that a pause may precede the next.
    retrying: bool,
    observing: bool,
    proclaim: Option<InFlight>,
    look: Option<InFlight>,
    /// The leader in the last timely reply to a `Look`, and when that observation expires, in
    /// nanoseconds.
    observation: Option<(Leader, u128)>,
    /// The value of the last `LeaderChanged`.
    reported: Option<Leader>,
}

/// A request that has no result yet.
#[derive(Clone, Copy)]
struct InFlight {
    sequence: u32,
    sent: Instant,
    respond_by: Instant,
}

impl Oracle {
    pub(super) const fn new(config: LeaseConfig, deductions: Deductions) -> Self {
        Self {
            config,
            deductions,
            now: Instant::ZERO,
            timer: None,
            sequences: BTreeSet::new(),
            requests: Vec::new(),
            edition: 1,
            sent: false,
            retrying: false,
            observing: false,
            proclaim: None,
            look: None,
            observation: None,
            reported: None,
        }
    }

    pub(super) const fn timer(&self) -> Option<Instant> {
        self.timer
    }

    pub(super) fn requests(&self) -> &[OpId] {
        &self.requests
    }

    /// Moves the time to `now`, and drops the requests that have timed out.
    pub(super) fn advance(&mut self, now: Instant) {
        // If the clock went back, nothing that was observed can be trusted.
        if now < self.now {
            self.observation = None;
            self.look = None;
        }
        self.now = now;

        if self.proclaim.as_ref().is_some_and(|sent| sent.respond_by <= now) {
            self.proclaim = None;
            self.retrying = true;
        }
        if self.look.as_ref().is_some_and(|sent| sent.respond_by <= now) {
            self.look = None;
        }
    }

    /// Records that the request `op` has failed.
    pub(super) fn failed(&mut self, op: OpId) {
        if take_request(&mut self.proclaim, op).is_some() {
            self.retrying = true;
        }
        take_request(&mut self.look, op);
    }

    /// Records an input of the machine.
    pub(super) fn input(&mut self, input: ElectionInput) {
        match input {
            ElectionInput::Lease(Input::Failed { op, .. }) => self.failed(op),
            ElectionInput::Lease(_) => {}
            ElectionInput::Proclaim => {
                self.edition += 1;
                self.sent = false;
            }
            ElectionInput::Observe => self.observing = true,
            ElectionInput::Proclaimed { op } => {
                take_request(&mut self.proclaim, op);
            }
            ElectionInput::Seen { op, leader, remaining } => {
                let Some(look) = take_request(&mut self.look, op) else { return };
                let usable = self.deductions.usable(remaining.unwrap_or_else(|| self.config.ttl()));
                self.observation = leader.map(|leader| (leader, nanos(look.sent) + usable));
            }
        }
    }

    /// Checks an output of the machine, and records it.
    pub(super) fn output(&mut self, machine: &impl Machine, step: Step) {
        let held = machine.held(self.now);
        if let Some(leader) = machine.leader(self.now) {
            let fresh = |(observation, until)| observation == leader && nanos(self.now) < until;
            assert!(self.observation.is_some_and(fresh), "S31: {leader:?} is not a fresh report");
        }

        match step {
            Step::Event(Event::Acquired { .. }) => {
                self.proclaim = None;
                self.sent = false;
                self.retrying = false;
            }
            Step::Event(_) => {}
            Step::LockRequest(op) => self.check_unique(op),
            Step::Proclaim { op, leader, respond_by } => {
                assert_eq!(held.map(|held| held.token), Some(leader.token), "S28");
                assert_eq!(leader.edition, self.edition, "S32");
                assert!(self.proclaim.is_none(), "two values are in flight");
                self.proclaim = Some(self.send(op, respond_by));
                self.sent = true;
                self.retrying = false;
            }
            Step::Look { op, respond_by } => {
                assert!(self.observing && self.look.is_none(), "an unexpected `Look`");
                self.look = Some(self.send(op, respond_by));
            }
            Step::LeaderChanged(leader) => {
                assert_ne!(leader, self.reported, "C1: the same leader is reported twice");
                self.reported = leader;
            }
            Step::Wait(timer) => {
                self.timer = timer;
                assert_eq!(machine.leader(self.now), self.reported, "S31: an unreported change");
                assert!(timer.is_none_or(|timer| timer > self.now), "C4: {timer:?} has passed");

                let published = self.sent || self.proclaim.is_some() || self.retrying;
                assert!(held.is_none() || published, "L9: the leader's value is not published");

                let wakes_for = |request: Option<InFlight>| {
                    request.is_none_or(|sent| timer.is_some_and(|at| at <= sent.respond_by))
                };
                let wakes = wakes_for(self.look) && (held.is_none() || wakes_for(self.proclaim));
                assert!(wakes || is_near_overflow(self.now), "C4: no timer for a request");
            }
        }
    }

    fn send(&mut self, op: OpId, respond_by: Instant) -> InFlight {
        self.check_unique(op);
        self.requests.push(op);
        InFlight { sequence: op.sequence, sent: self.now, respond_by }
    }

    fn check_unique(&mut self, op: OpId) {
        assert!(self.sequences.insert(op.sequence), "S6: {op} is used twice");
    }
}

fn take_request(request: &mut Option<InFlight>, op: OpId) -> Option<InFlight> {
    request.take_if(|sent| op.instance == INSTANCE && op.sequence == sent.sequence)
}

fn nanos(instant: Instant) -> u128 {
    u128::from(instant.as_micros()) * 1_000
}
