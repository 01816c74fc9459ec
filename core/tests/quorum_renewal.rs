//! Renewing a lease on a majority of nodes.
//!
//! The deadline is the latest one that a majority supports (S25, D5), and one successful renewal is
//! enough to keep the lease (L2). Times are in milliseconds, and the TTL is 12,000.

use crate::common::{
    TTL, ms,
    quorum::{Machine, Outputs, Request, accepted, busy},
    refused, span,
};
use tenure_core::{Event, Failure, LossReason, NodeReply, NodeRequest, QuorumInput, Wait};

const RENEWED: NodeReply = NodeReply::Renewed { term: span(TTL) };

#[test]
fn renewal_needs_a_majority() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);

    // Two of three nodes renew at 4,000, which moves the deadline to 16,000.
    let (at, outputs) = machine.run();
    assert_eq!((at, outputs.nodes()), (4_000, vec![0, 1, 2]));
    machine.reply(4_010, outputs.requests[2].op, NodeReply::Gone).assert_empty();
    machine.reply(4_010, outputs.requests[0].op, RENEWED).assert_empty();
    machine.reply(4_010, outputs.requests[1].op, RENEWED).assert_empty();
    assert!(machine.held(15_999) && !machine.held(16_000));

    // Only one node renews at 8,000.
    let (at, outputs) = machine.run();
    assert_eq!(at, 8_000);
    machine.reply(8_010, outputs.requests[0].op, RENEWED).assert_empty();
    machine.fail(8_010, outputs.requests[1].op, Failure::NotSent).assert_empty();
    let outputs = machine.fail(8_010, outputs.requests[2].op, Failure::NotSent);
    assert_eq!(outputs.events, [Event::AtRisk]);
    assert!(machine.held(15_999) && !machine.held(16_000), "a minority does not extend the lease");
}

#[test]
fn unresponsive_node_leaves_time_for_a_second_renewal() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let (at, outputs) = machine.run();
    machine.reply(at, outputs.requests[0].op, RENEWED).assert_empty();
    machine.fail(at, outputs.requests[1].op, Failure::NotSent).assert_empty();
    let (undecided, outputs) = machine.run();
    assert_eq!(outputs.events, [Event::AtRisk]);
    let attempt = machine.quorum.config().attempt_timeout();
    assert!(span(undecided - at) <= attempt / 2, "{undecided}");
}

#[test]
fn lease_is_lost_when_gone_rules_out_a_majority() {
    let mut machine = Machine::<5>::new();
    let nonce = machine.hold(0);
    let (_, outputs) = machine.run();
    let requests = outputs.requests;
    machine.reply(4_010, requests[0].op, RENEWED).assert_empty();
    machine.reply(4_010, requests[1].op, NodeReply::Gone).assert_empty();
    machine.reply(4_010, requests[2].op, NodeReply::Gone).assert_empty();
    let outputs = machine.reply(4_010, requests[3].op, NodeReply::Gone);
    assert_eq!(outputs.events, [Event::Lost { reason: LossReason::Gone }]);

    // Node 3 reports `Gone`, but it never answered the `Lock`, which may still reach it. So it gets
    // a release too.
    assert_eq!(outputs.nodes(), [0, 3, 4]);
    for (index, release) in outputs.requests.iter().enumerate() {
        assert_eq!(release.kind, NodeRequest::Release { nonce });
        let outputs = machine.reply(4_020, release.op, NodeReply::Released);
        let closed = index == 2;
        assert_eq!(outputs.events == [Event::Closed], closed, "`Closed` follows the last release");
    }
}

#[test]
fn renewal_without_a_majority_is_at_risk_and_releases_nothing() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    for request in &requests {
        machine.reply(0, request.op, accepted(request));
    }
    let (at, outputs) = machine.run();
    machine.reply(at, outputs.requests[0].op, NodeReply::Gone).assert_empty();
    machine.fail(at, outputs.requests[1].op, Failure::NotSent).assert_empty();
    let outputs = machine.fail(at, outputs.requests[2].op, Failure::NotSent);
    assert_eq!(outputs.events, [Event::AtRisk]);
    assert_eq!(machine.at(at, QuorumInput::Release).nodes(), [1, 2], "these still have the lock");

    let mut machine = Machine::<4>::new();
    machine.hold(0);
    let (at, outputs) = machine.run();
    machine.fail(at, outputs.requests[0].op, Failure::NotSent).assert_empty();
    let outputs = machine.fail(at, outputs.requests[1].op, Failure::NotSent);
    assert_eq!(outputs.events, [Event::AtRisk], "two of four nodes are no majority");
}

/// After a renewal has missed its majority, a later reply can still prove that the lock is lost
/// (S2).
#[test]
fn later_gone_turns_a_failed_renewal_into_a_loss() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let (_, outputs) = machine.run();
    machine.fail(4_010, outputs.requests[0].op, Failure::NotSent).assert_empty();
    machine.reply(4_010, outputs.requests[2].op, NodeReply::Gone).assert_empty();
    let outputs = machine.reply(4_010, outputs.requests[1].op, NodeReply::Gone);
    assert_eq!(outputs.events, [Event::Lost { reason: LossReason::Gone }]);
}

#[test]
fn node_that_lost_the_lock_rejoins_at_the_next_renewal() {
    let mut machine = Machine::<3>::new();
    let nonce = machine.hold(0);
    let (at, outputs) = machine.run();
    machine.reply(at, outputs.requests[0].op, RENEWED).assert_empty();
    machine.reply(at, outputs.requests[1].op, RENEWED).assert_empty();
    // Node 2 replies after the round has ended. Node 1's second reply is ignored.
    machine.reply(at, outputs.requests[2].op, NodeReply::Gone).assert_empty();
    machine.reply(at, outputs.requests[1].op, NodeReply::Gone).assert_empty();

    // The next renewal locks node 2 again.
    let (at, outputs) = machine.run();
    let token = machine.quorum.held(ms(at)).unwrap().token;
    let again = NodeRequest::Lock { nonce, term: span(TTL), guess: token };
    assert_eq!(outputs.requests[2].kind, again);
    assert!(matches!(outputs.requests[1].kind, NodeRequest::Renew { .. }));
    machine.reply(at, outputs.requests[0].op, RENEWED).assert_empty();
    // The TTL in this reply may be that of an older request, so it must not count.
    let locked = NodeReply::Locked { nonce, term: span(1), accepted: true, counter: Some(token) };
    machine.reply(at, outputs.requests[2].op, locked).assert_empty();
    assert!(!machine.held(16_000), "a new lock does not count as a renewal");
    machine.reply(at, outputs.requests[1].op, RENEWED).assert_empty();
    assert!(machine.held(at + 11_999));

    // From then on, node 2 counts towards the majority.
    let (at, outputs) = machine.run();
    machine.reply(at, outputs.requests[0].op, RENEWED).assert_empty();
    machine.fail(at, outputs.requests[1].op, Failure::NotSent).assert_empty();
    machine.reply(at, outputs.requests[2].op, RENEWED).assert_empty();
    assert!(machine.held(at + 11_999));
}

#[test]
fn permanent_refusal_by_one_node_does_not_end_the_lease() {
    let mut machine = Machine::<3>::new();
    let nonce = machine.hold(0);
    let (at, outputs) = machine.run();
    machine.reply(at, outputs.requests[0].op, RENEWED).assert_empty();
    machine.fail(at, outputs.requests[1].op, refused(true)).assert_empty();
    let outputs = machine.reply(at, outputs.requests[2].op, NodeReply::Gone);
    assert_eq!(outputs.events, [Event::AtRisk]);

    // Node 1 keeps refusing. Node 2 is first locked again, and counts only when it is then renewed.
    let locked = NodeReply::Locked { nonce, term: span(TTL), accepted: true, counter: None };
    for (third, recovers) in [(locked, false), (RENEWED, true)] {
        let (at, outputs) = machine.run();
        machine.fail(at, outputs.requests[1].op, refused(true)).assert_empty();
        machine.reply(at, outputs.requests[0].op, RENEWED).assert_empty();
        let outputs = machine.reply(at, outputs.requests[2].op, third);
        assert_eq!(matches!(*outputs.events, [Event::Recovered { .. }]), recovers);
    }
}

#[test]
fn lease_is_lost_if_nodes_lose_it_in_consecutive_rounds() {
    for taken_by_another in [true, false] {
        let mut machine = Machine::<3>::new();
        let nonce = machine.hold(0);
        let (at, outputs) = machine.run();
        machine.reply(at, outputs.requests[2].op, NodeReply::Gone).assert_empty();
        machine.reply(at, outputs.requests[0].op, RENEWED).assert_empty();
        machine.reply(at, outputs.requests[1].op, RENEWED).assert_empty();

        let (at, outputs) = machine.run();
        assert!(matches!(outputs.requests[2].kind, NodeRequest::Lock { .. }));
        let locked_again =
            NodeReply::Locked { nonce, term: span(TTL), accepted: false, counter: None };
        let third = if taken_by_another { busy(7) } else { locked_again };
        machine.reply(at, outputs.requests[2].op, third).assert_empty();
        let outputs = machine.reply(at, outputs.requests[1].op, NodeReply::Gone);
        assert_eq!(outputs.events, [Event::Lost { reason: LossReason::Gone }]);
    }
}

/// Returns a holder, its renewal's requests, and a time after all of their timeouts (L21).
fn renewing() -> (Machine<3>, Vec<Request>, u64) {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let (_, outputs) = machine.run();
    let late = 7_000;
    assert!(outputs.requests.iter().all(|request| request.respond_by < ms(late)));
    (machine, outputs.requests, late)
}

fn reply_first(machine: &mut Machine<3>, millis: u64, input: QuorumInput) -> Outputs {
    machine.quorum.handle_reply_first(ms(millis), input);
    machine.drain()
}

#[test]
fn replies_that_are_read_late_count() {
    let (mut machine, requests, late) = renewing();
    let failure = QuorumInput::Failed { op: requests[2].op, failure: Failure::NotSent };
    reply_first(&mut machine, late, failure).assert_empty();
    for (node, now) in [(0, late + 1), (1, late + 2)] {
        let reply = QuorumInput::Reply { op: requests[node].op, reply: RENEWED };
        reply_first(&mut machine, now, reply).assert_empty();
    }
    assert!(machine.held(15_999) && !machine.held(16_000));
}

#[test]
fn late_reply_of_one_node_does_not_delay_the_retry() {
    let (mut machine, requests, late) = renewing();
    let reply = QuorumInput::Reply { op: requests[0].op, reply: RENEWED };
    reply_first(&mut machine, late, reply).assert_empty();
    assert_eq!(machine.at(late + 1, QuorumInput::Tick).events, [Event::AtRisk]);
}

#[test]
fn late_replies_are_ignored_from_the_grace_period_on() {
    let (mut machine, requests, _) = renewing();
    for request in requests {
        reply_first(&mut machine, 10_000, QuorumInput::Reply { op: request.op, reply: RENEWED });
    }
    assert!(machine.held(11_999) && !machine.held(12_000));
}
