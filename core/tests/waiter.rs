//! The settings that `LeaseConfig` derives for a waiter.
//!
//! What a waiter holds in the store, such as a queue entry, gets a short TTL, so that a dead waiter
//! does not delay others for long. A process whose callers pass a lock among themselves also pauses
//! now and then, so that other processes get it. Times are in milliseconds.

use tenure_core::{Assurance, Failure, LeaseConfig, LeaseConfigBuilder, Waiting};

use crate::common::{ms, span};

/// Returns settings with a TTL of one hour.
fn one_hour_ttl() -> LeaseConfigBuilder {
    LeaseConfig::builder().ttl(span(3_600_000))
}

#[test]
fn waiter_ttl_is_the_shortest_that_fits_the_store_and_the_timeout() {
    // `shortest` is the shortest TTL that the store supports, and `ttl` is the expected result.
    for (builder, shortest, ttl) in [
        (one_hour_ttl(), 0, 16_000),
        (one_hour_ttl(), 20_000, 20_000),
        (one_hour_ttl().quantum(span(3_000)), 0, 21_000),
        (one_hour_ttl().attempt_timeout(span(20_000)), 0, 62_000),
        (one_hour_ttl().attempt_timeout(span(10)), 0, 3_000),
        (one_hour_ttl().ttl(span(1_500)), 0, 1_500),
        (one_hour_ttl().assurance(Assurance::Session), 0, 3_600_000),
    ] {
        let config = builder.build().unwrap();
        let short = config.for_waiter(span(shortest));
        assert_eq!((short.ttl(), short.attempt_timeout()), (span(ttl), config.attempt_timeout()));
    }
}

#[test]
fn permit_queue_has_the_shortest_ttl_only_in_a_fast_store() {
    let ttl =
        |builder: LeaseConfigBuilder| builder.build().unwrap().for_permit_queue(span(0)).ttl();
    assert_eq!(
        [one_hour_ttl(), one_hour_ttl().attempt_timeout(span(20_000))].map(ttl),
        [span(3_000), span(62_000)]
    );
}

#[test]
fn slots_get_short_entries_in_a_queue_if_that_halves_the_ttl() {
    let queued = one_hour_ttl().waiting(Waiting::Queue);
    let is_short =
        |builder: LeaseConfigBuilder| builder.build().unwrap().for_slot_wait(span(0)).is_some();
    assert_eq!(
        [queued, queued.ttl(span(30_000)), one_hour_ttl()].map(is_short),
        [true, false, false]
    );
}

#[test]
fn other_processes_get_a_longer_pause_if_they_must_poll() {
    // Returns the pause after this process has kept the lock for just under 1 s, 1 s and a minute.
    let pauses = |waiting| {
        let config = one_hour_ttl().waiting(waiting).build().unwrap();
        [999, 1_000, 60_000].map(|elapsed| config.pause_for_others(span(elapsed)))
    };
    assert_eq!(pauses(Waiting::Poll), [None, Some(span(250)), Some(span(1_000))]);
    assert_eq!(pauses(Waiting::PollAndWatch), [None, Some(span(100)), Some(span(100))]);
}

#[test]
fn a_request_that_had_its_whole_timeout_is_not_cut_short() {
    let config = one_hour_ttl().attempt_timeout(span(1_000)).build().unwrap();
    // The request is sent at 0, and both it and the wait end at `until`.
    let is_cut_short =
        |until| config.is_cut_short(Failure::Unknown, (ms(0), ms(until)), ms(until), ms(until));
    assert_eq!([999, 1_000].map(is_cut_short), [true, false]);
}

#[test]
fn a_lock_that_already_has_the_ttl_of_the_queue_keeps_its_attempt_timeout() {
    let config = one_hour_ttl().ttl(span(3_000)).attempt_timeout(span(100)).build().unwrap();
    assert_eq!(config.for_permit_queue(span(0)).attempt_timeout(), span(100));
}
