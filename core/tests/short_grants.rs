//! A store that grants less than the requested TTL. The deadline must follow the granted TTL (D3),
//! and two renewal attempts should still fit before the grace period (D7).

use tenure_core::{Event, Input, Reply, RequestKind, Wait, Waiting};

use crate::common::*;

/// Holds a lease whose TTL the store caps at `ttl`, for six renewals or until the third event. Each
/// reply takes `round_trip`, except that the renewal with the index `lost` gets none. Returns the
/// events after the grant.
fn renew(ttl: u64, round_trip: u64, lost: Option<u32>) -> Vec<Event> {
    let mut machine = Machine::new(config());
    let acquire = machine.acquire(0, Wait::Once).request();
    machine.reply(round_trip, acquire.op, granted(acquire.nonce(), TOKEN, ttl));

    let mut events = Vec::new();
    let mut renewals = 0;
    while renewals < 6 && events.len() < 3 {
        let (now, outputs) = machine.run();
        events.extend(outputs.events);
        for renewal in outputs.requests {
            if Some(renewals) != lost {
                let reply = Reply::Renewed { term: span(ttl) };
                events.extend(machine.reply(now + round_trip, renewal.op, reply).events);
            }
            renewals += 1;
        }
    }
    events
}

#[test]
fn one_lost_renewal_is_repeated_before_the_grace_period() {
    for ttl in [2_200, 3_000, 6_000, 11_000] {
        for lost in 0..3 {
            let round_trip = 5;
            let events = renew(ttl, round_trip, Some(lost));
            assert!(
                matches!(events[..], [Event::AtRisk, Event::Recovered { .. }]),
                "{ttl}: {events:?}"
            );
        }
    }
}

#[test]
fn replies_that_are_too_slow_for_two_attempts_get_the_time_for_one() {
    let ttl = 6_000;
    let round_trip = 1_500;
    assert_eq!(renew(ttl, round_trip, None), []);
}

#[test]
fn the_renewal_of_a_queue_entry_does_not_extend_a_later_grant() {
    let mut machine = Machine::new(config().waiting(Waiting::Queue));
    let enqueue = machine.acquire(0, Wait::Forever).request();
    let nonce = enqueue.nonce();
    let term = span(2 * TTL);
    machine.reply(1, enqueue.op, Reply::Enqueued { nonce, term, retry_after: Some(term) });

    // While the entry's renewal is in flight, a wake-up leads to a grant with a TTL of 5,000.
    let renewal = machine.tick(8_000).request();
    let claim = machine.at(8_010, Input::Hint).request();
    machine.reply(8_020, claim.op, granted(nonce, TOKEN, 5_000));

    // The store may have renewed the entry before the grant, so the deadline stays at 13,000.
    machine.reply(8_030, renewal.op, Reply::Renewed { term: span(TTL) }).assert_empty();
    assert!(machine.held(12_999) && !machine.held(13_000));
    assert!(matches!(machine.run().1.request().kind, RequestKind::Renew { .. }));
}
