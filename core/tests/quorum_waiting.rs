//! Which nodes a quorum's waiter polls, and when. Neither contention nor an unresponsive node may
//! keep the waiters from the lock (L6).
//!
//! After a refusal, a waiter usually sends a *probe*: it asks one node, and asks the others only if
//! that node grants the lock.

use crate::common::{
    TTL, ms,
    quorum::{Machine, accepted, busy, nonce_of},
    refused, span,
};
use core::{cmp::Reverse, time::Duration};
use std::collections::BinaryHeap;

use tenure_core::{
    DenyReason, Event, Instant, LeaseConfig, NodeReply, NodeRequest, Nonce, OpId, Quorum,
    QuorumInput, QuorumOutput, Token, Wait,
};

#[test]
fn poll_pause_is_capped_by_the_shortest_remaining_ttl() {
    let mut machine = Machine::<3>::new();
    let mut requests = machine.acquire(0, Wait::Forever);
    // The shortest pause between polls, in milliseconds. It is also the most that jitter adds.
    let poll_floor = 20;
    let mut now = 0;
    let mut has_backed_off = false;
    for _ in 0..50 {
        // Node 0 reports 90 ms left and node 1 reports 70 ms. A probe asks only node 0.
        let shortest_left = if requests.len() == 1 { 90 } else { 70 };
        for (lock, left) in requests.iter().zip([90, 70]) {
            let retry_after = Some(span(left));
            machine.reply(now, lock.op, NodeReply::Busy { retry_after, counter: None });
        }

        let (pause, locks) = machine.next_attempt(now);
        assert!(pause <= shortest_left + poll_floor + 1, "{pause}");
        if pause > 2 * poll_floor {
            has_backed_off = true;
        }
        requests = locks;
        now += pause;
    }
    assert!(has_backed_off);
}

#[test]
fn round_cut_short_by_the_deadline_reports_busy() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Until(ms(100)));
    machine.reply(0, requests[0].op, busy(1));
    machine.reply(0, requests[1].op, busy(1));
    let events: Vec<_> =
        (1..=100).flat_map(|now| machine.at(now, QuorumInput::Tick).events).collect();
    assert_eq!(events, [Event::Denied { reason: DenyReason::Busy }]);
}

#[test]
fn waiter_probes_one_node_first() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(0, requests[0].op, busy(1)).assert_empty();
    machine.reply(0, requests[1].op, busy(1));

    // Every fourth attempt goes to all nodes.
    let mut now = 0;
    for refusals in 1..19 {
        let (pause, requests) = machine.next_attempt(now);
        now += pause;
        let nodes: Vec<_> = requests.iter().map(|request| request.node).collect();
        if refusals % 4 == 0 {
            assert_eq!(nodes, [0, 1, 2], "a dead client may have locked only the probed node");
            machine.reply(now, requests[1].op, busy(1)).assert_empty();
        } else {
            assert_eq!(nodes, [0]);
        }
        machine.reply(now, requests[0].op, busy(1));
    }

    // A successful probe is followed by requests to the other nodes.
    let (pause, first) = machine.next_attempt(now);
    now += pause;
    let others = machine.reply(now, first[0].op, accepted(&first[0]));
    assert_eq!(others.nodes(), [1, 2]);
    assert_eq!(nonce_of(&others.requests[0]), nonce_of(&first[0]));
    let outputs = machine.reply(now + 5, others.requests[1].op, accepted(&others.requests[1]));
    assert!(matches!(outputs.events[..], [Event::Acquired { .. }]));
    assert!(machine.held(now + TTL - 1) && !machine.held(now + TTL), "from the first request");
}

#[test]
fn unresponsive_probe_node_is_replaced() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(0, requests[0].op, busy(1));
    machine.reply(0, requests[1].op, busy(1));
    let (now, requests) = machine.next_attempt(0);
    assert_eq!(requests.len(), 1);

    // The probed node does not reply, so the other nodes are asked.
    let (later, others) = machine.run();
    assert_eq!(others.nodes(), [1, 2]);
    assert!(later - now < 1_000, "a probe has a short timeout");

    // The next probe goes to the node that replied.
    machine.reply(later, others.requests[0].op, busy(1));
    let (_, requests) = machine.next_attempt(later);
    assert_eq!(requests[0].node, 1);
}

const NODES: usize = 5;
const LONG_TTL: Duration = Duration::from_secs(600);

/// Returns a random latency of 15 to 35 ms, so that each node sees the requests in another order.
fn latency(random: &mut u32) -> Duration {
    // A linear congruential generator, whose high bits are the more random ones.
    *random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
    Duration::from_micros(u64::from(15_000 + (*random >> 16) % 20_000))
}

/// A simulated node whose locks never expire.
#[derive(Default)]
struct Node {
    owner: Option<Nonce>,
    /// The highest token that the node has seen.
    counter: Option<Token>,
}

impl Node {
    fn answer(&mut self, request: NodeRequest) -> NodeReply {
        let counter = self.counter;
        match request {
            NodeRequest::Lock { nonce, term, guess } => {
                if *self.owner.get_or_insert(nonce) != nonce {
                    return NodeReply::Busy { retry_after: None, counter };
                }
                self.counter = counter.max(Some(guess));
                let accepted = counter.is_none_or(|counter| guess > counter);
                NodeReply::Locked { nonce, term, accepted, counter }
            }
            NodeRequest::Raise { nonce, .. } if self.owner != Some(nonce) => NodeReply::Gone,
            NodeRequest::Raise { token, .. } => match counter.filter(|counter| *counter >= token) {
                Some(counter) => NodeReply::Higher { counter },
                None => {
                    self.counter = Some(token);
                    NodeReply::Raised
                }
            },
            NodeRequest::Release { nonce } if self.owner == Some(nonce) => {
                self.owner = None;
                NodeReply::Released
            }
            NodeRequest::Release { .. } => NodeReply::Gone,
            other @ (NodeRequest::Renew { .. } | _) => panic!("{other:?}"),
        }
    }
}

/// A timer, a request or a reply in the simulation.
#[derive(Clone, Copy, Debug)]
enum Message {
    Tick,
    Request { node: usize, op: OpId, kind: NodeRequest },
    Reply { op: OpId, reply: NodeReply },
}

/// Simulates `waiters` clients until each has had the lock once. Returns that time, and the number
/// of requests. The last `silent` nodes never reply.
fn serve(waiters: u8, silent: usize) -> (Instant, usize) {
    let mut nodes: [Node; NODES] = Default::default();
    let config = LeaseConfig::builder().ttl(LONG_TTL).build().expect("a valid configuration");
    let machine = |waiter: u8| Quorum::<NODES>::new(config, waiter.into());
    let mut clients: Vec<_> = (0..waiters).map(machine).collect();
    // `sent` has each message and its waiter. `messages` orders their indices by arrival time.
    let mut messages = BinaryHeap::new();
    let mut sent = Vec::new();
    let mut served = 0;
    let mut requests = 0;
    let mut random = 1;

    for (waiter, client) in clients.iter_mut().enumerate() {
        let entropy = [waiter as u8 + 1; 16];
        client.handle(Instant::ZERO, QuorumInput::Acquire { entropy, wait: Wait::Forever });
        sent.push((waiter, Message::Tick));
        messages.push(Reverse((Instant::ZERO, sent.len() - 1)));
    }

    while let Some(Reverse((now, index))) = messages.pop() {
        let (waiter, message) = sent[index];
        let mut send = |at, message| {
            sent.push((waiter, message));
            messages.push(Reverse((at, sent.len() - 1)));
        };
        let mut arrival = || now.checked_add(latency(&mut random)).expect("no overflow");

        // Deliver the message to its node or its client.
        match message {
            Message::Request { node, .. } if node + silent >= NODES => continue,
            Message::Request { node, op, kind } => {
                send(arrival(), Message::Reply { op, reply: nodes[node].answer(kind) });
                continue;
            }
            Message::Reply { op, reply } => {
                clients[waiter].handle(now, QuorumInput::Reply { op, reply });
            }
            Message::Tick => clients[waiter].handle(now, QuorumInput::Tick),
        }

        // Poll the client until it waits. It releases the lock as soon as it has it.
        loop {
            match clients[waiter].poll() {
                QuorumOutput::Request { node, op, kind, .. } => {
                    requests += 1;
                    assert!(requests < 100_000, "only {served} were served by {now:?}");
                    send(arrival(), Message::Request { node: node.into(), op, kind });
                }
                QuorumOutput::Event { event: Event::Acquired { .. }, .. } => {
                    served += 1;
                    if served == waiters {
                        return (now, requests);
                    }
                    clients[waiter].handle(now, QuorumInput::Release);
                }
                QuorumOutput::Event { .. } => {}
                QuorumOutput::Wait(timer) => {
                    if let Some(timer) = timer {
                        send(timer, Message::Tick);
                    }
                    break;
                }
            }
        }
    }
    panic!("only {served} were served")
}

#[test]
fn many_waiters_are_served_despite_slow_nodes() {
    let (took, requests) = serve(200, 0);
    assert!(took < Instant::from_micros(90_000_000), "{took:?}");
    assert!(requests < 60_000, "{requests}");
}

#[test]
fn many_waiters_are_served_despite_an_unresponsive_minority() {
    for silent in [1, 2] {
        let (took, requests) = serve(50, silent);
        assert!(took < Instant::from_micros(90_000_000), "{silent}: {took:?}");
        assert!(requests < 30_000, "{silent}: {requests}");
    }
}

#[test]
fn a_single_node_never_gets_the_short_timeout_of_a_probe() {
    let mut machine = Machine::<1>::new();
    let first = machine.acquire(0, Wait::Forever)[0];
    machine.reply(0, first.op, busy(1));
    let (pause, again) = machine.next_attempt(0);
    assert_eq!(again[0].respond_by.as_micros(), first.respond_by.as_micros() + pause * 1_000);
}

#[test]
fn a_later_attempt_does_not_wait_for_a_node_that_has_timed_out() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(0, requests[0].op, accepted(&requests[0]));
    machine.reply(0, requests[1].op, busy(1)).assert_empty();
    let (timed_out, releases) = machine.run();
    assert_eq!(releases.nodes(), [0, 2]);
    machine.reply(timed_out, releases.requests[0].op, NodeReply::Released);

    let (now, probe) = machine.run();
    let probe = probe.requests;
    let others = machine.reply(now, probe[0].op, accepted(&probe[0]));
    assert_eq!(others.nodes(), [1, 2]);
    let outputs = machine.reply(now, others.requests[0].op, busy(1));
    let release = NodeRequest::Release { nonce: nonce_of(&probe[0]) };
    assert_eq!(outputs.requests.first().map(|it| (it.node, it.kind)), Some((0, release)));
}

#[test]
fn a_single_try_ends_at_once_if_a_majority_refuses_permanently() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    machine.fail(0, requests[0].op, refused(true)).assert_empty();
    let outputs = machine.fail(0, requests[1].op, refused(true));
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Failed(refused(true)) }]);
}
