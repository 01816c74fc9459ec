//! Renewals, the `AtRisk` event, the grace period and the loss of a lease.
//!
//! Two renewal attempts fit before the grace period (D7), and one success keeps the lease (L2). A
//! lease is never held past its deadline (S21), and its loss is final (S5). Times are in
//! milliseconds. The TTL is 12,000, and the grace period 2,000.

use crate::common::*;
use core::time::Duration;
use tenure_core::{
    Assurance, Basis, Event, Failure, Input, LossReason, Promise, Reply, RequestKind, Wait,
};

#[test]
fn renews_after_a_third_of_the_granted_ttl() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let (at, outputs) = machine.run();
    assert_eq!(at, 4_000);
    assert!(matches!(outputs.request().kind, RequestKind::Renew { .. }));

    // The store grants only 6,000, so the next renewal comes 2,000 after this one was sent.
    let request = outputs.request();
    machine.reply(4_200, request.op, Reply::Renewed { term: span(6_000) });
    assert_eq!(machine.run().0, 6_000);
}

#[test]
fn capped_ttl_is_renewed_before_the_grace_period() {
    // The store grants much less than the configured TTL. Ten renewals must pass without an event.
    for (ttl, grace, granted_ttl) in [(3_600_000, 5_000, 60_000), (120_000, 30_000, 40_000)] {
        let mut machine = Machine::new(config().ttl(span(ttl)).grace(span(grace)));
        let request = machine.acquire(0, Wait::Once).request();
        machine.reply(0, request.op, granted(request.nonce(), TOKEN, granted_ttl));
        for _ in 0..10 {
            let (at, outputs) = machine.run();
            machine
                .reply(at, outputs.request().op, Reply::Renewed { term: span(granted_ttl) })
                .assert_empty();
        }
    }
}

#[test]
fn retry_pause_is_at_most_4_s_even_with_a_long_ttl() {
    let mut machine = Machine::new(config().ttl(span(3_600_000)));
    let request = machine.acquire(0, Wait::Forever).request();
    machine.fail(0, request.op, Failure::NotSent);
    let mut last = 0;
    for _ in 0..10 {
        let (at, outputs) = machine.run();
        assert!(at - last <= 4_000, "{last} {at}");
        machine.fail(at, outputs.request().op, Failure::NotSent);
        last = at;
    }
}

#[test]
fn a_failed_renewal_is_retried_with_back_off_and_recovers() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    machine.fail(4_010, renewal.op, Failure::NotSent).assert_events(&[Event::AtRisk]);

    // The first retry waits for at least the shortest pause, and the second for at least as long.
    let (first, outputs) = machine.run();
    assert!(first >= 4_010 + TTL / 128, "{first}");
    machine.fail(first, outputs.request().op, Failure::NotSent).assert_empty();
    let (second, outputs) = machine.run();
    assert!(second - first >= first - 4_010, "{first} {second}");

    let outputs = machine.reply(second, outputs.request().op, Reply::Renewed { term: span(TTL) });
    outputs.assert_events(&[Event::Recovered { basis: Basis::Term { until: ms(second + TTL) } }]);
}

#[test]
fn lease_of_12_s_survives_an_outage_of_3_s() {
    for outage_starts in (0..12_000).step_by(250) {
        let mut machine = Machine::new(tenure_core::LeaseConfig::builder().ttl(span(TTL)));
        machine.hold(0, TOKEN);
        let mut now = 0;
        while now < outage_starts + 30_000 {
            let (at, outputs) = machine.run();
            now = at;
            assert!(!outputs.events.iter().any(|event| matches!(event, Event::Lost { .. })));
            for request in outputs.requests {
                if (outage_starts..outage_starts + 3_000).contains(&now) {
                    machine.fail(now, request.op, Failure::NotSent);
                } else {
                    machine.reply(now, request.op, Reply::Renewed { term: span(TTL) });
                }
            }
        }
    }
}

#[test]
fn one_lost_reply_loses_no_lease_with_any_valid_config() {
    for (ttl, grace) in [(4_000, 1_000), (12_000, 2_000), (30_000, 3_000), (350, 100)] {
        let mut machine = Machine::new(config().ttl(span(ttl)).grace(span(grace)));
        let request = machine.acquire(0, Wait::Once).request();
        machine.reply(0, request.op, granted(request.nonce(), TOKEN, ttl));

        // The first renewal gets no reply, and its retry succeeds.
        let (_, outputs) = machine.run();
        outputs.request();
        loop {
            let (at, outputs) = machine.run();
            if let [retry] = outputs.requests[..] {
                let outputs = machine.reply(at, retry.op, Reply::Renewed { term: span(ttl) });
                assert!(matches!(outputs.events[..], [Event::Recovered { .. }]), "{outputs:?}");
                break;
            }
            outputs.assert_events(&[Event::AtRisk]);
        }
    }
}

#[test]
fn stopping_is_final() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();

    // The grace period begins. A renewal that succeeds after that no longer extends the lease.
    let outputs = machine.tick(10_000);
    assert_eq!(outputs.events.last(), Some(&Event::Stopping { until: ms(12_000) }), "{outputs:?}");
    assert!(outputs.requests.is_empty());
    machine.reply(10_001, renewal.op, Reply::Renewed { term: span(TTL) }).assert_empty();
    assert!(machine.held(11_999));
    let outputs = machine.tick(12_000);
    outputs.assert_events(&[Event::Lost { reason: LossReason::Expired }]);
}

#[test]
fn no_renewal_is_sent_after_stopping() {
    for (config, promise) in [(config(), Promise::Term(span(TTL))), (session(), Promise::Session)] {
        let mut machine = Machine::new(config);
        let request = machine.acquire(0, Wait::Once).request();
        let nonce = request.nonce();
        machine.reply(0, request.op, Reply::Granted { nonce, token: token(TOKEN), promise });

        // Every renewal fails. The next outputs after `Stopping` are those of the loss.
        let (lost_at, outputs) = loop {
            let (at, outputs) = machine.run();
            if outputs.events.iter().any(|event| matches!(event, Event::Stopping { .. })) {
                break machine.run();
            }
            machine.fail(at, outputs.only_request().op, Failure::NotSent);
        };
        assert_eq!(lost_at, 12_000);
        outputs.assert_events(&[Event::Lost { reason: LossReason::Expired }]);
        assert_eq!(
            outputs.only_request().kind,
            RequestKind::Release { nonce },
            "no unknown outcome"
        );
    }
}

#[test]
fn expiry_reports_lost_once_and_releases() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(0, TOKEN);
    let outputs = machine.tick(TTL);
    outputs.assert_events(&[Event::Lost { reason: LossReason::Expired }]);
    let release = outputs.only_request();
    assert_eq!(release.kind, RequestKind::Release { nonce });
    machine.reply(TTL + 1, release.op, Reply::Gone).assert_events(&[Event::Closed]);
    machine.tick(TTL * 9).assert_empty();
}

#[test]
fn gone_loses_the_lease_at_once_without_a_release() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    let outputs = machine.reply(4_001, renewal.op, Reply::Gone);
    outputs.assert_events(&[Event::Lost { reason: LossReason::Gone }, Event::Closed]);
    assert!(outputs.requests.is_empty() && !machine.held(4_001));
}

#[test]
fn no_reply_revives_a_lost_lease() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    machine.tick(TTL);
    for reply in [Reply::Renewed { term: span(TTL) }, granted(nonce, TOKEN, TTL)] {
        machine.reply(TTL + 1, renewal.op, reply);
        assert!(!machine.held(TTL + 1));
    }
}

#[test]
fn loss_discards_an_unpolled_acquired_event() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Once).request();
    let reply = granted(request.nonce(), TOKEN, TTL);
    machine.push(10, Input::Reply { op: request.op, reply, as_of: None });
    machine.push(TTL, Input::Tick);
    machine.drain().assert_events(&[Event::Lost { reason: LossReason::Expired }]);
}

#[test]
fn lost_is_reported_before_other_pending_events() {
    let mut machine = Machine::new(config());
    machine.lease.remember(token(9));
    let request = machine.acquire(0, Wait::Once).request();
    let reply = granted(request.nonce(), TOKEN, TTL);
    machine.push(10, Input::Reply { op: request.op, reply, as_of: None });
    machine.push(20, Input::Acquire { entropy: [2; 16], wait: Wait::Once });
    machine.push(TTL, Input::Tick);
    let outputs = machine.drain();
    assert_eq!(outputs.events[0], Event::Lost { reason: LossReason::Expired }, "{outputs:?}");
    assert_eq!(outputs.events[1], Event::TokenWentBack { seen: token(9), got: token(1) });
    assert!(!outputs.events.iter().any(|event| matches!(event, Event::Acquired { .. })));
}

#[test]
fn permanent_refusal_keeps_the_lease_until_its_deadline() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    machine.fail(4_001, renewal.op, refused(true)).assert_events(&[Event::AtRisk]);
    let (at, outputs) = machine.run();
    assert_eq!(at, 10_000);
    outputs.assert_events(&[Event::Stopping { until: ms(12_000) }]);
    assert!(outputs.requests.is_empty());
    assert!(machine.held(11_999));
}

#[test]
fn a_refused_renewal_is_retried_with_growing_pauses_until_the_grace_period() {
    let mut machine = Machine::new(config().retry_refusals(true));
    machine.hold(0, TOKEN);
    let (mut now, mut outputs) = machine.run();
    let mut pauses = Vec::new();
    while let [renewal] = outputs.requests[..] {
        assert!(matches!(renewal.kind, RequestKind::Renew { .. }), "{renewal:?}");
        machine.fail(now, renewal.op, refused(true));
        let failed_at = now;
        (now, outputs) = machine.run();
        pauses.push(now - failed_at);
    }
    assert_eq!((now, &*outputs.events), (10_000, &[Event::Stopping { until: ms(12_000) }][..]));
    assert!(pauses.len() > 6 && pauses[0] < pauses[2] && pauses[1] < pauses[4], "{pauses:?}");
}

#[test]
fn a_lease_or_a_session_recovers_from_a_refusal_but_not_from_gone() {
    for (is_session, reply) in [false, true]
        .into_iter()
        .flat_map(|it| [(it, Reply::Renewed { term: span(TTL) }), (it, Reply::Gone)])
    {
        let config = if is_session { session() } else { config() };
        let mut machine = Machine::new(config.retry_refusals(true));
        if is_session {
            hold_session(&mut machine);
        } else {
            machine.hold(0, TOKEN);
        }
        let renewal = machine.tick(4_000).request();
        machine.fail(4_001, renewal.op, refused(true)).assert_events(&[Event::AtRisk]);
        let (at, outputs) = machine.run();
        machine.reply(at, outputs.request().op, reply);
        assert_eq!(machine.held(at), reply != Reply::Gone);
    }
}

#[test]
fn a_failed_renewal_never_releases() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    machine.tick(4_000);
    for now in (4_100..12_000).step_by(100) {
        for request in machine.tick(now).requests {
            assert!(matches!(request.kind, RequestKind::Renew { .. }), "{request:?}");
            let outputs = machine.fail(now, request.op, refused(false));
            assert!(outputs.requests.is_empty());
        }
    }
}

fn session() -> tenure_core::LeaseConfigBuilder {
    config().assurance(Assurance::Session)
}

fn hold_session(machine: &mut Machine) -> tenure_core::Nonce {
    let request = machine.acquire(0, Wait::Once).request();
    let nonce = request.nonce();
    let reply = Reply::Granted { nonce, token: token(TOKEN), promise: Promise::Session };
    let outputs = machine.reply(50, request.op, reply);
    outputs.assert_events(&[Event::Acquired {
        token: token(TOKEN),
        basis: Basis::Session { last_ok: ms(0) },
    }]);
    nonce
}

#[test]
fn session_lock_has_no_deadline() {
    let mut machine = Machine::new(session());
    hold_session(&mut machine);
    let held = machine.lease.held(ms(10_000_000)).unwrap();
    assert_eq!(held.basis, Basis::Session { last_ok: ms(0) });
    let probe = machine.tick(10_000_000).request();
    assert!(matches!(probe.kind, RequestKind::Renew { .. }));
    machine.reply(10_000_001, probe.op, Reply::Renewed { term: Duration::MAX }).assert_empty();
    let held = machine.lease.held(ms(10_000_001)).unwrap();
    assert_eq!(held.basis, Basis::Session { last_ok: ms(10_000_000) });
}

#[test]
fn unknown_renewal_loses_a_session_lock_and_disconnects() {
    let mut machine = Machine::new(session());
    let nonce = hold_session(&mut machine);
    let probe = machine.tick(4_000).request();
    assert!(machine.lease.held(probe.respond_by).is_none(), "`held` needs no timer to fire");
    let outputs = machine.fail(4_100, probe.op, Failure::Unknown);
    outputs.assert_events(&[Event::Lost { reason: LossReason::SessionUnknown }]);
    let disconnect = outputs.only_request();
    assert_eq!(disconnect.kind, RequestKind::Disconnect { nonce });
    machine.reply(4_200, disconnect.op, Reply::Released).assert_events(&[Event::Closed]);
}

#[test]
fn renewal_timeout_loses_a_session_lock() {
    let mut machine = Machine::new(session());
    hold_session(&mut machine);
    let probe = machine.tick(4_000).request();
    let (at, outputs) = machine.run();
    assert_eq!(ms(at), probe.respond_by);
    outputs.assert_events(&[Event::Lost { reason: LossReason::SessionUnknown }]);
}

#[test]
fn clock_going_back_during_a_session_probe_disconnects() {
    let mut machine = Machine::new(session());
    let nonce = hold_session(&mut machine);
    machine.tick(4_000).request();
    let outputs = machine.tick(3_999);
    outputs.assert_events(&[Event::Lost { reason: LossReason::ClockWentBack }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Disconnect { nonce });
}

#[test]
fn unexecuted_probe_only_puts_a_session_at_risk() {
    for failure in [Failure::NotSent, refused(false)] {
        let mut machine = Machine::new(session());
        hold_session(&mut machine);
        let probe = machine.tick(4_000).request();
        machine.fail(4_001, probe.op, failure).assert_events(&[Event::AtRisk]);
        let (at, outputs) = machine.run();
        let outputs = machine.reply(at, outputs.request().op, Reply::Renewed { term: span(TTL) });
        outputs.assert_events(&[Event::Recovered { basis: Basis::Session { last_ok: ms(at) } }]);
    }
}

#[test]
fn a_session_that_stays_at_risk_ends() {
    let mut machine = Machine::new(session());
    hold_session(&mut machine);
    let probe = machine.tick(4_000).request();
    machine.fail(4_000, probe.op, refused(true));
    let (at, outputs) = machine.run();
    assert_eq!(at, 10_000);
    outputs.assert_events(&[Event::Stopping { until: ms(12_000) }]);
    let (at, outputs) = machine.run();
    assert_eq!(at, 12_000);
    outputs.assert_events(&[Event::Lost { reason: LossReason::Expired }]);
}

/// A deadline counted from the last successful probe would have passed during the idle period (L2).
#[test]
fn a_probe_that_fails_long_after_the_last_one_is_still_retried() {
    let mut machine = Machine::new(session());
    hold_session(&mut machine);
    let probe = machine.tick(900_000).request();
    machine.fail(900_000, probe.op, Failure::NotSent).assert_events(&[Event::AtRisk]);
    let (at, outputs) = machine.run();
    let outputs = machine.reply(at, outputs.request().op, Reply::Renewed { term: span(TTL) });
    assert!(matches!(outputs.events[..], [Event::Recovered { .. }]));
}

/// The session is closed, and gets no release, even if the expiry is noticed first (S10).
#[test]
fn probe_timeout_disconnects_even_if_noticed_after_the_deadline() {
    for asleep_until in [9_900, 10_000, 11_000, 600_000] {
        let mut machine = Machine::new(session());
        hold_session(&mut machine);
        let probe = machine.tick(4_000).request();
        machine.fail(4_000, probe.op, Failure::NotSent);
        let (mut at, mut outputs) = machine.run();
        while at < 8_000 {
            machine.fail(at, outputs.request().op, Failure::NotSent);
            (at, outputs) = machine.run();
        }
        let unanswered = outputs.request();
        assert!(unanswered.respond_by <= ms(10_000));
        let outputs = machine.tick(asleep_until.max(unanswered.respond_by.as_micros() / 1_000 + 1));
        outputs.assert_events(&[Event::Lost { reason: LossReason::SessionUnknown }]);
        assert!(matches!(outputs.only_request().kind, RequestKind::Disconnect { .. }));
    }
}

#[test]
fn session_lost_ends_only_the_attempt_it_names() {
    let mut machine = Machine::new(session());
    let nonce = hold_session(&mut machine);
    let other = tenure_core::Nonce::from_bytes([9; 16]);
    machine.at(100, Input::SessionLost { nonce: other }).assert_empty();
    assert!(machine.held(100));
    let outputs = machine.at(200, Input::SessionLost { nonce });
    outputs.assert_events(&[Event::Lost { reason: LossReason::SessionLost }, Event::Closed]);
    assert!(outputs.requests.is_empty());
}

#[test]
fn a_renewal_that_is_overdue_after_a_slow_reply_is_sent_after_a_pause() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let (sent, outputs) = machine.run();
    let answered = sent + 1_500;
    machine
        .reply(answered, outputs.request().op, Reply::Renewed { term: span(4_200) })
        .assert_empty();
    let (at, outputs) = machine.run();
    assert!(matches!(outputs.request().kind, RequestKind::Renew { .. }));
    assert!((answered + 1..answered + 100).contains(&at), "{at}");
}

#[test]
fn renew_soon_brings_the_renewal_forward_to_250_ms_after_the_last() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    machine.tick(1_000).assert_empty();
    machine.lease.renew_soon();
    let renewal = machine.drain().request();
    assert!(matches!(renewal.kind, RequestKind::Renew { .. }));

    // It adds nothing to a renewal in flight, and the next one is planned as usual.
    machine.lease.renew_soon();
    machine.drain().assert_empty();
    let outputs = machine.reply(1_010, renewal.op, Reply::Renewed { term: span(TTL) });
    assert_eq!(outputs.wait, Some(ms(5_000)));

    machine.lease.renew_soon();
    assert_eq!(machine.run().0, 1_250);
}

#[test]
fn renew_soon_shortens_no_pause_after_a_failure_or_of_a_waiter() {
    let mut holder = Machine::new(config());
    holder.hold(0, TOKEN);
    let renewal = holder.tick(4_000).request();
    holder.fail(4_500, renewal.op, Failure::NotSent);

    let mut waiter = Machine::new(config());
    let acquire = waiter.acquire(0, Wait::Forever).request();
    waiter.reply(500, acquire.op, busy());

    for mut machine in [holder, waiter] {
        let before = machine.drain();
        machine.lease.renew_soon();
        assert_eq!(machine.drain(), before);
    }
}
