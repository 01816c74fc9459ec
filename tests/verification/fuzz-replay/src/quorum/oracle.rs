//! The invariants that the fuzzer checks for a `Quorum`.
//!
//! A node's reply *justifies* a deadline: the quorum may rely on that node until then, but no
//! longer. IDs such as S25 refer to `docs/invariants.md`.

use tenure_core::{
    Basis, Event, Held, Instant, LeaseConfig, NodeReply, NodeRequest, Nonce, OpId, Quorum,
    QuorumInput, QuorumOutput, Token,
};
use tenure_monitor::Monitor;

use crate::{
    order::EventOrder,
    source::{Deductions, is_near_overflow},
};

/// Records the inputs and outputs of a `Quorum`, and checks its requests and validity against them.
pub(super) struct Oracle<const N: usize> {
    deductions: Deductions,
    monitor: Monitor,
    now: Instant,
    timer: Option<Instant>,
    order: EventOrder,
    sequence: u32,
    sent: Vec<Sent>,
    /// The nonce of the last request other than a release.
    current_nonce: Option<Nonce>,
    nodes: [Node; N],
    /// The highest counter that any node has reported.
    counter: u64,
}

/// What one node has acknowledged for the current nonce.
#[derive(Clone, Copy, Debug, Default)]
struct Node {
    /// The latest deadline that its replies justify, in nanoseconds.
    justified: u128,
    /// The highest token that it has accepted.
    token: Option<Token>,
}

/// A request to one node, with its send time.
#[derive(Clone, Copy, Debug)]
struct Sent {
    node: usize,
    op: OpId,
    kind: NodeRequest,
    at: Instant,
}

impl<const N: usize> Oracle<N> {
    pub(super) fn new(config: &LeaseConfig, deductions: Deductions) -> Self {
        Self {
            deductions,
            monitor: Monitor::quorum(deductions.settings(config), N),
            now: Instant::ZERO,
            timer: None,
            order: EventOrder::default(),
            sequence: 0,
            sent: Vec::new(),
            current_nonce: None,
            nodes: [Node::default(); N],
            counter: 0,
        }
    }

    pub(super) const fn timer(&self) -> Option<Instant> {
        self.timer
    }

    pub(super) const fn order(&self) -> &EventOrder {
        &self.order
    }

    /// Returns the highest counter that any node has reported.
    pub(super) const fn highest_counter(&self) -> u64 {
        self.counter
    }

    /// Passes `input` to the quorum, and checks its effect on `held`.
    pub(super) fn handle(&mut self, quorum: &mut Quorum<N>, now: Instant, input: QuorumInput) {
        let went_back = now < self.now;
        let before = quorum.held(now);
        let highest = quorum.highest_token();
        if let QuorumInput::Reply { op, reply } = input {
            self.record_reply(op, reply);
        }

        quorum.handle(now, input);
        self.now = now;

        let after = quorum.held(now);
        self.monitor.handled(now, input, after).expect("monitor");
        assert!(quorum.highest_token() >= highest, "S13: the highest token went back");
        assert!(!went_back || after.is_none(), "S23: held after the clock went back");
        match input {
            QuorumInput::Release | QuorumInput::Cancel => {
                assert!(after.is_none(), "S5: held after a release");
                self.order.record_release();
            }
            QuorumInput::Reply { .. } => {}
            QuorumInput::Acquire { .. }
            | QuorumInput::Failed { .. }
            | QuorumInput::Hint
            | QuorumInput::Tick => {
                assert_eq!(before, after, "S11, S27: {input:?} changed `held`");
            }
        }
        self.check_held(after);
    }

    /// Checks an output. Call it directly after the `poll` that returned it.
    pub(super) fn check_output(&mut self, quorum: &Quorum<N>, output: &QuorumOutput) {
        let held = quorum.held(self.now);
        self.monitor.polled(*output, held).expect("monitor");
        match *output {
            QuorumOutput::Event { generation, event } => {
                self.order.check_event(generation, event, self.now, held);
                if let Event::Acquired { token, .. } = event {
                    let accepted = |node: &&Node| node.token == Some(token);
                    let count = self.nodes.iter().filter(accepted).count();
                    assert!(count >= Quorum::<N>::MAJORITY, "S25: {count} accepted {token}");
                }
            }
            QuorumOutput::Request { node, op, kind, respond_by } => {
                self.check_request(usize::from(node), op, kind, respond_by, held);
            }
            QuorumOutput::Wait(timer) => {
                assert!(
                    timer.is_none_or(|timer| timer > self.now),
                    "C4: the timer is not in the future"
                );
                self.timer = timer;
                self.order.check_at_wait(held);
            }
        }
        self.check_held(held);
    }

    /// Checks that `held` agrees with the events, and that a majority supports its deadline (D5).
    fn check_held(&self, held: Option<Held>) {
        self.order.check_held(held);
        let Some(held) = held else { return };
        let Basis::Term { until } = held.basis else { panic!("no deadline: {held:?}") };
        assert!(until > self.now, "S21: held after its deadline");

        // Find the latest deadline that a majority of the nodes justifies.
        let mut justified = self.nodes.map(|node| node.justified);
        justified.sort_unstable_by(|one, other| other.cmp(one));
        let by_majority = justified[Quorum::<N>::MAJORITY - 1];
        let until = u128::from(until.as_micros()) * 1_000;
        assert!(until <= by_majority, "D5: {held:?} where a majority justifies {by_majority} ns");

        // Once `Stopping` has announced a deadline, that deadline must not change.
        let stopped = if self.order.holds() { self.order.stopping() } else { None };
        let moved =
            stopped.is_some_and(|announced| u128::from(announced.as_micros()) * 1_000 != until);
        assert!(!moved, "S4: the deadline moved after Stopping");
    }

    fn record_reply(&mut self, op: OpId, reply: NodeReply) {
        if let NodeReply::Locked { counter: Some(counter), .. }
        | NodeReply::Busy { counter: Some(counter), .. }
        | NodeReply::Higher { counter } = reply
        {
            self.counter = self.counter.max(counter.get());
        }
        let Some(&sent) = self.sent.iter().find(|sent| sent.op == op) else { return };
        let requested = nonce_of(sent.kind);
        if self.current_nonce != Some(requested) {
            return;
        }
        let deadline = |ttl| u128::from(sent.at.as_micros()) * 1_000 + self.deductions.usable(ttl);
        let acknowledged = match (sent.kind, reply) {
            (
                NodeRequest::Lock { guess, .. },
                NodeReply::Locked { nonce, term: ttl, accepted, .. },
            ) if nonce == requested => {
                Node { justified: deadline(ttl), token: accepted.then_some(guess) }
            }
            (NodeRequest::Raise { token, .. }, NodeReply::Raised) => {
                Node { justified: 0, token: Some(token) }
            }
            (NodeRequest::Renew { .. }, NodeReply::Renewed { term: ttl }) => {
                Node { justified: deadline(ttl), token: None }
            }
            _ => return,
        };
        let node = &mut self.nodes[sent.node];
        node.justified = node.justified.max(acknowledged.justified);
        node.token = node.token.max(acknowledged.token);
    }

    fn check_request(
        &mut self,
        node: usize,
        op: OpId,
        kind: NodeRequest,
        respond_by: Instant,
        held: Option<Held>,
    ) {
        assert!(node < N, "no such node: {node}");
        assert!(op.sequence > self.sequence, "{op} after {}", self.sequence);
        self.sequence = op.sequence;
        let now = self.now;
        let nonce = nonce_of(kind);
        assert!(
            respond_by > now || is_near_overflow(now),
            "{kind:?} times out at {respond_by:?}, but is sent at {now:?}"
        );
        if let NodeRequest::Release { .. } = kind {
            assert!(
                held.is_none() || self.current_nonce != Some(nonce),
                "S29: {kind:?} while the lease is held"
            );
        } else {
            assert!(
                self.order.is_closed() || !self.order.has_ended(),
                "S5: {kind:?} after the generation ended"
            );
            if self.current_nonce != Some(nonce) {
                self.current_nonce = Some(nonce);
                self.nodes = [Node::default(); N];
            }
        }
        self.sent.push(Sent { node, op, kind, at: now });
    }
}

pub(super) fn nonce_of(kind: NodeRequest) -> Nonce {
    match kind {
        NodeRequest::Lock { nonce, .. }
        | NodeRequest::Raise { nonce, .. }
        | NodeRequest::Renew { nonce, .. }
        | NodeRequest::Release { nonce } => nonce,
        other => panic!("unknown request: {other:?}"),
    }
}
