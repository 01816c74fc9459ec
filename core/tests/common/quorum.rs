//! A test driver for a `Quorum`. Times are in milliseconds, and each test plays the nodes' part.
//!
//! Most methods of [`Machine`] take the current time first. A lease that is granted at 0 is renewed
//! at 4,000, gets its warning at 10,000 and expires at 12,000.

use super::{INSTANCE, StepLimit, TTL, ms, span, token};
use core::time::Duration;
use tenure_core::{
    Drift, Event, Failure, Instant, LeaseConfig, NodeReply, NodeRequest, Nonce, OpId, Quorum,
    QuorumInput, QuorumOutput, Token, Wait,
};

/// A request that the machine wants the driver to send to `node`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) node: usize,
    pub(crate) op: OpId,
    pub(crate) kind: NodeRequest,
    pub(crate) respond_by: Instant,
}

/// Everything that `poll` returned, up to and including the `Wait`.
#[derive(Debug, Default)]
pub(crate) struct Outputs {
    pub(crate) events: Vec<Event>,
    pub(crate) requests: Vec<Request>,
    pub(crate) wait: Option<Instant>,
}

impl Outputs {
    /// Asserts that there is no event and no request.
    #[track_caller]
    pub(crate) fn assert_empty(&self) {
        assert!(self.events.is_empty() && self.requests.is_empty(), "{self:?}");
    }

    /// Returns the node of each request, in order.
    pub(crate) fn nodes(&self) -> Vec<usize> {
        self.requests.iter().map(|request| request.node).collect()
    }
}

/// A `Quorum` of `N` nodes, and its clock.
pub(crate) struct Machine<const N: usize> {
    pub(crate) quorum: Quorum<N>,
    /// The time of the last `handle`.
    pub(crate) last: Instant,
    pub(crate) steps: StepLimit,
}

impl<const N: usize> Machine<N> {
    pub(crate) fn new() -> Self {
        let config = LeaseConfig::builder()
            .ttl(span(TTL))
            .grace(span(2_000))
            .drift(Drift::from_ppm(0))
            .quantum(Duration::ZERO)
            .margin(Duration::ZERO);
        let quorum = Quorum::new(config.build().unwrap(), INSTANCE);
        Self { quorum, last: Instant::ZERO, steps: StepLimit::NEW }
    }

    /// Passes `input` to the machine at `millis`, and returns its outputs.
    pub(crate) fn at(&mut self, millis: u64, input: QuorumInput) -> Outputs {
        self.steps.count();
        self.last = ms(millis);
        self.quorum.handle(self.last, input);
        self.drain()
    }

    /// Polls until `Wait`, and checks that every timeout and timer is in the future.
    pub(crate) fn drain(&mut self) -> Outputs {
        let mut outputs = Outputs::default();
        for _ in 0..200 {
            match self.quorum.poll() {
                QuorumOutput::Event { event, .. } => outputs.events.push(event),
                QuorumOutput::Request { node, op, kind, respond_by } => {
                    assert!(respond_by > self.last);
                    outputs.requests.push(Request {
                        node: usize::from(node),
                        op,
                        kind,
                        respond_by,
                    });
                }
                QuorumOutput::Wait(wait) => {
                    assert!(wait.is_none_or(|wait| wait > self.last), "{wait:?} {:?}", self.last);
                    outputs.wait = wait;
                    return outputs;
                }
            }
        }
        panic!("poll never waits");
    }

    pub(crate) fn reply(&mut self, millis: u64, op: OpId, reply: NodeReply) -> Outputs {
        self.at(millis, QuorumInput::Reply { op, reply })
    }

    pub(crate) fn fail(&mut self, millis: u64, op: OpId, failure: Failure) -> Outputs {
        self.at(millis, QuorumInput::Failed { op, failure })
    }

    /// Starts an acquire, and returns the request to each node.
    pub(crate) fn acquire(&mut self, millis: u64, wait: Wait) -> Vec<Request> {
        let outputs = self.at(millis, QuorumInput::Acquire { entropy: [1; 16], wait });
        assert_eq!(
            outputs.nodes(),
            (0..N).collect::<Vec<_>>(),
            "the first attempt goes to all nodes"
        );
        outputs.requests
    }

    /// Advances the clock from timer to timer until there is an event or a request. Returns that
    /// time and the outputs.
    pub(crate) fn run(&mut self) -> (u64, Outputs) {
        for _ in 0..1_000 {
            let wait = self.drain().wait.expect("a timer is set");
            let millis = wait.as_micros().div_ceil(1_000);
            let outputs = self.at(millis, QuorumInput::Tick);
            if !outputs.events.is_empty() || !outputs.requests.is_empty() {
                return (millis, outputs);
            }
        }
        panic!("no event or request after 1,000 timers");
    }

    /// Runs until the next attempt, and acknowledges releases meanwhile. Returns the pause since
    /// `now`, and the attempt's `Lock` requests.
    pub(crate) fn next_attempt(&mut self, now: u64) -> (u64, Vec<Request>) {
        loop {
            let (at, outputs) = self.run();
            let is_lock = |request: &Request| matches!(request.kind, NodeRequest::Lock { .. });
            let (locks, releases): (Vec<_>, Vec<_>) =
                outputs.requests.into_iter().partition(is_lock);
            for release in releases {
                self.reply(at, release.op, NodeReply::Released);
            }
            if !locks.is_empty() {
                return (at - now, locks);
            }
        }
    }

    pub(crate) fn held(&self, millis: u64) -> bool {
        self.quorum.held(ms(millis)).is_some()
    }

    /// Acquires the lease on the first majority of the nodes, and returns the nonce. The other
    /// nodes do not reply.
    pub(crate) fn hold(&mut self, millis: u64) -> Nonce {
        let requests = self.acquire(millis, Wait::Forever);
        let mut events = Vec::new();
        for request in &requests[..=N / 2] {
            events.extend(self.reply(millis, request.op, accepted(request)).events);
        }
        assert!(matches!(events[..], [Event::Acquired { .. }]), "{events:?}");
        nonce_of(&requests[0])
    }
}

pub(crate) fn nonce_of(request: &Request) -> Nonce {
    match request.kind {
        NodeRequest::Lock { nonce, .. }
        | NodeRequest::Raise { nonce, .. }
        | NodeRequest::Renew { nonce, .. }
        | NodeRequest::Release { nonce } => nonce,
        other => panic!("{other:?}"),
    }
}

/// Returns the token that a `Lock` request proposes for the grant.
pub(crate) fn guess_of(request: &Request) -> Token {
    let NodeRequest::Lock { guess, .. } = request.kind else { panic!("{request:?}") };
    guess
}

/// Returns the reply of a node that grants the lock and accepts the guessed token.
pub(crate) fn accepted(request: &Request) -> NodeReply {
    let nonce = nonce_of(request);
    let guess = guess_of(request);
    NodeReply::Locked { nonce, term: span(TTL), accepted: true, counter: Some(guess) }
}

/// Returns the reply of a node that grants the lock, but whose `counter` is too high for the guess.
pub(crate) fn locked(request: &Request, counter: u64) -> NodeReply {
    let counter = Some(token(counter));
    NodeReply::Locked { nonce: nonce_of(request), term: span(TTL), accepted: false, counter }
}

/// Returns the reply of a node whose lock has another holder, and whose highest token is `counter`.
pub(crate) fn busy(counter: u64) -> NodeReply {
    NodeReply::Busy { retry_after: None, counter: Some(token(counter)) }
}
