//! How a majority keeps a lease: S25, D5, L2.

use crate::common::{
    TERM, ms,
    quorum::{Machine, accepted, busy},
    refused, span,
};
use tenure_core::{Event, Failure, LossReason, NodeReply, NodeRequest, QuorumInput, Wait};

const RENEWED: NodeReply = NodeReply::Renewed { term: span(TERM) };

#[test]
fn a_majority_keeps_it_and_a_minority_does_not() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let (at, said) = machine.run();
    assert_eq!((at, said.nodes()), (4_000, vec![0, 1, 2]));
    machine.reply(4_010, said.requests[2].op, NodeReply::Gone).nothing();
    machine.reply(4_010, said.requests[0].op, RENEWED).nothing();
    machine.reply(4_010, said.requests[1].op, RENEWED).nothing();
    assert!(machine.held(15_999) && !machine.held(16_000));

    let (at, said) = machine.run();
    assert_eq!(at, 8_000);
    machine.reply(8_010, said.requests[0].op, RENEWED).nothing();
    machine.fail(8_010, said.requests[1].op, Failure::NotSent).nothing();
    let said = machine.fail(8_010, said.requests[2].op, Failure::NotSent);
    assert_eq!(said.events, [Event::AtRisk]);
    assert!(machine.held(15_999) && !machine.held(16_000), "no partial validity");
}

#[test]
fn a_renewal_that_hangs_on_a_silent_node_leaves_time_for_another() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let (at, said) = machine.run();
    machine.reply(at, said.requests[0].op, RENEWED).nothing();
    machine.fail(at, said.requests[1].op, Failure::NotSent).nothing();
    let (undecided, said) = machine.run();
    assert_eq!(said.events, [Event::AtRisk]);
    let attempt = machine.quorum.config().attempt_timeout();
    assert!(span(undecided - at) <= attempt / 2, "{undecided}");
}

#[test]
fn gone_from_so_many_that_no_majority_is_left_is_lost() {
    let mut machine = Machine::<5>::new();
    let nonce = machine.hold(0);
    let (_, said) = machine.run();
    let asked = said.requests;
    machine.reply(4_010, asked[0].op, RENEWED).nothing();
    machine.reply(4_010, asked[1].op, NodeReply::Gone).nothing();
    machine.reply(4_010, asked[2].op, NodeReply::Gone).nothing();
    let said = machine.reply(4_010, asked[3].op, NodeReply::Gone);
    assert_eq!(said.events, [Event::Lost { reason: LossReason::Gone }]);
    // The fourth says that it has not got it; but it has not answered the lock either, which may
    // still be under way.
    assert_eq!(said.nodes(), [0, 3, 4]);
    for (index, release) in said.requests.iter().enumerate() {
        assert_eq!(release.kind, NodeRequest::Release { nonce });
        let said = machine.reply(4_020, release.op, NodeReply::Released);
        let closed = index == 2;
        assert_eq!(said.events == [Event::Closed], closed, "closed once nothing is owed");
    }
}

#[test]
fn a_renewal_without_a_majority_is_at_risk_at_once_and_stays_on_every_node() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    for asked in &asked {
        machine.reply(0, asked.op, accepted(asked));
    }
    let (at, said) = machine.run();
    machine.reply(at, said.requests[0].op, NodeReply::Gone).nothing();
    machine.fail(at, said.requests[1].op, Failure::NotSent).nothing();
    let said = machine.fail(at, said.requests[2].op, Failure::NotSent);
    assert_eq!(said.events, [Event::AtRisk]);
    assert_eq!(machine.at(at, QuorumInput::Release).nodes(), [1, 2], "they have it still");

    let mut machine = Machine::<4>::new();
    machine.hold(0);
    let (at, said) = machine.run();
    machine.fail(at, said.requests[0].op, Failure::NotSent).nothing();
    let said = machine.fail(at, said.requests[1].op, Failure::NotSent);
    assert_eq!(said.events, [Event::AtRisk], "two cannot save it");
}

/// S2: Once a majority is impossible, a later reply can still prove that the lock is lost.
#[test]
fn a_renewal_that_failed_may_still_turn_out_to_be_lost() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let (_, said) = machine.run();
    machine.fail(4_010, said.requests[0].op, Failure::NotSent).nothing();
    machine.reply(4_010, said.requests[2].op, NodeReply::Gone).nothing();
    let said = machine.reply(4_010, said.requests[1].op, NodeReply::Gone);
    assert_eq!(said.events, [Event::Lost { reason: LossReason::Gone }]);
}

#[test]
fn a_node_that_comes_back_after_a_term_keeps_it_again() {
    let mut machine = Machine::<3>::new();
    let nonce = machine.hold(0);
    let (at, said) = machine.run();
    machine.reply(at, said.requests[0].op, RENEWED).nothing();
    machine.reply(at, said.requests[1].op, RENEWED).nothing();
    // Later than the majority's, and then a second time.
    machine.reply(at, said.requests[2].op, NodeReply::Gone).nothing();
    machine.reply(at, said.requests[1].op, NodeReply::Gone).nothing();

    let (at, said) = machine.run();
    let token = machine.quorum.held(ms(at)).unwrap().token;
    let again = NodeRequest::Lock { nonce, term: span(TERM), guess: token };
    assert_eq!(said.requests[2].kind, again);
    assert!(matches!(said.requests[1].kind, NodeRequest::Renew { .. }));
    machine.reply(at, said.requests[0].op, RENEWED).nothing();
    // The term may be that of an older request.
    let locked = NodeReply::Locked { nonce, term: span(1), accepted: true, counter: Some(token) };
    machine.reply(at, said.requests[2].op, locked).nothing();
    assert!(!machine.held(16_000), "what is taken anew is not renewed");
    machine.reply(at, said.requests[1].op, RENEWED).nothing();
    assert!(machine.held(at + 11_999));

    let (at, said) = machine.run();
    machine.reply(at, said.requests[0].op, RENEWED).nothing();
    machine.fail(at, said.requests[1].op, Failure::NotSent).nothing();
    machine.reply(at, said.requests[2].op, RENEWED).nothing();
    assert!(machine.held(at + 11_999));
}

#[test]
fn one_node_that_refuses_for_good_ends_no_lease_that_the_others_can_keep() {
    let mut machine = Machine::<3>::new();
    let nonce = machine.hold(0);
    let (at, said) = machine.run();
    machine.reply(at, said.requests[0].op, RENEWED).nothing();
    machine.fail(at, said.requests[1].op, refused(true)).nothing();
    let said = machine.reply(at, said.requests[2].op, NodeReply::Gone);
    assert_eq!(said.events, [Event::AtRisk]);

    let locked = NodeReply::Locked { nonce, term: span(TERM), accepted: true, counter: None };
    for (third, recovers) in [(locked, false), (RENEWED, true)] {
        let (at, said) = machine.run();
        machine.fail(at, said.requests[1].op, refused(true)).nothing();
        machine.reply(at, said.requests[0].op, RENEWED).nothing();
        let said = machine.reply(at, said.requests[2].op, third);
        assert_eq!(matches!(*said.events, [Event::Recovered { .. }]), recovers);
    }
}

#[test]
fn a_lease_that_one_node_after_another_loses_is_lost() {
    for taken_by_another in [true, false] {
        let mut machine = Machine::<3>::new();
        let nonce = machine.hold(0);
        let (at, said) = machine.run();
        machine.reply(at, said.requests[2].op, NodeReply::Gone).nothing();
        machine.reply(at, said.requests[0].op, RENEWED).nothing();
        machine.reply(at, said.requests[1].op, RENEWED).nothing();

        let (at, said) = machine.run();
        assert!(matches!(said.requests[2].kind, NodeRequest::Lock { .. }));
        let given_again =
            NodeReply::Locked { nonce, term: span(TERM), accepted: false, counter: None };
        let third = if taken_by_another { busy(7) } else { given_again };
        machine.reply(at, said.requests[2].op, third).nothing();
        let said = machine.reply(at, said.requests[1].op, NodeReply::Gone);
        assert_eq!(said.events, [Event::Lost { reason: LossReason::Gone }]);
    }
}
