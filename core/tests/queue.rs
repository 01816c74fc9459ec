//! Waiting in the store's queue: the place and the claim. S27, L3.

use crate::common::*;
use tenure_core::{
    Assurance, Basis, DenyReason, Event, Failure, Input, Nonce, Promise, Reply, RequestKind, Wait,
    Waiting,
};

fn queued() -> tenure_core::LeaseConfigBuilder {
    config().waiting(Waiting::Queue)
}

/// In the queue since 0, watching; returns the enqueue request.
fn in_queue(machine: &mut Machine) -> Request {
    let enqueue = machine.acquire(0, Wait::Forever).request();
    assert!(matches!(enqueue.kind, RequestKind::Enqueue { .. }));
    let reply = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TERM), retry_after: None };
    let claim = machine.reply(10, enqueue.op, reply).request();
    assert!(matches!(claim.kind, RequestKind::Claim { .. }));
    let watch = machine.reply(20, claim.op, Reply::NotYet { retry_after: None }).request();
    assert!(matches!(watch.kind, RequestKind::Watch { .. }));
    let claim = machine.reply(30, watch.op, Reply::Watching).request();
    machine.reply(40, claim.op, Reply::NotYet { retry_after: None }).nothing();
    enqueue
}

/// Runs until the place is renewed. Every claim until then comes too early.
fn renewal_of_place(machine: &mut Machine) -> (u64, Request) {
    loop {
        let (at, said) = machine.run();
        let is_renewal = |asked: &Request| matches!(asked.kind, RequestKind::Renew { .. });
        let (renewals, claims) = said.requests.into_iter().partition::<Vec<_>, _>(is_renewal);
        for claim in claims {
            machine.reply(at, claim.op, Reply::NotYet { retry_after: None });
        }
        if let [renewal] = renewals[..] {
            return (at, renewal);
        }
    }
}

fn claimed(nonce: Nonce) -> Reply {
    Reply::Granted { nonce, token: token(1), promise: Promise::Place }
}

#[test]
fn an_empty_queue_grants_in_one_exchange() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let said = machine.reply(10, enqueue.op, granted(enqueue.nonce(), 1, TERM));
    said.events(&[Event::Acquired { token: token(1), basis: Basis::Term { until: ms(TERM) } }]);
}

#[test]
fn a_hint_leads_to_one_claim_and_another_watch() {
    let mut machine = Machine::new(queued());
    in_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    assert!(matches!(claim.kind, RequestKind::Claim { .. }));
    machine.at(51, Input::Hint).nothing();
    let said = machine.reply(52, claim.op, Reply::NotYet { retry_after: None });
    let kinds: Vec<_> = said.requests.iter().map(|asked| asked.kind).collect();
    assert!(kinds.iter().any(|kind| matches!(kind, RequestKind::Watch { .. })), "{kinds:?}");
}

#[test]
fn a_claim_establishes_no_term() {
    let mut machine = Machine::new(queued());
    let enqueue = in_queue(&mut machine);
    let claim = machine.at(3_000, Input::Hint).only_request();
    let said = machine.reply(3_010, claim.op, claimed(enqueue.nonce()));
    // Counted from the enqueue, which was the last thing that the store acknowledged.
    let until = ms(TERM);
    assert!(
        said.events.contains(&Event::Acquired { token: token(1), basis: Basis::Term { until } })
    );
    assert!(!machine.held(TERM));
}

#[test]
fn a_claim_counts_from_the_last_acknowledged_renewal_of_the_place() {
    let mut machine = Machine::new(queued());
    let enqueue = in_queue(&mut machine);
    let (at, renewal) = renewal_of_place(&mut machine);
    assert_eq!(at, 4_000);
    machine.reply(4_000, renewal.op, Reply::Renewed { term: span(TERM) });
    let claim = machine.at(4_000, Input::Hint).only_request();
    machine.reply(4_010, claim.op, claimed(enqueue.nonce()));
    assert!(machine.held(15_999) && !machine.held(16_000));
}

/// C2: A claim that is granted during its queue entry's renewal starts no second renewal.
#[test]
fn a_renewal_of_the_place_that_is_under_way_serves_the_lease() {
    let mut machine = Machine::new(queued());
    let enqueue = in_queue(&mut machine);
    let (_, renewal) = renewal_of_place(&mut machine);
    let claim = machine.at(4_010, Input::Hint).only_request();
    let said = machine.reply(4_020, claim.op, claimed(enqueue.nonce()));
    assert!(!said.requests.iter().any(|asked| matches!(asked.kind, RequestKind::Renew { .. })));
    machine.reply(4_030, renewal.op, Reply::Renewed { term: span(TERM) });
    assert!(machine.held(15_999) && !machine.held(16_000));
}

/// S6: The next attempt's nonce has not been requested, so it must not be released.
#[test]
fn a_claim_that_comes_too_late_owes_nothing_but_its_own_nonce() {
    let mut machine = Machine::new(queued());
    let nonce = in_queue(&mut machine).nonce();
    // The renewal of the place is under way, too.
    let asked = machine.at(11_000, Input::Hint).requests;
    let claim = asked.iter().find(|asked| matches!(asked.kind, RequestKind::Claim { .. }));
    assert_eq!(asked.len(), 2, "{asked:?}");
    let asked = machine.reply(11_010, claim.unwrap().op, claimed(nonce)).requests;
    let kinds: Vec<_> = asked.iter().map(|asked| asked.kind).collect();
    assert_eq!(kinds, [RequestKind::Release { nonce }, RequestKind::Unwatch { nonce }]);
    machine.reply(11_020, asked[0].op, Reply::Released).nothing();
}

#[test]
fn after_a_grant_that_came_too_late_the_next_place_is_watched() {
    let mut machine = Machine::new(queued());
    let nonce = in_queue(&mut machine).nonce();
    // The place cannot be renewed, and no hint ends the watch.
    let (at, enqueue) = loop {
        let (at, said) = machine.run();
        if let Some(&enqueue) = said.requests.iter().find(|asked| asked.nonce() != nonce) {
            break (at, enqueue);
        }
        for asked in said.requests {
            if !matches!(asked.kind, RequestKind::Claim { .. }) {
                machine.fail(at, asked.op, Failure::NotSent);
            } else if at < 10_000 {
                machine.reply(at, asked.op, Reply::NotYet { retry_after: None }).nothing();
            } else {
                machine.reply(at, asked.op, claimed(nonce));
            }
        }
    };
    let place = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TERM), retry_after: None };
    let claim = machine.reply(at, enqueue.op, place).only_request();
    let said = machine.reply(at, claim.op, Reply::NotYet { retry_after: None });
    assert!(matches!(said.only_request().kind, RequestKind::Watch { .. }), "{said:?}");
}

#[test]
fn one_try_at_a_queue_that_fell_silent_takes_half_a_term_at_most() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Once).request();
    let place = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TERM), retry_after: None };
    machine.reply(10, enqueue.op, place).request();
    loop {
        let (at, said) = machine.run();
        if let [Event::Denied { .. }] = said.events[..] {
            return assert!(at <= TERM / 2 + 2_000, "{at}");
        }
    }
}

#[test]
fn one_try_at_a_queue_of_sessions_ends_with_the_first_silence() {
    let mut machine = Machine::new(queued().assurance(Assurance::Session));
    let enqueue = machine.acquire(0, Wait::Once).request();
    let place = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TERM), retry_after: None };
    let claim = machine.reply(10, enqueue.op, place).request();
    let said = machine.fail(2_000, claim.op, Failure::Unknown);
    assert!(matches!(said.events[..], [Event::Denied { .. }]), "{said:?}");
    assert_eq!(said.requests[0].kind, RequestKind::Disconnect { nonce: enqueue.nonce() });
}

#[test]
fn what_was_handed_on_for_a_moment_is_claimed_for_a_term_if_the_moment_is_nearly_over() {
    let mut machine = Machine::new(queued());
    let nonce = in_queue(&mut machine).nonce();
    let handed = Reply::Granted { nonce, token: token(1), promise: Promise::Term(span(5_000)) };
    let claim = machine.at(3_000, Input::Hint).only_request();
    let again = machine.reply(3_000, claim.op, handed).only_request();
    assert!(matches!(again.kind, RequestKind::Claim { .. }) && again.nonce() == nonce);
    // A store that has nothing better to say is not asked in a circle.
    let said = machine.reply(3_000, again.op, handed);
    assert!(said.requests.is_empty() && said.wait > Some(ms(3_000)), "{said:?}");
    let claim = machine.at(said.wait.unwrap().as_micros() / 1_000 + 1, Input::Tick).only_request();
    let said = machine.reply(3_900, claim.op, claimed(nonce));
    let until = ms(TERM);
    assert!(
        said.events.contains(&Event::Acquired { token: token(1), basis: Basis::Term { until } })
    );
}

#[test]
fn what_is_handed_on_lasts_no_longer_than_the_place() {
    let mut machine = Machine::new(queued());
    let nonce = in_queue(&mut machine).nonce();
    // Longer than the place, whose first third is over.
    let promise = Promise::Term(span(10 * TERM));
    let claim = machine.at(TERM / 3 + 100, Input::Hint).requests;
    let claim = claim.iter().find(|asked| matches!(asked.kind, RequestKind::Claim { .. })).unwrap();
    let handed = Reply::Granted { nonce, token: token(1), promise };
    let again = machine.reply(TERM / 3 + 100, claim.op, handed).only_request();
    assert!(matches!(again.kind, RequestKind::Claim { .. }));
}

#[test]
fn what_was_handed_on_for_a_moment_is_held_at_once_and_soon_renewed() {
    let mut machine = Machine::new(queued());
    let nonce = in_queue(&mut machine).nonce();
    let handed = Reply::Granted { nonce, token: token(1), promise: Promise::Term(span(5_000)) };
    let claim = machine.at(100, Input::Hint).only_request();
    let said = machine.reply(100, claim.op, handed);
    let until = ms(5_000);
    assert!(
        said.events.contains(&Event::Acquired { token: token(1), basis: Basis::Term { until } })
    );
    // The store may be silent for most of the time before the warning.
    assert!(said.wait < Some(ms(600)), "{said:?}");
}

/// C3: The drift of the entry's long TTL must not be subtracted from the short, requested one.
#[test]
fn a_place_that_was_kept_for_very_long_is_renewed_in_time() {
    let mut machine = Machine::new(queued().drift(tenure_core::Drift::from_ppm(1_000)));
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let kept = Reply::Enqueued { nonce, term: span(100_000_000), retry_after: None };
    let claim = machine.reply(0, enqueue.op, kept).request();
    machine.reply(0, claim.op, Reply::NotYet { retry_after: None }).request();
    // The drift of all the time since is more than the term that is asked for.
    let said = machine.tick(34_000_000);
    let renews = |asked: &Request| asked.kind == RequestKind::Renew { nonce, term: span(TERM) };
    assert!(said.requests.iter().any(renews), "{said:?}");
}

/// S1, S2, S3: The send time of one renewal must not be combined with the longer TTL of another.
#[test]
fn a_place_is_kept_no_longer_than_one_answered_request_justifies() {
    let mut machine = Machine::new(queued());
    let enqueue = in_queue(&mut machine);
    let renew = |machine: &mut Machine, from: u64, term: u64, as_of: Option<u64>| {
        for now in from.. {
            let said = machine.tick(now);
            for asked in said.requests {
                if let RequestKind::Renew { .. } = asked.kind {
                    let (reply, as_of) = (Reply::Renewed { term: span(term) }, as_of.map(ms));
                    machine.at(now, Input::Reply { op: asked.op, reply, as_of });
                    return now;
                }
                machine.reply(now, asked.op, Reply::NotYet { retry_after: None });
            }
        }
        unreachable!()
    };
    let first = renew(&mut machine, 3_999, 6_000, None);
    assert_eq!(first, 4_000);
    let second = renew(&mut machine, 5_999, 9_000, Some(500));
    // Sent at 4,000 for 6 s ends later than sent at 500 for 9 s.
    let claim = machine.at(second + 1, Input::Hint).only_request();
    machine.reply(second + 2, claim.op, claimed(enqueue.nonce()));
    assert!(machine.held(9_999) && !machine.held(10_000));
}

#[test]
fn an_answer_that_counts_from_earlier_shortens_no_place() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(1_000, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let place = Reply::Enqueued { nonce, term: span(TERM), retry_after: None };
    let claim = machine.reply(1_000, enqueue.op, place).request();
    machine.reply(1_000, claim.op, Reply::NotYet { retry_after: None });
    let (at, renewal) = renewal_of_place(&mut machine);
    let (reply, as_of) = (Reply::Renewed { term: span(TERM) }, Some(ms(500)));
    machine.at(at, Input::Reply { op: renewal.op, reply, as_of });
    let claim = machine.at(at + 1, Input::Hint).only_request();
    machine.reply(at + 2, claim.op, claimed(nonce));
    assert!(machine.held(12_999) && !machine.held(13_000));
}

#[test]
fn what_failed_for_a_place_is_sent_again_soon() {
    let mut machine = Machine::new(queued());
    in_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    machine.fail(60, claim.op, Failure::NotSent).nothing();
    let (at, said) = machine.run();
    assert!(at < 500 && matches!(said.request().kind, RequestKind::Claim { .. }), "{at} {said:?}");
    machine.reply(at, said.request().op, Reply::NotYet { retry_after: None });

    let (at, renewal) = renewal_of_place(&mut machine);
    machine.fail(at, renewal.op, Failure::NotSent).nothing();
    let (again, _) = renewal_of_place(&mut machine);
    assert!(again < at + 500, "{at} {again}");
}

#[test]
fn what_another_attempt_got_is_released_and_not_taken_for_an_answer() {
    let stranger = Nonce::from_bytes([8; 16]);
    let mut machine = Machine::new(queued());
    in_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    let said = machine.reply(60, claim.op, claimed(stranger));
    assert_eq!(said.request().kind, RequestKind::Release { nonce: stranger });
    assert!(!machine.held(60));

    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let place = |nonce| Reply::Enqueued { nonce, term: span(TERM), retry_after: None };
    let said = machine.reply(10, enqueue.op, place(stranger));
    assert_eq!(said.request().kind, RequestKind::Release { nonce: stranger });

    let mut machine = Machine::new(config());
    let asked = machine.acquire(0, Wait::Forever).request();
    machine.reply(10, asked.op, place(asked.nonce())).nothing();
    assert_eq!(machine.run().1.request().kind, asked.kind, "nobody asked for a place");
}

#[test]
fn a_place_of_a_session_ends_with_it_once_anything_is_unknown() {
    let session = || queued().assurance(Assurance::Session);
    let mut machine = Machine::new(session());
    let nonce = in_queue(&mut machine).nonce();
    let (at, renewal) = renewal_of_place(&mut machine);
    let said = machine.fail(at, renewal.op, Failure::Unknown);
    assert!(said.requests.iter().any(|asked| asked.kind == RequestKind::Disconnect { nonce }));

    // The place ends while a claim is under way.
    let mut machine = Machine::new(session());
    let nonce = in_queue(&mut machine).nonce();
    let (at, renewal) = renewal_of_place(&mut machine);
    let claim = machine.at(at, Input::Hint).only_request();
    machine.reply(at, renewal.op, Reply::Renewed { term: span(100) }).nothing();
    assert!(claim.respond_by > ms(at + 100));
    let said = machine.tick(at + 100);
    assert!(said.requests.iter().any(|asked| asked.kind == RequestKind::Disconnect { nonce }));
}

#[test]
fn polling_goes_on_if_no_hint_ever_comes() {
    let mut machine = Machine::new(queued());
    in_queue(&mut machine);
    let (at, said) = machine.run();
    assert!(at <= 1_100);
    assert!(matches!(said.request().kind, RequestKind::Claim { .. }));
}

#[test]
fn a_lost_place_is_released_and_taken_anew_under_a_fresh_nonce() {
    let mut machine = Machine::new(queued());
    let enqueue = in_queue(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    let said = machine.reply(60, claim.op, Reply::Gone);
    let kinds: Vec<_> = said.requests.iter().map(|asked| asked.kind).collect();
    assert!(kinds.contains(&RequestKind::Release { nonce: enqueue.nonce() }), "{kinds:?}");
    assert!(kinds.contains(&RequestKind::Unwatch { nonce: enqueue.nonce() }), "{kinds:?}");
    let (_, said) = machine.run();
    let again = said.requests.last().unwrap();
    assert!(matches!(again.kind, RequestKind::Enqueue { .. }));
    assert_ne!(again.nonce(), enqueue.nonce());
}

#[test]
fn a_place_that_cannot_be_renewed_is_given_up_at_its_end() {
    let mut machine = Machine::new(queued());
    let enqueue = in_queue(&mut machine);
    let at = loop {
        let (at, said) = machine.run();
        if said.requests.iter().any(|asked| matches!(asked.kind, RequestKind::Release { .. })) {
            break at;
        }
        for asked in said.requests {
            assert_eq!(asked.nonce(), enqueue.nonce());
            machine.fail(at, asked.op, Failure::NotSent);
        }
    };
    assert_eq!(at, TERM);
}

#[test]
fn a_try_in_a_queue_leaves_no_place() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Once).request();
    let reply = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TERM), retry_after: None };
    let claim = machine.reply(10, enqueue.op, reply).request();
    let said = machine.reply(20, claim.op, Reply::NotYet { retry_after: None });
    said.events(&[Event::Denied { reason: DenyReason::Busy }]);
    assert_eq!(said.only_request().kind, RequestKind::Release { nonce: enqueue.nonce() });
}

#[test]
fn a_renewal_that_may_have_shortened_the_place_shortens_it_answered_or_not() {
    let mut machine = Machine::new(queued().poll_pause(span(700), span(700)));
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let claim = machine.reply(
        0,
        enqueue.op,
        Reply::Enqueued { nonce, term: span(30_000), retry_after: None },
    );
    machine.reply(0, claim.request().op, Reply::NotYet { retry_after: None });
    let mut renewed_at = None;
    loop {
        let (at, said) = machine.run();
        for asked in said.requests {
            if let RequestKind::Renew { .. } = asked.kind {
                renewed_at = renewed_at.or(Some(at));
                machine.fail(at, asked.op, Failure::Unknown);
            } else if let RequestKind::Claim { .. } = asked.kind {
                let Some(renewed_at) = renewed_at else {
                    machine.reply(at, asked.op, Reply::NotYet { retry_after: None });
                    continue;
                };
                machine.reply(at, asked.op, claimed(nonce));
                assert!(machine.held(renewed_at + TERM - 1) && !machine.held(renewed_at + TERM));
                return;
            }
        }
    }
}

/// In a queue that hints unasked, since 0; returns the enqueue request.
fn in_line(machine: &mut Machine) -> Request {
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let (nonce, retry_after) = (enqueue.nonce(), Some(span(1_000)));
    machine
        .reply(10, enqueue.op, Reply::Enqueued { nonce, term: span(TERM), retry_after })
        .nothing();
    enqueue
}

#[test]
fn a_store_that_hints_unasked_is_asked_once() {
    let mut machine = Machine::new(queued());
    let enqueue = in_line(&mut machine);
    let claim = machine.at(50, Input::Hint).request();
    assert_eq!(claim.kind, RequestKind::Claim { nonce: enqueue.nonce(), term: span(TERM) });
    machine.reply(60, claim.op, claimed(enqueue.nonce()));
    assert!(machine.held(TERM - 1) && !machine.held(TERM), "counted from the enqueue");
}

#[test]
fn a_lost_hint_is_made_up_for() {
    let mut machine = Machine::new(queued());
    in_line(&mut machine);
    let mut last = 10;
    for _ in 0..3 {
        let (at, said) = machine.run();
        assert!((last + 500..=last + 1_000).contains(&at), "{at} after {last}");
        let claim = said.request();
        assert!(matches!(claim.kind, RequestKind::Claim { .. }));
        machine.reply(at, claim.op, Reply::NotYet { retry_after: Some(span(1_000)) }).nothing();
        last = at;
    }
}

#[test]
fn a_hint_that_overtakes_the_place_is_remembered() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    machine.at(5, Input::Hint).nothing();
    let (nonce, retry_after) = (enqueue.nonce(), Some(span(1_000)));
    let reply = Reply::Enqueued { nonce, term: span(TERM), retry_after };
    let claim = machine.reply(10, enqueue.op, reply).request();
    assert!(matches!(claim.kind, RequestKind::Claim { .. }));
}

#[test]
fn a_hint_is_remembered_while_the_place_cannot_be_renewed() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let (nonce, retry_after) = (enqueue.nonce(), Some(span(TERM)));
    let reply = Reply::Enqueued { nonce, term: span(TERM), retry_after };
    machine.reply(10, enqueue.op, reply).nothing();
    let (at, said) = machine.run();
    machine.fail(at, said.request().op, Failure::NotSent).nothing();
    machine.at(at, Input::Hint).nothing();
    let (at, said) = machine.run();
    let renewal = said.request();
    assert!(matches!(renewal.kind, RequestKind::Renew { .. }));
    let claim = machine.reply(at, renewal.op, Reply::Renewed { term: span(TERM) }).request();
    assert!(matches!(claim.kind, RequestKind::Claim { .. }));
}

#[test]
fn a_hint_that_overtakes_the_answer_to_its_watch_leads_to_another_watch() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let reply = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TERM), retry_after: None };
    let claim = machine.reply(10, enqueue.op, reply).request();
    let watch = machine.reply(20, claim.op, Reply::NotYet { retry_after: None }).request();
    let claim = machine.at(30, Input::Hint).request();
    machine.reply(31, watch.op, Reply::Watching).nothing();
    let said = machine.reply(40, claim.op, Reply::NotYet { retry_after: None });
    let watches = |asked: &Request| matches!(asked.kind, RequestKind::Watch { .. });
    assert!(said.requests.iter().any(watches), "{:?}", said.requests);
}

#[test]
fn who_asks_once_does_not_wait_in_line() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Once).request();
    let (nonce, retry_after) = (enqueue.nonce(), Some(span(1_000)));
    let reply = Reply::Enqueued { nonce, term: span(TERM), retry_after };
    let said = machine.reply(10, enqueue.op, reply);
    said.events(&[Event::Denied { reason: DenyReason::Busy }]);
    assert_eq!(said.only_request().kind, RequestKind::Release { nonce });
}

#[test]
fn a_single_try_repeats_an_unanswered_claim_for_half_of_the_ttl() {
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Once).request();
    let reply = Reply::Enqueued { nonce: enqueue.nonce(), term: span(TERM), retry_after: None };
    let claim = machine.reply(10, enqueue.op, reply).request();
    machine.fail(20, claim.op, Failure::Unknown).nothing();
    assert_eq!(machine.run().1.request().kind, claim.kind);

    let (at, said) = core::iter::repeat_with(|| machine.run())
        .find(|(_, said)| !said.events.is_empty())
        .unwrap();
    said.events(&[Event::Denied { reason: DenyReason::Failed(Failure::Unknown) }]);
    assert!((TERM / 3..TERM).contains(&at), "{at}");
}

/// Tries once in a queue that answers each claim with `answer`. Returns when and why that ends.
fn try_once(answer: fn(Nonce) -> Reply) -> (u64, DenyReason) {
    let mut machine = Machine::new(queued());
    let (mut now, mut outputs) = (0, machine.acquire(0, Wait::Once));
    while now < 10 * TERM {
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
    let (at, reason) = try_once(|nonce| granted(nonce, 1, 1));
    assert_eq!((at < TERM * 2 / 3, reason), (true, DenyReason::TooLate));
}

/// Waits in a queue that answers each claim with the next of `answers`, and then no more. Returns the
/// events at the wait's deadline.
fn time_out_after(answers: &[fn(Nonce) -> Reply]) -> Vec<Event> {
    const DEADLINE: u64 = 1_000;
    let mut machine = Machine::new(queued());
    let enqueue = machine.acquire(0, Wait::Until(ms(DEADLINE))).request();
    let nonce = enqueue.nonce();
    let retry_after = Some(span(TERM));
    machine.reply(10, enqueue.op, Reply::Enqueued { nonce, term: span(TERM), retry_after });

    let mut claim = None;
    for answer in answers {
        let sent = claim.unwrap_or_else(|| machine.at(500, Input::Hint).request());
        claim = machine.reply(500, sent.op, answer(nonce)).requests.pop();
    }
    machine.tick(DEADLINE).events
}

#[test]
fn a_timeout_during_a_hand_off_is_busy_unless_the_grant_stays_short() {
    let short: fn(Nonce) -> Reply = |nonce| granted(nonce, 1, 1);
    let not_yet: fn(Nonce) -> Reply = |_| Reply::NotYet { retry_after: Some(span(TERM)) };
    let denied = |reason| [Event::Denied { reason }];

    assert_eq!(time_out_after(&[short]), denied(DenyReason::Busy));
    assert_eq!(time_out_after(&[short, not_yet, short]), denied(DenyReason::Busy));
    assert_eq!(time_out_after(&[short, short]), denied(DenyReason::TooLate));
}
