//! Waiting: polled, hinted, in the store. S27, L3, L6.

use crate::common::*;
use tenure_core::{
    Assurance, Basis, DenyReason, Event, Failure, Input, Instant, Nonce, Promise, Reply,
    RequestKind, Wait, Waiting,
};

#[test]
fn a_try_is_one_answer() {
    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Once).request();
    let said = machine.reply(5, asked.op, busy());
    said.events(&[Event::Denied { reason: DenyReason::Busy }, Event::Closed]);
    assert!(said.requests.is_empty());
}

#[test]
fn a_limit_that_has_passed_is_a_try() {
    let mut machine = Machine::new(config());
    let asked = machine.acquire(10, Wait::Until(ms(10))).request();
    machine.reply(15, asked.op, granted(asked.nonce(), 1, TERM));
    assert!(machine.held(15));
}

#[test]
fn polls_between_the_floor_and_the_ceiling() {
    let mut machine = Machine::new(config().poll_pause(span(20), span(1_000)));
    let mut asked = machine.acquire(0, Wait::Forever).request();
    let (mut now, mut pauses) = (0, Vec::new());
    for _ in 0..300 {
        machine.reply(now, asked.op, busy());
        let (at, said) = machine.run();
        pauses.push(at - now);
        (now, asked) = (at, said.request());
    }
    assert!(pauses.iter().all(|pause| (20..=1_001).contains(pause)), "{pauses:?}");
    assert!(pauses[0] <= 61 && pauses.iter().any(|&pause| pause > 500), "{pauses:?}");
    pauses.dedup();
    assert!(pauses.len() > 250, "not spread: {pauses:?}");
}

#[test]
fn two_waiters_do_not_poll_in_step() {
    let polls = |entropy| {
        let mut machine = Machine::new(config());
        let mut asked = machine.acquire_with(0, Wait::Forever, entropy).request();
        let mut now = 0;
        core::iter::from_fn(move || {
            machine.reply(now, asked.op, busy());
            let (at, said) = machine.run();
            (now, asked) = (at, said.request());
            Some(at)
        })
        .take(10)
        .collect::<Vec<_>>()
    };
    assert_ne!(polls(1), polls(2));
    assert_eq!(polls(1), polls(1));
}

#[test]
fn does_not_wait_longer_than_the_holder_has_left() {
    let mut machine = Machine::new(config().poll_pause(span(500), span(60_000)));
    let mut asked = machine.acquire(0, Wait::Forever).request();
    let mut now = 0;
    for _ in 0..50 {
        let reply = Reply::Busy { retry_after: Some(span(700)), holder: None };
        machine.reply(now, asked.op, reply);
        let (at, said) = machine.run();
        assert!(at - now <= 1_201, "{}", at - now);
        (now, asked) = (at, said.request());
    }
}

#[test]
fn the_wait_ends_at_its_limit_and_says_what_it_met() {
    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Until(ms(10))).request();
    machine.reply(5, asked.op, busy()).nothing();
    let (at, said) = machine.run();
    assert_eq!(at, 10);
    said.events(&[Event::Denied { reason: DenyReason::Busy }, Event::Closed]);

    // Busy, as long as the question under way at the limit is not overdue by itself.
    let mut machine = Machine::new(config().poll_pause(span(20), span(20)));
    let asked = machine.acquire(0, Wait::Until(ms(40))).request();
    machine.reply(5, asked.op, busy()).nothing();
    let asked = machine.run().1.request();
    assert_eq!(asked.respond_by, ms(40));
    let said = machine.tick(40);
    said.events(&[Event::Denied { reason: DenyReason::Busy }]);
    assert_eq!(said.only_request().kind, RequestKind::Release { nonce: asked.nonce() });

    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Until(ms(10))).request();
    machine.fail(5, asked.op, Failure::NotSent).nothing();
    let (_, said) = machine.run();
    said.events(&[Event::Denied { reason: DenyReason::Failed(Failure::NotSent) }, Event::Closed]);
}

#[test]
fn a_poll_that_the_limit_cuts_short_is_undone_and_the_lock_is_still_busy() {
    for (limit, failed_at, failure, is_busy) in [
        (125, 115, Failure::Unknown, true),
        (125, 115, Failure::NotSent, true),
        (125, 115, refused(false), false),
        (125, 30, Failure::Unknown, false),
        // It has had its whole timeout.
        (2_030, 2_020, Failure::Unknown, false),
    ] {
        let mut machine = Machine::new(config().poll_pause(span(20), span(20)));
        let asked = machine.acquire(0, Wait::Until(ms(limit))).request();
        machine.reply(5, asked.op, busy()).nothing();
        let asked = machine.tick(25).request();
        machine.fail(failed_at, asked.op, failure).nothing();
        let said = machine.tick(limit);
        let reason = if is_busy { DenyReason::Busy } else { DenyReason::Failed(failure) };
        assert_eq!(said.events[0], Event::Denied { reason }, "{failure:?} at {failed_at}");
        if failure == Failure::Unknown {
            assert_eq!(said.only_request().kind, RequestKind::Release { nonce: asked.nonce() });
        }
    }
}

#[test]
fn a_blocking_request_that_was_never_sent_has_not_found_the_lock_busy() {
    let mut machine = Machine::new(config().waiting(Waiting::Block).assurance(Assurance::Session));
    let asked = machine.acquire(0, Wait::Until(ms(100))).request();
    machine.fail(90, asked.op, Failure::NotSent).nothing();
    let reason = DenyReason::Failed(Failure::NotSent);
    machine.tick(100).events(&[Event::Denied { reason }, Event::Closed]);
}

#[test]
fn a_grant_at_the_limit_is_released() {
    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Until(ms(10))).request();
    assert_eq!(asked.respond_by, ms(10));
    let said = machine.reply(10, asked.op, granted(asked.nonce(), 1, TERM));
    said.events(&[Event::Denied { reason: DenyReason::Failed(Failure::Unknown) }]);
    assert_eq!(said.only_request().kind, RequestKind::Release { nonce: asked.nonce() });
}

#[test]
fn a_wrong_password_is_denied_at_once() {
    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Forever).request();
    let said = machine.fail(5, asked.op, refused(true));
    said.events(&[Event::Denied { reason: DenyReason::Failed(refused(true)) }, Event::Closed]);
}

#[test]
fn the_store_s_retry_after_is_kept() {
    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Forever).request();
    let failure = Failure::Refused { permanent: false, retry_after: Some(span(3_000)) };
    machine.fail(0, asked.op, failure).nothing();
    assert_eq!(machine.run().0, 3_000);
}

#[test]
fn a_hint_polls_at_once_and_never_grants() {
    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Forever).request();
    machine.at(1, Input::Hint).nothing();
    // It came while a request was under way: asked once more, and only once.
    let again = machine.reply(2, asked.op, busy()).request();
    machine.reply(3, again.op, busy()).nothing();
    let asked = machine.at(4, Input::Hint).request();
    assert!(!machine.held(4));
    machine.reply(5, asked.op, granted(asked.nonce(), 1, TERM));
    machine.at(6, Input::Hint).nothing();
}

fn watched() -> tenure_core::LeaseConfigBuilder {
    config().waiting(Waiting::PollAndWatch)
}

#[test]
fn watches_once_while_it_polls_and_asks_again_when_the_watch_stands() {
    let mut machine = Machine::new(watched());
    let asked = machine.acquire(0, Wait::Forever).request();
    let watch = machine.reply(1, asked.op, busy()).request();
    assert!(matches!(watch.kind, RequestKind::Watch { .. }));
    let asked = machine.reply(2, watch.op, Reply::Watching).request();
    assert!(matches!(asked.kind, RequestKind::Acquire { .. }));
    machine.reply(3, asked.op, busy()).nothing();
    let asked = machine.at(4, Input::Hint).request();
    let said = machine.reply(5, asked.op, granted(asked.nonce(), 1, TERM));
    assert!(matches!(said.events[..], [Event::Acquired { .. }]));
    assert_eq!(said.only_request().kind, RequestKind::Unwatch { nonce: watch.nonce() });
}

#[test]
fn a_watch_that_failed_is_asked_for_again_and_polling_goes_on() {
    let mut machine = Machine::new(watched());
    let asked = machine.acquire(0, Wait::Forever).request();
    let watch = machine.reply(1, asked.op, busy()).request();
    machine.fail(2, watch.op, Failure::Unknown).nothing();
    let (at, said) = machine.run();
    let watch = machine.reply(at, said.request().op, busy()).request();
    assert!(matches!(watch.kind, RequestKind::Watch { .. }));
}

#[test]
fn a_cancelled_wait_ends_its_watch_before_it_closes() {
    let mut machine = Machine::new(watched());
    let asked = machine.acquire(0, Wait::Forever).request();
    let watch = machine.reply(1, asked.op, busy()).request();
    machine.reply(2, watch.op, Reply::Watching);
    machine.push(3, Input::Cancel);
    let said = machine.drain();
    assert_eq!(said.events.first(), Some(&Event::Denied { reason: DenyReason::Cancelled }));
    assert!(said.requests.iter().any(|asked| matches!(asked.kind, RequestKind::Unwatch { .. })));
}

#[test]
fn a_flood_of_hints_makes_one_request_at_a_time() {
    let mut machine = Machine::new(watched());
    let asked = machine.acquire(0, Wait::Forever).request();
    for _ in 0..100 {
        machine.at(1, Input::Hint).nothing();
    }
    machine.reply(2, asked.op, busy());
    for _ in 0..100 {
        let said = machine.at(3, Input::Hint);
        assert!(said.requests.len() <= 1);
    }
}

fn blocking() -> tenure_core::LeaseConfigBuilder {
    config().waiting(Waiting::Block).assurance(Assurance::Session)
}

/// C5: A waiter that reaches its timeout on a blocking store gets `Busy`, not a failure.
#[test]
fn a_blocking_store_is_asked_once_for_as_long_as_the_caller_waits() {
    let mut machine = Machine::new(blocking());
    let asked = machine.acquire(0, Wait::Until(ms(900_000))).request();
    assert!(matches!(asked.kind, RequestKind::Acquire { block: true, .. }));
    assert_eq!(asked.respond_by, ms(900_000));
    let promise = Promise::Session;
    let reply = Reply::Granted { nonce: asked.nonce(), token: token(1), promise };
    let said = machine.reply(600_000, asked.op, reply);
    let basis = Basis::Session { last_ok: ms(0) };
    assert_eq!(said.events, [Event::Acquired { token: token(1), basis }]);
    assert!(matches!(said.only_request().kind, RequestKind::Renew { .. }), "probed at once");

    let mut machine = Machine::new(blocking());
    machine.acquire(0, Wait::Until(ms(900_000))).request();
    machine.tick(900_000).events(&[Event::Denied { reason: DenyReason::Busy }]);

    let mut machine = Machine::new(blocking());
    let asked = machine.acquire(0, Wait::Forever).request();
    assert_eq!(asked.respond_by, Instant::NEVER);
    let mut machine = Machine::new(blocking());
    let asked = machine.acquire(0, Wait::Once).request();
    assert!(matches!(asked.kind, RequestKind::Acquire { block: false, .. }));
    assert!(asked.respond_by < ms(TERM), "silence is no answer to who does not wait");
}

#[test]
fn a_cancelled_blocking_acquire_disconnects() {
    let mut machine = Machine::new(blocking());
    let asked = machine.acquire(0, Wait::Forever).request();
    let said = machine.at(10, Input::Cancel);
    said.events(&[Event::Denied { reason: DenyReason::Cancelled }]);
    assert_eq!(said.only_request().kind, RequestKind::Disconnect { nonce: asked.nonce() });
}

#[test]
fn an_unknown_acquire_on_a_session_is_never_asked_about_again() {
    let mut machine = Machine::new(config().assurance(Assurance::Session));
    let asked = machine.acquire(0, Wait::Forever).request();
    let said = machine.fail(10, asked.op, Failure::Unknown);
    assert_eq!(said.request().kind, RequestKind::Disconnect { nonce: asked.nonce() });
    let (_, said) = machine.run();
    assert_ne!(said.request().nonce(), asked.nonce());
}

#[test]
fn blocking_for_a_term_is_refused() {
    let error = config().waiting(Waiting::Block).build().unwrap_err();
    assert_eq!(error, tenure_core::ConfigError::BlockingNeedsSession);
}

#[test]
fn the_end_of_its_session_starts_a_waiter_over_and_that_of_another_does_not() {
    let mut machine = Machine::new(blocking());
    let asked = machine.acquire(0, Wait::Forever).request();
    let stranger = Nonce::from_bytes([9; 16]);
    machine.at(10, Input::SessionLost { nonce: stranger }).nothing();
    let promise = Promise::Session;
    let reply = Reply::Granted { nonce: asked.nonce(), token: token(1), promise };
    machine.reply(20, asked.op, reply);
    assert!(machine.held(20));

    let mut machine = Machine::new(blocking());
    let asked = machine.acquire(0, Wait::Forever).request();
    machine.at(20, Input::SessionLost { nonce: asked.nonce() }).nothing();
    let (at, said) = machine.run();
    assert_ne!(said.request().nonce(), asked.nonce());
    assert!(at < 2_000, "{at}");
}

/// S12: A nonce whose release is in flight must not be requested.
#[test]
fn a_grant_of_a_nonce_that_only_a_watch_has_named_is_released_and_another_is_asked_for() {
    let mut machine = Machine::new(config().waiting(Waiting::PollAndWatch));
    let asked = machine.acquire(0, Wait::Forever).request();
    let watch = machine.reply(10, asked.op, busy()).only_request();
    assert!(matches!(watch.kind, RequestKind::Watch { .. }) && watch.nonce() != asked.nonce());
    let said = machine.reply(20, asked.op, granted(watch.nonce(), 1, TERM));
    assert_eq!(said.request().kind, RequestKind::Release { nonce: watch.nonce() });
    let again = machine.at(30, Input::Hint).request();
    assert!(matches!(again.kind, RequestKind::Acquire { .. }), "{again:?}");
    assert_ne!(again.nonce(), watch.nonce());
}
