//! Detaching a lease, to transfer it to another process. A lease is detached only while it is
//! safely held, and its machine then leaves it alone (S45).

use core::task::Poll;

use tenure_core::{
    Assurance, DetachError, Detached, Drift, Event, Failure, Input, Promise, Reply, RequestKind,
    Wait,
};

use crate::common::{Machine, TTL, config, granted, ms, span, token};

/// The token of every grant in these tests.
const TOKEN: u64 = 7;

fn detach(machine: &mut Machine, millis: u64) -> Poll<Result<Detached, DetachError>> {
    machine.lease.detach(ms(millis))
}

/// Delivers the reply that renewal `op` got `ttl`. It does not poll, just as a driver does not
/// while a detach is pending.
fn renewed(machine: &mut Machine, millis: u64, op: tenure_core::OpId, ttl: u64) {
    let reply = Reply::Renewed { term: span(ttl) };
    machine.push(millis, Input::Reply { op, reply, as_of: None });
}

#[test]
fn a_detached_lease_is_neither_held_nor_renewed_nor_released() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(0, TOKEN);
    let Poll::Ready(Ok(detached)) = detach(&mut machine, 10) else { panic!("not detached") };
    assert_eq!((detached.nonce, detached.token, detached.ttl), (nonce, token(TOKEN), span(TTL)));
    assert_eq!(format!("{detached:?}"), "Detached { token: Token(7), .. }", "without the nonce");
    assert!(!machine.held(10));

    let outputs = machine.drain();
    outputs.assert_events(&[Event::Closed]);
    assert_eq!((outputs.requests.len(), outputs.wait), (0, None));

    // Later inputs have no effect.
    machine.at(20, Input::Release).assert_empty();
    machine.tick(2 * TTL).assert_empty();
    assert_eq!(detach(&mut machine, 2 * TTL), Poll::Ready(Err(DetachError::NotHeld)));
}

#[test]
fn a_late_copy_of_the_grant_is_not_released() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Forever).request();
    machine.fail(1, first.op, Failure::Unknown).assert_empty();
    let (now, outputs) = machine.run();
    machine.reply(now, outputs.request().op, granted(first.nonce(), TOKEN, TTL));

    // The retry was granted. After the detach, the reply to the first request arrives too.
    assert!(matches!(detach(&mut machine, now), Poll::Ready(Ok(_))));
    machine.drain();
    machine.reply(now, first.op, granted(first.nonce(), TOKEN, TTL)).assert_empty();
}

#[test]
fn detach_waits_for_a_renewal_in_flight() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let (now, outputs) = machine.run();
    assert_eq!(detach(&mut machine, now), Poll::Pending);
    assert!(machine.held(now));
    renewed(&mut machine, now, outputs.request().op, TTL);
    assert!(matches!(detach(&mut machine, now), Poll::Ready(Ok(_))));
}

#[test]
fn detach_fails_after_an_unanswered_renewal_but_renewals_continue() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let (_, outputs) = machine.run();
    let timeout = outputs.request().respond_by.as_micros().div_ceil(1_000);
    assert_eq!(detach(&mut machine, timeout), Poll::Ready(Err(DetachError::AtRisk)));
    assert!(machine.held(timeout));

    // After a successful retry of the renewal, the detach succeeds.
    machine.push(timeout, Input::Tick);
    machine.drain().assert_events(&[Event::AtRisk]);
    let (now, outputs) = machine.run();
    renewed(&mut machine, now, outputs.request().op, TTL);
    assert!(matches!(detach(&mut machine, now), Poll::Ready(Ok(_))));
}

#[test]
fn detach_fails_if_the_renewal_finds_the_lease_gone() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let (now, outputs) = machine.run();
    machine.push(now, Input::Reply { op: outputs.request().op, reply: Reply::Gone, as_of: None });
    assert_eq!(detach(&mut machine, now), Poll::Ready(Err(DetachError::NotHeld)));
}

#[test]
fn a_short_grant_is_renewed_once_first() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    machine.reply(0, request.op, granted(request.nonce(), TOKEN, 8_000));

    // The grant has 8,000 instead of the full TTL, so the detach waits for one renewal.
    assert_eq!([detach(&mut machine, 0), detach(&mut machine, 0)], [Poll::Pending; 2]);
    let renewal = machine.drain().request();
    assert_eq!(renewal.kind, RequestKind::Renew { nonce: request.nonce(), term: span(TTL) });
    // The renewal is short too, but the detach does not wait for another.
    renewed(&mut machine, 1, renewal.op, 8_000);
    assert!(matches!(detach(&mut machine, 1), Poll::Ready(Ok(_))));
}

#[test]
fn session_lock_cannot_be_detached() {
    let mut machine = Machine::new(config().assurance(Assurance::Session));
    let request = machine.acquire(0, Wait::Forever).request();
    let nonce = request.nonce();
    let promise = Promise::Session;
    machine.reply(0, request.op, Reply::Granted { nonce, token: token(TOKEN), promise });
    assert_eq!(detach(&mut machine, 1), Poll::Ready(Err(DetachError::Session)));
    assert!(machine.held(1));
}

#[test]
fn the_time_left_counts_from_the_send_and_allows_for_drift() {
    let config = config().drift(Drift::from_ppm(10_000)).quantum(span(1)).margin(span(4));
    let mut machine = Machine::new(config);
    machine.hold(0, TOKEN);
    let Poll::Ready(Ok(detached)) = detach(&mut machine, 0) else { panic!("not detached") };

    // Of a TTL of 100,000, drift takes 1,000, the quantum and margin take 5, and 300 have passed.
    assert_eq!(detached.time_left(span(100_000), span(300)), span(100_000 - 1_000 - 5 - 300));
    assert_eq!(detached.time_left(span(100), span(300)), span(0));
}

#[test]
fn detach_checks_the_clock_even_if_no_timer_has_fired() {
    for (after_grace_starts, error) in [(0, DetachError::AtRisk), (TTL, DetachError::NotHeld)] {
        let mut machine = Machine::new(config());
        machine.hold(0, TOKEN);
        let warning = machine.lease.config().worst_case().unwrap().warning;
        let grace_starts = u64::try_from(warning.as_millis()).unwrap();
        assert!(matches!(machine.lease.clone().detach(ms(grace_starts - 1)), Poll::Ready(Ok(_))));
        assert_eq!(
            detach(&mut machine, grace_starts + after_grace_starts),
            Poll::Ready(Err(error))
        );
    }
}

#[test]
fn a_grant_that_is_short_only_by_the_margin_is_not_renewed_first() {
    // The quantum and the margin add up to 5 ms.
    for (ttl, is_pending) in [(TTL - 5, false), (TTL - 6, true)] {
        let mut machine = Machine::new(config().quantum(span(1)).margin(span(4)));
        let request = machine.acquire(0, Wait::Forever).request();
        machine.reply(0, request.op, granted(request.nonce(), TOKEN, ttl));
        assert_eq!(detach(&mut machine, 0).is_pending(), is_pending, "{ttl}");
    }
}

#[test]
fn a_request_is_retried_until_the_limit_and_at_least_once() {
    // Returns the pause before the next attempt, or `None` to give up. It is a tenth of the elapsed
    // time, between 100 ms and 1 s. Without a `limit`, retries end after 5 s.
    let pause = |attempts, elapsed, limit: Option<u64>| {
        Detached::retry_pause(attempts, span(elapsed), limit.map(span))
    };
    assert_eq!(pause(1, 0, Some(0)), Some(span(100)));
    assert_eq!(pause(1, 60_000, None), Some(span(1_000)));
    assert_eq!([pause(2, 4_990, None), pause(2, 5_000, None)], [Some(span(499)), None]);
    assert_eq!([pause(2, 7_000, Some(8_000)), pause(2, 0, Some(0))], [Some(span(700)), None]);
}

#[test]
fn a_detach_error_names_its_cause() {
    for (error, cause) in [
        (DetachError::NotHeld, "already ended"),
        (DetachError::Session, "session lock"),
        (DetachError::AtRisk, "last renewal"),
    ] {
        assert!(error.to_string().contains(cause), "{error}");
    }
}
