//! Translates the machines' inputs and outputs to the messages of the proved model.
//!
//! The model cares only about replies that *promise* something: that the store keeps a lock or a
//! queue entry for some time, or that a node has accepted a token.

use std::time::Duration;

use tenure_core::{
    Basis, ElectionOutput, Event, Input, Instant, NodeReply, NodeRequest, Nonce, OpId, Output,
    Promise, QuorumElectionOutput, QuorumInput, QuorumOutput, RequestKind, Token,
};

/// An input of any machine, as the model sees it. The default is an input that carries no promise.
#[derive(Clone, Copy, Debug, Default)]
pub struct Received(pub(crate) Option<Reply>);

/// An output of any machine, as the model sees it. The default is an output that the model omits.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sent(pub(crate) Option<Message>);

/// An output that the monitor checks.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Message {
    Request(Request),
    Report(Report),
}

/// An output that reports a deadline or a wake-up time to the host.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Report {
    Acquired { until: Instant },
    Recovered { until: Instant },
    Stopping { until: Instant },
    Wait { until: Instant },
}

/// A request to one node. A single store is node 0.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    pub(crate) op: OpId,
    pub(crate) node: usize,
    pub(crate) nonce: Nonce,
    pub(crate) kind: Kind,
}

/// What a request asks for. An `offer` is the token that a quorum proposes to its nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    Lock { offer: Option<Token> },
    Raise { offer: Token },
    Claim,
    Renew { ttl: Duration },
    Release,
}

/// A reply that promises something. The model ignores all others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reply {
    pub(crate) op: OpId,
    /// The nonce that the reply names, if it names one.
    pub(crate) nonce: Option<Nonce>,
    /// The time from which the promise counts at the latest, or `NEVER` if the reply has none.
    pub(crate) as_of: Instant,
    pub(crate) outcome: Outcome,
}

/// What a reply promises. `accepted` and `Raised` mean that a node has accepted the offered token.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Outcome {
    Granted { promise: Promise, accepted: bool },
    Enqueued { ttl: Duration },
    Renewed { ttl: Duration },
    Raised,
}

impl From<Input> for Received {
    fn from(input: Input) -> Self {
        use tenure_core::Reply::{
            Busy, Enqueued, Gone, Granted, NotYet, Released, Renewed, Watching,
        };

        let Input::Reply { op, reply, as_of } = input else { return Self(None) };
        let (nonce, outcome) = match reply {
            Granted { nonce, promise, .. } => {
                (Some(nonce), Outcome::Granted { promise, accepted: false })
            }
            Enqueued { nonce, term: ttl, .. } => (Some(nonce), Outcome::Enqueued { ttl }),
            Renewed { term: ttl } => (None, Outcome::Renewed { ttl }),
            Busy { .. } | NotYet { .. } | Gone | Released | Watching => return Self(None),
            _ => unreachable!("the model does not know {reply:?}"),
        };
        Self(Some(Reply { op, nonce, as_of: as_of.unwrap_or(Instant::NEVER), outcome }))
    }
}

impl From<QuorumInput> for Received {
    fn from(input: QuorumInput) -> Self {
        use NodeReply::{Busy, Gone, Higher, Locked, Raised, Released, Renewed};

        let QuorumInput::Reply { op, reply } = input else { return Self(None) };
        let (nonce, outcome) = match reply {
            Locked { nonce, term: ttl, accepted, .. } => {
                (Some(nonce), Outcome::Granted { promise: Promise::Term(ttl), accepted })
            }
            Raised => (None, Outcome::Raised),
            Renewed { term: ttl } => (None, Outcome::Renewed { ttl }),
            Busy { .. } | Higher { .. } | Gone | Released => return Self(None),
            _ => unreachable!("the model does not know {reply:?}"),
        };
        Self(Some(Reply { op, nonce, as_of: Instant::NEVER, outcome }))
    }
}

impl Sent {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other events have no deadline")]
    const fn event(event: Event) -> Self {
        let report = match event {
            Event::Acquired { basis: Basis::Term { until }, .. } => Report::Acquired { until },
            Event::Recovered { basis: Basis::Term { until } } => Report::Recovered { until },
            Event::Stopping { until } => Report::Stopping { until },
            _ => return Self(None),
        };
        Self(Some(Message::Report(report)))
    }

    fn wait(until: Option<Instant>) -> Self {
        Self(Some(Message::Report(Report::Wait { until: until.unwrap_or(Instant::NEVER) })))
    }
}

impl From<Output> for Sent {
    fn from(output: Output) -> Self {
        let (op, request) = match output {
            Output::Request { op, kind, .. } => (op, kind),
            Output::Event { event, .. } => return Self::event(event),
            Output::Wait(until) => return Self::wait(until),
        };
        let kind = match request {
            RequestKind::Acquire { .. } | RequestKind::Enqueue { .. } => Kind::Lock { offer: None },
            RequestKind::Claim { .. } => Kind::Claim,
            RequestKind::Renew { term: ttl, .. } => Kind::Renew { ttl },
            RequestKind::Release { .. } | RequestKind::Disconnect { .. } => Kind::Release,
            RequestKind::Watch { .. } | RequestKind::Unwatch { .. } => return Self(None),
            _ => unreachable!("the model does not know {request:?}"),
        };
        Self(Some(Message::Request(Request { op, node: 0, nonce: request.nonce(), kind })))
    }
}

impl From<QuorumOutput> for Sent {
    fn from(output: QuorumOutput) -> Self {
        let (op, node, kind) = match output {
            QuorumOutput::Request { op, node, kind, .. } => (op, node, kind),
            QuorumOutput::Event { event, .. } => return Self::event(event),
            QuorumOutput::Wait(until) => return Self::wait(until),
        };
        let (nonce, kind) = match kind {
            NodeRequest::Lock { nonce, guess, .. } => (nonce, Kind::Lock { offer: Some(guess) }),
            NodeRequest::Raise { nonce, token } => (nonce, Kind::Raise { offer: token }),
            NodeRequest::Renew { nonce, term: ttl } => (nonce, Kind::Renew { ttl }),
            NodeRequest::Release { nonce } => (nonce, Kind::Release),
            _ => unreachable!("the model does not know {kind:?}"),
        };
        Self(Some(Message::Request(Request { op, node: node.into(), nonce, kind })))
    }
}

impl From<ElectionOutput> for Sent {
    fn from(output: ElectionOutput) -> Self {
        if let ElectionOutput::Lease(output) = output { output.into() } else { Self(None) }
    }
}

impl From<QuorumElectionOutput> for Sent {
    fn from(output: QuorumElectionOutput) -> Self {
        if let QuorumElectionOutput::Quorum(output) = output { output.into() } else { Self(None) }
    }
}
