//! Waiting in the store's queue.
//!
//! A waiter creates its queue *entry* with `Enqueue`, and renews it like a lease. It sends a
//! `Claim` to ask whether it is first. An `Input::Hint` is a wake-up: it prompts a claim, but never
//! grants the lock (S27). The waiter also polls, in case wake-ups are lost (L3).

use crate::common::*;
use tenure_core::{
    Assurance, Basis, DenyReason, Event, Failure, Input, Nonce, Promise, Reply, RequestKind, Wait,
    Waiting,
};

fn queue_config() -> tenure_core::LeaseConfigBuilder {
    config().waiting(Waiting::Queue)
}

/// Joins the queue at time 0, and starts a watch. Returns the `Enqueue` request.
fn join_queue(machine: &mut Machine) -> Request {
    let enqueue = machine.acquire(0, Wait::Forever).request();
    assert!(matches!(enqueue.kind, RequestKind::Enqueue { .. }));
    let reply = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TTL), retry_after: None };

    // The first claim is refused, so the waiter watches for wake-ups.
    let claim = machine.reply(10, enqueue.op, reply).request();
    assert!(matches!(claim.kind, RequestKind::Claim { .. }));
    let watch = machine.reply(20, claim.op, Reply::NotYet { retry_after: None }).request();
    assert!(matches!(watch.kind, RequestKind::Watch { .. }));

    // It claims again, in case the lock was freed before the watch began.
    let claim = machine.reply(30, watch.op, Reply::Watching).request();
    machine.reply(40, claim.op, Reply::NotYet { retry_after: None }).assert_empty();
    enqueue
}

/// Runs until the entry's renewal is sent, and returns its time and request. Every claim before
/// that gets `NotYet`.
fn next_entry_renewal(machine: &mut Machine) -> (u64, Request) {
    loop {
        let (at, outputs) = machine.run();
        let is_renewal = |request: &Request| matches!(request.kind, RequestKind::Renew { .. });
        let (renewals, claims) = outputs.requests.into_iter().partition::<Vec<_>, _>(is_renewal);
        for claim in claims {
            machine.reply(at, claim.op, Reply::NotYet { retry_after: None });
        }
        if let [renewal] = renewals[..] {
            return (at, renewal);
        }
    }
}

/// Returns a grant that lasts as long as the queue entry.
fn claimed(nonce: Nonce) -> Reply {
    Reply::Granted { nonce, token: token(TOKEN), promise: Promise::Place }
}

#[test]
fn an_empty_queue_grants_in_one_exchange() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let outputs = machine.reply(10, enqueue.op, granted(enqueue.nonce(), TOKEN, TTL));
    outputs.assert_events(&[Event::Acquired {
        token: token(TOKEN),
        basis: Basis::Term { until: ms(TTL) },
    }]);
}

#[test]
fn a_hint_leads_to_one_claim_and_another_watch() {
    let mut machine = Machine::new(queue_config());
    join_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    assert!(matches!(claim.kind, RequestKind::Claim { .. }));
    machine.at(51, Input::Hint).assert_empty();
    let outputs = machine.reply(52, claim.op, Reply::NotYet { retry_after: None });
    let kinds: Vec<_> = outputs.requests.iter().map(|request| request.kind).collect();
    assert!(kinds.iter().any(|kind| matches!(kind, RequestKind::Watch { .. })), "{kinds:?}");
}

#[test]
fn claim_does_not_restart_the_ttl() {
    let mut machine = Machine::new(queue_config());
    let enqueue = join_queue(&mut machine);
    let claim = machine.at(3_000, Input::Hint).only_request();
    let outputs = machine.reply(3_010, claim.op, claimed(enqueue.nonce()));
    // The deadline counts from the `Enqueue`, the last request that set a TTL.
    let until = ms(TTL);
    assert!(
        outputs
            .events
            .contains(&Event::Acquired { token: token(TOKEN), basis: Basis::Term { until } })
    );
    assert!(!machine.held(TTL));
}

#[test]
fn claimed_lease_counts_from_the_entrys_last_renewal() {
    let mut machine = Machine::new(queue_config());
    let enqueue = join_queue(&mut machine);
    let (at, renewal) = next_entry_renewal(&mut machine);
    assert_eq!(at, 4_000);
    machine.reply(4_000, renewal.op, Reply::Renewed { term: span(TTL) });
    let claim = machine.at(4_000, Input::Hint).only_request();
    machine.reply(4_010, claim.op, claimed(enqueue.nonce()));
    assert!(machine.held(15_999) && !machine.held(16_000));
}

/// A claim that is granted during its queue entry's renewal starts no second renewal, because only
/// one may be in flight (C2).
#[test]
fn entry_renewal_in_flight_also_renews_the_lease() {
    let mut machine = Machine::new(queue_config());
    let enqueue = join_queue(&mut machine);
    let (_, renewal) = next_entry_renewal(&mut machine);
    let claim = machine.at(4_010, Input::Hint).only_request();
    let outputs = machine.reply(4_020, claim.op, claimed(enqueue.nonce()));
    assert!(
        !outputs.requests.iter().any(|request| matches!(request.kind, RequestKind::Renew { .. }))
    );
    machine.reply(4_030, renewal.op, Reply::Renewed { term: span(TTL) });
    assert!(machine.held(15_999) && !machine.held(16_000));
}

/// A claim that is granted too late is released. The next attempt's nonce has not been sent to the
/// store, so it must not be released too (S6).
#[test]
fn late_claim_releases_only_its_own_nonce() {
    let mut machine = Machine::new(queue_config());
    let nonce = join_queue(&mut machine).nonce();
    // The entry's renewal is in flight too.
    let requests = machine.at(11_000, Input::Hint).requests;
    let claim = requests.iter().find(|request| matches!(request.kind, RequestKind::Claim { .. }));
    assert_eq!(requests.len(), 2, "{requests:?}");

    let requests = machine.reply(11_010, claim.unwrap().op, claimed(nonce)).requests;
    let kinds: Vec<_> = requests.iter().map(|request| request.kind).collect();
    assert_eq!(kinds, [RequestKind::Release { nonce }, RequestKind::Unwatch { nonce }]);
    machine.reply(11_020, requests[0].op, Reply::Released).assert_empty();
}

#[test]
fn new_entry_is_watched_after_a_late_grant() {
    let mut machine = Machine::new(queue_config());
    let nonce = join_queue(&mut machine).nonce();

    // Every renewal of the entry fails, so the claim at 10 s is granted too late. No hint ends the
    // watch.
    let (at, enqueue) = loop {
        let (at, outputs) = machine.run();
        if let Some(&enqueue) = outputs.requests.iter().find(|request| request.nonce() != nonce) {
            break (at, enqueue);
        }
        for request in outputs.requests {
            if !matches!(request.kind, RequestKind::Claim { .. }) {
                machine.fail(at, request.op, Failure::NotSent);
            } else if at < 10_000 {
                machine.reply(at, request.op, Reply::NotYet { retry_after: None }).assert_empty();
            } else {
                machine.reply(at, request.op, claimed(nonce));
            }
        }
    };

    let entry = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TTL), retry_after: None };
    let claim = machine.reply(at, enqueue.op, entry).only_request();
    let outputs = machine.reply(at, claim.op, Reply::NotYet { retry_after: None });
    assert!(matches!(outputs.only_request().kind, RequestKind::Watch { .. }), "{outputs:?}");
}

#[test]
fn single_try_at_an_unresponsive_queue_ends_after_half_the_ttl() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Once).request();
    let entry = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TTL), retry_after: None };
    machine.reply(10, enqueue.op, entry).request();
    loop {
        let (at, outputs) = machine.run();
        if let [Event::Denied { .. }] = outputs.events[..] {
            assert!(at <= TTL / 2 + 2_000, "{at}");
            return;
        }
    }
}

#[test]
fn single_try_at_a_session_queue_ends_at_the_first_unknown_outcome() {
    let mut machine = Machine::new(queue_config().assurance(Assurance::Session));
    let enqueue = machine.acquire(0, Wait::Once).request();
    let entry = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TTL), retry_after: None };
    let claim = machine.reply(10, enqueue.op, entry).request();
    let outputs = machine.fail(2_000, claim.op, Failure::Unknown);
    assert!(matches!(outputs.events[..], [Event::Denied { .. }]), "{outputs:?}");
    assert_eq!(outputs.requests[0].kind, RequestKind::Disconnect { nonce: enqueue.nonce() });
}

#[test]
fn short_grant_that_is_due_for_renewal_is_claimed_again() {
    let mut machine = Machine::new(queue_config());
    let nonce = join_queue(&mut machine).nonce();
    let grant = Reply::Granted { nonce, token: token(TOKEN), promise: Promise::Term(span(5_000)) };
    let claim = machine.at(3_000, Input::Hint).only_request();
    let again = machine.reply(3_000, claim.op, grant).only_request();
    assert!(matches!(again.kind, RequestKind::Claim { .. }) && again.nonce() == nonce);

    // If the grant is short again, the next claim comes after a pause.
    let outputs = machine.reply(3_000, again.op, grant);
    assert!(outputs.requests.is_empty() && outputs.wait > Some(ms(3_000)), "{outputs:?}");
    let claim =
        machine.at(outputs.wait.unwrap().as_micros() / 1_000 + 1, Input::Tick).only_request();
    let outputs = machine.reply(3_900, claim.op, claimed(nonce));
    let until = ms(TTL);
    assert!(
        outputs
            .events
            .contains(&Event::Acquired { token: token(TOKEN), basis: Basis::Term { until } })
    );
}

#[test]
fn claimed_ttl_is_capped_at_the_entrys_ttl() {
    let mut machine = Machine::new(queue_config());
    let nonce = join_queue(&mut machine).nonce();
    // The grant is longer than the entry's TTL, a third of which has passed.
    let promise = Promise::Term(span(10 * TTL));
    let claim = machine.at(TTL / 3 + 100, Input::Hint).requests;
    let claim =
        claim.iter().find(|request| matches!(request.kind, RequestKind::Claim { .. })).unwrap();
    let grant = Reply::Granted { nonce, token: token(TOKEN), promise };
    let again = machine.reply(TTL / 3 + 100, claim.op, grant).only_request();
    assert!(matches!(again.kind, RequestKind::Claim { .. }));
}

#[test]
fn fresh_short_grant_is_held_and_renewed_early() {
    let mut machine = Machine::new(queue_config());
    let nonce = join_queue(&mut machine).nonce();
    let grant = Reply::Granted { nonce, token: token(TOKEN), promise: Promise::Term(span(5_000)) };
    let claim = machine.at(100, Input::Hint).only_request();
    let outputs = machine.reply(100, claim.op, grant);
    let until = ms(5_000);
    assert!(
        outputs
            .events
            .contains(&Event::Acquired { token: token(TOKEN), basis: Basis::Term { until } })
    );
    // The early renewal leaves most of the time before the grace period for an outage.
    assert!(outputs.wait < Some(ms(600)), "{outputs:?}");
}

/// The drift of the entry's long TTL must not be subtracted from the short, requested one (C3).
#[test]
fn entry_with_a_very_long_ttl_is_renewed_in_time() {
    let mut machine = Machine::new(queue_config().drift(tenure_core::Drift::from_ppm(1_000)));
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let entry = Reply::Enqueued { nonce, term: span(100_000_000), retry_after: None };
    let claim = machine.reply(0, enqueue.op, entry).request();
    machine.reply(0, claim.op, Reply::NotYet { retry_after: None }).request();
    // The drift over the time since then is more than the requested TTL.
    let outputs = machine.tick(34_000_000);
    let renews = |request: &Request| request.kind == RequestKind::Renew { nonce, term: span(TTL) };
    assert!(outputs.requests.iter().any(renews), "{outputs:?}");
}

/// The send time of one renewal must not be combined with the longer TTL of another (S1, S2, S3).
#[test]
fn entry_deadline_comes_from_a_single_renewal() {
    let mut machine = Machine::new(queue_config());
    let enqueue = join_queue(&mut machine);

    // Runs from `from` until a renewal is sent, grants `ttl`, and returns the time.
    let renew = |machine: &mut Machine, from: u64, ttl: u64, as_of: Option<u64>| {
        for now in from.. {
            let outputs = machine.tick(now);
            for request in outputs.requests {
                if let RequestKind::Renew { .. } = request.kind {
                    let reply = Reply::Renewed { term: span(ttl) };
                    let as_of = as_of.map(ms);
                    machine.at(now, Input::Reply { op: request.op, reply, as_of });
                    return now;
                }
                machine.reply(now, request.op, Reply::NotYet { retry_after: None });
            }
        }
        unreachable!()
    };

    let first = renew(&mut machine, 3_999, 6_000, None);
    assert_eq!(first, 4_000);
    let second = renew(&mut machine, 5_999, 9_000, Some(500));
    // A TTL of 6 s from 4,000 ms ends later than one of 9 s from 500 ms.
    let claim = machine.at(second + 1, Input::Hint).only_request();
    machine.reply(second + 2, claim.op, claimed(enqueue.nonce()));
    assert!(machine.held(9_999) && !machine.held(10_000));
}

#[test]
fn earlier_as_of_does_not_shorten_the_entry() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(1_000, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let entry = Reply::Enqueued { nonce, term: span(TTL), retry_after: None };
    let claim = machine.reply(1_000, enqueue.op, entry).request();
    machine.reply(1_000, claim.op, Reply::NotYet { retry_after: None });
    let (at, renewal) = next_entry_renewal(&mut machine);
    let reply = Reply::Renewed { term: span(TTL) };
    machine.at(at, Input::Reply { op: renewal.op, reply, as_of: Some(ms(500)) });
    let claim = machine.at(at + 1, Input::Hint).only_request();
    machine.reply(at + 2, claim.op, claimed(nonce));
    assert!(machine.held(12_999) && !machine.held(13_000));
}

#[test]
fn failed_claim_and_entry_renewal_are_retried_soon() {
    let mut machine = Machine::new(queue_config());
    join_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    machine.fail(60, claim.op, Failure::NotSent).assert_empty();
    let (at, outputs) = machine.run();
    assert!(
        at < 500 && matches!(outputs.request().kind, RequestKind::Claim { .. }),
        "{at} {outputs:?}"
    );
    machine.reply(at, outputs.request().op, Reply::NotYet { retry_after: None });

    let (at, renewal) = next_entry_renewal(&mut machine);
    machine.fail(at, renewal.op, Failure::NotSent).assert_empty();
    let (again, _) = next_entry_renewal(&mut machine);
    assert!(again < at + 500, "{at} {again}");
}

#[test]
fn unexpected_grant_or_entry_is_not_used() {
    let foreign = Nonce::from_bytes([8; 16]);
    let mut machine = Machine::new(queue_config());
    join_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    let outputs = machine.reply(60, claim.op, claimed(foreign));
    assert_eq!(outputs.request().kind, RequestKind::Release { nonce: foreign });
    assert!(!machine.held(60));

    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let entry = |nonce| Reply::Enqueued { nonce, term: span(TTL), retry_after: None };
    let outputs = machine.reply(10, enqueue.op, entry(foreign));
    assert_eq!(outputs.request().kind, RequestKind::Release { nonce: foreign });

    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).request();
    machine.reply(10, request.op, entry(request.nonce())).assert_empty();
    assert_eq!(
        machine.run().1.request().kind,
        request.kind,
        "a waiter that polls ignores `Enqueued`"
    );
}

#[test]
fn unknown_outcome_disconnects_a_queued_session() {
    let session = || queue_config().assurance(Assurance::Session);
    let mut machine = Machine::new(session());
    let nonce = join_queue(&mut machine).nonce();
    let (at, renewal) = next_entry_renewal(&mut machine);
    let outputs = machine.fail(at, renewal.op, Failure::Unknown);
    assert!(
        outputs.requests.iter().any(|request| request.kind == RequestKind::Disconnect { nonce })
    );

    // The entry expires while a claim is in flight.
    let mut machine = Machine::new(session());
    let nonce = join_queue(&mut machine).nonce();
    let (at, renewal) = next_entry_renewal(&mut machine);
    let claim = machine.at(at, Input::Hint).only_request();
    machine.reply(at, renewal.op, Reply::Renewed { term: span(100) }).assert_empty();
    assert!(claim.respond_by > ms(at + 100));
    let outputs = machine.tick(at + 100);
    assert!(
        outputs.requests.iter().any(|request| request.kind == RequestKind::Disconnect { nonce })
    );
}

#[test]
fn polling_continues_without_hints() {
    let mut machine = Machine::new(queue_config());
    join_queue(&mut machine);
    let (at, outputs) = machine.run();
    assert!(at <= 1_100);
    assert!(matches!(outputs.request().kind, RequestKind::Claim { .. }));
}

#[test]
fn lost_entry_is_released_and_replaced_with_a_new_nonce() {
    let mut machine = Machine::new(queue_config());
    let enqueue = join_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    let outputs = machine.reply(60, claim.op, Reply::Gone);
    let kinds: Vec<_> = outputs.requests.iter().map(|request| request.kind).collect();
    assert!(kinds.contains(&RequestKind::Release { nonce: enqueue.nonce() }), "{kinds:?}");
    assert!(kinds.contains(&RequestKind::Unwatch { nonce: enqueue.nonce() }), "{kinds:?}");
    let (_, outputs) = machine.run();
    let again = outputs.requests.last().unwrap();
    assert!(matches!(again.kind, RequestKind::Enqueue { .. }));
    assert_ne!(again.nonce(), enqueue.nonce());
}

#[test]
fn entry_that_cannot_be_renewed_is_released_at_its_deadline() {
    let mut machine = Machine::new(queue_config());
    let enqueue = join_queue(&mut machine);
    let at = loop {
        let (at, outputs) = machine.run();
        if outputs
            .requests
            .iter()
            .any(|request| matches!(request.kind, RequestKind::Release { .. }))
        {
            break at;
        }
        for request in outputs.requests {
            assert_eq!(request.nonce(), enqueue.nonce());
            machine.fail(at, request.op, Failure::NotSent);
        }
    };
    assert_eq!(at, TTL);
}

#[test]
fn single_try_releases_its_entry() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Once).request();
    let reply = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TTL), retry_after: None };
    let claim = machine.reply(10, enqueue.op, reply).request();
    let outputs = machine.reply(20, claim.op, Reply::NotYet { retry_after: None });
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Busy }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce: enqueue.nonce() });
}

#[test]
fn unanswered_renewal_with_a_shorter_ttl_shortens_the_entry() {
    let mut machine = Machine::new(queue_config().poll_pause(span(700), span(700)));
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let entry = Reply::Enqueued { nonce, term: span(30_000), retry_after: None };
    let claim = machine.reply(0, enqueue.op, entry).request();
    machine.reply(0, claim.op, Reply::NotYet { retry_after: None });

    // No renewal is answered. The first claim after the first renewal is granted.
    let mut renewed_at = None;
    loop {
        let (at, outputs) = machine.run();
        for request in outputs.requests {
            if let RequestKind::Renew { .. } = request.kind {
                renewed_at = renewed_at.or(Some(at));
                machine.fail(at, request.op, Failure::Unknown);
            } else if let RequestKind::Claim { .. } = request.kind {
                let Some(renewed_at) = renewed_at else {
                    machine.reply(at, request.op, Reply::NotYet { retry_after: None });
                    continue;
                };
                machine.reply(at, request.op, claimed(nonce));
                assert!(machine.held(renewed_at + TTL - 1) && !machine.held(renewed_at + TTL));
                return;
            }
        }
    }
}

/// Joins a queue that sends hints without a watch, at time 0. Returns the `Enqueue` request.
fn join_hinting_queue(machine: &mut Machine) -> Request {
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let reply = Reply::Enqueued { nonce, term: span(TTL), retry_after: Some(span(1_000)) };
    machine.reply(10, enqueue.op, reply).assert_empty();
    enqueue
}

#[test]
fn hinting_queue_needs_only_one_claim() {
    let mut machine = Machine::new(queue_config());
    let enqueue = join_hinting_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    assert_eq!(claim.kind, RequestKind::Claim { nonce: enqueue.nonce(), term: span(TTL) });
    machine.reply(60, claim.op, claimed(enqueue.nonce()));
    assert!(machine.held(TTL - 1) && !machine.held(TTL), "counted from the enqueue");
}

#[test]
fn hinting_queue_is_polled_in_case_a_hint_is_lost() {
    let mut machine = Machine::new(queue_config());
    join_hinting_queue(&mut machine);
    let mut last = 10;
    for _ in 0..3 {
        let (at, outputs) = machine.run();
        assert!((last + 500..=last + 1_000).contains(&at), "{at} after {last}");
        let claim = outputs.request();
        assert!(matches!(claim.kind, RequestKind::Claim { .. }));
        machine
            .reply(at, claim.op, Reply::NotYet { retry_after: Some(span(1_000)) })
            .assert_empty();
        last = at;
    }
}

#[test]
fn hint_before_the_enqueue_reply_is_remembered() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    machine.at(5, Input::Hint).assert_empty();
    let nonce = enqueue.nonce();
    let reply = Reply::Enqueued { nonce, term: span(TTL), retry_after: Some(span(1_000)) };
    let claim = machine.reply(10, enqueue.op, reply).request();
    assert!(matches!(claim.kind, RequestKind::Claim { .. }));
}

#[test]
fn hint_is_remembered_while_entry_renewals_fail() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let reply = Reply::Enqueued { nonce, term: span(TTL), retry_after: Some(span(TTL)) };
    machine.reply(10, enqueue.op, reply).assert_empty();
    let (at, outputs) = machine.run();
    machine.fail(at, outputs.request().op, Failure::NotSent).assert_empty();
    machine.at(at, Input::Hint).assert_empty();
    let (at, outputs) = machine.run();
    let renewal = outputs.request();
    assert!(matches!(renewal.kind, RequestKind::Renew { .. }));
    let claim = machine.reply(at, renewal.op, Reply::Renewed { term: span(TTL) }).request();
    assert!(matches!(claim.kind, RequestKind::Claim { .. }));
}

#[test]
fn hint_before_the_watch_reply_causes_another_watch() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let reply = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TTL), retry_after: None };
    let claim = machine.reply(10, enqueue.op, reply).request();
    let watch = machine.reply(20, claim.op, Reply::NotYet { retry_after: None }).request();
    let claim = machine.at(30, Input::Hint).request();
    machine.reply(31, watch.op, Reply::Watching).assert_empty();
    let outputs = machine.reply(40, claim.op, Reply::NotYet { retry_after: None });
    let watches = |request: &Request| matches!(request.kind, RequestKind::Watch { .. });
    assert!(outputs.requests.iter().any(watches), "{:?}", outputs.requests);
}

#[test]
fn single_try_does_not_wait_in_a_hinting_queue() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Once).request();
    let nonce = enqueue.nonce();
    let reply = Reply::Enqueued { nonce, term: span(TTL), retry_after: Some(span(1_000)) };
    let outputs = machine.reply(10, enqueue.op, reply);
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Busy }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce });
}

#[test]
fn a_single_try_repeats_an_unanswered_claim_for_half_of_the_ttl() {
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Once).request();
    let reply = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TTL), retry_after: None };
    let claim = machine.reply(10, enqueue.op, reply).request();
    machine.fail(20, claim.op, Failure::Unknown).assert_empty();
    assert_eq!(machine.run().1.request().kind, claim.kind);

    let (at, outputs) = core::iter::repeat_with(|| machine.run())
        .find(|(_, outputs)| !outputs.events.is_empty())
        .unwrap();
    outputs.assert_events(&[Event::Denied { reason: DenyReason::Failed(Failure::Unknown) }]);
    assert!((TTL / 3..TTL).contains(&at), "{at}");
}

/// Tries once in a queue that answers each claim with `answer`. Returns when and why that ends.
fn try_once(answer: fn(Nonce) -> Reply) -> (u64, DenyReason) {
    let mut machine = Machine::new(queue_config());
    let mut now = 0;
    let mut outputs = machine.acquire(now, Wait::Once);
    while now < 10 * TTL {
        if let [Event::Denied { reason }] = outputs.events[..] {
            return (now, reason);
        }
        for request in &outputs.requests {
            let reply = match request.kind {
                RequestKind::Enqueue { nonce, term } => {
                    Reply::Enqueued { nonce, term, retry_after: None }
                }
                RequestKind::Claim { nonce, .. } => answer(nonce),
                RequestKind::Renew { term, .. } => Reply::Renewed { term },
                _ => Reply::Released,
            };
            machine.push(now, Input::Reply { op: request.op, reply, as_of: None });
        }
        now += 10;
        outputs = machine.tick(now);
    }
    panic!("the try has not ended");
}

#[test]
fn a_single_try_ends_if_the_queue_keeps_losing_its_entry() {
    assert_eq!(try_once(|_| Reply::Gone), (50, DenyReason::Failed(Failure::Unknown)));
}

#[test]
fn a_single_try_ends_if_every_grant_is_too_short() {
    let (at, reason) = try_once(|nonce| granted(nonce, TOKEN, 1));
    assert!(at < TTL * 2 / 3, "{at}");
    assert_eq!(reason, DenyReason::TooLate);
}

/// Waits in a queue that answers each claim with the next of `answers`, and then no more. Returns
/// the events at the wait's deadline.
fn time_out_after(answers: &[fn(Nonce) -> Reply]) -> Vec<Event> {
    const DEADLINE: u64 = 1_000;
    let mut machine = Machine::new(queue_config());
    let enqueue = machine.acquire(0, Wait::Until(ms(DEADLINE))).request();
    let nonce = enqueue.nonce();
    let retry_after = Some(span(TTL));
    machine.reply(10, enqueue.op, Reply::Enqueued { nonce, term: span(TTL), retry_after });

    let mut claim = None;
    for answer in answers {
        let sent = claim.unwrap_or_else(|| machine.at(500, Input::Hint).request());
        claim = machine.reply(500, sent.op, answer(nonce)).requests.pop();
    }
    machine.tick(DEADLINE).events
}

#[test]
fn a_timeout_during_a_hand_off_is_busy_unless_the_grant_stays_short() {
    let short: fn(Nonce) -> Reply = |nonce| granted(nonce, TOKEN, 1);
    let not_yet: fn(Nonce) -> Reply = |_| Reply::NotYet { retry_after: Some(span(TTL)) };
    let denied = |reason| [Event::Denied { reason }];

    assert_eq!(time_out_after(&[short]), denied(DenyReason::Busy));
    assert_eq!(time_out_after(&[short, not_yet, short]), denied(DenyReason::Busy));
    assert_eq!(time_out_after(&[short, short]), denied(DenyReason::TooLate));
}
