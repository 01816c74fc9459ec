use std::{fmt::Debug, hash::Hash, time::Duration};

use tenure_core::{
    Election, ElectionInput, ElectionOutput, Event, Failure, Held, Input, Instant, Leader, Lease,
    LeaseConfig, NodeReply, NodeRequest, Nonce, OpId, Output, Quorum, QuorumInput, QuorumOutput,
    Reply, RequestKind, Wait,
};

use crate::store::{Rule, Store};

/// A common interface to `Lease`, `Election` and `Quorum`, and to the store that each one uses.
pub(crate) trait Machine: Clone + Debug + Hash {
    /// The number of stores.
    const STORES: usize;
    /// Whether the machine handles a reply to a timed-out request by its content alone. Fingerprints
    /// then leave out the sequence number of such a request.
    const FORGETS_TIMED_OUT_REQUESTS: bool = false;
    type Ask: Copy + Debug + Hash + PartialEq;
    type Answer: Copy + Debug + Hash + PartialEq;

    fn build(config: LeaseConfig, instance: u32) -> Self;
    fn tell(&mut self, now: Instant, news: News<Self::Answer>);
    fn say(&mut self) -> Said<Self::Ask>;
    fn holds(&self, now: Instant) -> Option<Held>;
    fn relative(&self, now: Instant) -> Self;

    /// The observed leader. Only an election has one.
    fn leader(&self, _now: Instant) -> Option<Leader> {
        None
    }

    /// Executes a request on `store`. Returns `None` if the store refuses or does not support it.
    fn serve(store: &mut Store, client: usize, ask: Self::Ask, rule: Rule) -> Option<Self::Answer>;

    /// The reply to a successful renewal. Only flawed hosts use it.
    fn renewed(_ttl: Duration) -> Option<Self::Answer> {
        None
    }

    /// The nonce that the reply grants the lock to, if it is a grant.
    fn granted(answer: &Self::Answer) -> Option<Nonce>;
    /// The nonce that the request releases.
    fn released(ask: &Self::Ask) -> Option<Nonce>;
}

/// An input of any machine.
#[derive(Clone, Copy, Debug)]
pub(crate) enum News<A> {
    Acquire { entropy: [u8; 16], wait: Wait },
    Release,
    Answer { op: OpId, answer: A },
    Failed { op: OpId, failure: Failure },
    Tick,
}

/// An output of any machine.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Said<K> {
    Event { generation: u32, event: Event },
    Ask { store: usize, op: OpId, ask: K, respond_by: Instant },
    Wait(Option<Instant>),
    LeaderChanged(Option<Leader>),
}

impl Machine for Lease {
    const STORES: usize = 1;
    const FORGETS_TIMED_OUT_REQUESTS: bool = true;
    type Ask = RequestKind;
    type Answer = Reply;

    fn build(config: LeaseConfig, instance: u32) -> Self {
        Self::new(config, instance)
    }

    fn tell(&mut self, now: Instant, news: News<Reply>) {
        self.handle(now, news.into());
    }

    fn say(&mut self) -> Said<RequestKind> {
        match self.poll() {
            Output::Event { generation, event } => Said::Event { generation, event },
            Output::Request { op, kind, respond_by } => {
                Said::Ask { store: 0, op, ask: kind, respond_by }
            }
            Output::Wait(alarm) => Said::Wait(alarm),
        }
    }

    fn holds(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn relative(&self, now: Instant) -> Self {
        self.canonical(now)
    }

    fn serve(store: &mut Store, client: usize, ask: RequestKind, _: Rule) -> Option<Reply> {
        store.serve(client, ask)
    }

    fn renewed(ttl: Duration) -> Option<Reply> {
        Some(Reply::Renewed { term: ttl })
    }

    fn granted(answer: &Reply) -> Option<Nonce> {
        if let Reply::Granted { nonce, .. } = *answer { Some(nonce) } else { None }
    }

    fn released(ask: &RequestKind) -> Option<Nonce> {
        if let RequestKind::Release { nonce } = *ask { Some(nonce) } else { None }
    }
}

impl From<News<Reply>> for Input {
    fn from(news: News<Reply>) -> Self {
        match news {
            News::Acquire { entropy, wait } => Self::Acquire { entropy, wait },
            News::Release => Self::Release,
            News::Answer { op, answer } => Self::Reply { op, reply: answer, as_of: None },
            News::Failed { op, failure } => Self::Failed { op, failure },
            News::Tick => Self::Tick,
        }
    }
}

/// A request of an election to its store.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum ElectionAsk {
    Lease(RequestKind),
    Proclaim(Leader),
    Look,
}

#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum ElectionAnswer {
    Lease(Reply),
    Proclaimed,
    Seen(Option<(Leader, Duration)>),
}

/// Every candidate observes from its first step on.
impl Machine for Election {
    const STORES: usize = 1;
    type Ask = ElectionAsk;
    type Answer = ElectionAnswer;

    fn build(config: LeaseConfig, instance: u32) -> Self {
        let mut election = Self::new(config, instance);
        election.handle(Instant::ZERO, ElectionInput::Observe);
        election
    }

    fn tell(&mut self, now: Instant, news: News<ElectionAnswer>) {
        let input = match news {
            News::Answer { op, answer: ElectionAnswer::Lease(answer) } => {
                Input::from(News::Answer { op, answer }).into()
            }
            News::Answer { op, answer: ElectionAnswer::Proclaimed } => {
                ElectionInput::Proclaimed { op }
            }
            News::Answer { op, answer: ElectionAnswer::Seen(seen) } => {
                let (leader, remaining) = seen.unzip();
                ElectionInput::Seen { op, leader, remaining }
            }
            News::Acquire { entropy, wait } => Input::Acquire { entropy, wait }.into(),
            News::Release => Input::Release.into(),
            News::Failed { op, failure } => Input::Failed { op, failure }.into(),
            News::Tick => Input::Tick.into(),
        };
        self.handle(now, input);
    }

    fn say(&mut self) -> Said<ElectionAsk> {
        let ask = |op, ask, respond_by| Said::Ask { store: 0, op, ask, respond_by };
        match self.poll() {
            ElectionOutput::Lease(Output::Event { generation, event }) => {
                Said::Event { generation, event }
            }
            ElectionOutput::Lease(Output::Request { op, kind, respond_by }) => {
                ask(op, ElectionAsk::Lease(kind), respond_by)
            }
            ElectionOutput::Lease(Output::Wait(alarm)) => Said::Wait(alarm),
            ElectionOutput::Proclaim { op, leader, respond_by, .. } => {
                ask(op, ElectionAsk::Proclaim(leader), respond_by)
            }
            ElectionOutput::Look { op, respond_by, .. } => ask(op, ElectionAsk::Look, respond_by),
            ElectionOutput::LeaderChanged(leader) => Said::LeaderChanged(leader),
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

    fn serve(
        store: &mut Store,
        client: usize,
        ask: ElectionAsk,
        _: Rule,
    ) -> Option<ElectionAnswer> {
        match ask {
            ElectionAsk::Lease(kind) => store.serve(client, kind).map(ElectionAnswer::Lease),
            ElectionAsk::Proclaim(leader) => {
                store.show(leader).then_some(ElectionAnswer::Proclaimed)
            }
            ElectionAsk::Look => Some(ElectionAnswer::Seen(store.shown())),
        }
    }

    fn granted(answer: &ElectionAnswer) -> Option<Nonce> {
        if let ElectionAnswer::Lease(reply) = answer { Lease::granted(reply) } else { None }
    }

    fn released(ask: &ElectionAsk) -> Option<Nonce> {
        if let ElectionAsk::Lease(kind) = ask { Lease::released(kind) } else { None }
    }
}

impl<const N: usize> Machine for Quorum<N> {
    const STORES: usize = N;
    type Ask = NodeRequest;
    type Answer = NodeReply;

    fn build(config: LeaseConfig, instance: u32) -> Self {
        Self::new(config, instance)
    }

    fn tell(&mut self, now: Instant, news: News<NodeReply>) {
        let input = match news {
            News::Acquire { entropy, wait } => QuorumInput::Acquire { entropy, wait },
            News::Release => QuorumInput::Release,
            News::Answer { op, answer } => QuorumInput::Reply { op, reply: answer },
            News::Failed { op, failure } => QuorumInput::Failed { op, failure },
            News::Tick => QuorumInput::Tick,
        };
        self.handle(now, input);
    }

    fn say(&mut self) -> Said<NodeRequest> {
        match self.poll() {
            QuorumOutput::Event { generation, event } => Said::Event { generation, event },
            QuorumOutput::Request { node, op, kind, respond_by } => {
                Said::Ask { store: node.into(), op, ask: kind, respond_by }
            }
            QuorumOutput::Wait(alarm) => Said::Wait(alarm),
        }
    }

    fn holds(&self, now: Instant) -> Option<Held> {
        self.held(now)
    }

    fn relative(&self, now: Instant) -> Self {
        self.canonical(now)
    }

    fn serve(store: &mut Store, client: usize, ask: NodeRequest, rule: Rule) -> Option<NodeReply> {
        store.vote(client, ask, rule)
    }

    fn granted(answer: &NodeReply) -> Option<Nonce> {
        if let NodeReply::Locked { nonce, .. } = *answer { Some(nonce) } else { None }
    }

    fn released(ask: &NodeRequest) -> Option<Nonce> {
        if let NodeRequest::Release { nonce } = *ask { Some(nonce) } else { None }
    }
}
