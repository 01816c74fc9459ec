//! Limiting how long a lease is held, with `TimeLimit`.
//!
//! A limit only ever shortens a lease, and warns one grace period before its end (S44). `filter`
//! adjusts the lease's own events, `poll` returns the limit's events, and `due` says when to poll.
//! Times are in milliseconds.

use core::time::Duration;

use tenure_core::{Basis, DenyReason, Event, Instant, LossReason, TimeLimit};

use crate::common::{config, ms, span, token};

const REACHED: Event = Event::Lost { reason: LossReason::TimeLimit };

/// Returns the validity of a lease whose deadline is `until`, in milliseconds.
fn valid_until(until: u64) -> Basis {
    Basis::Term { until: ms(until) }
}

fn stopping(until: u64) -> Event {
    Event::Stopping { until: ms(until) }
}

fn acquired(until: u64) -> Event {
    Event::Acquired { token: token(7), basis: valid_until(until) }
}

/// Returns a limit of 10 s that was granted at 1 s. It warns at 9 s, and ends at 11 s.
fn running_limit() -> TimeLimit {
    let mut limit = TimeLimit::new(span(10_000), None, &config().build().unwrap()).unwrap();
    assert_eq!((limit.due(), limit.end()), (None, Instant::NEVER));
    assert_eq!(limit.filter(ms(1_000), acquired(13_000)), Some(acquired(11_000)));
    limit
}

#[test]
fn the_grace_period_is_shorter_than_the_limit() {
    let config = config().build().unwrap();
    let grace = |limit, grace: Option<u64>| {
        TimeLimit::new(span(limit), grace.map(span), &config).map(|limit| limit.grace())
    };
    assert_eq!(grace(60_000, None), Ok(span(2_000)));
    assert_eq!(grace(3_000, None), Ok(span(1_500)));
    assert_eq!(grace(3_000, Some(2_999)), Ok(span(2_999)));
    assert!(grace(0, None).is_err());
    assert!(grace(3_000, Some(3_000)).is_err());

    let error = grace(3_000, Some(4_000)).unwrap_err();
    assert_eq!((error.limit, error.grace), (span(3_000), span(4_000)));
    let message = "the time limit of 3s must be longer than the grace period of 4s";
    assert_eq!(error.to_string(), message);
}

#[test]
fn limit_warns_once_and_ends_once() {
    let mut limit = running_limit();
    assert_eq!((limit.due(), limit.poll(ms(8_999))), (Some(ms(9_000)), None));
    assert_eq!(limit.poll(ms(9_000)), Some(stopping(11_000)));
    assert_eq!((limit.due(), limit.poll(ms(10_999))), (Some(ms(11_000)), None));
    assert_eq!(limit.poll(ms(11_000)), Some(REACHED));
    assert_eq!((limit.due(), limit.poll(ms(99_000)), limit.end()), (None, None, ms(11_000)));

    assert_eq!(running_limit().poll(ms(11_000)), Some(REACHED), "a late poll skips the warning");
}

#[test]
fn limit_only_shortens_a_validity() {
    let mut limit = running_limit();
    assert_eq!(
        (limit.cap(valid_until(10_999)), limit.cap(valid_until(11_001))),
        (valid_until(10_999), valid_until(11_000))
    );
    let session = Basis::Session { last_ok: ms(12_000) };
    assert_eq!(limit.cap(session), session);

    let recovered = |until| Event::Recovered { basis: valid_until(until) };
    assert_eq!(limit.filter(ms(5_000), Event::AtRisk), Some(Event::AtRisk));
    assert_eq!(limit.filter(ms(6_000), recovered(18_000)), Some(recovered(11_000)));
    assert_eq!(limit.filter(ms(7_000), stopping(12_000)), Some(stopping(11_000)));
}

#[test]
fn limit_counts_from_the_last_grant() {
    let mut limit = running_limit();

    // Pausing just before the warning suspends the limit, and starting gives it the full 10 s
    // again.
    limit.pause(ms(8_999));
    assert_eq!((limit.due(), limit.poll(ms(50_000))), (None, None));
    assert_eq!(limit.cap(valid_until(60_000)), valid_until(60_000));
    limit.start(ms(50_000));
    assert_eq!((limit.due(), limit.end()), (Some(ms(58_000)), ms(60_000)));
}

#[test]
fn a_warning_that_is_due_cannot_be_postponed() {
    let mut warned_by_lease = running_limit();
    assert_eq!(warned_by_lease.filter(ms(2_000), stopping(4_000)), Some(stopping(4_000)));
    let mut cancelled = running_limit();
    cancelled.cancel();

    // In each case the holder is already due to stop, so neither `start` nor `pause` moves the end.
    for (mut limit, now) in [(running_limit(), 9_000), (warned_by_lease, 3_000), (cancelled, 3_000)]
    {
        limit.start(ms(now));
        assert_eq!(limit.end(), ms(11_000));
        limit.pause(ms(now));
        assert_eq!(limit.end(), ms(11_000));
    }
    assert_eq!(warned_by_lease.poll(ms(9_000)), None, "the holder has been warned");
}

#[test]
fn after_the_warning_only_an_earlier_deadline_is_reported() {
    let mut limit = running_limit();
    assert_eq!(limit.poll(ms(9_000)), Some(stopping(11_000)));
    for event in [Event::AtRisk, Event::Recovered { basis: valid_until(20_000) }, stopping(11_000)]
    {
        assert_eq!(limit.filter(ms(9_100), event), None);
    }
    assert_eq!(limit.filter(ms(9_100), stopping(10_999)), Some(stopping(10_999)));
    assert_eq!(limit.poll(ms(11_000)), Some(REACHED));
    assert_eq!(limit.filter(ms(11_000), stopping(10_999)), None);
}

#[test]
fn limit_ends_with_the_lease_and_restarts_with_the_next_grant() {
    for end in [Event::Lost { reason: LossReason::Gone }, Event::Released { confirmed: true }] {
        let mut limit = running_limit();
        assert_eq!(limit.filter(ms(2_000), end), Some(end));
        assert_eq!((limit.due(), limit.poll(ms(20_000))), (None, None));
        assert_eq!(limit.filter(ms(30_000), acquired(35_000)), Some(acquired(35_000)));
        assert_eq!(limit.due(), Some(ms(38_000)));
    }

    // These events do not end a lease, so they leave the limit unchanged.
    for event in [Event::Denied { reason: DenyReason::InUse }, Event::Closed] {
        let mut limit = running_limit();
        assert_eq!((limit.filter(ms(2_000), event), limit), (Some(event), running_limit()));
    }
}

#[test]
fn extreme_limits_do_not_wrap() {
    let config = config().build().unwrap();
    let micros = [0, 1, 2, u64::MAX / 2, u64::MAX - 1, u64::MAX];
    let spans = [&micros.map(Duration::from_micros)[..], &[Duration::MAX]].concat();
    for (length, now) in spans.iter().flat_map(|length| micros.map(|now| (*length, now))) {
        for grace in spans.iter().copied().map(Some).chain([None]) {
            let Ok(mut limit) = TimeLimit::new(length, grace, &config) else {
                assert!(grace.unwrap_or_default() >= length.min(Duration::from_micros(u64::MAX)));
                continue;
            };
            let now = Instant::from_micros(now);
            limit.start(now);
            assert_eq!(limit.end(), now.checked_add(length).unwrap_or(Instant::NEVER));
            assert!(limit.due().is_none_or(|due| now < due && due <= limit.end()), "{limit:?}");
            assert_eq!(limit.poll(now), None);
        }
    }
}

#[test]
fn another_grant_gives_more_time_only_before_the_warning_is_due() {
    for (now, end) in [(8_999, 18_999), (9_000, 11_000), (12_000, 11_000)] {
        let mut polled = running_limit();
        let unpolled = running_limit();
        polled.poll(ms(now));
        for mut limit in [polled, unpolled] {
            assert_eq!(limit.filter(ms(now), acquired(30_000)), Some(acquired(end)));
        }
    }
}
