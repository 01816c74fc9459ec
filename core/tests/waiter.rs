//! The TTL of a waiter's entries, and its pauses behind other callers of its process.

use tenure_core::{Assurance, Failure, LeaseConfig, LeaseConfigBuilder, Waiting};

use crate::common::{ms, span};

/// Returns settings with a TTL of one hour.
fn hour() -> LeaseConfigBuilder {
    LeaseConfig::builder().ttl(span(3_600_000))
}

#[test]
fn waiter_ttl_is_the_shortest_that_fits_the_store_and_the_timeout() {
    for (builder, shortest, ttl) in [
        (hour(), 0, 16_000),
        (hour(), 20_000, 20_000),
        (hour().quantum(span(3_000)), 0, 21_000),
        (hour().attempt_timeout(span(20_000)), 0, 62_000),
        (hour().attempt_timeout(span(10)), 0, 3_000),
        (hour().ttl(span(1_500)), 0, 1_500),
        (hour().assurance(Assurance::Session), 0, 3_600_000),
    ] {
        let config = builder.build().unwrap();
        let short = config.for_waiter(span(shortest));
        assert_eq!((short.ttl(), short.attempt_timeout()), (span(ttl), config.attempt_timeout()));
    }
}

#[test]
fn permit_queue_has_the_shortest_ttl_only_in_a_fast_store() {
    let ttl = |it: LeaseConfigBuilder| it.build().unwrap().for_permit_queue(span(0)).ttl();
    assert_eq!(
        [hour(), hour().attempt_timeout(span(20_000))].map(ttl),
        [span(3_000), span(62_000)]
    );
}

#[test]
fn slots_get_short_entries_in_a_queue_if_that_halves_the_ttl() {
    let queued = hour().waiting(Waiting::Queue);
    let is_short = |it: LeaseConfigBuilder| it.build().unwrap().for_slot_wait(span(0)).is_some();
    assert_eq!([queued, queued.ttl(span(30_000)), hour()].map(is_short), [true, false, false]);
}

#[test]
fn other_processes_get_a_longer_pause_if_they_must_poll() {
    let pauses = |waiting| {
        let config = hour().waiting(waiting).build().unwrap();
        [999, 1_000, 60_000].map(|elapsed| config.pause_for_others(span(elapsed)))
    };
    assert_eq!(pauses(Waiting::Poll), [None, Some(span(250)), Some(span(1_000))]);
    assert_eq!(pauses(Waiting::PollAndWatch), [None, Some(span(100)), Some(span(100))]);
}

#[test]
fn a_request_that_had_its_whole_timeout_is_not_cut_short() {
    let config = hour().attempt_timeout(span(1_000)).build().unwrap();
    let is_cut_short =
        |until| config.is_cut_short(Failure::Unknown, (ms(0), ms(until)), ms(until), ms(until));
    assert_eq!([999, 1_000].map(is_cut_short), [true, false]);
}

#[test]
fn a_lock_that_already_has_the_ttl_of_the_queue_keeps_its_attempt_timeout() {
    let config = hour().ttl(span(3_000)).attempt_timeout(span(100)).build().unwrap();
    assert_eq!(config.for_permit_queue(span(0)).attempt_timeout(), span(100));
}
