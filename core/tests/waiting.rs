//! Waiting for a lock by polling, with wake-ups (`Input::Hint`), or with a blocking request.
//!
//! A wake-up never grants the lock (S27), waiters always poll as well (L3), and their pauses are
//! random (L6). The *floor* and *ceiling* are the shortest and longest pause between polls. Times
//! are in milliseconds.

use crate::common::*;
use tenure_core::{
    Assurance, Basis, DenyReason, Event, Failure, Input, Instant, Nonce, Promise, Reply,
    RequestKind, Wait, Waiting,
};

#[test]
fn single_try_ends_at_the_first_busy_reply() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Once).request();
    let outputs = machine.reply(5, request.op, busy());
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Busy }, Event::Closed]);
    assert!(outputs.requests.is_empty());
}

#[test]
fn past_deadline_acts_as_a_single_try() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(10, Wait::Until(ms(10))).request();
    machine.reply(15, request.op, granted(request.nonce(), TOKEN, TTL));
    assert!(machine.held(15));
}

#[test]
fn polls_between_the_floor_and_the_ceiling() {
    let mut machine = Machine::new(config().poll_pause(span(20), span(1_000)));
    let mut request = machine.acquire(0, Wait::Forever).request();
    let mut now = 0;
    let mut pauses = Vec::new();
    for _ in 0..300 {
        machine.reply(now, request.op, busy());
        let (at, outputs) = machine.run();
        pauses.push(at - now);
        now = at;
        request = outputs.request();
    }

    // The pauses start short, grow, and rarely repeat. The driver rounds times up by at most 1 ms.
    assert!(pauses.iter().all(|pause| (20..=1_001).contains(pause)), "{pauses:?}");
    assert!(pauses[0] <= 61 && pauses.iter().any(|&pause| pause > 500), "{pauses:?}");
    pauses.dedup();
    assert!(pauses.len() > 250, "too little jitter: {pauses:?}");
}

#[test]
fn two_waiters_do_not_poll_in_step() {
    let polls = |entropy| {
        let mut machine = Machine::new(config());
        let mut request = machine.acquire_with(0, Wait::Forever, entropy).request();
        let mut now = 0;
        let mut times = Vec::new();
        for _ in 0..10 {
            machine.reply(now, request.op, busy());
            let (at, outputs) = machine.run();
            now = at;
            request = outputs.request();
            times.push(at);
        }
        times
    };
    assert_ne!(polls(1), polls(2));
    assert_eq!(polls(1), polls(1));
}

#[test]
fn poll_pause_is_capped_by_the_holders_remaining_ttl() {
    let mut machine = Machine::new(config().poll_pause(span(500), span(60_000)));
    let mut request = machine.acquire(0, Wait::Forever).request();
    let mut now = 0;
    for _ in 0..50 {
        let reply = Reply::Busy { retry_after: Some(span(700)), holder: None };
        machine.reply(now, request.op, reply);
        let (at, outputs) = machine.run();
        // The pause is at most the holder's 700, plus jitter of up to the floor, plus 1 for
        // rounding.
        assert!(at - now <= 1_201, "{}", at - now);
        now = at;
        request = outputs.request();
    }
}

#[test]
fn wait_ends_at_its_deadline_with_the_last_reason() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Until(ms(10))).request();
    machine.reply(5, request.op, busy()).assert_empty();
    let (at, outputs) = machine.run();
    assert_eq!(at, 10);
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Busy }, Event::Closed]);

    // The reason is still `Busy` if the wait's deadline cuts a poll short.
    let mut machine = Machine::new(config().poll_pause(span(20), span(20)));
    let request = machine.acquire(0, Wait::Until(ms(40))).request();
    machine.reply(5, request.op, busy()).assert_empty();
    let request = machine.run().1.request();
    assert_eq!(request.respond_by, ms(40));
    let outputs = machine.tick(40);
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Busy }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce: request.nonce() });

    // If the last request failed, that failure is the reason.
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Until(ms(10))).request();
    machine.fail(5, request.op, Failure::NotSent).assert_empty();
    let (_, outputs) = machine.run();
    outputs.assert_events(&[
        Event::Denied { reason: DenyReason::Failed(Failure::NotSent) },
        Event::Closed,
    ]);
}

#[test]
fn poll_cut_short_by_the_deadline_reports_busy() {
    // The wait ends at `limit`. Its first request finds the lock busy, and its second, sent at 25,
    // fails at `failed_at`. The result is `Busy` only if the end of the wait caused the failure.
    for (limit, failed_at, failure, is_busy) in [
        (125, 115, Failure::Unknown, true),
        (125, 115, Failure::NotSent, true),
        (125, 115, refused(false), false),
        (125, 30, Failure::Unknown, false),
        // This poll had its whole timeout.
        (2_030, 2_020, Failure::Unknown, false),
    ] {
        let mut machine = Machine::new(config().poll_pause(span(20), span(20)));
        let request = machine.acquire(0, Wait::Until(ms(limit))).request();
        machine.reply(5, request.op, busy()).assert_empty();
        let request = machine.tick(25).request();
        machine.fail(failed_at, request.op, failure).assert_empty();
        let outputs = machine.tick(limit);
        let reason = if is_busy { DenyReason::Busy } else { DenyReason::Failed(failure) };
        assert_eq!(outputs.events[0], Event::Denied { reason }, "{failure:?} at {failed_at}");
        if failure == Failure::Unknown {
            assert_eq!(
                outputs.only_request().kind,
                RequestKind::Release { nonce: request.nonce() }
            );
        }
    }
}

#[test]
fn a_blocking_request_that_was_never_sent_has_not_found_the_lock_busy() {
    let mut machine = Machine::new(config().waiting(Waiting::Block).assurance(Assurance::Session));
    let request = machine.acquire(0, Wait::Until(ms(100))).request();
    machine.fail(90, request.op, Failure::NotSent).assert_empty();
    let reason = DenyReason::Failed(Failure::NotSent);
    machine.tick(100).assert_events(&[Event::Denied { reason }, Event::Closed]);
}

#[test]
fn grant_at_the_wait_deadline_is_released() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Until(ms(10))).request();
    assert_eq!(request.respond_by, ms(10));
    let outputs = machine.reply(10, request.op, granted(request.nonce(), TOKEN, TTL));
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Failed(Failure::Unknown) }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce: request.nonce() });
}

#[test]
fn permanent_refusal_ends_the_wait_at_once() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    let outputs = machine.fail(5, request.op, refused(true));
    outputs.assert_events(&[
        Event::Denied { reason: DenyReason::Failed(refused(true)) },
        Event::Closed,
    ]);
}

#[test]
fn retry_respects_the_stores_retry_after() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    let failure = Failure::Refused { permanent: false, retry_after: Some(span(3_000)) };
    machine.fail(0, request.op, failure).assert_empty();
    assert_eq!(machine.run().0, 3_000);
}

#[test]
fn a_hint_polls_at_once_and_never_grants() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    machine.at(1, Input::Hint).assert_empty();
    // The hint came while a request was in flight, so exactly one more follows at once.
    let again = machine.reply(2, request.op, busy()).request();
    machine.reply(3, again.op, busy()).assert_empty();
    let request = machine.at(4, Input::Hint).request();
    assert!(!machine.held(4));
    machine.reply(5, request.op, granted(request.nonce(), TOKEN, TTL));
    machine.at(6, Input::Hint).assert_empty();
}

fn watched() -> tenure_core::LeaseConfigBuilder {
    config().waiting(Waiting::PollAndWatch)
}

#[test]
fn waiter_watches_once_and_polls_when_the_watch_is_active() {
    let mut machine = Machine::new(watched());
    let request = machine.acquire(0, Wait::Forever).request();
    let watch = machine.reply(1, request.op, busy()).request();
    assert!(matches!(watch.kind, RequestKind::Watch { .. }));
    let request = machine.reply(2, watch.op, Reply::Watching).request();
    assert!(matches!(request.kind, RequestKind::Acquire { .. }));
    machine.reply(3, request.op, busy()).assert_empty();
    let request = machine.at(4, Input::Hint).request();
    let outputs = machine.reply(5, request.op, granted(request.nonce(), TOKEN, TTL));
    assert!(matches!(outputs.events[..], [Event::Acquired { .. }]));
    assert_eq!(outputs.only_request().kind, RequestKind::Unwatch { nonce: watch.nonce() });
}

#[test]
fn failed_watch_is_retried_while_polling_continues() {
    let mut machine = Machine::new(watched());
    let request = machine.acquire(0, Wait::Forever).request();
    let watch = machine.reply(1, request.op, busy()).request();
    machine.fail(2, watch.op, Failure::Unknown).assert_empty();
    let (at, outputs) = machine.run();
    let watch = machine.reply(at, outputs.request().op, busy()).request();
    assert!(matches!(watch.kind, RequestKind::Watch { .. }));
}

#[test]
fn a_cancelled_wait_ends_its_watch_before_it_closes() {
    let mut machine = Machine::new(watched());
    let request = machine.acquire(0, Wait::Forever).request();
    let watch = machine.reply(1, request.op, busy()).request();
    machine.reply(2, watch.op, Reply::Watching);
    machine.push(3, Input::Cancel);
    let outputs = machine.drain();
    assert_eq!(outputs.events.first(), Some(&Event::Denied { reason: DenyReason::Cancelled }));
    assert!(
        outputs.requests.iter().any(|request| matches!(request.kind, RequestKind::Unwatch { .. }))
    );
}

#[test]
fn a_flood_of_hints_makes_one_request_at_a_time() {
    let mut machine = Machine::new(watched());
    let request = machine.acquire(0, Wait::Forever).request();
    for _ in 0..100 {
        machine.at(1, Input::Hint).assert_empty();
    }
    machine.reply(2, request.op, busy());
    for _ in 0..100 {
        let outputs = machine.at(3, Input::Hint);
        assert!(outputs.requests.len() <= 1);
    }
}

fn blocking() -> tenure_core::LeaseConfigBuilder {
    config().waiting(Waiting::Block).assurance(Assurance::Session)
}

/// A waiter that reaches its timeout on a blocking store gets `Busy`, not a failure (C5).
#[test]
fn blocking_acquire_lasts_for_the_whole_wait() {
    let mut machine = Machine::new(blocking());
    let request = machine.acquire(0, Wait::Until(ms(900_000))).request();
    assert!(matches!(request.kind, RequestKind::Acquire { block: true, .. }));
    assert_eq!(request.respond_by, ms(900_000));
    let promise = Promise::Session;
    let reply = Reply::Granted { nonce: request.nonce(), token: token(TOKEN), promise };
    let outputs = machine.reply(600_000, request.op, reply);
    let basis = Basis::Session { last_ok: ms(0) };
    assert_eq!(outputs.events, [Event::Acquired { token: token(TOKEN), basis }]);
    assert!(matches!(outputs.only_request().kind, RequestKind::Renew { .. }), "probed at once");

    let mut machine = Machine::new(blocking());
    machine.acquire(0, Wait::Until(ms(900_000))).request();
    machine.tick(900_000).assert_events(&[Event::Denied { reason: DenyReason::Busy }]);

    let mut machine = Machine::new(blocking());
    let request = machine.acquire(0, Wait::Forever).request();
    assert_eq!(request.respond_by, Instant::NEVER);
    let mut machine = Machine::new(blocking());
    let request = machine.acquire(0, Wait::Once).request();
    assert!(matches!(request.kind, RequestKind::Acquire { block: false, .. }));
    assert!(request.respond_by < ms(TTL), "a single try has the normal timeout");
}

#[test]
fn a_cancelled_blocking_acquire_disconnects() {
    let mut machine = Machine::new(blocking());
    let request = machine.acquire(0, Wait::Forever).request();
    let outputs = machine.at(10, Input::Cancel);
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Cancelled }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Disconnect { nonce: request.nonce() });
}

#[test]
fn unknown_session_acquire_disconnects_and_uses_a_new_nonce() {
    let mut machine = Machine::new(config().assurance(Assurance::Session));
    let request = machine.acquire(0, Wait::Forever).request();
    let outputs = machine.fail(10, request.op, Failure::Unknown);
    assert_eq!(outputs.request().kind, RequestKind::Disconnect { nonce: request.nonce() });
    let (_, outputs) = machine.run();
    assert_ne!(outputs.request().nonce(), request.nonce());
}

#[test]
fn blocking_with_a_ttl_is_rejected() {
    let error = config().waiting(Waiting::Block).build().unwrap_err();
    assert_eq!(error, tenure_core::ConfigError::BlockingNeedsSession);
}

#[test]
fn only_its_own_session_loss_restarts_a_waiter() {
    let mut machine = Machine::new(blocking());
    let request = machine.acquire(0, Wait::Forever).request();
    let foreign = Nonce::from_bytes([9; 16]);
    machine.at(10, Input::SessionLost { nonce: foreign }).assert_empty();
    let promise = Promise::Session;
    let reply = Reply::Granted { nonce: request.nonce(), token: token(TOKEN), promise };
    machine.reply(20, request.op, reply);
    assert!(machine.held(20));

    let mut machine = Machine::new(blocking());
    let request = machine.acquire(0, Wait::Forever).request();
    machine.at(20, Input::SessionLost { nonce: request.nonce() }).assert_empty();
    let (at, outputs) = machine.run();
    assert_ne!(outputs.request().nonce(), request.nonce());
    assert!(at < 2_000, "{at}");
}

/// A nonce whose release is in flight must not be requested (S12).
#[test]
fn grant_for_an_unsent_nonce_is_released_and_the_nonce_replaced() {
    let mut machine = Machine::new(config().waiting(Waiting::PollAndWatch));
    let request = machine.acquire(0, Wait::Forever).request();
    let watch = machine.reply(10, request.op, busy()).only_request();
    assert!(matches!(watch.kind, RequestKind::Watch { .. }) && watch.nonce() != request.nonce());
    let outputs = machine.reply(20, request.op, granted(watch.nonce(), TOKEN, TTL));
    assert_eq!(outputs.request().kind, RequestKind::Release { nonce: watch.nonce() });
    let again = machine.at(30, Input::Hint).request();
    assert!(matches!(again.kind, RequestKind::Acquire { .. }), "{again:?}");
    assert_ne!(again.nonce(), watch.nonce());
}
