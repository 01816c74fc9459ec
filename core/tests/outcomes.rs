//! Unknown outcomes, late grants, releases and the end of a generation.
//!
//! An outcome is *unknown* if a request got no reply, so it may still take effect. A *generation*
//! lasts from one acquire to its `Closed` event. The main rules are that an unknown attempt is
//! retried with its nonce or released (S10), and that a grant for an abandoned attempt is released
//! and never held (S7). See also S5–S9, S12, S14, S16 and S29 in `docs/invariants.md`.

use crate::common::*;
use tenure_core::{
    DenyReason, Event, Failure, Input, LossReason, Nonce, OpId, Reply, RequestKind, Wait, Waiting,
};

#[test]
fn unknown_acquire_is_retried_for_half_the_ttl_then_released() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Forever).request();
    machine.fail(10, first.op, Failure::Unknown).assert_empty();

    // Every retry also has an unknown outcome, until the machine gives up and sends a release.
    let mut last_retry = 0;
    let (at, release) = loop {
        let (at, outputs) = machine.run();
        let request = outputs.request();
        assert_eq!(request.nonce(), first.nonce());
        last_retry = at.max(last_retry);
        if let [release] = machine.fail(at, request.op, Failure::Unknown).requests[..] {
            break (at, release);
        }
    };

    assert!((4_000..6_000).contains(&last_retry), "{last_retry}");
    assert_eq!(release.kind, RequestKind::Release { nonce: first.nonce() });

    // The next attempt has a new nonce.
    let fresh = machine.run().1.request();
    assert!(matches!(fresh.kind, RequestKind::Acquire { .. }));
    assert_ne!(fresh.nonce(), first.nonce());
    assert!(at < 6_000);
}

#[test]
fn timed_out_acquire_is_retried_with_the_same_nonce() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Once).request();
    let (at, outputs) = machine.run();
    assert!(ms(at) > first.respond_by);
    assert_eq!(outputs.request().nonce(), first.nonce());
}

#[test]
fn single_try_with_unknown_outcome_is_denied_and_released() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Once).request();
    let (at, outputs) = loop {
        let (at, outputs) = machine.run();
        if !outputs.events.is_empty() {
            break (at, outputs);
        }
    };
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Failed(Failure::Unknown) }]);
    // That is half the TTL, plus the last attempt's timeout and a pause.
    assert!(at <= 8_500, "{at}");
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce: first.nonce() });
}

#[test]
fn a_late_grant_is_released_and_never_held() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();

    // The caller cancels. The release overtakes the acquire, and finds nothing.
    let outputs = machine.at(100, Input::Cancel);
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Cancelled }]);
    let release = outputs.only_request();
    machine.reply(150, release.op, Reply::Gone).assert_events(&[Event::Closed]);

    // The acquire is granted after all, so it needs another release.
    let outputs = machine.reply(9_000, request.op, granted(request.nonce(), TOKEN, TTL));
    assert!(!machine.held(9_000));
    let release = outputs.request();
    assert_eq!(release.kind, RequestKind::Release { nonce: request.nonce() });
    machine.reply(9_010, release.op, Reply::Released).assert_empty();
}

#[test]
fn late_queue_entry_is_released() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);

    // The reply is for this machine, but for a request and a nonce that it no longer knows.
    let foreign = Nonce::from_bytes([8; 16]);
    let op = OpId { instance: INSTANCE, generation: 1, sequence: 99 };
    let reply = Reply::Enqueued { nonce: foreign, term: span(TTL), retry_after: None };
    let outputs = machine.reply(10, op, reply);
    assert_eq!(outputs.request().kind, RequestKind::Release { nonce: foreign });
}

#[test]
fn late_grant_of_the_held_nonce_is_ignored() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Forever).request();
    machine.fail(10, first.op, Failure::Unknown);
    let (at, outputs) = machine.run();
    let second = outputs.request();
    machine.reply(at, second.op, granted(first.nonce(), TOKEN, TTL));

    // The retry was granted. Neither the first request's reply nor a duplicate is released.
    machine.reply(at + 1, first.op, granted(first.nonce(), TOKEN, TTL)).assert_empty();
    machine.reply(at + 2, second.op, granted(first.nonce(), TOKEN, TTL)).assert_empty();
    assert!(machine.held(at + 2));
}

#[test]
fn late_grant_of_the_current_attempt_is_ignored() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Forever).request();
    machine.fail(10, first.op, Failure::Unknown);
    machine.reply(11, first.op, granted(first.nonce(), TOKEN, TTL)).assert_empty();
    assert!(!machine.held(11));
    let (_, outputs) = machine.run();
    assert_eq!(outputs.request().nonce(), first.nonce());
}

#[test]
fn grant_during_its_release_causes_a_second_release() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    let release = machine.at(100, Input::Cancel).only_request();

    // The grant arrives while the release is in flight, which may have reached the store first.
    machine.reply(110, request.op, granted(request.nonce(), TOKEN, TTL)).assert_empty();
    let second = machine.reply(120, release.op, Reply::Gone).request();
    assert_eq!(second.kind, RequestKind::Release { nonce: request.nonce() });
    machine.reply(130, second.op, Reply::Released).assert_events(&[Event::Closed]);
}

#[test]
fn grant_for_another_instance_is_ignored() {
    let mut machine = Machine::new(config());
    let op = OpId { instance: INSTANCE + 1, generation: 1, sequence: 1 };
    machine.reply(0, op, granted(Nonce::from_bytes([8; 16]), 1, TTL)).assert_empty();
}

#[test]
fn a_grant_that_comes_too_late_to_use_is_released() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Once).request();
    let reply = granted(request.nonce(), TOKEN, 3_900);
    // With a TTL of 3.9 s, the grace period of 2 s begins at 1.9 s.
    let outputs = machine.reply(1_900, request.op, reply);
    outputs.assert_events(&[Event::Denied { reason: DenyReason::TooLate }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce: request.nonce() });
}

#[test]
fn ttl_within_the_grace_period_ends_the_wait() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    let outputs = machine.reply(0, request.op, granted(request.nonce(), TOKEN, 2_000));
    outputs.assert_events(&[Event::Denied { reason: DenyReason::TooLate }]);
}

#[test]
fn replies_to_a_completed_request_change_nothing() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    machine.reply(4_001, renewal.op, Reply::Renewed { term: span(TTL) });
    for reply in [
        Reply::Gone,
        Reply::Released,
        busy(),
        Reply::NotYet { retry_after: None },
        Reply::Watching,
        Reply::Renewed { term: span(1) },
        granted(nonce, 5, 60_000),
    ] {
        machine.reply(4_002, renewal.op, reply).assert_empty();
        let held = machine.lease.held(ms(4_002)).unwrap();
        assert_eq!(held.token, token(1));
        assert!(machine.held(15_999) && !machine.held(16_000));
    }
}

#[test]
fn mismatched_reply_to_a_renewal_counts_as_unknown() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    machine.reply(4_001, renewal.op, busy()).assert_events(&[Event::AtRisk]);
    assert!(machine.held(11_999) && !machine.held(12_000));
}

#[test]
fn grant_for_another_nonce_is_released() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    let foreign = Nonce::from_bytes([8; 16]);
    let outputs = machine.reply(10, request.op, granted(foreign, TOKEN, TTL));
    assert!(!machine.held(10));
    assert_eq!(outputs.request().kind, RequestKind::Release { nonce: foreign });
}

/// `Promise::Place` means that a grant lasts as long as its queue entry. It has no TTL (D1, S3), so
/// in a reply to anything but a claim it must not count as the requested TTL.
#[test]
fn grant_without_a_ttl_is_valid_only_for_a_claim() {
    for waiting in [Waiting::Poll, Waiting::Queue] {
        let mut machine = Machine::new(config().waiting(waiting));
        let request = machine.acquire(0, Wait::Forever).request();
        let promise = tenure_core::Promise::Place;
        let reply = Reply::Granted { nonce: request.nonce(), token: token(TOKEN), promise };
        machine.reply(10, request.op, reply).assert_empty();
        assert!(!machine.held(10));
        let (_, outputs) = machine.run();
        assert_eq!(
            outputs.request().kind,
            request.kind,
            "it may have been executed, so it is repeated"
        );
    }
}

/// A duplicate of the refused request may have run, so one nonce would identify two attempts (S12).
#[test]
fn nonce_of_a_refused_request_is_not_reused() {
    for failure in [Failure::NotSent, refused(false)] {
        let mut machine = Machine::new(config());
        let first = machine.acquire(0, Wait::Forever).request();
        machine.fail(10, first.op, failure).assert_empty();
        let (at, outputs) = machine.run();
        let second = outputs.request();
        assert_ne!(second.nonce(), first.nonce());
        // The network duplicated the first request, and the store executed the copy.
        let outputs = machine.reply(at, first.op, granted(first.nonce(), TOKEN, TTL));
        assert_eq!(outputs.request().kind, RequestKind::Release { nonce: first.nonce() });
    }
}

/// A lease that is released before `Acquired` is polled does not report `Acquired` (C1).
#[test]
fn release_discards_an_unpolled_acquired_event() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Once).request();
    let reply = granted(request.nonce(), TOKEN, TTL);
    machine.push(10, Input::Reply { op: request.op, reply, as_of: None });
    let release = machine.at(20, Input::Release).request();
    let outputs = machine.reply(30, release.op, Reply::Released);
    outputs.assert_events(&[Event::Released { confirmed: true }, Event::Closed]);
}

#[test]
fn every_attempt_has_a_new_nonce() {
    let mut machine = Machine::new(config());
    let mut seen = std::collections::HashSet::new();
    let mut request = machine.acquire(0, Wait::Forever).request();
    let mut now = 0;
    for _ in 0..200 {
        assert!(seen.insert(request.nonce()));
        machine.reply(now, request.op, busy()).assert_empty();
        let (at, outputs) = machine.run();
        now = at;
        request = outputs.request();
    }
}

#[test]
fn release_is_sent_at_once_and_ends_validity() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    let outputs = machine.at(4_100, Input::Release);
    assert!(!machine.held(4_100));
    let release = outputs.request();
    assert_eq!(release.kind, RequestKind::Release { nonce });
    machine.reply(4_200, renewal.op, Reply::Renewed { term: span(TTL) }).assert_empty();
    let outputs = machine.reply(4_300, release.op, Reply::Released);
    outputs.assert_events(&[Event::Released { confirmed: true }, Event::Closed]);
}

#[test]
fn a_release_cancels_the_renewal_timer() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let release = machine.at(100, Input::Release).request();
    assert_eq!(machine.reply(200, release.op, Reply::Released).wait, None);
}

#[test]
fn gone_confirms_a_release() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let release = machine.at(100, Input::Release).request();
    let outputs = machine.reply(200, release.op, Reply::Gone);
    outputs.assert_events(&[Event::Released { confirmed: true }, Event::Closed]);
}

#[test]
fn gone_is_a_loss_only_before_the_deadline() {
    for (reply, at, lost) in
        [(Reply::Gone, TTL - 1, true), (Reply::Gone, TTL, false), (Reply::Released, TTL - 1, false)]
    {
        let mut machine = Machine::new(config());
        machine.hold(0, TOKEN);
        machine.tick(TTL - 100);
        let release = machine.at(TTL - 50, Input::Release).request();
        let outputs = machine.reply(at, release.op, reply);
        outputs.assert_events(&[Event::Released { confirmed: true }, Event::Closed]);
        assert_eq!(machine.lease.release_found_gone(), lost, "{reply:?} at {at}");
        machine.acquire_with(at, Wait::Once, 2);
        assert!(!machine.lease.release_found_gone(), "in the next generation");
    }
}

#[test]
fn gone_is_a_loss_only_for_a_release_that_was_sent_once() {
    for (failure, lost) in [
        (Some(Failure::NotSent), true),
        (Some(Failure::Unknown), false),
        (Some(refused(false)), false),
        (None, false),
    ] {
        let mut machine = Machine::new(config());
        machine.hold(0, TOKEN);
        let first = machine.at(100, Input::Release).request();
        if let Some(failure) = failure {
            machine.fail(110, first.op, failure);
        }
        let (at, outputs) = machine.run();
        let outputs = machine.reply(at, outputs.request().op, Reply::Gone);
        outputs.assert_events(&[Event::Released { confirmed: true }, Event::Closed]);
        assert_eq!(machine.lease.release_found_gone(), lost, "after {failure:?}");
    }
}

#[test]
fn gone_is_no_loss_for_the_release_of_another_attempt() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let own = machine.at(100, Input::Release).request();
    machine.fail(101, own.op, Failure::NotSent);
    let foreign = granted(Nonce::from_bytes([9; 16]), 2, TTL);
    let other = machine.reply(101, own.op, foreign).request();
    machine.reply(101, other.op, Reply::Gone).assert_empty();
    assert!(!machine.lease.release_found_gone());
}

#[test]
fn gone_is_always_a_loss_for_a_session_lock() {
    let mut machine = Machine::new(config().assurance(tenure_core::Assurance::Session));
    let request = machine.acquire(0, Wait::Once).request();
    let promise = tenure_core::Promise::Session;
    machine.reply(
        0,
        request.op,
        Reply::Granted { nonce: request.nonce(), token: token(TOKEN), promise },
    );
    let release = machine.at(2 * TTL, Input::Release).request();
    machine.reply(2 * TTL, release.op, Reply::Gone);
    assert!(machine.lease.release_found_gone());
}

#[test]
fn failed_release_is_retried_for_one_ttl() {
    for failure in [Failure::Unknown, Failure::NotSent, refused(false), refused(true)] {
        let mut machine = Machine::new(config());
        let nonce = machine.hold(0, TOKEN);
        let release = machine.at(100, Input::Release).request();
        machine.fail(110, release.op, failure).assert_empty();
        let (at, outputs) = loop {
            let (at, outputs) = machine.run();
            if !outputs.events.is_empty() {
                break (at, outputs);
            }
            let again = outputs.request();
            assert_eq!(again.kind, RequestKind::Release { nonce });
            machine.fail(at, again.op, failure).assert_empty();
        };
        outputs.assert_events(&[Event::Released { confirmed: false }, Event::Closed]);
        assert_eq!(at, 100 + TTL);
    }
}

#[test]
fn a_refused_release_is_retried_but_a_refused_acquire_is_not() {
    let mut machine = Machine::new(config().retry_refusals(true));
    let nonce = machine.hold(0, TOKEN);
    let release = machine.at(100, Input::Release).request();
    machine.fail(110, release.op, refused(true)).assert_empty();
    let (at, outputs) = machine.run();
    assert_eq!(outputs.request().kind, RequestKind::Release { nonce });
    let outputs = machine.reply(at, outputs.request().op, Reply::Released);
    outputs.assert_events(&[Event::Released { confirmed: true }, Event::Closed]);

    let request = machine.acquire(at, Wait::Forever).request();
    let denied = Event::Denied { reason: DenyReason::Failed(refused(true)) };
    machine.fail(at, request.op, refused(true)).assert_events(&[denied, Event::Closed]);
}

/// A session lock never expires, so a refused or unanswered release closes the session (L1, S7).
#[test]
fn failed_session_release_becomes_a_disconnect() {
    let release = |machine: &mut Machine| {
        let request = machine.acquire(0, Wait::Once).request();
        let promise = tenure_core::Promise::Session;
        let reply = Reply::Granted { nonce: request.nonce(), token: token(TOKEN), promise };
        machine.reply(0, request.op, reply);
        machine.at(100, Input::Release).request()
    };
    let sessions = config().assurance(tenure_core::Assurance::Session);
    let session = || Machine::new(sessions);

    // A release with an unknown outcome or a permanent refusal closes the session at once.
    for (failure, retry) in
        [(Failure::Unknown, false), (refused(true), false), (refused(true), true)]
    {
        let mut machine = Machine::new(sessions.retry_refusals(retry));
        let released = release(&mut machine);
        let disconnect = machine.fail(110, released.op, failure).request();
        assert_eq!(disconnect.kind, RequestKind::Disconnect { nonce: released.nonce() });
        let outputs = machine.reply(120, disconnect.op, Reply::Released);
        outputs.assert_events(&[Event::Released { confirmed: false }, Event::Closed]);
    }

    // Any other failure is retried for one TTL first.
    for failure in [Failure::NotSent, refused(false)] {
        let mut machine = session();
        let mut request = release(&mut machine);
        let mut now = 110;
        while request.kind == (RequestKind::Release { nonce: request.nonce() }) {
            machine.fail(now, request.op, failure).assert_empty();
            let (at, outputs) = machine.run();
            now = at;
            request = outputs.request();
        }
        assert_eq!(now, 100 + TTL);
        assert_eq!(request.kind, RequestKind::Disconnect { nonce: request.nonce() });
        machine.fail(now, request.op, failure).assert_empty();
        let (at, outputs) = machine.run();
        let outputs = machine.reply(at, outputs.request().op, Reply::Released);
        outputs.assert_events(&[Event::Released { confirmed: false }, Event::Closed]);
    }
}

/// An unbounded `retry_after` on a `Disconnect` would keep the generation open (L7).
#[test]
fn retry_after_delays_a_release_but_not_a_disconnect() {
    let later = |permanent| Failure::Refused { permanent, retry_after: Some(span(3_000)) };
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let release = machine.at(100, Input::Release).request();
    machine.fail(110, release.op, later(false)).assert_empty();
    assert_eq!(machine.run().0, 3_110);

    for permanent in [false, true] {
        let mut machine = Machine::new(config().assurance(tenure_core::Assurance::Session));
        let request = machine.acquire(0, Wait::Forever).request();
        let disconnect = machine.fail(10, request.op, Failure::Unknown).request();
        assert!(matches!(disconnect.kind, RequestKind::Disconnect { .. }));
        machine.at(20, Input::Cancel);
        machine.fail(30, disconnect.op, later(permanent));
        let (at, outputs) = machine.run();
        assert_eq!(outputs.request().kind, disconnect.kind);
        assert!(at < 1_000, "{at}");
    }
}

#[test]
fn session_loss_ends_its_pending_release() {
    let mut machine = Machine::new(config().assurance(tenure_core::Assurance::Session));
    let request = machine.acquire(0, Wait::Once).request();
    let nonce = request.nonce();
    let promise = tenure_core::Promise::Session;
    machine.reply(0, request.op, Reply::Granted { nonce, token: token(TOKEN), promise });
    machine.at(100, Input::Release).request();
    machine.at(110, Input::SessionLost { nonce: Nonce::from_bytes([9; 16]) }).assert_empty();
    let outputs = machine.at(120, Input::SessionLost { nonce });
    outputs.assert_events(&[Event::Released { confirmed: false }, Event::Closed]);
}

#[test]
fn released_lease_never_reports_lost() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    machine.at(11_999, Input::Release).request();
    for now in (12_000..60_000).step_by(500) {
        let outputs = machine.tick(now);
        assert!(!outputs.events.iter().any(|event| matches!(event, Event::Lost { .. })));
    }
}

#[test]
fn release_preempts_a_hanging_cleanup() {
    let mut machine = Machine::new(config());
    let foreign = Nonce::from_bytes([8; 16]);
    let nonce = machine.hold(0, TOKEN);
    let op = OpId { instance: INSTANCE, generation: 1, sequence: 99 };
    let hung = machine.reply(10, op, granted(foreign, 9, TTL)).request();
    assert_eq!(hung.kind, RequestKind::Release { nonce: foreign });
    let release = machine.at(20, Input::Release).request();
    assert_eq!(release.kind, RequestKind::Release { nonce });
    let outputs = machine.reply(30, release.op, Reply::Released);
    outputs.assert_events(&[Event::Released { confirmed: true }]);
    let again = outputs.only_request();
    assert_eq!(again.kind, RequestKind::Release { nonce: foreign });
    machine.reply(40, again.op, Reply::Released).assert_events(&[Event::Closed]);
}

#[test]
fn at_most_three_cleanups_are_kept_and_each_is_sent() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    for foreign in 0..50 {
        let op = OpId { instance: INSTANCE, generation: 1, sequence: 1_000 + u32::from(foreign) };
        let reply = granted(Nonce::from_bytes([foreign; 16]), 1, TTL);
        machine.push(1, Input::Reply { op, reply, as_of: None });
    }

    let mut outputs = machine.drain();
    for round in 1..10 {
        let [release] = outputs.requests[..] else {
            assert_eq!(round, 4, "the machine keeps three cleanups");
            return;
        };
        assert!(matches!(release.kind, RequestKind::Release { .. }));
        outputs = machine.reply(2, release.op, Reply::Released);
    }
    panic!("the releases never end");
}

/// Two hanging releases must not starve a third (L7).
#[test]
fn unanswered_cleanups_are_retried_in_rotation() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Once).request();
    machine.reply(0, request.op, busy());
    for foreign in 1..4 {
        let op = OpId { instance: INSTANCE, generation: 1, sequence: 1_000 + u32::from(foreign) };
        let reply = granted(Nonce::from_bytes([foreign; 16]), 1, TTL);
        machine.push(1, Input::Reply { op, reply, as_of: None });
    }
    let mut tried = vec![machine.drain().request().nonce()];
    while tried.len() < 6 {
        tried.push(machine.run().1.request().nonce());
    }
    tried[..3].sort();
    tried[3..].sort();
    assert_eq!(tried[..3], [1, 2, 3].map(|foreign| Nonce::from_bytes([foreign; 16])));
    assert_eq!(tried[..3], tried[3..]);
}

#[test]
fn requested_release_is_never_evicted() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let release = machine.at(10, Input::Release).request();
    machine.fail(11, release.op, Failure::NotSent);
    for foreign in 0..50 {
        let op = OpId { instance: INSTANCE, generation: 1, sequence: 1_000 + u32::from(foreign) };
        let reply = granted(Nonce::from_bytes([foreign; 16]), 1, TTL);
        machine.push(12, Input::Reply { op, reply, as_of: None });
    }
    let mut events = machine.drain().events;
    for now in (100..60_000).step_by(100) {
        events.extend(machine.tick(now).events);
    }
    assert_eq!(events, [Event::Released { confirmed: false }, Event::Closed]);
}

#[test]
fn cancel_withdraws_an_unpolled_request() {
    let mut machine = Machine::new(config());
    machine.push(0, Input::Acquire { entropy: [1; 16], wait: Wait::Forever });
    machine.push(5, Input::Cancel);
    let outputs = machine.drain();
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Cancelled }, Event::Closed]);
    assert!(outputs.requests.is_empty());
}

#[test]
fn send_time_is_the_last_handle_before_the_poll() {
    let mut machine = Machine::new(config());
    machine.push(0, Input::Acquire { entropy: [1; 16], wait: Wait::Once });
    machine.push(700, Input::Tick);
    let request = machine.drain().request();
    machine.reply(800, request.op, granted(request.nonce(), TOKEN, TTL));
    assert!(machine.held(12_699) && !machine.held(12_700));
}

#[test]
fn second_acquire_is_denied_and_the_lease_continues() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let outputs = machine.acquire(10, Wait::Forever);
    outputs.assert_events(&[Event::Denied { reason: DenyReason::InUse }]);
    assert!(outputs.requests.is_empty() && machine.held(10));
}

#[test]
fn a_closed_machine_starts_a_new_generation() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let release = machine.at(10, Input::Release).request();
    let outputs = machine.acquire(11, Wait::Forever);
    outputs.assert_events(&[Event::Denied { reason: DenyReason::InUse }]);
    machine.reply(12, release.op, Reply::Released);
    let request = machine.acquire_with(13, Wait::Forever, 2).request();
    assert_eq!(request.op.generation, 2);
    machine.reply(14, request.op, granted(request.nonce(), 2, TTL));
    assert!(machine.held(14));
}

#[test]
fn closed_is_reported_before_a_new_generation_starts() {
    let mut machine = Machine::new(config());
    machine.push(0, Input::Acquire { entropy: [1; 16], wait: Wait::Forever });
    machine.push(1, Input::Cancel);
    assert!(matches!(
        machine.lease.poll(),
        tenure_core::Output::Event { event: Event::Denied { .. }, generation: 1 }
    ));
    machine.push(2, Input::Acquire { entropy: [2; 16], wait: Wait::Forever });
    let outputs = machine.drain();
    outputs.assert_events(&[Event::Denied { reason: DenyReason::InUse }, Event::Closed]);
}

#[test]
fn cancel_while_holding_releases_and_release_while_waiting_cancels() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(0, TOKEN);
    let release = machine.at(10, Input::Cancel).request();
    assert_eq!(release.kind, RequestKind::Release { nonce });

    let mut machine = Machine::new(config());
    machine.acquire(0, Wait::Forever).request();
    machine
        .at(10, Input::Release)
        .assert_events(&[Event::Denied { reason: DenyReason::Cancelled }]);
}

#[test]
fn token_regression_is_reported_and_the_highest_is_kept() {
    let mut machine = Machine::new(config());
    machine.hold(0, 7);
    let release = machine.at(10, Input::Release).request();
    machine.reply(20, release.op, Reply::Released);
    for got in [7, 3] {
        let request = machine.acquire_with(30, Wait::Once, 2).request();
        let outputs = machine.reply(40, request.op, granted(request.nonce(), got, TTL));
        let went_back = Event::TokenWentBack { seen: token(7), got: token(got) };
        assert_eq!(outputs.events[0], went_back);
        assert!(matches!(outputs.events[1], Event::Acquired { .. }));
        assert_eq!(machine.lease.highest_token(), Some(token(7)));
        let release = machine.at(50, Input::Release).request();
        machine.reply(60, release.op, Reply::Released);
    }
}

#[test]
fn waiter_remembers_the_holders_token() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    let reply = Reply::Busy { retry_after: None, holder: Some(token(41)) };
    machine.reply(1, request.op, reply);
    let (at, outputs) = machine.run();
    let request = outputs.request();
    let outputs = machine.reply(at, request.op, granted(request.nonce(), TOKEN, TTL));
    assert_eq!(outputs.events[0], Event::TokenWentBack { seen: token(41), got: token(1) });
}

#[test]
fn release_after_a_loss_does_nothing() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    let outputs = machine.reply(4_001, renewal.op, Reply::Gone);
    outputs.assert_events(&[Event::Lost { reason: LossReason::Gone }, Event::Closed]);
    machine.at(4_002, Input::Release).assert_empty();
    machine.at(4_003, Input::Cancel).assert_empty();
}

#[test]
fn the_canonical_state_keeps_a_released_leases_deadline_until_it_passes() {
    // Both machines release at the same time, with the deadlines `TTL - 1` and `TTL`.
    let canonical = |now| {
        [TTL - 1, TTL].map(|ttl| {
            let mut machine = Machine::new(config());
            let acquire = machine.acquire(0, Wait::Once).request();
            machine.reply(0, acquire.op, granted(acquire.nonce(), TOKEN, ttl));
            machine.at(100, Input::Release);
            machine.lease.canonical(ms(now))
        })
    };
    let [early, late] = canonical(TTL - 2);
    let [passed, due] = canonical(TTL);
    assert_ne!(early, late);
    assert_eq!(passed, due);
}

#[test]
fn no_session_is_forgotten_while_disconnects_fail() {
    let mut machine = Machine::new(config().assurance(tenure_core::Assurance::Session));
    let mut sessions = vec![machine.acquire(0, Wait::Forever).request().nonce()];
    for now in (0..60_000).step_by(100) {
        for request in machine.tick(now).requests {
            if let RequestKind::Acquire { nonce, .. } = request.kind {
                sessions.push(nonce);
            } else if now > 30_000 {
                sessions.retain(|nonce| *nonce != request.nonce());
                let reply = Reply::Released;
                machine.push(now, Input::Reply { op: request.op, reply, as_of: None });
            }
        }
    }
    assert!(sessions.len() <= 1, "{sessions:?}");
}
