//! N stores as one: S25, D5, tokens in one or two rounds, what is not kept is released.

use crate::common::{
    TERM, ms,
    quorum::{Machine, Request, accepted, busy, guess_of, locked, nonce_of},
    refused, span, token,
};
use tenure_core::{
    DenyReason, Event, Failure, LossReason, NodeReply, NodeRequest, Nonce, Quorum, QuorumInput,
    QuorumOutput, Token, Wait,
};

#[test]
fn a_majority_that_accepts_the_guess_grants_in_one_round() {
    let mut machine = Machine::<5>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.reply(10, asked[0].op, accepted(&asked[0])).nothing();
    machine.reply(20, asked[3].op, accepted(&asked[3])).nothing();
    assert!(!machine.held(20));
    let said = machine.reply(30, asked[4].op, accepted(&asked[4]));
    assert!(matches!(said.events[..], [Event::Acquired { token, .. }] if token == Token::MIN));
    assert!(machine.held(TERM - 1) && !machine.held(TERM), "counted from the send");
    machine.reply(40, asked[1].op, accepted(&asked[1])).nothing();
    assert!(machine.held(40));
}

#[test]
fn the_term_is_the_least_granted() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.reply(10, asked[0].op, accepted(&asked[0]));
    let nonce = nonce_of(&asked[1]);
    let (term, counter) = (span(7_000), Some(Token::MIN));
    let said =
        machine.reply(10, asked[1].op, NodeReply::Locked { nonce, term, accepted: true, counter });
    assert_eq!(said.events.len(), 1);
    assert!(machine.held(6_999) && !machine.held(7_000));
}

#[test]
fn a_guess_that_is_too_low_costs_a_second_round() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.reply(10, asked[0].op, locked(&asked[0], 41)).nothing();
    machine.reply(10, asked[1].op, accepted(&asked[1])).nothing();
    let said = machine.reply(10, asked[2].op, locked(&asked[2], 7));
    assert!(said.events.is_empty());
    assert_eq!(said.nodes(), [0, 1, 2]);
    for raise in &said.requests {
        assert!(matches!(raise.kind, NodeRequest::Raise { token, .. } if token.get() == 42));
    }
    machine.reply(20, said.requests[0].op, NodeReply::Raised).nothing();
    let said = machine.reply(20, said.requests[1].op, NodeReply::Raised);
    assert!(matches!(said.events[..], [Event::Acquired { token, .. }] if token.get() == 42));
    assert!(machine.held(TERM - 1) && !machine.held(TERM), "counted from the first round");
}

#[test]
fn a_token_that_was_overtaken_is_raised_again() {
    let higher = NodeReply::Higher { counter: token(50) };
    for first in [NodeReply::Raised, higher] {
        let mut machine = Machine::<3>::new();
        let asked = machine.acquire(0, Wait::Once);
        machine.reply(10, asked[0].op, locked(&asked[0], 41));
        let said = machine.reply(10, asked[1].op, locked(&asked[1], 41));
        assert_eq!(said.nodes(), [0, 1], "the third cannot save the guess any more");
        machine.reply(20, said.requests[0].op, first).nothing();
        let said = machine.reply(20, said.requests[1].op, higher);
        assert_eq!(said.nodes(), [0, 1]);
        for raise in said.requests {
            assert!(matches!(raise.kind, NodeRequest::Raise { token, .. } if token.get() == 51));
        }
    }
}

#[test]
fn the_next_guess_is_above_every_counter_that_was_told() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    for (asked, counter) in asked.iter().zip([99, 3, 4]) {
        machine.reply(10, asked.op, busy(counter));
    }
    let asked = machine.acquire(20, Wait::Once);
    assert_eq!(guess_of(&asked[0]), token(100));
}

#[test]
fn a_tie_is_a_failure_and_gives_back_what_was_locked() {
    let mut machine = Machine::<4>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(10, asked[0].op, accepted(&asked[0])).nothing();
    machine.reply(10, asked[1].op, accepted(&asked[1])).nothing();
    machine.reply(10, asked[2].op, busy(1)).nothing();
    let said = machine.reply(10, asked[3].op, busy(1));
    assert!(said.events.is_empty());
    assert_eq!(said.nodes(), [0, 1]);
    for release in said.requests {
        assert_eq!(release.kind, NodeRequest::Release { nonce: nonce_of(&asked[0]) });
    }
}

/// Three who ask once and at once may get a node each. That is no reason for all of them to go away.
#[test]
fn who_asks_once_asks_again_if_rivals_have_a_part_of_the_nodes_each() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.reply(0, asked[0].op, busy(1)).nothing();
    machine.reply(0, asked[1].op, busy(1)).nothing();
    let said = machine.reply(0, asked[2].op, accepted(&asked[2]));
    assert!(said.events.is_empty(), "nobody has a majority");
    let (pause, asked) = machine.look_again(0);
    assert_eq!(asked.len(), 1, "all ask the same node first, where one of them wins");
    let said = machine.reply(pause, asked[0].op, busy(1));
    assert_eq!(said.events, [Event::Denied { reason: DenyReason::Busy }]);

    // The first node always gives it, and the others never do.
    let mut machine = Machine::<3>::new();
    let (mut now, mut asked) = (0, machine.acquire(0, Wait::Once));
    for retries in 0..10 {
        let mut said = machine.reply(now, asked[0].op, accepted(&asked[0]));
        asked.append(&mut said.requests);
        for other in &asked[1..] {
            said = machine.reply(now, other.op, busy(1));
        }
        if said.events == [Event::Denied { reason: DenyReason::Busy }] {
            return assert_eq!(retries, 3);
        }
        let pause;
        (pause, asked) = machine.look_again(now);
        now += pause;
    }
    panic!("it asks for ever");
}

#[test]
fn a_node_that_is_silent_holds_up_no_split_vote() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(0, asked[0].op, accepted(&asked[0])).nothing();
    machine.reply(0, asked[1].op, busy(1)).nothing();
    let (at, said) = machine.run();
    assert_eq!(said.nodes(), [0, 2], "the lock is given back");
    assert!(ms(at * 4) <= asked[2].respond_by, "{at}");
}

#[test]
fn decided_as_soon_as_the_outcome_is_fixed_and_silent_nodes_are_released_too() {
    let mut machine = Machine::<5>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.reply(10, asked[0].op, accepted(&asked[0])).nothing();
    machine.reply(10, asked[1].op, busy(1)).nothing();
    machine.reply(10, asked[2].op, busy(1)).nothing();
    let said = machine.reply(10, asked[3].op, busy(1));
    assert_eq!(said.nodes(), [0, 4], "the fifth may have locked it");
}

#[test]
fn errors_are_no_votes() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.fail(10, asked[0].op, Failure::NotSent).nothing();
    machine.reply(10, asked[1].op, accepted(&asked[1])).nothing();
    let said = machine.reply(10, asked[2].op, accepted(&asked[2]));
    assert!(matches!(said.events[..], [Event::Acquired { .. }]));

    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.fail(10, asked[0].op, refused(false)).nothing();
    machine.reply(10, asked[1].op, accepted(&asked[1])).nothing();
    let said = machine.fail(10, asked[2].op, refused(false));
    assert_eq!(said.events, [Event::Denied { reason: DenyReason::Failed(refused(false)) }]);
    assert_eq!(said.nodes(), [1], "the others did nothing");
}

#[test]
fn a_majority_that_refuses_for_good_ends_the_wait() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.fail(10, asked[0].op, refused(true)).nothing();
    let said = machine.fail(10, asked[1].op, refused(true));
    assert_eq!(said.events, [Event::Denied { reason: DenyReason::Failed(refused(true)) }]);

    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.fail(10, asked[0].op, refused(true)).nothing();
    let said = machine.fail(10, asked[1].op, Failure::NotSent);
    assert!(said.events.is_empty(), "the second may come back");
}

#[test]
fn a_node_that_was_silent_once_is_owed_nothing_for_the_next_attempt() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.reply(10, asked[0].op, busy(1)).nothing();
    machine.reply(10, asked[1].op, busy(1)).nothing();
    let said = machine.fail(10, asked[2].op, Failure::Unknown);
    assert_eq!(said.nodes(), [2]);
    let said = machine.reply(20, said.requests[0].op, NodeReply::Gone);
    assert_eq!(said.events, [Event::Closed]);
    let asked = machine.acquire(30, Wait::Once);
    machine.fail(40, asked[2].op, Failure::NotSent).nothing();
    machine.reply(40, asked[0].op, busy(1)).nothing();
    let said = machine.at(50, QuorumInput::Cancel);
    assert_eq!(said.nodes(), [1], "the second may have locked it, the third has not");
}

#[test]
fn a_lock_of_another_attempt_is_no_vote() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    let nonce = Nonce::from_bytes([9; 16]);
    for asked in &asked {
        let counter = Some(guess_of(asked));
        let other = NodeReply::Locked { nonce, term: span(TERM), accepted: true, counter };
        machine.reply(10, asked.op, other);
    }
    assert!(!machine.held(10));
}

#[test]
fn a_majority_that_refuses_ends_the_attempt_and_the_other_nodes_are_released() {
    let mut machine = Machine::<3>::new();
    let locks = machine.acquire(0, Wait::Once);
    machine.fail(10, locks[0].op, Failure::NotSent).nothing();
    let outputs = machine.fail(10, locks[1].op, Failure::NotSent);
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Failed(Failure::NotSent) }]);
    assert_eq!(outputs.nodes(), [2]);
    assert_eq!(outputs.requests[0].kind, NodeRequest::Release { nonce: nonce_of(&locks[2]) });

    // Three were sent, and failed before the other two were.
    let mut machine = Machine::<5>::new();
    machine.quorum.handle(ms(0), QuorumInput::Acquire { entropy: [1; 16], wait: Wait::Forever });
    let sent = [(); 3].map(|()| {
        let output = machine.quorum.poll();
        let QuorumOutput::Request { op, kind, .. } = output else { panic!("{output:?}") };
        (op, kind)
    });
    for (op, _) in sent {
        machine.quorum.handle(ms(0), QuorumInput::Failed { op, failure: Failure::NotSent });
    }
    let (_, said) = machine.run();
    let NodeRequest::Lock { nonce, .. } = sent[0].1 else { panic!("{sent:?}") };
    assert_ne!(nonce_of(&said.requests[0]), nonce, "nothing is unknown");
}

#[test]
fn a_silent_majority_leaves_the_outcome_unknown_and_is_asked_again_under_the_same_nonce() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(10, asked[0].op, accepted(&asked[0])).nothing();
    let (_, said) = machine.run();
    assert_eq!(said.nodes(), [0, 1, 2]);
    assert_eq!(nonce_of(&said.requests[0]), nonce_of(&asked[0]));
}

#[test]
fn a_silent_node_leaves_time_for_a_second_phase() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    machine.reply(10, asked[0].op, accepted(&asked[0])).nothing();
    machine.reply(10, asked[1].op, locked(&asked[1], 41)).nothing();
    // The third could still save the guess.
    let (at, said) = machine.run();
    assert_eq!(said.nodes(), [0, 1]);
    machine.reply(at, said.requests[0].op, NodeReply::Raised).nothing();
    let said = machine.reply(at, said.requests[1].op, NodeReply::Raised);
    assert!(matches!(said.events[..], [Event::Acquired { token, .. }] if token.get() == 42));
}

#[test]
fn a_duplicate_answer_counts_once() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    for _ in 0..5 {
        machine.reply(10, asked[0].op, accepted(&asked[0])).nothing();
    }
    assert!(!machine.held(10));
}

#[test]
fn a_late_lock_is_released() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Once);
    for asked in &asked[..2] {
        machine.reply(10, asked.op, busy(1));
    }
    let said = machine.drain();
    said.nothing();
    // The third was silent when the outcome was fixed, and is owed a release already.
    let said = machine.reply(20, asked[2].op, accepted(&asked[2]));
    assert!(!machine.held(20) && said.events.is_empty());
}

#[test]
fn released_when_a_majority_says_so_and_closed_when_all_do() {
    let mut machine = Machine::<3>::new();
    let nonce = machine.hold(0);
    let said = machine.at(100, QuorumInput::Release);
    assert_eq!(said.nodes(), [0, 1, 2]);
    let asked = said.requests;
    assert_eq!(asked[0].kind, NodeRequest::Release { nonce });
    machine.reply(110, asked[0].op, NodeReply::Released).nothing();
    let said = machine.reply(110, asked[1].op, NodeReply::Gone);
    assert_eq!(said.events, [Event::Released { confirmed: true }]);
    let said = machine.at(120, QuorumInput::Acquire { entropy: [2; 16], wait: Wait::Once });
    assert_eq!(said.events, [Event::Denied { reason: DenyReason::InUse }]);
    let said = machine.reply(130, asked[2].op, NodeReply::Released);
    assert_eq!(said.events, [Event::Closed]);
}

#[test]
fn a_release_finds_the_lease_gone_only_if_no_majority_can_have_had_it() {
    use NodeReply::{Gone, Released};
    for (replies, lost) in [
        ([Gone, Gone, Gone], true),
        ([Gone, Gone, Released], false),
        ([Released, Released, Released], false),
    ] {
        let mut machine = Machine::<5>::new();
        machine.hold(0);
        let asked = machine.at(100, QuorumInput::Release).requests;
        let said = asked.iter().zip(replies).map(|(to, reply)| machine.reply(110, to.op, reply));
        assert_eq!(said.last().unwrap().events, [Event::Released { confirmed: true }]);
        assert_eq!(machine.quorum.release_found_gone(), lost, "{replies:?}");
    }
}

#[test]
fn gone_from_a_node_that_was_asked_twice_is_no_evidence_of_a_loss() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let asked = machine.at(100, QuorumInput::Release).requests;
    machine.reply(110, asked[0].op, NodeReply::Gone);
    machine.fail(110, asked[1].op, Failure::Unknown);
    let (at, again) = machine.run();
    assert_eq!(again.nodes(), [1]);
    let said = machine.reply(at, again.requests[0].op, NodeReply::Gone);
    assert_eq!(said.events, [Event::Released { confirmed: true }]);
    assert!(!machine.quorum.release_found_gone());
}

#[test]
fn a_node_that_never_had_it_need_not_say_that_it_let_go() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(0, asked[2].op, busy(1)).nothing();
    for asked in &asked[..2] {
        machine.reply(0, asked.op, accepted(asked));
    }
    let said = machine.at(100, QuorumInput::Release);
    assert_eq!(said.nodes(), [0, 1]);
    let said = machine.reply(110, said.requests[0].op, NodeReply::Released);
    assert_eq!(said.events, [Event::Released { confirmed: true }]);
}

#[test]
fn a_clock_that_goes_back_ends_it() {
    let mut machine = Machine::<3>::new();
    let nonce = machine.hold(5_000);
    let said = machine.at(4_000, QuorumInput::Tick);
    assert_eq!(said.events, [Event::Lost { reason: LossReason::ClockWentBack }]);
    assert!(said.requests.iter().all(|asked| asked.kind == NodeRequest::Release { nonce }));
    assert_eq!(said.nodes(), [0, 1, 2]);
}

#[test]
fn a_cancelled_round_is_undone_everywhere() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(10, asked[0].op, accepted(&asked[0])).nothing();
    let said = machine.at(20, QuorumInput::Cancel);
    assert_eq!(said.events, [Event::Denied { reason: DenyReason::Cancelled }]);
    assert_eq!(said.nodes(), [0, 1, 2]);
    // A lock that is granted while its release is under way is released once more.
    machine.reply(30, asked[1].op, accepted(&asked[1])).nothing();
    let said = machine.reply(40, said.requests[1].op, NodeReply::Gone);
    assert_eq!(said.nodes(), [1]);
}

/// S8, S12: If the next round reused the nonce, a delayed release would free the held lock.
#[test]
fn an_attempt_that_was_given_back_is_not_asked_for_again() {
    let mut machine = Machine::<3>::new();
    let first = machine.acquire(0, Wait::Forever);
    machine.reply(10, first[0].op, accepted(&first[0])).nothing();
    let (at, said) = machine.run();
    let again = said.requests;
    assert_eq!(nonce_of(&again[0]), nonce_of(&first[0]), "unknown is resolved by its nonce");
    machine.reply(at, again[0].op, locked(&again[0], 1)).nothing();
    machine.fail(at, again[1].op, refused(false)).nothing();
    let said = machine.fail(at, again[2].op, refused(false));
    assert_eq!(said.nodes(), [0, 1, 2], "the first locks of 1 and 2 were never answered");
    for release in said.requests {
        assert_eq!(release.kind, NodeRequest::Release { nonce: nonce_of(&first[0]) });
        machine.reply(at, release.op, NodeReply::Released);
    }
    let (_, said) = machine.run();
    assert_ne!(nonce_of(&said.requests[0]), nonce_of(&first[0]));
}

/// S7: A node that answers "busy" to a repeated request may still receive the first one.
#[test]
fn a_node_is_owed_a_release_if_any_lock_of_the_nonce_was_not_answered() {
    let mut machine = Machine::<3>::new();
    let first = machine.acquire(0, Wait::Forever);
    machine.fail(10, first[0].op, Failure::Unknown);
    machine.fail(10, first[1].op, Failure::Unknown);
    let (at, said) = machine.run();
    let again = said.requests;
    machine.reply(at, again[0].op, busy(1)).nothing();
    let said = machine.reply(at, again[1].op, busy(1));
    assert_eq!(said.nodes(), [0, 1, 2]);
}

/// S7: An unsent repeat does not undo the node's grant.
#[test]
fn a_node_that_gave_the_lock_is_owed_a_release_though_a_repeated_lock_was_not_sent() {
    let mut machine = Machine::<3>::new();
    let first = machine.acquire(0, Wait::Forever);
    machine.reply(10, first[0].op, accepted(&first[0])).nothing();
    let (at, said) = machine.run();
    let again = said.requests;
    assert_eq!(nonce_of(&again[0]), nonce_of(&first[0]));
    machine.fail(at, again[0].op, Failure::NotSent).nothing();
    let said = machine.reply(at, again[1].op, busy(1));
    assert_eq!(said.nodes(), [0, 1, 2]);
}

/// S7: The reply identifies its node, so the other nodes get no release.
#[test]
fn a_late_lock_is_released_on_its_node_alone() {
    let mut machine = Machine::<5>::new();
    let asked = machine.acquire(0, Wait::Once);
    for asked in &asked[..3] {
        machine.reply(10, asked.op, accepted(asked));
    }
    let releases = machine.at(20, QuorumInput::Release).requests;
    for release in &releases {
        machine.reply(30, release.op, NodeReply::Gone);
    }
    let said = machine.reply(40, asked[3].op, accepted(&asked[3]));
    assert_eq!(said.nodes(), [3]);
}

#[test]
fn a_cancelled_acquire_does_not_go_on_to_phase_two() {
    let mut machine = Machine::<3>::new();
    let asked = machine.acquire(0, Wait::Forever);
    machine.reply(10, asked[0].op, locked(&asked[0], 41)).nothing();
    machine.at(20, QuorumInput::Cancel);
    let said = machine.reply(30, asked[1].op, locked(&asked[1], 41));
    assert!(said.requests.iter().all(|asked| matches!(asked.kind, NodeRequest::Release { .. })));
}

/// L8, S5: An abandoned attempt sends no lock request, even while an older release is in flight.
#[test]
fn locks_that_nobody_polled_are_withdrawn_with_the_wish_for_them() {
    let mut machine = Machine::<3>::new();
    let first = nonce_of(&machine.acquire(0, Wait::Forever)[0]);
    // Nobody answers. The first nonce's release is under way when the next one's locks are due, and
    // one of them has been polled.
    loop {
        machine.patience.wear();
        match machine.quorum.poll() {
            QuorumOutput::Wait(alarm) => {
                machine.last = alarm.unwrap();
                machine.quorum.handle(machine.last, QuorumInput::Tick);
            }
            QuorumOutput::Request { kind: NodeRequest::Lock { nonce, .. }, .. }
                if nonce != first =>
            {
                break;
            }
            QuorumOutput::Request { .. } | QuorumOutput::Event { .. } => {}
        }
    }
    machine.quorum.handle(machine.last, QuorumInput::Cancel);
    let said = machine.drain();
    assert_eq!(said.events, [Event::Denied { reason: DenyReason::Cancelled }]);
    assert!(said.requests.iter().all(|asked| matches!(asked.kind, NodeRequest::Release { .. })));
}

#[test]
fn a_release_that_failed_is_sent_again_before_it_lapses() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let asked = machine.at(100, QuorumInput::Release).requests;
    machine.fail(110, asked[2].op, refused(false)).nothing();
    let (at, said) = machine.run();
    assert_eq!(said.nodes(), [2]);
    assert!(at < TERM / 2, "{at}");
}

#[test]
fn a_release_under_way_is_sent_again_after_the_clock_went_back() {
    let mut machine = Machine::<3>::new();
    machine.hold(100_000);
    assert_eq!(machine.at(100_100, QuorumInput::Release).nodes(), [0, 1, 2]);
    assert_eq!(machine.at(1_000, QuorumInput::Tick).nodes(), [0, 1, 2]);
}

#[test]
fn every_request_has_a_number_of_its_own() {
    let mut machine = Machine::<3>::new();
    let mut asked = machine.acquire(0, Wait::Forever);
    for _ in 0..50 {
        asked.extend(machine.run().1.requests);
    }
    let mut numbers: Vec<_> = asked.iter().map(|asked| asked.op.sequence).collect();
    numbers.sort_unstable();
    numbers.dedup();
    assert_eq!(numbers.len(), asked.len());
}

#[test]
fn a_release_that_is_sent_again_leaves_the_next_attempt_s_round_alone() {
    for entropy in 0..20 {
        let mut machine = Machine::<3>::new();
        let wait = Wait::Forever;
        let asked = machine.at(0, QuorumInput::Acquire { entropy: [entropy; 16], wait }).requests;
        let first = nonce_of(&asked[0]);
        let is_lock = |asked: &Request| matches!(asked.kind, NodeRequest::Lock { .. });
        let mut given_up = None;
        // A round that is under way two seconds after the first nonce's release was sent.
        let (sent, round) = loop {
            let (at, said) = machine.run();
            if nonce_of(&said.requests[0]) == first && !is_lock(&said.requests[0]) {
                given_up = given_up.or(Some(at));
            }
            let round: Vec<_> = said.requests.into_iter().filter(is_lock).collect();
            match given_up {
                Some(given_up) if !round.is_empty() && at > given_up + 1_200 => break (at, round),
                Some(_) => round.iter().take(2).for_each(|asked| {
                    machine.fail(at, asked.op, Failure::NotSent);
                }),
                None => {}
            }
        };
        for at in (sent..sent + 950).step_by(10) {
            machine.at(at, QuorumInput::Tick);
        }
        machine.reply(sent + 950, round[0].op, accepted(&round[0])).nothing();
        let said = machine.reply(sent + 950, round[1].op, accepted(&round[1]));
        assert!(matches!(said.events[..], [Event::Acquired { .. }]), "{entropy}: {said:?}");
    }
}

#[test]
fn requests_name_the_instance_and_the_generation() {
    let mut machine = Machine::<1>::new();
    for generation in 1..3 {
        let asked = machine.acquire(0, Wait::Once);
        assert_eq!((asked[0].op.instance, asked[0].op.generation), (7, generation));
        machine.reply(0, asked[0].op, busy(1));
    }
}

#[test]
fn equal_futures_are_equal_states() {
    let states = |start: u64, earlier: u32| {
        let mut machine = Machine::<1>::new();
        for _ in 0..earlier {
            let asked = machine.acquire(start, Wait::Once);
            let nobody = NodeReply::Busy { retry_after: None, counter: None };
            machine.reply(start, asked[0].op, nobody);
        }
        let asked = machine.acquire(start, Wait::Once);
        let asking = machine.quorum.canonical(ms(start + 1));
        machine.reply(start + 2, asked[0].op, accepted(&asked[0]));
        let holding = machine.quorum.canonical(ms(start + 3));
        machine.at(start + 4, QuorumInput::Release);
        [asking, holding, machine.quorum.canonical(ms(start + 5))]
    };
    assert_eq!(states(1_000, 0), states(77_000, 2));
}

/// S30: Request numbers also encode the node. Unless `canonical` allows for that, a search never
/// ends.
#[test]
fn states_are_equal_however_many_requests_came_before() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let states = [(); 2].map(|()| {
        let (at, said) = machine.run();
        let state = machine.quorum.canonical(ms(at));
        for asked in said.requests {
            machine.reply(at, asked.op, NodeReply::Renewed { term: span(TERM) });
        }
        state
    });
    assert_eq!(states[0], states[1]);
}

#[test]
fn closing_states_are_equal_in_every_generation() {
    let closing = |earlier: u32| {
        let mut machine = Machine::<3>::new();
        for _ in 0..earlier {
            for asked in machine.acquire(1, Wait::Once) {
                machine.reply(1, asked.op, NodeReply::Busy { retry_after: None, counter: None });
            }
        }
        machine.hold(1);
        let releases = machine.at(2, QuorumInput::Release).requests;
        machine.reply(3, releases[0].op, NodeReply::Released);
        let said = machine.reply(3, releases[1].op, NodeReply::Released);
        assert!(matches!(said.events[..], [Event::Released { .. }]), "{said:?}");
        machine.quorum.canonical(ms(3))
    };
    assert_eq!(closing(0), closing(2));
}

#[test]
fn one_node_is_a_quorum_of_one() {
    let mut machine = Machine::<1>::new();
    machine.hold(0);
    assert!(machine.held(TERM - 1));
}

#[test]
fn sizes_are_pinned() {
    assert!(size_of::<Quorum<5>>() <= 1_900, "{}", size_of::<Quorum<5>>());
    assert!(size_of::<QuorumOutput>() <= 72, "{}", size_of::<QuorumOutput>());
}
