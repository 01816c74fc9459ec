//! How a lease's deadline is computed.
//!
//! The deadline counts from when a request was sent, minus allowances for the clocks (D1–D4, S3,
//! S4). A renewal without a reply never moves it (S11), and a clock that jumps or overflows never
//! extends it (S21–S24). Times are in milliseconds, and the TTL is 12,000.

use crate::common::*;
use core::time::Duration;
use tenure_core::{
    Basis, Drift, Event, Failure, Input, Instant, LossReason, Promise, Reply, RequestKind, Wait,
};

#[test]
fn deadline_counts_from_the_request_not_the_reply() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(1_000, Wait::Once).request();
    let outputs = machine.reply(2_500, request.op, granted(request.nonce(), TOKEN, TTL));
    outputs.assert_events(&[Event::Acquired {
        token: token(TOKEN),
        basis: Basis::Term { until: ms(13_000) },
    }]);
    assert!(machine.held(12_999) && !machine.held(13_000));
}

#[test]
fn deadline_subtracts_drift_quantum_and_margin() {
    let builder = config().drift(Drift::from_ppm(10_000)).quantum(span(3)).margin(span(4));
    let mut machine = Machine::new(builder);
    machine.hold(0, TOKEN);
    // The deadline is 12,000, minus 120 for 1% of drift, 3 for the quantum and 4 for the margin.
    assert!(machine.held(11_872) && !machine.held(11_873));
}

#[test]
fn deadline_uses_the_granted_ttl() {
    for (granted_ttl, end) in [(5_000, 5_000), (20_000, 20_000)] {
        let mut machine = Machine::new(config());
        let request = machine.acquire(0, Wait::Once).request();
        machine.reply(10, request.op, granted(request.nonce(), TOKEN, granted_ttl));
        assert!(machine.held(end - 1) && !machine.held(end), "{granted_ttl}");
    }
}

#[test]
fn a_retried_nonce_counts_from_its_first_send() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Forever).request();
    machine.fail(100, first.op, Failure::Unknown).assert_empty();

    // The first request may have taken effect, so the grant of its retry counts from time 0.
    let (retried_at, outputs) = machine.run();
    let second = outputs.request();
    assert_eq!(second.nonce(), first.nonce());
    assert_ne!(second.op, first.op);
    machine.reply(retried_at + 5, second.op, granted(first.nonce(), TOKEN, TTL));
    assert!(machine.held(TTL - 1) && !machine.held(TTL));
}

#[test]
fn unsent_request_does_not_start_the_ttl() {
    let mut machine = Machine::new(config());
    let first = machine.acquire(0, Wait::Forever).request();
    machine.fail(100, first.op, Failure::NotSent).assert_empty();
    let (retried_at, outputs) = machine.run();
    let second = outputs.request();
    machine.reply(retried_at, second.op, granted(second.nonce(), TOKEN, TTL));
    assert!(machine.held(retried_at + TTL - 1));
}

/// A reply's `as_of` says that the store's TTL may have started at that earlier time.
#[test]
fn as_of_only_moves_a_deadline_earlier() {
    // The renewal is sent at 4,000. The new TTL counts from that or from `as_of`, whichever is
    // earlier.
    for (as_of, end) in [(3_000, 15_000), (9_000, 16_000)] {
        let mut machine = Machine::new(config());
        machine.hold(0, TOKEN);
        let renewal = machine.tick(4_000).request();
        machine.at(
            4_100,
            Input::Reply {
                op: renewal.op,
                reply: Reply::Renewed { term: span(TTL) },
                as_of: Some(ms(as_of)),
            },
        );
        assert!(machine.held(end - 1) && !machine.held(end), "{as_of}");
    }
}

#[test]
fn as_of_before_the_grant_does_not_shorten_the_lease() {
    let mut machine = Machine::new(config());
    machine.hold(1_000, TOKEN);
    let renewal = machine.tick(5_000).request();
    let reply = Reply::Renewed { term: span(TTL) };
    machine.at(5_100, Input::Reply { op: renewal.op, reply, as_of: Some(ms(500)) });
    // The deadline is still that of the grant at 1,000.
    assert!(machine.held(12_999) && !machine.held(13_000));
}

#[test]
fn renewal_counts_from_its_own_send_time() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    assert!(matches!(renewal.kind, RequestKind::Renew { term, .. } if term == span(TTL)));
    machine.reply(5_500, renewal.op, Reply::Renewed { term: span(TTL) }).assert_empty();
    assert!(machine.held(15_999) && !machine.held(16_000));
}

#[test]
fn shorter_renewed_ttl_shortens_the_lease() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    machine.reply(4_000, renewal.op, Reply::Renewed { term: span(5_000) });
    assert!(machine.held(8_999) && !machine.held(9_000));
}

#[test]
fn requesting_a_shorter_ttl_shortens_the_lease_when_sent() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Once).request();
    machine.reply(0, request.op, granted(request.nonce(), TOKEN, 60_000));

    // The store granted 60,000, but the renewal asks for only 12,000. It may take effect even
    // without a reply, so the deadline moves as soon as it is sent.
    let renewal = machine.tick(20_000).request();
    assert!(machine.held(31_999) && !machine.held(32_000));
    machine.fail(20_001, renewal.op, Failure::Unknown);
    assert!(machine.held(31_999) && !machine.held(32_000));
}

#[test]
fn unanswered_renewals_do_not_extend_the_lease() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    machine.tick(4_000).request();
    let lost_at = loop {
        let (at, outputs) = machine.run();
        if outputs.events.contains(&Event::Lost { reason: LossReason::Expired }) {
            break at;
        }
    };
    assert_eq!(lost_at, TTL);
}

#[test]
fn renewal_reply_at_the_deadline_is_too_late() {
    let mut machine = Machine::new(config().grace(Duration::ZERO));
    machine.hold(0, TOKEN);
    machine.tick(4_000);

    // No retry is answered, and the last one is still in flight at the deadline.
    let mut last = None;
    loop {
        let outputs = machine.drain();
        let wait = outputs.wait.unwrap();
        if wait >= ms(TTL) {
            break;
        }
        let outputs = machine.at(wait.as_micros().div_ceil(1_000), Input::Tick);
        if let Some(&retry) = outputs.requests.last() {
            last = Some(retry);
        }
    }

    let outputs = machine.reply(TTL, last.unwrap().op, Reply::Renewed { term: span(TTL) });
    outputs.assert_events(&[Event::Lost { reason: LossReason::Expired }]);
    assert!(!machine.held(TTL));
}

#[test]
fn clock_jump_past_the_deadline_reports_lost_first() {
    let mut machine = Machine::new(config());
    machine.hold(0, TOKEN);
    let renewal = machine.tick(4_000).request();
    assert!(!machine.held(600_000));
    let outputs = machine.reply(600_000, renewal.op, Reply::Renewed { term: span(TTL) });
    assert_eq!(outputs.events[0], Event::Lost { reason: LossReason::Expired });
}

#[test]
fn a_clock_that_goes_back_ends_the_lease() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(5_000, TOKEN);
    assert!(!machine.held(4_999), "the lease is not held at a time before the last input");
    let outputs = machine.tick(4_000);
    outputs.assert_events(&[Event::Lost { reason: LossReason::ClockWentBack }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce });
}

#[test]
fn pending_release_restarts_after_the_clock_goes_back() {
    let mut machine = Machine::new(config());
    let nonce = machine.hold(100_000, TOKEN);
    machine.at(100_100, Input::Release).request();
    let again = machine.tick(1_000).request();
    assert_eq!(again.kind, RequestKind::Release { nonce });
    machine.fail(1_010, again.op, refused(true)).assert_empty();
    let (at, outputs) = machine.run();
    assert_eq!(at, 1_000 + TTL);
    outputs.assert_events(&[Event::Released { confirmed: false }, Event::Closed]);
}

#[test]
fn clock_going_back_releases_the_acquire_in_flight() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(5_000, Wait::Forever).request();
    let outputs = machine.tick(4_000);
    outputs.assert_events(&[Event::Denied { reason: tenure_core::DenyReason::ClockWentBack }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce: request.nonce() });
    let outputs = machine.reply(4_100, request.op, granted(request.nonce(), TOKEN, TTL));
    assert!(outputs.events.is_empty() && !machine.held(4_100));
}

#[test]
fn arithmetic_saturates_towards_an_earlier_end() {
    let mut machine = Machine::new(config());
    let near_the_end = Instant::from_micros(u64::MAX - 1_000);
    machine.lease.handle(near_the_end, Input::Acquire { entropy: [1; 16], wait: Wait::Once });
    let request = machine.poll_request();
    let reply = granted(request.nonce(), TOKEN, TTL);
    machine.lease.handle(near_the_end, Input::Reply { op: request.op, reply, as_of: None });
    assert_eq!(machine.lease.held(near_the_end), None);

    for term in [Duration::ZERO, Duration::MAX] {
        let mut machine = Machine::new(config());
        let request = machine.acquire(0, Wait::Once).request();
        let promise = Promise::Term(term);
        let reply = Reply::Granted { nonce: request.nonce(), token: token(TOKEN), promise };
        machine.reply(0, request.op, reply);
        assert_eq!(machine.held(0), term > Duration::ZERO);
        let longest = tenure_core::LeaseConfig::MAX_TTL;
        assert!(!machine.held(u64::try_from(longest.as_millis()).unwrap()));
    }
}

impl Machine {
    /// Polls one request, without the checks that `drain` makes against the time of `push`.
    fn poll_request(&mut self) -> Request {
        let output = self.lease.poll();
        let tenure_core::Output::Request { op, kind, respond_by } = output else {
            panic!("{output:?}")
        };
        Request { op, kind, respond_by }
    }
}
