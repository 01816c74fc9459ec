//! The rules that the drivers' queues and warnings share.

use tenure_core::{LeaseConfig, SlowLink, Streak, TimedOut, WarningLimit, WarningVerdict};

use crate::common::*;

/// Returns a streak that has begun at 0.
fn streak() -> Streak {
    let mut streak = Streak::default();
    streak.found_own_holder();
    streak.granted(ms(0));
    streak
}

#[test]
fn a_streak_of_a_second_ends_with_one_pause() {
    let config = LeaseConfig::default();
    let mut streak = streak();
    assert_eq!(streak.released(ms(999), &config), None);

    streak.found_own_holder();
    streak.granted(ms(999));
    assert_eq!(streak.released(ms(2_000), &config), Some(span(500)));
    assert_eq!(streak.released(ms(2_000), &config), None);
}

#[test]
fn a_grant_that_follows_another_process_or_nobody_ends_the_streak() {
    let mut after_other = streak();
    after_other.found_own_holder();
    after_other.found_other_holder();

    for mut streak in [after_other, streak(), Streak::default()] {
        streak.granted(ms(10));
        assert_eq!(streak.released(ms(60_000), &LeaseConfig::default()), None);
    }
}

#[test]
fn a_link_is_slow_for_the_longest_limit_until_a_reply_is_faster() {
    let mut link = SlowLink::default();
    assert!(link.suits(span(1)));

    link.timed_out(TimedOut { limit: span(200), after: span(150) });
    link.timed_out(TimedOut { limit: span(100), after: span(100) });
    link.replied(span(150));
    assert_eq!([200, 201].map(|limit| link.suits(span(limit))), [false, true]);

    link.replied(span(149));
    assert_eq!(link.too_short(), None);
}

#[test]
fn no_minute_has_more_than_ten_warnings_and_one_count() {
    let mut limit = WarningLimit::default();
    let mut logged = Vec::new();
    let mut counts = Vec::new();
    for second in 0..130 {
        match limit.ask(ms(second * 1_000)) {
            WarningVerdict::Log => logged.push(second),
            WarningVerdict::FirstLeftOut => counts.push(second),
            WarningVerdict::LeftOut => {}
        }
    }

    assert_eq!(logged, (0..10).chain(60..70).chain(120..130).collect::<Vec<_>>());
    assert_eq!(counts, [10, 70]);
    assert_eq!([limit.take_left_out(), limit.take_left_out()], [100, 0]);
}
