//! Acquiring a lock on a majority of nodes, and releasing the grants that are not kept.
//!
//! A `Lock` request carries a *guess* at the next token. A node accepts the guess if it is above
//! the node's *counter*, the highest token that it has seen. If no majority accepts, a second round
//! of `Raise` requests installs a higher token. The lease is held only while a majority supports it
//! (S25, D5).

use crate::common::{
    TTL, ms,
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
    let requests = machine.acquire(0, Wait::Once);

    // Three of the five nodes are needed.
    machine.reply(10, requests[0].op, accepted(&requests[0])).assert_empty();
    machine.reply(20, requests[3].op, accepted(&requests[3])).assert_empty();
    assert!(!machine.held(20));
    let outputs = machine.reply(30, requests[4].op, accepted(&requests[4]));
    assert!(matches!(outputs.events[..], [Event::Acquired { token, .. }] if token == Token::MIN));
    assert!(machine.held(TTL - 1) && !machine.held(TTL), "counted from the send");

    // A fourth vote changes nothing.
    machine.reply(40, requests[1].op, accepted(&requests[1])).assert_empty();
    assert!(machine.held(40));
}

#[test]
fn lease_uses_the_shortest_granted_ttl() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    machine.reply(10, requests[0].op, accepted(&requests[0]));
    let nonce = nonce_of(&requests[1]);
    let term = span(7_000);
    let counter = Some(Token::MIN);
    let outputs = machine.reply(
        10,
        requests[1].op,
        NodeReply::Locked { nonce, term, accepted: true, counter },
    );
    assert_eq!(outputs.events.len(), 1);
    assert!(machine.held(6_999) && !machine.held(7_000));
}

#[test]
fn a_guess_that_is_too_low_costs_a_second_round() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);

    // All nodes grant the lock, but nodes 0 and 2 have the counters 41 and 7, and reject the guess.
    machine.reply(10, requests[0].op, locked(&requests[0], 41)).assert_empty();
    machine.reply(10, requests[1].op, accepted(&requests[1])).assert_empty();
    let outputs = machine.reply(10, requests[2].op, locked(&requests[2], 7));

    // The second round proposes 42, which is above every counter.
    assert!(outputs.events.is_empty());
    assert_eq!(outputs.nodes(), [0, 1, 2]);
    for raise in &outputs.requests {
        assert!(matches!(raise.kind, NodeRequest::Raise { token, .. } if token.get() == 42));
    }

    // Two confirmations are a majority.
    machine.reply(20, outputs.requests[0].op, NodeReply::Raised).assert_empty();
    let outputs = machine.reply(20, outputs.requests[1].op, NodeReply::Raised);
    assert!(matches!(outputs.events[..], [Event::Acquired { token, .. }] if token.get() == 42));
    assert!(machine.held(TTL - 1) && !machine.held(TTL), "counted from the first round");
}

#[test]
fn rejected_token_is_raised_again() {
    let higher = NodeReply::Higher { counter: token(50) };
    for first in [NodeReply::Raised, higher] {
        let mut machine = Machine::<3>::new();
        let requests = machine.acquire(0, Wait::Once);
        machine.reply(10, requests[0].op, locked(&requests[0], 41));
        let outputs = machine.reply(10, requests[1].op, locked(&requests[1], 41));
        assert_eq!(outputs.nodes(), [0, 1], "the guess fails whatever the third node replies");

        // At least one node has meanwhile seen 50, so the next round proposes 51.
        machine.reply(20, outputs.requests[0].op, first).assert_empty();
        let outputs = machine.reply(20, outputs.requests[1].op, higher);
        assert_eq!(outputs.nodes(), [0, 1]);
        for raise in outputs.requests {
            assert!(matches!(raise.kind, NodeRequest::Raise { token, .. } if token.get() == 51));
        }
    }
}

#[test]
fn next_guess_is_above_every_reported_counter() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    for (request, counter) in requests.iter().zip([99, 3, 4]) {
        machine.reply(10, request.op, busy(counter));
    }
    let requests = machine.acquire(20, Wait::Once);
    assert_eq!(guess_of(&requests[0]), token(100));
}

#[test]
fn tie_fails_and_releases_the_locked_nodes() {
    let mut machine = Machine::<4>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(10, requests[0].op, accepted(&requests[0])).assert_empty();
    machine.reply(10, requests[1].op, accepted(&requests[1])).assert_empty();
    machine.reply(10, requests[2].op, busy(1)).assert_empty();
    let outputs = machine.reply(10, requests[3].op, busy(1));
    assert!(outputs.events.is_empty());
    assert_eq!(outputs.nodes(), [0, 1]);
    for release in outputs.requests {
        assert_eq!(release.kind, NodeRequest::Release { nonce: nonce_of(&requests[0]) });
    }
}

/// Three callers that each try once may lock one node each. They must not all give up.
#[test]
fn single_try_retries_after_a_split_vote() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    machine.reply(0, requests[0].op, busy(1)).assert_empty();
    machine.reply(0, requests[1].op, busy(1)).assert_empty();
    let outputs = machine.reply(0, requests[2].op, accepted(&requests[2]));
    assert!(outputs.events.is_empty(), "no client has a majority");
    let (pause, requests) = machine.next_attempt(0);
    assert_eq!(requests.len(), 1, "every retry probes the same node, so one client wins");
    let outputs = machine.reply(pause, requests[0].op, busy(1));
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Busy }]);

    // If the first node always grants the lock and the others never do, the retries end.
    let mut machine = Machine::<3>::new();
    let mut now = 0;
    let mut requests = machine.acquire(now, Wait::Once);
    for retries in 0..10 {
        let mut outputs = machine.reply(now, requests[0].op, accepted(&requests[0]));
        requests.append(&mut outputs.requests);
        for other in &requests[1..] {
            outputs = machine.reply(now, other.op, busy(1));
        }
        if outputs.events == [Event::Denied { reason: DenyReason::Busy }] {
            assert_eq!(retries, 3);
            return;
        }
        let (pause, locks) = machine.next_attempt(now);
        requests = locks;
        now += pause;
    }
    panic!("the retries never end");
}

#[test]
fn unresponsive_node_delays_a_split_vote_only_briefly() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(0, requests[0].op, accepted(&requests[0])).assert_empty();
    machine.reply(0, requests[1].op, busy(1)).assert_empty();
    let (at, outputs) = machine.run();
    assert_eq!(outputs.nodes(), [0, 2], "the lock is released");
    // The machine waited for at most a quarter of the silent node's timeout.
    assert!(ms(at * 4) <= requests[2].respond_by, "{at}");
}

#[test]
fn round_is_decided_early_and_pending_nodes_are_released() {
    let mut machine = Machine::<5>::new();
    let requests = machine.acquire(0, Wait::Once);
    machine.reply(10, requests[0].op, accepted(&requests[0])).assert_empty();
    machine.reply(10, requests[1].op, busy(1)).assert_empty();
    machine.reply(10, requests[2].op, busy(1)).assert_empty();
    let outputs = machine.reply(10, requests[3].op, busy(1));
    assert_eq!(outputs.nodes(), [0, 4], "the fifth may have locked it");
}

#[test]
fn errors_do_not_count_as_votes() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    machine.fail(10, requests[0].op, Failure::NotSent).assert_empty();
    machine.reply(10, requests[1].op, accepted(&requests[1])).assert_empty();
    let outputs = machine.reply(10, requests[2].op, accepted(&requests[2]));
    assert!(matches!(outputs.events[..], [Event::Acquired { .. }]));

    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    machine.fail(10, requests[0].op, refused(false)).assert_empty();
    machine.reply(10, requests[1].op, accepted(&requests[1])).assert_empty();
    let outputs = machine.fail(10, requests[2].op, refused(false));
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Failed(refused(false)) }]);
    assert_eq!(outputs.nodes(), [1], "the other nodes executed nothing");
}

#[test]
fn permanent_refusal_by_a_majority_ends_the_wait() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.fail(10, requests[0].op, refused(true)).assert_empty();
    let outputs = machine.fail(10, requests[1].op, refused(true));
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Failed(refused(true)) }]);

    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.fail(10, requests[0].op, refused(true)).assert_empty();
    let outputs = machine.fail(10, requests[1].op, Failure::NotSent);
    assert!(outputs.events.is_empty(), "the second node may recover");
}

#[test]
fn unknown_outcome_does_not_carry_over_to_the_next_attempt() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    machine.reply(10, requests[0].op, busy(1)).assert_empty();
    machine.reply(10, requests[1].op, busy(1)).assert_empty();
    let outputs = machine.fail(10, requests[2].op, Failure::Unknown);
    assert_eq!(outputs.nodes(), [2]);
    let outputs = machine.reply(20, outputs.requests[0].op, NodeReply::Gone);
    assert_eq!(outputs.events, [Event::Closed]);

    let requests = machine.acquire(30, Wait::Once);
    machine.fail(40, requests[2].op, Failure::NotSent).assert_empty();
    machine.reply(40, requests[0].op, busy(1)).assert_empty();
    let outputs = machine.at(50, QuorumInput::Cancel);
    assert_eq!(outputs.nodes(), [1], "the second may have locked it, the third has not");
}

#[test]
fn lock_for_another_nonce_does_not_count_as_a_vote() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    let nonce = Nonce::from_bytes([9; 16]);
    for request in &requests {
        let counter = Some(guess_of(request));
        let other = NodeReply::Locked { nonce, term: span(TTL), accepted: true, counter };
        machine.reply(10, request.op, other);
    }
    assert!(!machine.held(10));
}

#[test]
fn failed_majority_ends_the_attempt_and_releases_the_rest() {
    let mut machine = Machine::<3>::new();
    let locks = machine.acquire(0, Wait::Once);
    machine.fail(10, locks[0].op, Failure::NotSent).assert_empty();
    let outputs = machine.fail(10, locks[1].op, Failure::NotSent);
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Failed(Failure::NotSent) }]);
    assert_eq!(outputs.nodes(), [2]);
    assert_eq!(outputs.requests[0].kind, NodeRequest::Release { nonce: nonce_of(&locks[2]) });

    // Three requests are polled, and fail before the other two are polled.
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
    let (_, outputs) = machine.run();
    let NodeRequest::Lock { nonce, .. } = sent[0].1 else { panic!("{sent:?}") };
    assert_ne!(nonce_of(&outputs.requests[0]), nonce, "no outcome is unknown, so the nonce is new");
}

#[test]
fn unresponsive_majority_is_retried_with_the_same_nonce() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(10, requests[0].op, accepted(&requests[0])).assert_empty();
    let (_, outputs) = machine.run();
    assert_eq!(outputs.nodes(), [0, 1, 2]);
    assert_eq!(nonce_of(&outputs.requests[0]), nonce_of(&requests[0]));
}

#[test]
fn unresponsive_node_leaves_time_for_phase_two() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    machine.reply(10, requests[0].op, accepted(&requests[0])).assert_empty();
    machine.reply(10, requests[1].op, locked(&requests[1], 41)).assert_empty();
    // The round waits for the third node, which could still accept the guess, until it times out.
    let (at, outputs) = machine.run();
    assert_eq!(outputs.nodes(), [0, 1]);
    machine.reply(at, outputs.requests[0].op, NodeReply::Raised).assert_empty();
    let outputs = machine.reply(at, outputs.requests[1].op, NodeReply::Raised);
    assert!(matches!(outputs.events[..], [Event::Acquired { token, .. }] if token.get() == 42));
}

#[test]
fn duplicate_reply_counts_once() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    for _ in 0..5 {
        machine.reply(10, requests[0].op, accepted(&requests[0])).assert_empty();
    }
    assert!(!machine.held(10));
}

#[test]
fn a_late_lock_is_released() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Once);
    for request in &requests[..2] {
        machine.reply(10, request.op, busy(1));
    }
    let outputs = machine.drain();
    outputs.assert_empty();
    // The third node had not replied when the round was decided, so its release is already pending.
    let outputs = machine.reply(20, requests[2].op, accepted(&requests[2]));
    assert!(!machine.held(20) && outputs.events.is_empty());
}

#[test]
fn released_needs_a_majority_and_closed_waits_for_the_rest() {
    let mut machine = Machine::<3>::new();
    let nonce = machine.hold(0);
    let outputs = machine.at(100, QuorumInput::Release);
    assert_eq!(outputs.nodes(), [0, 1, 2]);
    let requests = outputs.requests;
    assert_eq!(requests[0].kind, NodeRequest::Release { nonce });
    machine.reply(110, requests[0].op, NodeReply::Released).assert_empty();
    let outputs = machine.reply(110, requests[1].op, NodeReply::Gone);
    assert_eq!(outputs.events, [Event::Released { confirmed: true }]);
    let outputs = machine.at(120, QuorumInput::Acquire { entropy: [2; 16], wait: Wait::Once });
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::InUse }]);
    let outputs = machine.reply(130, requests[2].op, NodeReply::Released);
    assert_eq!(outputs.events, [Event::Closed]);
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
        let requests = machine.at(100, QuorumInput::Release).requests;
        let mut events = Vec::new();
        for (release, reply) in requests.iter().zip(replies) {
            events = machine.reply(110, release.op, reply).events;
        }
        assert_eq!(events, [Event::Released { confirmed: true }]);
        assert_eq!(machine.quorum.release_found_gone(), lost, "{replies:?}");
    }
}

#[test]
fn gone_after_a_repeated_release_is_not_a_loss() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let requests = machine.at(100, QuorumInput::Release).requests;
    machine.reply(110, requests[0].op, NodeReply::Gone);
    machine.fail(110, requests[1].op, Failure::Unknown);
    let (at, again) = machine.run();
    assert_eq!(again.nodes(), [1]);
    let outputs = machine.reply(at, again.requests[0].op, NodeReply::Gone);
    assert_eq!(outputs.events, [Event::Released { confirmed: true }]);
    assert!(!machine.quorum.release_found_gone());
}

#[test]
fn node_that_never_had_the_lock_counts_as_released() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(0, requests[2].op, busy(1)).assert_empty();
    for request in &requests[..2] {
        machine.reply(0, request.op, accepted(request));
    }
    let outputs = machine.at(100, QuorumInput::Release);
    assert_eq!(outputs.nodes(), [0, 1]);
    let outputs = machine.reply(110, outputs.requests[0].op, NodeReply::Released);
    assert_eq!(outputs.events, [Event::Released { confirmed: true }]);
}

#[test]
fn clock_going_back_ends_the_quorum_lease() {
    let mut machine = Machine::<3>::new();
    let nonce = machine.hold(5_000);
    let outputs = machine.at(4_000, QuorumInput::Tick);
    assert_eq!(outputs.events, [Event::Lost { reason: LossReason::ClockWentBack }]);
    assert!(outputs.requests.iter().all(|request| request.kind == NodeRequest::Release { nonce }));
    assert_eq!(outputs.nodes(), [0, 1, 2]);
}

#[test]
fn cancelled_round_is_released_on_every_node() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(10, requests[0].op, accepted(&requests[0])).assert_empty();
    let outputs = machine.at(20, QuorumInput::Cancel);
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Cancelled }]);
    assert_eq!(outputs.nodes(), [0, 1, 2]);
    // A lock that is granted while its release is in flight is released again.
    machine.reply(30, requests[1].op, accepted(&requests[1])).assert_empty();
    let outputs = machine.reply(40, outputs.requests[1].op, NodeReply::Gone);
    assert_eq!(outputs.nodes(), [1]);
}

/// If the next round reused the nonce, a delayed release would free the held lock (S8, S12).
#[test]
fn released_nonce_is_not_reused() {
    let mut machine = Machine::<3>::new();
    let first = machine.acquire(0, Wait::Forever);
    machine.reply(10, first[0].op, accepted(&first[0])).assert_empty();
    let (at, outputs) = machine.run();
    let again = outputs.requests;
    assert_eq!(nonce_of(&again[0]), nonce_of(&first[0]), "an unknown outcome keeps the nonce");
    machine.reply(at, again[0].op, locked(&again[0], 1)).assert_empty();
    machine.fail(at, again[1].op, refused(false)).assert_empty();
    let outputs = machine.fail(at, again[2].op, refused(false));
    assert_eq!(outputs.nodes(), [0, 1, 2], "the first locks of 1 and 2 were never answered");
    for release in outputs.requests {
        assert_eq!(release.kind, NodeRequest::Release { nonce: nonce_of(&first[0]) });
        machine.reply(at, release.op, NodeReply::Released);
    }
    let (_, outputs) = machine.run();
    assert_ne!(nonce_of(&outputs.requests[0]), nonce_of(&first[0]));
}

/// A node that answers "busy" to a repeated request may still receive the first one (S7).
#[test]
fn node_with_an_unanswered_lock_gets_a_release() {
    let mut machine = Machine::<3>::new();
    let first = machine.acquire(0, Wait::Forever);
    machine.fail(10, first[0].op, Failure::Unknown);
    machine.fail(10, first[1].op, Failure::Unknown);
    let (at, outputs) = machine.run();
    let again = outputs.requests;
    machine.reply(at, again[0].op, busy(1)).assert_empty();
    let outputs = machine.reply(at, again[1].op, busy(1));
    assert_eq!(outputs.nodes(), [0, 1, 2]);
}

/// An unsent repeat does not undo the node's grant (S7).
#[test]
fn locked_node_gets_a_release_even_if_the_repeat_was_not_sent() {
    let mut machine = Machine::<3>::new();
    let first = machine.acquire(0, Wait::Forever);
    machine.reply(10, first[0].op, accepted(&first[0])).assert_empty();
    let (at, outputs) = machine.run();
    let again = outputs.requests;
    assert_eq!(nonce_of(&again[0]), nonce_of(&first[0]));
    machine.fail(at, again[0].op, Failure::NotSent).assert_empty();
    let outputs = machine.reply(at, again[1].op, busy(1));
    assert_eq!(outputs.nodes(), [0, 1, 2]);
}

/// The reply identifies its node, so the other nodes get no release (S7).
#[test]
fn a_late_lock_is_released_on_its_node_alone() {
    let mut machine = Machine::<5>::new();
    let requests = machine.acquire(0, Wait::Once);
    for request in &requests[..3] {
        machine.reply(10, request.op, accepted(request));
    }
    let releases = machine.at(20, QuorumInput::Release).requests;
    for release in &releases {
        machine.reply(30, release.op, NodeReply::Gone);
    }
    let outputs = machine.reply(40, requests[3].op, accepted(&requests[3]));
    assert_eq!(outputs.nodes(), [3]);
}

#[test]
fn a_cancelled_acquire_does_not_go_on_to_phase_two() {
    let mut machine = Machine::<3>::new();
    let requests = machine.acquire(0, Wait::Forever);
    machine.reply(10, requests[0].op, locked(&requests[0], 41)).assert_empty();
    machine.at(20, QuorumInput::Cancel);
    let outputs = machine.reply(30, requests[1].op, locked(&requests[1], 41));
    assert!(
        outputs.requests.iter().all(|request| matches!(request.kind, NodeRequest::Release { .. }))
    );
}

/// An abandoned attempt sends no lock request, even while an older release is in flight (L8, S5).
#[test]
fn cancel_withdraws_unpolled_lock_requests() {
    let mut machine = Machine::<3>::new();
    let first = nonce_of(&machine.acquire(0, Wait::Forever)[0]);
    // No node replies. Run until the first nonce's release is in flight, and one of the next
    // nonce's locks has been polled.
    loop {
        machine.steps.count();
        match machine.quorum.poll() {
            QuorumOutput::Wait(timer) => {
                machine.last = timer.unwrap();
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
    let outputs = machine.drain();
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Cancelled }]);
    assert!(
        outputs.requests.iter().all(|request| matches!(request.kind, NodeRequest::Release { .. }))
    );
}

#[test]
fn failed_release_is_retried_before_it_expires() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let requests = machine.at(100, QuorumInput::Release).requests;
    machine.fail(110, requests[2].op, refused(false)).assert_empty();
    let (at, outputs) = machine.run();
    assert_eq!(outputs.nodes(), [2]);
    assert!(at < TTL / 2, "{at}");
}

#[test]
fn release_in_flight_is_resent_after_the_clock_goes_back() {
    let mut machine = Machine::<3>::new();
    machine.hold(100_000);
    assert_eq!(machine.at(100_100, QuorumInput::Release).nodes(), [0, 1, 2]);
    assert_eq!(machine.at(1_000, QuorumInput::Tick).nodes(), [0, 1, 2]);
}

#[test]
fn every_request_has_a_unique_sequence_number() {
    let mut machine = Machine::<3>::new();
    let mut requests = machine.acquire(0, Wait::Forever);
    for _ in 0..50 {
        requests.extend(machine.run().1.requests);
    }
    let mut numbers: Vec<_> = requests.iter().map(|request| request.op.sequence).collect();
    numbers.sort_unstable();
    numbers.dedup();
    assert_eq!(numbers.len(), requests.len());
}

#[test]
fn release_retry_does_not_disturb_the_next_round() {
    for entropy in 0..20 {
        let mut machine = Machine::<3>::new();
        let wait = Wait::Forever;
        let requests =
            machine.at(0, QuorumInput::Acquire { entropy: [entropy; 16], wait }).requests;
        let first = nonce_of(&requests[0]);
        let is_lock = |request: &Request| matches!(request.kind, NodeRequest::Lock { .. });

        // Find a round that is in flight two seconds after the first nonce's release was sent.
        let mut given_up = None;
        let (sent, round) = loop {
            let (at, outputs) = machine.run();
            if nonce_of(&outputs.requests[0]) == first && !is_lock(&outputs.requests[0]) {
                given_up = given_up.or(Some(at));
            }
            let round: Vec<_> = outputs.requests.into_iter().filter(is_lock).collect();
            match given_up {
                Some(given_up) if !round.is_empty() && at > given_up + 1_200 => break (at, round),
                Some(_) => {
                    for lock in round.iter().take(2) {
                        machine.fail(at, lock.op, Failure::NotSent);
                    }
                }
                None => {}
            }
        };

        for at in (sent..sent + 950).step_by(10) {
            machine.at(at, QuorumInput::Tick);
        }
        machine.reply(sent + 950, round[0].op, accepted(&round[0])).assert_empty();
        let outputs = machine.reply(sent + 950, round[1].op, accepted(&round[1]));
        assert!(matches!(outputs.events[..], [Event::Acquired { .. }]), "{entropy}: {outputs:?}");
    }
}

#[test]
fn requests_name_the_instance_and_the_generation() {
    let mut machine = Machine::<1>::new();
    for generation in 1..3 {
        let requests = machine.acquire(0, Wait::Once);
        assert_eq!((requests[0].op.instance, requests[0].op.generation), (7, generation));
        machine.reply(0, requests[0].op, busy(1));
    }
}

#[test]
fn equivalent_quorums_have_equal_canonical_states() {
    let states = |start: u64, earlier: u32| {
        let mut machine = Machine::<1>::new();
        for _ in 0..earlier {
            let requests = machine.acquire(start, Wait::Once);
            let busy_reply = NodeReply::Busy { retry_after: None, counter: None };
            machine.reply(start, requests[0].op, busy_reply);
        }
        let requests = machine.acquire(start, Wait::Once);
        let acquiring = machine.quorum.canonical(ms(start + 1));
        machine.reply(start + 2, requests[0].op, accepted(&requests[0]));
        let holding = machine.quorum.canonical(ms(start + 3));
        machine.at(start + 4, QuorumInput::Release);
        [acquiring, holding, machine.quorum.canonical(ms(start + 5))]
    };
    assert_eq!(states(1_000, 0), states(77_000, 2));
}

/// Request numbers also encode the node. Unless `canonical` allows for that, a search never ends
/// (S30).
#[test]
fn canonical_state_ignores_earlier_requests() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let states = [(); 2].map(|()| {
        let (at, outputs) = machine.run();
        let state = machine.quorum.canonical(ms(at));
        for request in outputs.requests {
            machine.reply(at, request.op, NodeReply::Renewed { term: span(TTL) });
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
            for request in machine.acquire(1, Wait::Once) {
                machine.reply(1, request.op, NodeReply::Busy { retry_after: None, counter: None });
            }
        }
        machine.hold(1);
        let releases = machine.at(2, QuorumInput::Release).requests;
        machine.reply(3, releases[0].op, NodeReply::Released);
        let outputs = machine.reply(3, releases[1].op, NodeReply::Released);
        assert!(matches!(outputs.events[..], [Event::Released { .. }]), "{outputs:?}");
        machine.quorum.canonical(ms(3))
    };
    assert_eq!(closing(0), closing(2));
}

#[test]
fn one_node_is_a_quorum_of_one() {
    let mut machine = Machine::<1>::new();
    machine.hold(0);
    assert!(machine.held(TTL - 1));
}

#[test]
fn sizes_are_pinned() {
    assert!(size_of::<Quorum<5>>() <= 1_900, "{}", size_of::<Quorum<5>>());
    assert!(size_of::<QuorumOutput>() <= 72, "{}", size_of::<QuorumOutput>());
}
