//! Handing a lease over (S45).

use core::task::Poll;

use tenure_core::{
    Assurance, DetachError, Detached, Drift, Event, Failure, Input, Promise, Reply, RequestKind,
    Wait,
};

use crate::common::{Machine, TERM, config, granted, ms, span, token};

fn detach(machine: &mut Machine, millis: u64) -> Poll<Result<Detached, DetachError>> {
    machine.lease.detach(ms(millis))
}

/// Delivers a reply without polling, as a driver does while a detach is pending.
fn renewed(machine: &mut Machine, millis: u64, op: tenure_core::OpId, term: u64) {
    machine
        .push(millis, Input::Reply { op, reply: Reply::Renewed { term: span(term) }, as_of: None });
}

#[test]
fn a_detached_lease_is_neither_held_nor_renewed_nor_released() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(0, 7);
    let Poll::Ready(Ok(detached)) = detach(&mut machine, 10) else { panic!("not detached") };
    assert_eq!((detached.nonce, detached.token, detached.ttl), (nonce, token(7), span(TERM)));
    assert_eq!(format!("{detached:?}"), "Detached { token: Token(7), .. }", "without the nonce");
    assert!(!machine.held(10));
    let said = machine.drain();
    said.events(&[Event::Closed]);
    assert_eq!((said.requests.len(), said.wait), (0, None));
    machine.at(20, Input::Release).nothing();
    machine.tick(2 * TERM).nothing();
    assert_eq!(detach(&mut machine, 2 * TERM), Poll::Ready(Err(DetachError::NotHeld)));
}

#[test]
fn a_late_copy_of_the_grant_is_not_released() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Forever).request();
    machine.fail(1, first.op, Failure::Unknown).nothing();
    let (now, said) = machine.run();
    machine.reply(now, said.request().op, granted(first.nonce(), 7, TERM));
    assert!(matches!(detach(&mut machine, now), Poll::Ready(Ok(_))));
    machine.drain();
    machine.reply(now, first.op, granted(first.nonce(), 7, TERM)).nothing();
}

#[test]
fn it_waits_for_a_renewal_in_flight() {
    let mut machine = Machine::new(config());
    machine.hold(0, 7);
    let (now, said) = machine.run();
    assert_eq!(detach(&mut machine, now), Poll::Pending);
    assert!(machine.held(now));
    renewed(&mut machine, now, said.request().op, TERM);
    assert!(matches!(detach(&mut machine, now), Poll::Ready(Ok(_))));
}

#[test]
fn after_an_unanswered_renewal_it_fails_and_the_lease_is_still_renewed() {
    let mut machine = Machine::new(config());
    machine.hold(0, 7);
    let (_, said) = machine.run();
    let timeout = said.request().respond_by.as_micros().div_ceil(1_000);
    assert_eq!(detach(&mut machine, timeout), Poll::Ready(Err(DetachError::AtRisk)));
    assert!(machine.held(timeout));
    machine.push(timeout, Input::Tick);
    machine.drain().events(&[Event::AtRisk]);
    let (now, said) = machine.run();
    renewed(&mut machine, now, said.request().op, TERM);
    assert!(matches!(detach(&mut machine, now), Poll::Ready(Ok(_))));
}

#[test]
fn a_renewal_that_finds_the_lease_gone_fails_it() {
    let mut machine = Machine::new(config());
    machine.hold(0, 7);
    let (now, said) = machine.run();
    machine.push(now, Input::Reply { op: said.request().op, reply: Reply::Gone, as_of: None });
    assert_eq!(detach(&mut machine, now), Poll::Ready(Err(DetachError::NotHeld)));
}

#[test]
fn a_short_grant_is_renewed_once_first() {
    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Forever).request();
    machine.reply(0, asked.op, granted(asked.nonce(), 7, 8_000));
    assert_eq!([detach(&mut machine, 0), detach(&mut machine, 0)], [Poll::Pending; 2]);
    let renewal = machine.drain().request();
    assert_eq!(renewal.kind, RequestKind::Renew { nonce: asked.nonce(), term: span(TERM) });
    // The store grants no more than that.
    renewed(&mut machine, 1, renewal.op, 8_000);
    assert!(matches!(detach(&mut machine, 1), Poll::Ready(Ok(_))));
}

#[test]
fn a_session_lock_stays_with_its_holder() {
    let mut machine = Machine::new(config().assurance(Assurance::Session));
    let asked = machine.acquire(0, Wait::Forever).request();
    let (nonce, promise) = (asked.nonce(), Promise::Session);
    machine.reply(0, asked.op, Reply::Granted { nonce, token: token(7), promise });
    assert_eq!(detach(&mut machine, 1), Poll::Ready(Err(DetachError::Session)));
    assert!(machine.held(1));
}

#[test]
fn the_time_left_counts_from_the_send_and_allows_for_drift() {
    let config = config().drift(Drift::from_ppm(10_000)).quantum(span(1)).margin(span(4));
    let mut machine = Machine::new(config);
    machine.hold(0, 7);
    let Poll::Ready(Ok(detached)) = detach(&mut machine, 0) else { panic!("not detached") };
    assert_eq!(detached.time_left(span(100_000), span(300)), span(100_000 - 1_000 - 5 - 300));
    assert_eq!(detached.time_left(span(100), span(300)), span(0));
}

#[test]
fn the_clock_decides_even_if_no_timer_has_fired() {
    for (after_grace_starts, error) in [(0, DetachError::AtRisk), (TERM, DetachError::NotHeld)] {
        let mut machine = Machine::new(config());
        machine.hold(0, 7);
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
    for (ttl, is_pending) in [(TERM - 5, false), (TERM - 6, true)] {
        let mut machine = Machine::new(config().quantum(span(1)).margin(span(4)));
        let asked = machine.acquire(0, Wait::Forever).request();
        machine.reply(0, asked.op, granted(asked.nonce(), 7, ttl));
        assert_eq!(detach(&mut machine, 0).is_pending(), is_pending, "{ttl}");
    }
}

#[test]
fn a_request_is_retried_until_the_limit_and_at_least_once() {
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
