//! L6: whom a waiter for a quorum's lock asks and when, so that a crowd does not keep itself from it, and neither does
//! a node that is silent.

use crate::common::{
    TERM, ms,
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
fn does_not_wait_much_longer_than_the_first_holder_has_left() {
    let mut machine = Machine::<3>::new();
    let mut asked = machine.acquire(0, Wait::Forever);
    let (floor, mut now, mut longer) = (20, 0, 0);
    for _ in 0..50 {
        let first = if asked.len() == 1 { 90 } else { 70 };
        for (asked, left) in asked.iter().zip([90, 70]) {
            let retry_after = Some(span(left));
            machine.reply(now, asked.op, NodeReply::Busy { retry_after, counter: None });
        }
        let pause;
        (pause, asked) = machine.look_again(now);
        assert!(pause <= first + floor + 1, "{pause}");
        longer += usize::from(pause > 2 * floor);
        now += pause;
    }
    assert!(longer > 0);
}

#[test]
fn a_round_that_the_limit_cuts_short_leaves_the_lock_busy() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Until(ms(100)));
    machine.reply(0, asked[0].op, busy(1));
    machine.reply(0, asked[1].op, busy(1));
    let events: Vec<_> =
        (1..=100).flat_map(|now| machine.at(now, QuorumInput::Tick).events).collect();
    assert_eq!(events, [Event::Denied { reason: DenyReason::Busy }]);
}

#[test]
fn who_waits_asks_one_node_first() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(0, asked[0].op, busy(1)).nothing();
    machine.reply(0, asked[1].op, busy(1));
    let mut now = 0;
    for refusals in 1..19 {
        let (pause, asked) = machine.look_again(now);
        now += pause;
        let nodes: Vec<_> = asked.iter().map(|asked| asked.node).collect();
        if refusals % 4 == 0 {
            assert_eq!(nodes, [0, 1, 2], "a dead client may have left the lock on the first alone");
            machine.reply(now, asked[1].op, busy(1)).nothing();
        } else {
            assert_eq!(nodes, [0]);
        }
        machine.reply(now, asked[0].op, busy(1));
    }

    let (pause, first) = machine.look_again(now);
    now += pause;
    let others = machine.reply(now, first[0].op, accepted(&first[0]));
    assert_eq!(others.nodes(), [1, 2]);
    assert_eq!(nonce_of(&others.requests[0]), nonce_of(&first[0]));
    let said = machine.reply(now + 5, others.requests[1].op, accepted(&others.requests[1]));
    assert!(matches!(said.events[..], [Event::Acquired { .. }]));
    assert!(machine.held(now + TERM - 1) && !machine.held(now + TERM), "from the first request");
}

#[test]
fn a_first_node_that_is_silent_is_not_asked_first_again() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(0, asked[0].op, busy(1));
    machine.reply(0, asked[1].op, busy(1));
    let (now, asked) = machine.look_again(0);
    assert_eq!(asked.len(), 1);
    let (later, others) = machine.run();
    assert_eq!(others.nodes(), [1, 2]);
    assert!(later - now < 1_000, "silence holds nobody up for long");
    machine.reply(later, others.requests[0].op, busy(1));
    let (_, asked) = machine.look_again(later);
    assert_eq!(asked[0].node, 1);
}

const NODES: usize = 5;
const LONG: Duration = Duration::from_secs(600);

/// How long a message takes: 15 to 35 ms, so that requests reach the nodes in another order each.
fn way(random: &mut u32) -> Duration {
    *random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
    Duration::from_micros(u64::from(15_000 + (*random >> 16) % 20_000))
}

#[derive(Default)]
struct Node {
    owner: Option<Nonce>,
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
                let accepted = self.counter > counter;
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
            NodeRequest::Release { nonce } => match self.owner.take_if(|owner| *owner == nonce) {
                Some(_) => NodeReply::Released,
                None => NodeReply::Gone,
            },
            other @ (NodeRequest::Renew { .. } | _) => panic!("{other:?}"),
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Message {
    Tick,
    Ask { node: usize, op: OpId, kind: NodeRequest },
    Tell { op: OpId, reply: NodeReply },
}

/// How long it takes until each of `waiters` has had the lock once, and how many requests. The last `silent` nodes
/// say nothing.
fn serve(waiters: u8, silent: usize) -> (Instant, usize) {
    let mut nodes: [Node; NODES] = Default::default();
    let config = LeaseConfig::builder().term(LONG).build().expect("a plain configuration");
    let machine = |waiter: u8| Quorum::<NODES>::new(config, waiter.into());
    let mut clients: Vec<_> = (0..waiters).map(machine).collect();
    let mut messages = BinaryHeap::new();
    let mut sent = Vec::new();
    let (mut served, mut requests, mut random) = (0, 0, 1);

    for (waiter, client) in clients.iter_mut().enumerate() {
        let entropy = [waiter as u8 + 1; 16];
        client.handle(Instant::ZERO, QuorumInput::Acquire { entropy, wait: Wait::Forever });
        sent.push((waiter, Message::Tick));
        messages.push(Reverse((Instant::ZERO, sent.len() - 1)));
    }
    while let Some(Reverse((now, message))) = messages.pop() {
        let (waiter, message) = sent[message];
        let mut send = |at, message| {
            sent.push((waiter, message));
            messages.push(Reverse((at, sent.len() - 1)));
        };
        let mut arrives = || now.checked_add(way(&mut random)).expect("soon");
        match message {
            Message::Ask { node, .. } if node + silent >= NODES => continue,
            Message::Ask { node, op, kind } => {
                send(arrives(), Message::Tell { op, reply: nodes[node].answer(kind) });
                continue;
            }
            Message::Tell { op, reply } => {
                clients[waiter].handle(now, QuorumInput::Reply { op, reply });
            }
            Message::Tick => clients[waiter].handle(now, QuorumInput::Tick),
        }
        loop {
            match clients[waiter].poll() {
                QuorumOutput::Request { node, op, kind, .. } => {
                    requests += 1;
                    assert!(requests < 100_000, "only {served} were served by {now:?}");
                    send(arrives(), Message::Ask { node: node.into(), op, kind });
                }
                QuorumOutput::Event { event: Event::Acquired { .. }, .. } => {
                    served += 1;
                    if served == waiters {
                        return (now, requests);
                    }
                    clients[waiter].handle(now, QuorumInput::Release);
                }
                QuorumOutput::Event { .. } => {}
                QuorumOutput::Wait(alarm) => {
                    alarm.into_iter().for_each(|alarm| send(alarm, Message::Tick));
                    break;
                }
            }
        }
    }
    panic!("only {served} were served")
}

#[test]
fn a_crowd_is_served_though_the_nodes_are_slow() {
    let (took, requests) = serve(200, 0);
    assert!(took < Instant::from_micros(90_000_000), "{took:?}");
    assert!(requests < 60_000, "{requests}");
}

#[test]
fn a_crowd_is_served_though_a_minority_is_silent() {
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
    let (pause, again) = machine.look_again(0);
    assert_eq!(again[0].respond_by.as_micros(), first.respond_by.as_micros() + pause * 1_000);
}

#[test]
fn a_later_attempt_does_not_wait_for_a_node_that_has_timed_out() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(0, asked[0].op, accepted(&asked[0]));
    machine.reply(0, asked[1].op, busy(1)).nothing();
    let (timed_out, releases) = machine.run();
    assert_eq!(releases.nodes(), [0, 2]);
    machine.reply(timed_out, releases.requests[0].op, NodeReply::Released);

    let (now, probe) = machine.run();
    let probe = probe.requests;
    let others = machine.reply(now, probe[0].op, accepted(&probe[0]));
    assert_eq!(others.nodes(), [1, 2]);
    let said = machine.reply(now, others.requests[0].op, busy(1));
    let release = NodeRequest::Release { nonce: nonce_of(&probe[0]) };
    assert_eq!(said.requests.first().map(|it| (it.node, it.kind)), Some((0, release)));
}

#[test]
fn a_single_try_ends_at_once_if_a_majority_refuses_permanently() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.fail(0, asked[0].op, refused(true)).nothing();
    let said = machine.fail(0, asked[1].op, refused(true));
    assert_eq!(said.events, [Event::Denied { reason: DenyReason::Failed(refused(true)) }]);
}
