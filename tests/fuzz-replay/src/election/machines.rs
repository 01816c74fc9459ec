//! One interface to both kinds of election.

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Event, Held, Input, Instant, Leader, LeaseConfig,
    NodeRequest, OpId, Output, QuorumElection, QuorumElectionInput, QuorumElectionOutput,
    QuorumInput, QuorumOutput,
};

use crate::{lease::InputGenerator, quorum, source::Source};

pub(super) const INSTANCE: u32 = 1;

/// An output of either machine.
#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Event(Event),
    LockRequest(OpId),
    Proclaim { op: OpId, leader: Leader, respond_by: Instant },
    Look { op: OpId, respond_by: Instant },
    LeaderChanged(Option<Leader>),
    Wait(Option<Instant>),
}

pub(super) trait Machine {
    fn new(config: LeaseConfig) -> Self;
    fn handle(&mut self, now: Instant, input: ElectionInput);
    /// Handles an arbitrary input for the lock. Returns the request that it failed, if any.
    fn handle_lock_input(&mut self, now: Instant, source: &mut Source<'_>) -> Option<OpId>;
    fn poll(&mut self) -> Step;
    fn held(&self, now: Instant) -> Option<Held>;
    fn leader(&self, now: Instant) -> Option<Leader>;
}

pub(super) struct OnLease {
    election: Election,
    generator: InputGenerator,
}

impl Machine for OnLease {
    fn new(config: LeaseConfig) -> Self {
        Self { election: Election::new(config, INSTANCE), generator: InputGenerator::new() }
    }

    fn handle(&mut self, now: Instant, input: ElectionInput) {
        self.election.handle(now, input);
    }

    fn handle_lock_input(&mut self, now: Instant, source: &mut Source<'_>) -> Option<OpId> {
        let input = self.generator.input(source, now);
        self.election.handle(now, input.into());
        if let Input::Failed { op, .. } = input { Some(op) } else { None }
    }

    fn poll(&mut self) -> Step {
        match self.election.poll() {
            ElectionOutput::Lease(Output::Event { event, .. }) => Step::Event(event),
            ElectionOutput::Lease(Output::Request { op, kind, .. }) => {
                self.generator.record(op, kind);
                Step::LockRequest(op)
            }
            ElectionOutput::Lease(Output::Wait(timer)) => Step::Wait(timer),
            ElectionOutput::Proclaim { op, leader, respond_by } => {
                Step::Proclaim { op, leader, respond_by }
            }
            ElectionOutput::Look { op, respond_by } => Step::Look { op, respond_by },
            ElectionOutput::LeaderChanged(leader) => Step::LeaderChanged(leader),
        }
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.election.held(now)
    }

    fn leader(&self, now: Instant) -> Option<Leader> {
        self.election.leader(now)
    }
}

pub(super) struct OnQuorum {
    election: QuorumElection<3>,
    requests: Vec<(OpId, NodeRequest)>,
    inputs: u64,
}

impl Machine for OnQuorum {
    fn new(config: LeaseConfig) -> Self {
        Self { election: QuorumElection::new(config, INSTANCE), requests: Vec::new(), inputs: 0 }
    }

    fn handle(&mut self, now: Instant, input: ElectionInput) {
        let input = match input {
            ElectionInput::Lease(Input::Failed { op, failure }) => {
                QuorumInput::Failed { op, failure }.into()
            }
            ElectionInput::Lease(_) => QuorumInput::Tick.into(),
            ElectionInput::Proclaim => QuorumElectionInput::Proclaim,
            ElectionInput::Observe => QuorumElectionInput::Observe,
            ElectionInput::Proclaimed { op } => QuorumElectionInput::Proclaimed { op },
            ElectionInput::Seen { op, leader, remaining } => {
                QuorumElectionInput::Seen { op, leader, remaining }
            }
        };
        self.election.handle(now, input);
    }

    fn handle_lock_input(&mut self, now: Instant, source: &mut Source<'_>) -> Option<OpId> {
        self.inputs += 1;
        let input = quorum::input::<3>(&self.requests, self.inputs, source, now);
        self.election.handle(now, input.into());
        if let QuorumInput::Failed { op, .. } = input { Some(op) } else { None }
    }

    fn poll(&mut self) -> Step {
        match self.election.poll() {
            QuorumElectionOutput::Quorum(QuorumOutput::Event { event, .. }) => Step::Event(event),
            QuorumElectionOutput::Quorum(QuorumOutput::Request { op, kind, .. }) => {
                self.requests.push((op, kind));
                Step::LockRequest(op)
            }
            QuorumElectionOutput::Quorum(QuorumOutput::Wait(timer)) => Step::Wait(timer),
            QuorumElectionOutput::Proclaim { op, leader, respond_by } => {
                Step::Proclaim { op, leader, respond_by }
            }
            QuorumElectionOutput::Look { op, respond_by } => Step::Look { op, respond_by },
            QuorumElectionOutput::LeaderChanged(leader) => Step::LeaderChanged(leader),
        }
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.election.held(now)
    }

    fn leader(&self, now: Instant) -> Option<Leader> {
        self.election.leader(now)
    }
}
