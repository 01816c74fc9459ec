//! Running a job once per period, with `Schedule` and `PeriodCheck`.
//!
//! A job's *record* is the time until which it counts as done, in seconds since the Unix epoch. It
//! is kept as the token of a fence, so it only rises. A check reads or writes it with a `Raise`
//! step, and raising it to 1 serves as a read.
//!
//! A run is due exactly if its scheduled time is not before the record (S40, S42), and an
//! unexpected record causes a warning (S43).

use core::time::Duration;

use tenure_core::{
    Event, Fence, Instant, JobInput, JobProgress, LossReason, PeriodCheck,
    PeriodStep::{self, Done, OtherRecord, Raise, RecordAhead, Recorded, Run},
    RecordFailure, Schedule, ScheduleError, Token,
};

use crate::common::{span, token};

const HOUR: u64 = 3_600;
const LEAP_YEAR: u64 = 366 * 24 * HOUR;

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn hourly() -> Schedule {
    Schedule::every(secs(HOUR))
}

/// Returns the start and end of the period at `now`, in seconds.
fn bounds(schedule: Schedule, now: Duration) -> Result<(u64, u64), ScheduleError> {
    PeriodCheck::new(schedule, now).map(|check| (check.start(), check.end()))
}

/// Offers each `Raise` of `check` to `fence`, and returns the first other step.
fn answer(check: &mut PeriodCheck, now: Duration, fence: &mut Fence) -> PeriodStep {
    for _ in 0..3 {
        let Raise { seconds } = check.poll() else { return check.poll() };
        let higher = fence.admit(token(seconds)).err().map(|stale| stale.highest.get());
        check.handle(now, higher);
    }
    panic!("more than two requests: {check:?}");
}

/// Returns the decision about a run at `now`, and the record after the check.
fn decide(schedule: Schedule, now: Duration, record: u64) -> (PeriodStep, u64) {
    let mut fence = Fence::from_highest(Token::new(record));
    let step = answer(&mut PeriodCheck::new(schedule, now).unwrap(), now, &mut fence);
    (step, fence.highest().unwrap().get())
}

#[test]
fn a_period_runs_from_one_boundary_to_the_next() {
    for (length, offset) in (1..8).flat_map(|length| (0..20).map(move |offset| (length, offset))) {
        let schedule = Schedule::every(secs(length)).offset(secs(offset));
        // The expected bounds come from a simple search for the nearest boundaries.
        let is_boundary = |second: &u64| second % length == offset % length;
        for now in 0..30 {
            let start = (0..=now).rev().find(is_boundary).unwrap_or(0);
            let end = (now + 1..).find(is_boundary).unwrap();
            assert_eq!(bounds(schedule, secs(now)), Ok((start, end)), "{schedule:?} at {now}");
            assert_eq!(bounds(schedule, secs(now) + span(999)), Ok((start, end)));
            assert_eq!(bounds(schedule.due(secs(now)), secs(1_000)), Ok((start, end)));
        }
    }
}

#[test]
fn invalid_schedules_are_refused() {
    // Lengths and offsets must be whole seconds, and lengths must not be zero.
    let fraction = span(1_500);
    let zero = Duration::ZERO;
    for (schedule, value) in [
        (Schedule::every(zero), zero),
        (Schedule::every(fraction), fraction),
        (hourly().offset(fraction), fraction),
        (Schedule::at_least(zero), zero),
        (Schedule::at_least(secs(1)).offset(fraction), fraction),
    ] {
        assert_eq!(bounds(schedule, secs(5)), Err(ScheduleError::InvalidDuration(value)));
    }

    // An explicit period must not be empty, must contain its scheduled time, and has no offset.
    let explicit = Schedule::between(secs(10), secs(20));
    for schedule in [
        Schedule::between(secs(10), secs(10)),
        Schedule::between(secs(20), secs(10)),
        Schedule::between(span(10_100), span(10_900)),
        explicit.due(span(9_999)),
        explicit.due(secs(20)),
        explicit.offset(secs(1)),
    ] {
        assert_eq!(bounds(schedule, secs(15)), Err(ScheduleError::InvalidBounds), "{schedule:?}");
    }

    assert!(ScheduleError::InvalidDuration(zero).to_string().contains("whole seconds"));
    assert!(ScheduleError::InvalidBounds.to_string().contains("explicit period"));
}

#[test]
fn a_run_is_due_exactly_if_its_scheduled_time_is_not_before_the_record() {
    let every = Schedule::every(secs(10));
    for (now, record) in (20..40).flat_map(|now| (0..60).map(move |record| (now, record))) {
        let time = secs(now) + span(999);
        let end = now / 10 * 10 + 10;
        for (schedule, scheduled) in [
            (every, now),
            (every.due(secs(25)), 25),
            (Schedule::between(secs(21), secs(45)), 21),
            (Schedule::between(secs(21), secs(45)).due(secs(30)), 30),
        ] {
            let (step, after) = decide(schedule, time, record);
            assert_eq!(step == Run, scheduled >= record, "{schedule:?} at {now}, record {record}");
            assert_eq!(after, record.max(1), "the check raised the record");
        }

        // Without retries, a run that is due records its period's end first.
        let expected = if now >= record { (true, end) } else { (false, record) };
        let (step, after) = decide(every.no_retry(), time, record);
        assert_eq!((step == Run, after), expected);
    }
}

/// Release 026fe1e raised the record to the period's start before its job, which may have failed.
#[test]
fn a_stored_record_at_the_start_of_the_period_leaves_it_due() {
    let start = 500_000 * HOUR;
    for now in [start, start + HOUR - 1] {
        assert_eq!(decide(hourly(), secs(now), start), (Run, start));
    }
}

#[test]
fn a_success_records_the_end_of_the_period_in_which_the_run_started() {
    // The run starts in the period from hour 1 to hour 2, and its check ends only at hour 5.
    let mut fence = Fence::new();
    let mut check = PeriodCheck::new(hourly(), secs(HOUR + 5)).unwrap();
    assert_eq!(check.poll(), Raise { seconds: 1 });
    assert_eq!(answer(&mut check, secs(5 * HOUR), &mut fence), Run);
    check.handle(secs(5 * HOUR), Some(9 * HOUR));
    assert_eq!(check.poll(), Run, "a decision is final");

    // The success records hour 2. It also counts as recorded if the record is already higher.
    check.succeeded();
    assert_eq!(check.poll(), Raise { seconds: 2 * HOUR });
    for higher in [None, Some(3 * HOUR)] {
        let mut check = check;
        check.handle(secs(6 * HOUR), higher);
        assert_eq!(check.poll(), Recorded);
    }
}

#[test]
fn a_run_that_was_recorded_first_is_not_recorded_again() {
    for schedule in [hourly().no_retry(), Schedule::at_least(secs(HOUR))] {
        let mut check = PeriodCheck::new(schedule, secs(HOUR)).unwrap();
        assert_eq!(answer(&mut check, secs(HOUR), &mut Fence::new()), Run);
        check.succeeded();
        assert_eq!(check.poll(), Recorded);
    }
    let interval = Schedule::at_least(secs(HOUR));
    assert_eq!(interval.no_retry(), interval);
}

#[test]
fn a_record_that_rises_during_the_check_stops_the_run() {
    let mut check = PeriodCheck::new(hourly().no_retry(), secs(HOUR)).unwrap();
    // The first reply shows no record. Before the second, another client has recorded hour 3.
    check.handle(secs(HOUR), None);
    assert_eq!(check.poll(), Raise { seconds: 2 * HOUR });
    check.handle(secs(HOUR), Some(3 * HOUR));
    assert_eq!(check.poll(), OtherRecord { until: 3 * HOUR });
}

#[test]
fn a_skip_is_silent_only_if_the_record_is_the_end_of_the_period() {
    for schedule in [hourly(), hourly().no_retry(), Schedule::between(secs(HOUR), secs(2 * HOUR))] {
        let skip = |record| decide(schedule, secs(HOUR), record).0;
        assert_eq!(skip(2 * HOUR), Done { until: 2 * HOUR });
        for until in [HOUR + 1, 2 * HOUR - 1, 2 * HOUR + 1, 3 * HOUR] {
            assert_eq!(skip(until), OtherRecord { until });
        }
    }
}

#[test]
fn a_record_beyond_two_periods_is_an_error() {
    let explicit = |length| Schedule::between(secs(HOUR), secs(HOUR + length));
    for (schedule, now, last) in [
        (hourly(), secs(HOUR), 3 * HOUR),
        (hourly(), secs(HOUR) + span(1), 3 * HOUR + 1),
        // It counts from the later of the clock and the scheduled time.
        (hourly().due(secs(HOUR)), secs(9 * HOUR), 11 * HOUR),
        (hourly().due(secs(9 * HOUR)), secs(HOUR), 11 * HOUR),
        (Schedule::at_least(secs(HOUR)), secs(HOUR), 3 * HOUR),
        (explicit(HOUR), secs(HOUR), HOUR + LEAP_YEAR),
        (explicit(LEAP_YEAR), secs(HOUR), HOUR + 2 * LEAP_YEAR),
    ] {
        assert_eq!(decide(schedule, now, last).0, OtherRecord { until: last }, "{schedule:?}");
        assert_eq!(decide(schedule, now, last + 1).0, RecordAhead { until: last + 1 });
    }
}

#[test]
fn a_minimum_interval_counts_from_the_check_or_from_the_due_time() {
    let interval = Schedule::at_least(span(60_500));
    assert_eq!(bounds(interval, secs(100)), Ok((100, 161)));
    for (schedule, recorded) in [(interval, 191), (interval.due(secs(90)), 151)] {
        let mut check = PeriodCheck::new(schedule, secs(100)).unwrap();
        let mut fence = Fence::new();
        assert_eq!(answer(&mut check, secs(130), &mut fence), Run);
        assert_eq!(fence.highest(), Some(token(recorded)));
    }
    assert_eq!(decide(interval, span(160_999), 161), (Done { until: 161 }, 161));
    assert_eq!(decide(interval, secs(161), 161), (Run, 222));
}

#[test]
fn a_minimum_interval_tolerates_a_clock_that_is_five_seconds_ahead() {
    let skip = |record| decide(Schedule::at_least(secs(60)), secs(100), record).0;
    assert_eq!(skip(165), Done { until: 165 });
    assert_eq!(skip(166), OtherRecord { until: 166 });
}

#[test]
fn an_edited_schedule_runs_or_warns_unless_its_period_ends_at_the_record() {
    let daily = Schedule::every(secs(24 * HOUR));
    let midnight = 48 * HOUR;
    // The hourly job last ran at 02:00, and the daily one starts at 03:00.
    assert_eq!(decide(daily, secs(27 * HOUR), 27 * HOUR).0, Run);
    // The daily job has run, and the hourly one starts at 03:00, 22:00 and 23:00.
    assert_eq!(decide(hourly(), secs(27 * HOUR), midnight).0, RecordAhead { until: midnight });
    assert_eq!(decide(hourly(), secs(46 * HOUR), midnight).0, OtherRecord { until: midnight });
    assert_eq!(decide(hourly(), secs(47 * HOUR), midnight).0, Done { until: midnight });
}

#[test]
fn a_request_is_retried_for_the_longer_of_thirty_seconds_and_one_ttl() {
    let before = PeriodCheck::new(hourly(), secs(HOUR)).unwrap();
    let mut after = before;
    after.succeeded();
    for (ttl, limit) in [(secs(10), secs(30)), (secs(45), secs(45))] {
        for (check, failure, retried) in [
            (before, RecordFailure::Temporary, true),
            (before, RecordFailure::Denied, false),
            (before, RecordFailure::Permanent, false),
            (after, RecordFailure::Temporary, true),
            (after, RecordFailure::Denied, true),
            (after, RecordFailure::Permanent, false),
        ] {
            let pause = retried.then_some(span(250));
            assert_eq!(check.retry(failure, limit - span(1), ttl), pause, "{check:?} {failure:?}");
            assert_eq!(check.retry(failure, limit, ttl), None);
        }
    }
}

#[test]
fn extreme_times_give_a_decision_and_only_valid_tokens() {
    let highest = Token::MAX.get();
    let seconds = [0, 1, HOUR, highest, highest + 1, u64::MAX - 1, u64::MAX];
    let times = [&seconds.map(secs)[..], &[Duration::from_nanos(1), Duration::MAX]].concat();
    let pairs = || times.iter().flat_map(|one| times.iter().map(|other| (*one, *other)));
    let mut checked = 0;
    for ((one, other), (due, now)) in pairs().flat_map(|it| pairs().map(move |at| (it, at))) {
        let every = Schedule::every(one).offset(other);
        let interval = Schedule::at_least(one);
        let plain = [every, every.no_retry(), interval, Schedule::between(one, other)];
        for schedule in plain.into_iter().flat_map(|it| [it, it.due(due)]) {
            let Ok(check) = PeriodCheck::new(schedule, now) else { continue };
            assert!(check.start() < check.end() || check.end() == u64::MAX, "{check:?}");
            for record in [0, HOUR, highest] {
                let mut check = check;
                let mut fence = Fence::from_highest(Token::new(record));
                if answer(&mut check, now, &mut fence) == Run {
                    check.succeeded();
                    assert_eq!(answer(&mut check, now, &mut fence), Recorded);
                    assert!(fence.highest() >= Some(token(check.end().min(highest))), "{check:?}");
                    checked += 1;
                }
            }
        }
    }
    assert!(checked > 10_000, "{checked}");
}

#[test]
fn a_period_decades_from_the_clock_is_distant() {
    const NOW: u64 = 1_800_000_000;
    let is_distant =
        |schedule| PeriodCheck::new(schedule, secs(NOW)).unwrap().is_distant(secs(NOW));
    for (due, distant) in [
        (NOW / 1_000, true),
        (NOW - 20 * LEAP_YEAR, true),
        (NOW - 19 * LEAP_YEAR, false),
        (NOW + 9 * LEAP_YEAR, false),
        (NOW + 10 * LEAP_YEAR, true),
        (NOW * 1_000, true),
    ] {
        assert_eq!(is_distant(hourly().due(secs(due))), distant, "{due}");
        assert_eq!(is_distant(Schedule::at_least(secs(HOUR)).due(secs(due))), distant, "{due}");
        assert_eq!(is_distant(Schedule::between(secs(due), secs(due + 1))), distant, "{due}");
    }
    let year = LEAP_YEAR - 24 * HOUR;
    for start in [NOW - 20 * year - 1, NOW + 10 * year] {
        assert!(!is_distant(Schedule::between(secs(start), secs(start + 1))), "{start}");
    }
    assert!(!is_distant(Schedule::every(secs(100 * LEAP_YEAR))));
}

#[test]
fn a_job_was_told_to_stop_if_a_signal_came_before_its_end() {
    use JobInput::{Continued, Ended, Lease, Started, Stop};
    let warning = Event::Stopping { until: Instant::ZERO };
    for signal in [Stop, Lease(warning), Lease(Event::Lost { reason: LossReason::Gone })] {
        for (inputs, told) in [
            (&[signal][..], true),
            (&[signal, Ended], true),
            (&[Ended, Continued, signal, Ended], true),
            (&[Started, Continued, Ended, signal], false),
            (&[Ended, signal, Ended], false),
            (&[Lease(Event::AtRisk), Ended], false),
            (&[Started, Ended, Started, Ended, signal], false),
            (&[Started, Ended, signal, Started, Ended], true),
            (&[Started, Started, Ended, signal, Ended], true),
        ] {
            let mut job = JobProgress::default();
            for input in inputs {
                job.handle(*input);
            }
            assert_eq!(job.was_told_to_stop(), told, "{inputs:?}");
        }
    }
}
