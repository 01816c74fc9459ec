//! A quorum whose driver blocks: it waits for each request's result before it polls again.
//!
//! That is a legal order of calls (C7), so a healthy majority must still make progress (L18). The
//! machine calls a node *stalled* after one of its requests has timed out. It asks such a node
//! last. Lists such as `[1, 2, 0]` are the nodes asked, in order.

use tenure_core::{
    Event, Failure, Instant, NodeReply, NodeRequest, Quorum, QuorumInput, QuorumOutput, Wait,
};

use crate::common::{TTL, ms, quorum::*, span};

const ACQUIRE: QuorumInput = QuorumInput::Acquire { entropy: [1; 16], wait: Wait::Forever };

/// How a node behaves during one run of the driver.
#[derive(Clone, Copy)]
enum Node {
    /// Grants the lock at once.
    Free,
    /// Free, but replies after 300 ms.
    Slow,
    /// Replies that the lock has another holder.
    Taken,
    /// Refuses the connection, so the request is not sent.
    Refusing,
    /// Lets the request time out.
    Silent,
}

use Node::{Free, Refusing, Silent, Slow, Taken};

/// A quorum of three nodes, its clock, and the events that it has reported with their times.
struct Driver {
    quorum: Quorum<3>,
    now: Instant,
    timer: Option<Instant>,
    events: Vec<(Instant, Event)>,
}

impl Driver {
    fn new() -> Self {
        Self { quorum: Machine::new().quorum, now: ms(0), timer: None, events: Vec::new() }
    }

    /// Runs the loop until `Wait`, and returns the nodes that were asked.
    fn run(&mut self, input: QuorumInput, nodes: [Node; 3]) -> Vec<usize> {
        self.quorum.handle(self.now, input);
        let mut asked = Vec::new();
        while asked.len() < 20 {
            match self.quorum.poll() {
                QuorumOutput::Event { event, .. } => self.events.push((self.now, event)),
                QuorumOutput::Request { node, op, kind, respond_by } => {
                    let request = Request { node: node.into(), op, kind, respond_by };
                    asked.push(request.node);
                    let result = self.send(request, nodes[request.node]);
                    self.quorum.handle(self.now, result);
                }
                QuorumOutput::Wait(timer) => {
                    self.timer = timer;
                    return asked;
                }
            }
        }
        panic!("no Wait after requests to {asked:?}");
    }

    /// Advances the clock to the machine's timer, and runs the loop.
    fn wake(&mut self, nodes: [Node; 3]) -> Vec<usize> {
        self.now = self.timer.unwrap();
        self.run(QuorumInput::Tick, nodes)
    }

    /// Returns the result of `request`, and advances the clock by the time that it takes.
    fn send(&mut self, request: Request, node: Node) -> QuorumInput {
        let op = request.op;
        let reply = match (node, request.kind) {
            (Refusing, _) => return QuorumInput::Failed { op, failure: Failure::NotSent },
            (Silent, _) => {
                self.now = request.respond_by;
                return QuorumInput::Failed { op, failure: Failure::Unknown };
            }
            (Slow, _) => {
                self.now = self.now.checked_add(span(300)).unwrap();
                let outcome = if self.now < request.respond_by { Free } else { Silent };
                return self.send(request, outcome);
            }
            (Taken, _) => busy(1),
            (Free, NodeRequest::Lock { .. }) => accepted(&request),
            (Free, NodeRequest::Renew { .. }) => NodeReply::Renewed { term: span(TTL) },
            (Free, _) => NodeReply::Released,
        };
        QuorumInput::Reply { op, reply }
    }
}

#[test]
fn a_node_that_has_recovered_is_asked_again() {
    let mut driver = Driver::new();
    driver.run(ACQUIRE, [Refusing, Silent, Free]);
    driver.wake([Refusing, Free, Free]);
    assert!(driver.quorum.held(driver.now).is_some());
}

#[test]
fn the_remaining_node_is_locked_and_renewed_after_the_majority() {
    let mut driver = Driver::new();
    assert_eq!(driver.run(ACQUIRE, [Free, Free, Silent]), [0, 1, 2]);
    // The lease is reported at once. The request to the silent node then times out after 250 ms.
    assert_eq!((driver.events[0].0, driver.now), (ms(0), ms(250)));
    assert_eq!(driver.wake([Free; 3]), [0, 1, 2]);
}

#[test]
fn a_release_is_confirmed_right_after_a_silent_nodes_timeout() {
    let mut driver = Driver::new();
    driver.run(ACQUIRE, [Free; 3]);
    driver.run(QuorumInput::Release, [Silent, Free, Free]);
    let released = Event::Released { confirmed: true };
    assert_eq!(driver.events[1..], [(ms(2_000), released), (ms(2_000), Event::Closed)]);
}

#[test]
fn stalled_node_gets_one_short_release_after_the_others() {
    let mut driver = Driver::new();
    driver.run(ACQUIRE, [Silent, Free, Free]);
    assert_eq!(driver.now, ms(1_000));
    assert_eq!(driver.run(QuorumInput::Release, [Silent, Free, Free]), [1, 2, 0]);
    assert_eq!((driver.now, driver.timer), (ms(1_250), None));
}

#[test]
fn under_contention_only_a_full_round_waits_for_a_stalled_node() {
    let mut driver = Driver::new();
    let nodes = [Free, Taken, Silent];
    // The first poll is due as soon as the silent node's release has timed out.
    assert_eq!(driver.run(ACQUIRE, nodes), [0, 1, 2, 0, 2, 0, 1, 0]);
    assert_eq!(driver.now, ms(500));

    // Of the next three attempts, only the third asks the silent node 2.
    assert_eq!([(); 3].map(|()| driver.wake(nodes).contains(&2)), [false, false, true]);
}

#[test]
fn node_with_the_shorter_stall_is_asked_first() {
    let mut driver = Driver::new();
    driver.run(ACQUIRE, [Silent, Free, Silent]);
    assert_eq!(driver.wake([Silent, Free, Free]), [1, 2, 0]);
}

#[test]
fn a_stalled_node_has_the_full_timeout_for_a_release_that_depends_on_it() {
    let mut driver = Driver::new();
    driver.run(ACQUIRE, [Silent, Free, Free]);
    driver.run(QuorumInput::Release, [Slow, Refusing, Free]);
    // The acquire waited 1,000 ms for the silent node, and its release takes another 300 ms.
    assert_eq!(driver.events[1], (ms(1_300), Event::Released { confirmed: true }));
}
