//! What follows from the cause of a refusal: a last try (L23), or frequent polls (L24).

use tenure_core::{
    DenyReason, Event, Failure, FastPollers, Input, Refusal,
    Refusal::{Foreign, Held, Reserved},
    Refusals, RequestKind, Wait,
};

use crate::common::{Machine, busy, config, ms, span};

#[test]
fn a_last_try_needs_every_refusal_of_the_wait_to_be_of_a_free_lock() {
    const START: u32 = 10;
    for (replies, tries) in [
        (&[(10, Reserved)][..], true),
        (&[(9, Held), (10, Reserved), (11, Reserved)], true),
        (&[], false),
        (&[(9, Reserved)], false),
        (&[(10, Held), (11, Reserved)], false),
        (&[(10, Reserved), (11, Held), (12, Reserved)], false),
        (&[(10, Foreign), (11, Reserved)], false),
        // Replies can arrive out of order.
        (&[(11, Held), (9, Held), (12, Reserved)], false),
    ] {
        let mut refusals = Refusals::default();
        for &(at, refusal) in replies {
            refusals.record(at, refusal);
        }
        assert_eq!(refusals.call_for_last_try(START), tries, "{replies:?}");
    }
}

#[test]
fn a_limited_try_ends_at_its_limit_and_releases_what_it_may_have_got() {
    let mut machine = Machine::new(config());
    machine.push(0, Input::Acquire { entropy: [1; 16], wait: Wait::Once });
    machine.lease.limit_wait(ms(100));
    let nonce = machine.drain().only_request().nonce();

    machine.tick(99).assert_empty();
    let outputs = machine.tick(100);
    assert_eq!(outputs.events, [Event::Denied { reason: DenyReason::Failed(Failure::Unknown) }]);
    assert_eq!(outputs.only_request().kind, RequestKind::Release { nonce });
}

/// Returns the pauses between 30 polls, each of which is refused at once and followed by `poll_soon`.
fn pauses_between_fast_polls(shortest_ms: u64) -> Vec<u64> {
    let mut machine = Machine::new(config().poll_pause(span(shortest_ms), span(1_000)));
    let mut request = machine.acquire(0, Wait::Forever).only_request();
    let mut now = 0;
    let mut pauses = Vec::new();
    for _ in 0..30 {
        machine.reply(now, request.op, busy());
        machine.lease.poll_soon();
        machine.drain();

        let (at, outputs) = machine.run();
        request = outputs.only_request();
        pauses.push(at - now);
        now = at;
    }
    pauses
}

#[test]
fn a_fast_poller_pauses_for_50_ms_but_never_less_than_the_configured_pause() {
    let pauses = pauses_between_fast_polls(20);
    assert!(pauses.iter().all(|pause| (20..=50).contains(pause)), "{pauses:?}");
    assert!(pauses.contains(&50), "{pauses:?}");

    assert_eq!(pauses_between_fast_polls(300), [300; 30]);
}

#[test]
fn a_fast_poller_keeps_its_backoff_after_a_failure() {
    let mut machine = Machine::new(config());
    let request = machine.acquire(0, Wait::Forever).only_request();
    machine.fail(
        0,
        request.op,
        Failure::Refused { permanent: false, retry_after: Some(span(700)) },
    );

    machine.lease.poll_soon();
    machine.tick(699).assert_empty();
}

#[test]
fn only_sixteen_waits_poll_often_and_each_keeps_its_place_while_the_holder_is_foreign() {
    let pollers = FastPollers::new();
    assert!(pollers.admit(None, Held).is_none() && pollers.admit(None, Reserved).is_none());

    let mut places: Vec<_> = (0..20).filter_map(|_| pollers.admit(None, Foreign)).collect();
    assert_eq!(places.len(), Refusal::MAX_FAST_POLLERS);

    let kept = pollers.admit(places.pop(), Foreign);
    assert!(kept.is_some() && pollers.admit(None, Foreign).is_none());
    assert!(pollers.admit(kept, Held).is_none());
    assert!(pollers.admit(None, Foreign).is_some());
}
