//! Adapts the core's machines to one interface, so that a model can run any of them.

use std::{fmt::Debug, hash::Hash, time::Duration};

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Event, Failure, Held, Input, Instant, Leader, Lease,
    LeaseConfig, NodeReply, NodeRequest, Nonce, OpId, Output, Quorum, QuorumInput, QuorumOutput,
    Reply, RequestKind, Wait,
};

use crate::store::Store;

/// A common interface to `Lease`, `Election` and `Quorum`, and to the store that each one uses.
pub(crate) trait Machine: Clone + Debug + Hash {
    /// The number of stores.
    const STORES: usize;
    /// Whether the machine handles a reply to a timed-out request by its content alone.
    /// Fingerprints then leave out the sequence number of such a request.
    const FORGETS_TIMED_OUT_REQUESTS: bool = false;
    type Request: Copy + Debug + Hash + PartialEq;
    type Reply: Copy + Debug + Hash + PartialEq;

    /// Creates the machine.
    fn build(config: LeaseConfig, instance: u32) -> Self;

    /// Passes an input to the machine's `handle`.
    fn handle_input(&mut self, now: Instant, input: MachineInput<Self::Reply>);

    /// Returns the next output of the machine's `poll`.
    fn poll_output(&mut self) -> MachineOutput<Self::Request>;

    /// Returns the lease, if it is held at `now`.
    fn holds(&self, now: Instant) -> Option<Held>;

    /// Returns a copy whose times are relative to `now`, for fingerprints.
    fn relative(&self, now: Instant) -> Self;

    /// Returns the observed leader. Only an election has one.
    fn leader(&self, _now: Instant) -> Option<Leader> {
        None
    }

    /// Executes a request on `store`. Returns `None` if the store refuses or does not support it.
    fn serve(store: &mut Store, client: usize, request: Self::Request) -> Option<Self::Reply>;

    /// Returns the reply to a successful renewal. Only a *flawed host* uses it: a driver that
    /// reports a failure as a success on purpose, to show that the search finds the violation.
    fn renewed(_ttl: Duration) -> Option<Self::Reply> {
        None
    }

    /// Returns the nonce that the reply grants the lock to, if it is a grant.
    fn granted(reply: &Self::Reply) -> Option<Nonce>;

    /// Returns the nonce that the request releases, if it is a release.
    fn released(request: &Self::Request) -> Option<Nonce>;
}

/// An input of any machine. `A` is the type of replies.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MachineInput<A> {
    Acquire { entropy: [u8; 16], wait: Wait },
    Release,
    Reply { op: OpId, reply: A },
    Failed { op: OpId, failure: Failure },
    Tick,
}

/// An output of any machine. `K` is the type of requests.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MachineOutput<K> {
    Event { generation: u32, event: Event },
    Request { store: usize, op: OpId, request: K, respond_by: Instant },
    Wait(Option<Instant>),
    LeaderChanged(Option<Leader>),
}

impl Machine for Lease {
    const STORES: usize = 1;
    const FORGETS_TIMED_OUT_REQUESTS: bool = true;
    type Request = RequestKind;
    type Reply = Reply;

    fn build(config: LeaseConfig, instance: u32) -> Self {
        Self::new(config, instance)
    }

    fn handle_input(&mut self, now: Instant, input: MachineInput<Reply>) {
        self.handle(now, input.into());
    }

    fn poll_output(&mut self) -> MachineOutput<RequestKind> {
        match self.poll() {
            Output::Event { generation, event } => MachineOutput::Event { generation, event },
            Output::Request { op, kind, respond_by } => {
                MachineOutput::Request { store: 0, op, request: kind, respond_by }
            }
            Output::Wait(timer) => MachineOutput::Wait(timer),
        }
    }

    fn holds(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn relative(&self, now: Instant) -> Self {
        self.canonical(now)
    }

    fn serve(store: &mut Store, client: usize, request: RequestKind) -> Option<Reply> {
        store.serve(client, request)
    }

    fn renewed(ttl: Duration) -> Option<Reply> {
        Some(Reply::Renewed { term: ttl })
    }

    fn granted(reply: &Reply) -> Option<Nonce> {
        if let Reply::Granted { nonce, .. } = *reply { Some(nonce) } else { None }
    }

    fn released(request: &RequestKind) -> Option<Nonce> {
        if let RequestKind::Release { nonce } = *request { Some(nonce) } else { None }
    }
}

impl From<MachineInput<Reply>> for Input {
    fn from(input: MachineInput<Reply>) -> Self {
        match input {
            MachineInput::Acquire { entropy, wait } => Self::Acquire { entropy, wait },
            MachineInput::Release => Self::Release,
            MachineInput::Reply { op, reply } => Self::Reply { op, reply, as_of: None },
            MachineInput::Failed { op, failure } => Self::Failed { op, failure },
            MachineInput::Tick => Self::Tick,
        }
    }
}

/// A request of an election to its store.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum ElectionRequest {
    Lease(RequestKind),
    /// Publishes the leader's value.
    Proclaim(Leader),
    /// Reads the current leader.
    Look,
}

/// The store's reply to an [`ElectionRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum ElectionReply {
    Lease(Reply),
    Proclaimed,
    /// The leader and its remaining TTL, if one has published a value.
    Seen(Option<(Leader, Duration)>),
}

/// Every candidate observes from its first step on.
impl Machine for Election {
    const STORES: usize = 1;
    type Request = ElectionRequest;
    type Reply = ElectionReply;

    fn build(config: LeaseConfig, instance: u32) -> Self {
        let mut election = Self::new(config, instance);
        election.handle(Instant::ZERO, ElectionInput::Observe);
        election
    }

    fn handle_input(&mut self, now: Instant, input: MachineInput<ElectionReply>) {
        let input = match input {
            MachineInput::Reply { op, reply: ElectionReply::Lease(reply) } => {
                Input::from(MachineInput::Reply { op, reply }).into()
            }
            MachineInput::Reply { op, reply: ElectionReply::Proclaimed } => {
                ElectionInput::Proclaimed { op }
            }
            MachineInput::Reply { op, reply: ElectionReply::Seen(seen) } => {
                let (leader, remaining) = seen.unzip();
                ElectionInput::Seen { op, leader, remaining }
            }
            MachineInput::Acquire { entropy, wait } => Input::Acquire { entropy, wait }.into(),
            MachineInput::Release => Input::Release.into(),
            MachineInput::Failed { op, failure } => Input::Failed { op, failure }.into(),
            MachineInput::Tick => Input::Tick.into(),
        };
        self.handle(now, input);
    }

    fn poll_output(&mut self) -> MachineOutput<ElectionRequest> {
        let request =
            |op, request, respond_by| MachineOutput::Request { store: 0, op, request, respond_by };
        match self.poll() {
            ElectionOutput::Lease(Output::Event { generation, event }) => {
                MachineOutput::Event { generation, event }
            }
            ElectionOutput::Lease(Output::Request { op, kind, respond_by }) => {
                request(op, ElectionRequest::Lease(kind), respond_by)
            }
            ElectionOutput::Lease(Output::Wait(timer)) => MachineOutput::Wait(timer),
            ElectionOutput::Proclaim { op, leader, respond_by, .. } => {
                request(op, ElectionRequest::Proclaim(leader), respond_by)
            }
            ElectionOutput::Look { op, respond_by, .. } => {
                request(op, ElectionRequest::Look, respond_by)
            }
            ElectionOutput::LeaderChanged(leader) => MachineOutput::LeaderChanged(leader),
        }
    }

    fn holds(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn relative(&self, now: Instant) -> Self {
        self.canonical(now)
    }

    fn leader(&self, now: Instant) -> Option<Leader> {
        self.leader(now)
    }

    fn serve(store: &mut Store, client: usize, request: ElectionRequest) -> Option<ElectionReply> {
        match request {
            ElectionRequest::Lease(kind) => store.serve(client, kind).map(ElectionReply::Lease),
            ElectionRequest::Proclaim(leader) => {
                store.publish(leader).then_some(ElectionReply::Proclaimed)
            }
            ElectionRequest::Look => Some(ElectionReply::Seen(store.published())),
        }
    }

    fn granted(reply: &ElectionReply) -> Option<Nonce> {
        if let ElectionReply::Lease(reply) = reply { Lease::granted(reply) } else { None }
    }

    fn released(request: &ElectionRequest) -> Option<Nonce> {
        if let ElectionRequest::Lease(kind) = request { Lease::released(kind) } else { None }
    }
}

impl<const N: usize> Machine for Quorum<N> {
    const STORES: usize = N;
    type Request = NodeRequest;
    type Reply = NodeReply;

    fn build(config: LeaseConfig, instance: u32) -> Self {
        Self::new(config, instance)
    }

    fn handle_input(&mut self, now: Instant, input: MachineInput<NodeReply>) {
        let input = match input {
            MachineInput::Acquire { entropy, wait } => QuorumInput::Acquire { entropy, wait },
            MachineInput::Release => QuorumInput::Release,
            MachineInput::Reply { op, reply } => QuorumInput::Reply { op, reply },
            MachineInput::Failed { op, failure } => QuorumInput::Failed { op, failure },
            MachineInput::Tick => QuorumInput::Tick,
        };
        self.handle(now, input);
    }

    fn poll_output(&mut self) -> MachineOutput<NodeRequest> {
        match self.poll() {
            QuorumOutput::Event { generation, event } => MachineOutput::Event { generation, event },
            QuorumOutput::Request { node, op, kind, respond_by } => {
                MachineOutput::Request { store: node.into(), op, request: kind, respond_by }
            }
            QuorumOutput::Wait(timer) => MachineOutput::Wait(timer),
        }
    }

    fn holds(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn relative(&self, now: Instant) -> Self {
        self.canonical(now)
    }

    fn serve(store: &mut Store, client: usize, request: NodeRequest) -> Option<NodeReply> {
        store.serve_as_node(client, request)
    }

    fn granted(reply: &NodeReply) -> Option<Nonce> {
        if let NodeReply::Locked { nonce, .. } = *reply { Some(nonce) } else { None }
    }

    fn released(request: &NodeRequest) -> Option<Nonce> {
        if let NodeRequest::Release { nonce } = *request { Some(nonce) } else { None }
    }
}
