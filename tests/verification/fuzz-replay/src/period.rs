//! Fuzzes [`PeriodCheck`], which decides whether a scheduled job is due, with any schedule, clock
//! and record.
//!
//! The *record* is a fence whose token is a time in seconds, before which all runs are done. A run
//! must be due exactly if it is not scheduled before the record (S42), a success must raise the
//! record (S40), and a skip must be silent exactly if the record is the end of the run's own period
//! (S43). That last rule is not checked for `at_least`, which has no fixed periods.

use std::time::Duration;

use tenure_core::{Fence, PeriodCheck, PeriodStep, RecordFailure, Schedule, Token};
use tenure_vectors::{PeriodCall, Rule as _};

use crate::source::Source;

// The kinds of schedule that an input chooses from.
const EVERY: u8 = 0;
const BETWEEN: u8 = 1;
const AT_LEAST: u8 = 2;

pub(crate) fn target(bytes: &[u8]) {
    walk(bytes);
}

/// Runs one check and its job, and then makes arbitrary calls. Returns the arguments of `new` and
/// the calls, or `None` if the schedule is invalid.
///
/// # Panics
///
/// Panics if a rule is violated.
pub fn walk(bytes: &[u8]) -> Option<((Schedule, Duration), Vec<PeriodCall>)> {
    let mut source = Source::new(bytes);

    // Decode a schedule. The meaning of the first two times depends on its kind.
    let one = time(&mut source);
    let other = time(&mut source);
    let created = time(&mut source);
    let kind = source.below(3);
    let no_retry = source.one_in(3);
    let (schedule, scheduled) = match kind {
        EVERY => (Schedule::every(one).offset(other), created),
        BETWEEN => (Schedule::between(one, one.saturating_add(other)), one),
        _ => (Schedule::at_least(one), created),
    };
    let due = if source.one_in(3) { Some(time(&mut source)) } else { None };
    let schedule = due.map_or(schedule, |due| schedule.due(due));
    let schedule = if no_retry { schedule.no_retry() } else { schedule };
    let scheduled = due.unwrap_or(scheduled).as_secs();
    let is_interval = kind == AT_LEAST;

    let mut check = PeriodCheck::new(schedule, created).ok()?;
    let start = check.start();
    let end = check.end();
    assert!((start..end).contains(&scheduled) || scheduled == u64::MAX, "{check:?}");

    // Choose the stored record, often at a boundary of this period.
    let choices = [0, scheduled, scheduled.saturating_add(1), end, time(&mut source).as_secs()];
    let before = source.pick(&choices).clamp(1, Token::MAX.get());
    let mut fence = Fence::from_highest(Token::new(before));
    let mut calls = vec![PeriodCall::Poll];

    // Run the check, and then the job if it is due.
    let now = created.saturating_add(source.duration());
    let (step, record) = answer(&mut check, now, &mut fence, &mut calls);
    // The check reads the record by sending token 1. A record of 1 admits that token, and therefore
    // looks like no record.
    assert_eq!(step == PeriodStep::Run, scheduled >= before || before == 1, "S42: {check:?}");
    let recorded = end.min(Token::MAX.get());
    if step == PeriodStep::Run {
        // Only an interval and `no_retry` raise the record before the job.
        let right = match (is_interval, no_retry) {
            (true, _) => record >= recorded,
            (false, true) => record == recorded,
            (false, false) => record == before,
        };
        assert!(right, "S42: the check left {record}: {check:?}");
        check.succeeded();
        calls.push(PeriodCall::Succeeded);
        let (step, record) = answer(&mut check, now, &mut fence, &mut calls);
        assert!(step == PeriodStep::Recorded && record >= recorded, "S40: {check:?}");
    } else {
        assert_eq!(record, before, "S42: a skip raised the record");
        let silent = step == PeriodStep::Done { until: before };
        assert!(is_interval || silent == (before == end), "S43: {check:?}");
    }

    // Further calls, in any order, must still give valid steps.
    while !source.is_empty() {
        let call = any_call(&mut source);
        let (pause, step, ..) = check.call(call);
        assert!(pause.is_none_or(|pause| !pause.is_zero()), "a retry without a pause");
        assert!(!matches!(step, PeriodStep::Raise { seconds } if Token::new(seconds).is_none()));
        calls.push(call);
    }
    Some(((schedule, created), calls))
}

/// Answers the requests of `check`, of which there may be two. Returns its decision and the record.
fn answer(
    check: &mut PeriodCheck,
    now: Duration,
    fence: &mut Fence,
    calls: &mut Vec<PeriodCall>,
) -> (PeriodStep, u64) {
    for _ in 0..2 {
        let PeriodStep::Raise { seconds } = check.poll() else { break };
        let stale = fence.admit(Token::new(seconds).expect("a valid token")).err();
        let higher = stale.map(|stale| stale.highest.get());
        check.handle(now, higher);
        calls.push(PeriodCall::Handle(now, higher));
    }
    assert!(!matches!(check.poll(), PeriodStep::Raise { .. }), "a third request: {check:?}");
    (check.poll(), fence.highest().map_or(0, Token::get))
}

fn any_call(source: &mut Source<'_>) -> PeriodCall {
    let failures = [RecordFailure::Temporary, RecordFailure::Denied, RecordFailure::Permanent];
    match source.below(4) {
        0 => PeriodCall::Handle(time(source), source.any()),
        1 => PeriodCall::Succeeded,
        _ => PeriodCall::Retry(source.pick(&failures), source.duration(), source.duration()),
    }
}

/// Returns a time, usually a small number of whole seconds so that equal times are likely.
fn time(source: &mut Source<'_>) -> Duration {
    match source.below(16) {
        0 => source.duration(),
        1 => Duration::from_secs(source.token().get()),
        2 => Duration::from_secs(u64::MAX - u64::from(source.any::<u8>())),
        _ => Duration::from_secs(source.any::<u8>().into()),
    }
}
