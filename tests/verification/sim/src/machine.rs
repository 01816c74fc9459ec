//! A common interface to the core's machines, so that one driver can run any of them.

use std::fmt;

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Event, Failure, Held, Input, Instant, Leader, Lease,
    NodeReply, NodeRequest, Nonce, OpId, Output, Quorum, QuorumElection, QuorumElectionInput,
    QuorumElectionOutput, QuorumInput, QuorumOutput, Reply, RequestKind, Token, Wait,
};

use crate::scenario::{ClientPlan, Kind};

/// One of the core's state machines: a lease, a quorum or an election. Each method calls the
/// machine's own method of that name.
pub(crate) trait Machine: fmt::Debug {
    fn handle(&mut self, now: Instant, input: AnyInput);
    fn poll(&mut self) -> AnyOutput;
    fn held(&self, now: Instant) -> Option<Held>;
    fn release_found_gone(&self) -> bool;
    fn highest_token(&self) -> Option<Token>;
    fn remember(&mut self, token: Token);
    /// Returns the observed leader. Only elections have one.
    fn leader(&self, _now: Instant) -> Option<Leader> {
        None
    }
}

/// Creates the machine for this kind of store and client.
pub(crate) fn machine(kind: Kind, plan: &ClientPlan, instance: u32) -> Box<dyn Machine> {
    let config = plan.config;
    match kind {
        Kind::Quorum3 if plan.elects => Box::new(QuorumElection::<3>::new(config, instance)),
        Kind::Quorum4 if plan.elects => Box::new(QuorumElection::<4>::new(config, instance)),
        Kind::Quorum5 if plan.elects => Box::new(QuorumElection::<5>::new(config, instance)),
        Kind::Quorum3 => Box::new(Quorum::<3>::new(config, instance)),
        Kind::Quorum4 => Box::new(Quorum::<4>::new(config, instance)),
        Kind::Quorum5 => Box::new(Quorum::<5>::new(config, instance)),
        _ if plan.elects => Box::new(Election::new(config, instance)),
        Kind::Polled | Kind::Hinted | Kind::Queue | Kind::Session | Kind::Blocking => {
            Box::new(Lease::new(config, instance))
        }
    }
}

/// An input of any machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AnyInput {
    Acquire {
        entropy: [u8; 16],
        wait: Wait,
    },
    Release,
    Cancel,
    Answered {
        op: OpId,
        answer: Answer,
    },
    Failed {
        op: OpId,
        failure: Failure,
    },
    /// A wake-up: the lock may be free.
    Hint,
    SessionLost {
        nonce: Nonce,
    },
    Tick,
    /// An input that only elections have.
    Election(ElectionInput),
}

/// An output of any machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AnyOutput {
    Event {
        generation: u32,
        event: Event,
    },
    Request {
        site: usize,
        op: OpId,
        request: Request,
        respond_by: Instant,
    },
    Wait(Option<Instant>),
    /// An output that only elections have.
    Election(ElectionOutput),
}

/// A request to a single store, or to one node of a quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    Store(RequestKind),
    Node(NodeRequest),
}

/// A reply from a single store, or from one node of a quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Store { reply: Reply, as_of: Option<Instant> },
    Node(NodeReply),
}

impl Answer {
    /// Returns the nonce to which this reply grants a lock or a queue entry.
    pub(crate) fn granted_nonce(&self) -> Option<Nonce> {
        match *self {
            Self::Store {
                reply: Reply::Granted { nonce, .. } | Reply::Enqueued { nonce, .. },
                ..
            }
            | Self::Node(NodeReply::Locked { nonce, .. }) => Some(nonce),
            Self::Store { .. } | Self::Node(_) => None,
        }
    }
}

impl Request {
    pub(crate) fn nonce(&self) -> Nonce {
        match *self {
            Self::Store(kind) => kind.nonce(),
            Self::Node(
                NodeRequest::Lock { nonce, .. }
                | NodeRequest::Raise { nonce, .. }
                | NodeRequest::Renew { nonce, .. }
                | NodeRequest::Release { nonce },
            ) => nonce,
            Self::Node(other) => unreachable!("{other:?} is not simulated"),
        }
    }

    /// Returns whether this request can create a lock or a queue entry.
    pub(crate) fn acquires(&self) -> bool {
        matches!(
            self,
            Self::Store(RequestKind::Acquire { .. } | RequestKind::Enqueue { .. })
                | Self::Node(NodeRequest::Lock { .. })
        )
    }

    pub(crate) fn renews(&self) -> bool {
        matches!(
            self,
            Self::Store(RequestKind::Renew { .. }) | Self::Node(NodeRequest::Renew { .. })
        )
    }

    pub(crate) fn releases(&self) -> bool {
        matches!(
            self,
            Self::Store(RequestKind::Release { .. }) | Self::Node(NodeRequest::Release { .. })
        )
    }
}

impl Machine for Lease {
    fn handle(&mut self, now: Instant, input: AnyInput) {
        if let Some(input) = input.input() {
            self.handle(now, input);
        }
    }

    fn poll(&mut self) -> AnyOutput {
        self.poll().into()
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn release_found_gone(&self) -> bool {
        self.release_found_gone()
    }

    fn highest_token(&self) -> Option<Token> {
        self.highest_token()
    }

    fn remember(&mut self, token: Token) {
        self.remember(token);
    }
}

impl Machine for Election {
    fn handle(&mut self, now: Instant, input: AnyInput) {
        if let Some(input) = input.election_input() {
            self.handle(now, input);
        }
    }

    fn poll(&mut self) -> AnyOutput {
        self.poll().into()
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn release_found_gone(&self) -> bool {
        self.release_found_gone()
    }

    fn highest_token(&self) -> Option<Token> {
        self.highest_token()
    }

    fn remember(&mut self, token: Token) {
        self.remember(token);
    }

    fn leader(&self, now: Instant) -> Option<Leader> {
        self.leader(now)
    }
}

impl<const N: usize> Machine for Quorum<N> {
    fn handle(&mut self, now: Instant, input: AnyInput) {
        if let Some(input) = input.quorum_input() {
            self.handle(now, input);
        }
    }

    fn poll(&mut self) -> AnyOutput {
        self.poll().into()
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn release_found_gone(&self) -> bool {
        self.release_found_gone()
    }

    fn highest_token(&self) -> Option<Token> {
        self.highest_token()
    }

    fn remember(&mut self, token: Token) {
        self.remember(token);
    }
}

impl<const N: usize> Machine for QuorumElection<N> {
    fn handle(&mut self, now: Instant, input: AnyInput) {
        if let Some(input) = input.quorum_election_input() {
            self.handle(now, input);
        }
    }

    fn poll(&mut self) -> AnyOutput {
        self.poll().into()
    }

    fn held(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn release_found_gone(&self) -> bool {
        self.release_found_gone()
    }

    fn highest_token(&self) -> Option<Token> {
        self.highest_token()
    }

    fn remember(&mut self, token: Token) {
        self.remember(token);
    }

    fn leader(&self, now: Instant) -> Option<Leader> {
        self.leader(now)
    }
}

impl AnyInput {
    /// Converts this to an input of a [`Lease`], if there is one.
    pub(crate) fn input(self) -> Option<Input> {
        Some(match self {
            Self::Acquire { entropy, wait } => Input::Acquire { entropy, wait },
            Self::Release => Input::Release,
            Self::Cancel => Input::Cancel,
            Self::Answered { op, answer: Answer::Store { reply, as_of } } => {
                Input::Reply { op, reply, as_of }
            }
            Self::Answered { answer: Answer::Node(_), .. } | Self::Election(_) => return None,
            Self::Failed { op, failure } => Input::Failed { op, failure },
            Self::Hint => Input::Hint,
            Self::SessionLost { nonce } => Input::SessionLost { nonce },
            Self::Tick => Input::Tick,
        })
    }

    /// Converts this to an input of an [`Election`], if there is one.
    pub(crate) fn election_input(self) -> Option<ElectionInput> {
        if let Self::Election(input) = self { Some(input) } else { self.input().map(Into::into) }
    }

    /// Converts this to an input of a [`QuorumElection`].
    pub(crate) fn quorum_election_input(self) -> Option<QuorumElectionInput> {
        let Self::Election(input) = self else { return self.quorum_input().map(Into::into) };
        Some(match input {
            ElectionInput::Proclaim => QuorumElectionInput::Proclaim,
            ElectionInput::Observe => QuorumElectionInput::Observe,
            ElectionInput::Proclaimed { op } => QuorumElectionInput::Proclaimed { op },
            ElectionInput::Seen { op, leader, remaining } => {
                QuorumElectionInput::Seen { op, leader, remaining }
            }
            ElectionInput::Lease(_) => return None,
        })
    }

    /// Converts this to an input of a [`Quorum`], if there is one.
    pub(crate) fn quorum_input(self) -> Option<QuorumInput> {
        Some(match self {
            Self::Acquire { entropy, wait } => QuorumInput::Acquire { entropy, wait },
            Self::Release => QuorumInput::Release,
            Self::Cancel => QuorumInput::Cancel,
            Self::Answered { op, answer: Answer::Node(reply) } => QuorumInput::Reply { op, reply },
            Self::Answered { answer: Answer::Store { .. }, .. }
            | Self::SessionLost { .. }
            | Self::Election(_) => return None,
            Self::Failed { op, failure } => QuorumInput::Failed { op, failure },
            Self::Hint => QuorumInput::Hint,
            Self::Tick => QuorumInput::Tick,
        })
    }
}

impl AnyOutput {
    pub(crate) fn output(self) -> Option<Output> {
        Some(match self {
            Self::Event { generation, event } => Output::Event { generation, event },
            Self::Request { op, request: Request::Store(kind), respond_by, .. } => {
                Output::Request { op, kind, respond_by }
            }
            Self::Request { request: Request::Node(_), .. } | Self::Election(_) => return None,
            Self::Wait(until) => Output::Wait(until),
        })
    }

    pub(crate) fn election_output(self) -> Option<ElectionOutput> {
        if let Self::Election(output) = self {
            Some(output)
        } else {
            self.output().map(ElectionOutput::Lease)
        }
    }

    pub(crate) fn quorum_election_output(self) -> Option<QuorumElectionOutput> {
        let Self::Election(output) = self else {
            return self.quorum_output().map(QuorumElectionOutput::Quorum);
        };
        Some(match output {
            ElectionOutput::Proclaim { op, leader, respond_by } => {
                QuorumElectionOutput::Proclaim { op, leader, respond_by }
            }
            ElectionOutput::Look { op, respond_by } => {
                QuorumElectionOutput::Look { op, respond_by }
            }
            ElectionOutput::LeaderChanged(leader) => QuorumElectionOutput::LeaderChanged(leader),
            ElectionOutput::Lease(_) => return None,
        })
    }

    pub(crate) fn quorum_output(self) -> Option<QuorumOutput> {
        Some(match self {
            Self::Event { generation, event } => QuorumOutput::Event { generation, event },
            Self::Request { site, op, request: Request::Node(kind), respond_by } => {
                QuorumOutput::Request { node: u8::try_from(site).ok()?, op, kind, respond_by }
            }
            Self::Request { request: Request::Store(_), .. } | Self::Election(_) => return None,
            Self::Wait(until) => QuorumOutput::Wait(until),
        })
    }
}

impl From<Input> for AnyInput {
    fn from(input: Input) -> Self {
        match input {
            Input::Acquire { entropy, wait } => Self::Acquire { entropy, wait },
            Input::Release => Self::Release,
            Input::Cancel => Self::Cancel,
            Input::Reply { op, reply, as_of } => {
                Self::Answered { op, answer: Answer::Store { reply, as_of } }
            }
            Input::Failed { op, failure } => Self::Failed { op, failure },
            Input::Hint => Self::Hint,
            Input::SessionLost { nonce } => Self::SessionLost { nonce },
            Input::Tick => Self::Tick,
        }
    }
}

impl From<ElectionInput> for AnyInput {
    fn from(input: ElectionInput) -> Self {
        if let ElectionInput::Lease(input) = input { input.into() } else { Self::Election(input) }
    }
}

impl From<QuorumInput> for AnyInput {
    fn from(input: QuorumInput) -> Self {
        match input {
            QuorumInput::Acquire { entropy, wait } => Self::Acquire { entropy, wait },
            QuorumInput::Release => Self::Release,
            QuorumInput::Cancel => Self::Cancel,
            QuorumInput::Reply { op, reply } => Self::Answered { op, answer: Answer::Node(reply) },
            QuorumInput::Failed { op, failure } => Self::Failed { op, failure },
            QuorumInput::Hint => Self::Hint,
            QuorumInput::Tick => Self::Tick,
        }
    }
}

impl From<Output> for AnyOutput {
    fn from(output: Output) -> Self {
        match output {
            Output::Event { generation, event } => Self::Event { generation, event },
            Output::Request { op, kind, respond_by } => {
                Self::Request { site: 0, op, request: Request::Store(kind), respond_by }
            }
            Output::Wait(until) => Self::Wait(until),
        }
    }
}

impl From<ElectionOutput> for AnyOutput {
    fn from(output: ElectionOutput) -> Self {
        if let ElectionOutput::Lease(output) = output {
            output.into()
        } else {
            Self::Election(output)
        }
    }
}

impl From<QuorumOutput> for AnyOutput {
    fn from(output: QuorumOutput) -> Self {
        match output {
            QuorumOutput::Event { generation, event } => Self::Event { generation, event },
            QuorumOutput::Request { node, op, kind, respond_by } => {
                Self::Request { site: node.into(), op, request: Request::Node(kind), respond_by }
            }
            QuorumOutput::Wait(until) => Self::Wait(until),
        }
    }
}

impl From<QuorumElectionInput> for AnyInput {
    fn from(input: QuorumElectionInput) -> Self {
        Self::Election(match input {
            QuorumElectionInput::Quorum(input) => return input.into(),
            QuorumElectionInput::Proclaim => ElectionInput::Proclaim,
            QuorumElectionInput::Observe => ElectionInput::Observe,
            QuorumElectionInput::Proclaimed { op } => ElectionInput::Proclaimed { op },
            QuorumElectionInput::Seen { op, leader, remaining } => {
                ElectionInput::Seen { op, leader, remaining }
            }
        })
    }
}

impl From<QuorumElectionOutput> for AnyOutput {
    fn from(output: QuorumElectionOutput) -> Self {
        match output {
            QuorumElectionOutput::Quorum(output) => output.into(),
            QuorumElectionOutput::Proclaim { op, leader, respond_by } => {
                ElectionOutput::Proclaim { op, leader, respond_by }.into()
            }
            QuorumElectionOutput::Look { op, respond_by } => {
                ElectionOutput::Look { op, respond_by }.into()
            }
            QuorumElectionOutput::LeaderChanged(leader) => {
                ElectionOutput::LeaderChanged(leader).into()
            }
        }
    }
}
