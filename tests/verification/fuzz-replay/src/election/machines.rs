//! One interface to both kinds of election: on a single store, and on a quorum.

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Event, Held, Input, Instant, Leader, LeaseConfig,
    NodeRequest, OpId, Output, QuorumElection, QuorumElectionInput, QuorumElectionOutput,
    QuorumInput, QuorumOutput,
};
use tenure_monitor::{Monitor, Received, Settings};

use crate::{lease::InputGenerator, quorum, source::Source};

pub(super) const INSTANCE: u32 = 1;

/// An output of either machine. `Proclaim` is the request that publishes the leader's value, and
/// `Look` is an observer's request to read it.
#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Event(Event),
    LockRequest(OpId),
    Proclaim { op: OpId, leader: Leader, respond_by: Instant },
    Look { op: OpId, respond_by: Instant },
    LeaderChanged(Option<Leader>),
    Wait(Option<Instant>),
}

/// An election whose every call is also checked against the proved model, by a `Monitor`.
pub(super) trait Machine {
    fn new(config: LeaseConfig, settings: Settings) -> Self;
    fn handle(&mut self, now: Instant, input: ElectionInput);
    /// Generates an arbitrary input for the election's lock, and handles it. If that input is the
    /// failure of a request, returns the request's ID.
    fn handle_lock_input(&mut self, now: Instant, source: &mut Source<'_>) -> Option<OpId>;
    fn poll(&mut self, now: Instant) -> Step;
    fn held(&self, now: Instant) -> Option<Held>;
    fn leader(&self, now: Instant) -> Option<Leader>;
}

/// An election on a single store.
pub(super) struct OnLease {
    election: Election,
    monitor: Monitor,
    generator: InputGenerator,
}

impl Machine for OnLease {
    fn new(config: LeaseConfig, settings: Settings) -> Self {
        Self {
            election: Election::new(config, INSTANCE),
            monitor: Monitor::lease(settings),
            generator: InputGenerator::new(),
        }
    }

    fn handle(&mut self, now: Instant, input: ElectionInput) {
        self.election.handle(now, input);
        self.monitor.handled(now, Received::default(), self.held(now)).expect("monitor");
    }

    fn handle_lock_input(&mut self, now: Instant, source: &mut Source<'_>) -> Option<OpId> {
        let input = self.generator.input(source, now);
        self.election.handle(now, input.into());
        self.monitor.handled(now, input, self.held(now)).expect("monitor");
        if let Input::Failed { op, .. } = input { Some(op) } else { None }
    }

    fn poll(&mut self, now: Instant) -> Step {
        let output = self.election.poll();
        self.monitor.polled(output, self.held(now)).expect("monitor");
        match output {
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

/// An election on a quorum of three nodes.
pub(super) struct OnQuorum {
    election: QuorumElection<3>,
    monitor: Monitor,
    /// The lock requests so far, which generated replies refer to.
    requests: Vec<(OpId, NodeRequest)>,
    /// The number of lock inputs so far, which makes each acquisition's entropy unique.
    inputs: u64,
}

impl Machine for OnQuorum {
    fn new(config: LeaseConfig, settings: Settings) -> Self {
        Self {
            election: QuorumElection::new(config, INSTANCE),
            monitor: Monitor::quorum(settings, 3),
            requests: Vec::new(),
            inputs: 0,
        }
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
        self.monitor.handled(now, Received::default(), self.held(now)).expect("monitor");
    }

    fn handle_lock_input(&mut self, now: Instant, source: &mut Source<'_>) -> Option<OpId> {
        self.inputs += 1;
        let input = quorum::input::<3>(&self.requests, self.inputs, source, now);
        self.election.handle(now, input.into());
        self.monitor.handled(now, input, self.held(now)).expect("monitor");
        if let QuorumInput::Failed { op, .. } = input { Some(op) } else { None }
    }

    fn poll(&mut self, now: Instant) -> Step {
        let output = self.election.poll();
        self.monitor.polled(output, self.held(now)).expect("monitor");
        match output {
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
