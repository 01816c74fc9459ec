//! Fuzzes [`TimeLimit`] with any calls at any times. A limit must only shorten a lease, warn with
//! `Stopping` before its end, and then end the lease (S44).

use std::time::Duration;

use tenure_core::{Basis, Event, Instant, LeaseConfig, LossReason, TimeLimit};
use tenure_vectors::{LimitCall, Rule as _};

use crate::source::Source;

/// The arguments of [`TimeLimit::new`].
pub type Arguments = (Duration, Option<Duration>, LeaseConfig);

pub(crate) fn target(bytes: &[u8]) {
    walk(bytes);
}

/// Makes arbitrary calls. Returns the arguments of `new` and the calls, or `None` if the limit is
/// too short.
///
/// # Panics
///
/// Panics if a rule is violated.
pub fn walk(bytes: &[u8]) -> Option<(Arguments, Vec<LimitCall>)> {
    let mut source = Source::new(bytes);
    let length = source.duration();
    let grace = source.maybe_duration();
    let (config, _) = source.config();
    let arguments = (length, grace, config);
    let mut limit = TimeLimit::create(arguments)?;
    assert!(limit.grace() < length, "{limit:?}");

    let mut now = source.origin();
    let mut calls = Vec::new();
    // The expected state: whether the holder was warned, whether the limit or the lease has ended
    // the hold, and whether the lease itself has ended.
    let mut warned = false;
    let mut ended = false;
    let mut lease_ended = false;
    while !source.is_empty() {
        let due_before = limit.due();
        let end_before = limit.end();
        now = source.instant(now, due_before);
        let call = any_call(&mut source, now);
        let (reported, capped, due, end) = limit.call(call);
        let context = || format!("S44: {call:?} gave {reported:?} and left {limit:?}");

        // Check the limit's end. It may move only before the warning is due, or for a new lease.
        let from_now = now.checked_add(length).unwrap_or(Instant::NEVER);
        let too_late = warned || ended || due_before.is_some_and(|due| due <= now);
        let expected_end = match call {
            LimitCall::Filter(_, Event::Acquired { .. }) if lease_ended => {
                warned = false;
                ended = false;
                lease_ended = false;
                from_now
            }
            LimitCall::Start(_) | LimitCall::Filter(_, Event::Acquired { .. }) if !too_late => {
                from_now
            }
            LimitCall::Pause(_) if !too_late => Instant::NEVER,
            _ => end_before,
        };
        assert_eq!(end, expected_end, "{}", context());

        // Decide whether the call's result is allowed in the current state.
        let is_expected = match (call, reported) {
            (LimitCall::Poll(_), None) => due.is_none_or(|due| now < due),
            (LimitCall::Poll(_), Some(Event::Lost { .. })) => !ended && now >= end,
            (LimitCall::Poll(_), Some(event)) => {
                !warned && !ended && now < end && event == Event::Stopping { until: end }
            }
            (LimitCall::Filter(_, event), Some(reported)) => {
                let is_allowed = match reported {
                    Event::AtRisk | Event::Recovered { .. } => !warned && !ended,
                    Event::Stopping { until } => !ended && (!warned || until < end),
                    _ => true,
                };
                is_allowed && deadline(reported) == deadline(event).map(|until| until.min(end))
            }
            (LimitCall::Filter(..), None) => warned || ended,
            (LimitCall::Cap(Basis::Term { until }), _) => {
                capped == Some(Basis::Term { until: until.min(end) })
            }
            _ => true,
        };

        // Update the expected state.
        if matches!(reported, Some(Event::Stopping { .. })) {
            warned = true;
        }
        if matches!(
            call,
            LimitCall::Cancel | LimitCall::Filter(_, Event::Lost { .. } | Event::Released { .. })
        ) {
            lease_ended = true;
        }
        if lease_ended || matches!(reported, Some(Event::Lost { .. })) {
            ended = true;
        }
        assert!(is_expected, "{}", context());
        assert_eq!(due.is_none(), ended || end == Instant::NEVER, "{}", context());
        calls.push(call);
    }
    Some((arguments, calls))
}

/// Generates a call. The width of each range is that call's weight.
fn any_call(source: &mut Source<'_>, now: Instant) -> LimitCall {
    let until = now.checked_add(source.duration()).unwrap_or(Instant::NEVER);
    let basis =
        if source.one_in(8) { Basis::Session { last_ok: now } } else { Basis::Term { until } };
    let event = match source.below(24) {
        0..10 => return LimitCall::Poll(now),
        10 | 11 => return LimitCall::Cap(basis),
        12 | 13 => return LimitCall::Start(now),
        14 => return LimitCall::Pause(now),
        15 => return LimitCall::Cancel,
        16..19 => Event::Acquired { token: source.token(), basis },
        19 => Event::AtRisk,
        20 => Event::Recovered { basis },
        21 | 22 => Event::Stopping { until },
        _ => source.pick(&[
            Event::Lost { reason: LossReason::Gone },
            Event::Released { confirmed: true },
            Event::Closed,
        ]),
    };
    LimitCall::Filter(now, event)
}

/// Returns the deadline that the event carries, if any.
const fn deadline(event: Event) -> Option<Instant> {
    match event {
        Event::Acquired { basis: Basis::Term { until }, .. }
        | Event::Recovered { basis: Basis::Term { until } }
        | Event::Stopping { until } => Some(until),
        _ => None,
    }
}
