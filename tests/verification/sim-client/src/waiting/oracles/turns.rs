//! Checks that waiters are served fairly and cheaply:
//!
//! - A process's waiters get the lock in order, with few requests, and leave nothing behind (L17).
//! - A process that keeps the lock busy pauses, so that other processes can get it (L13).
//! - A writer that waits behind readers takes the turnstile, so that it does not starve (L10).

use crate::{
    report::{Report, Seen},
    time::{MILLIS, Micros},
    waiting::{
        history::{CallRecord, History, StoreState},
        scenario::{Fault, Mode, POLL, Scenario, StoreKind, Wait, Workload},
    },
};

/// Runs those checks that apply to the scenario.
pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    // The store must be empty at the end, unless the run was cut off.
    if scenario.workload != Workload::Overload {
        let last = history.states.last();
        report.require(
            last.is_none_or(StoreState::is_empty),
            "L17",
            format_args!("the store keeps {last:?}"),
        );
    }

    if !scenario.store.has_queue() {
        check_order(scenario, history, report);
    }

    // The remaining bounds hold only without faults.
    if scenario.fault != Fault::None {
        return;
    }
    if matches!(scenario.store, StoreKind::Polled | StoreKind::Notifying) {
        check_turnstile(scenario, history, report);
    }
    if scenario.workload == Workload::Crowd && scenario.callers[0].mode == Mode::Plain {
        check_requests(scenario, history, report);
        let is_unfair = !scenario.store.has_queue() && scenario.store != StoreKind::Blocking;
        if is_unfair && scenario.processes == 1 {
            check_pauses(scenario, history, report);
        }
    }
}

/// Checks that the exclusive waiters of a process get the lock in order.
///
/// A waiter may overtake only one with other settings, and only for one of two reasons. It
/// *inherits* the attempt of an earlier waiter with its own settings that gave up, or it has a
/// longer TTL in a run in which requests time out.
fn check_order(scenario: &Scenario, history: &History, report: &mut Report) {
    let queued = || {
        history
            .calls
            .iter()
            .filter(|it| it.caller.mode.is_exclusive() && it.caller.wait != Wait::Once)
    };
    let times_out = scenario.workload == Workload::ShortTtl
        || matches!(
            scenario.fault,
            Fault::LateReplies | Fault::Lossy | Fault::Outage { is_silent: true, .. }
        );

    // A lease that is broken or reaches its time limit may end before its caller gets it.
    if matches!(scenario.fault, Fault::Break(_)) {
        return;
    }

    for call in queued().filter(|it| it.token().is_some()) {
        let earlier = || {
            queued().filter(|it| {
                it.caller.process == call.caller.process && it.caller.at < call.caller.at
            })
        };
        let is_equal = |other: &CallRecord| other.caller.settings == call.caller.settings;
        let may_inherit =
            earlier().any(|it| is_equal(it) && it.token().is_none() && it.ended >= call.caller.at);
        report.count_if(may_inherit, Seen::GrantAfterCancellation);
        for other in earlier().filter(|it| it.token() > call.token()) {
            let has_more_time =
                times_out && call.caller.settings.ttl() > other.caller.settings.ttl();
            let why = format_args!("{call:?} overtook {other:?}");
            report.require(!is_equal(other) && (may_inherit || has_more_time), "L17", why);
        }
    }
}

/// Checks that some writer takes the turnstile while a writer waits behind readers.
fn check_turnstile(scenario: &Scenario, history: &History, report: &mut Report) {
    // These are the shared holds, because only exclusive grants have a token.
    let readers: Vec<_> = history
        .calls
        .iter()
        .filter(|it| it.token().is_none())
        .filter_map(CallRecord::hold)
        .collect();
    let writers =
        history.calls.iter().filter(|it| matches!(it.caller.mode, Mode::Writer | Mode::LazyWriter));
    for call in writers {
        for hold in &readers {
            let both = hold.start.max(call.caller.at)..hold.end.min(call.ended);
            if both.end > both.start + 2 * POLL + 8 * scenario.round_trip {
                let is_taken = history.states_in(&both).iter().any(StoreState::has_turnstile);
                report.require(
                    is_taken,
                    "L10",
                    format_args!("no turnstile during {both:?} for {call:?}"),
                );
            }
        }
    }
}

/// Checks the upper bounds on the numbers of acquire, release and wait requests.
fn check_requests(scenario: &Scenario, history: &History, report: &mut Report) {
    let grants = history.grants();
    let count = grants.len() as u64;
    let sent =
        ["acquire", "release", "wait"].map(|kind| history.requests.get(kind).copied().unwrap_or(0));
    let held = grants.iter().map(|(_, hold)| hold.end - hold.start + scenario.round_trip);

    // The bounds are in the same order as `sent`. A "wait" request is a `Claim` or a `Watch`.
    let most = if scenario.store.has_queue() {
        // Each entry sets up a watch and backs off, but only a few in each process poll for longer.
        [count, count, 30 + 12 * count + 12 * scenario.processes as u64 * held.sum::<u64>() / POLL]
    } else if scenario.processes == 1 {
        // A caller that arrives during a release may overtake it.
        let early = grants
            .iter()
            .filter(|(_, hold)| {
                scenario
                    .callers
                    .iter()
                    .any(|it| (hold.end..hold.end + scenario.round_trip).contains(&it.at))
            })
            .count() as u64;
        let checks: u64 = held.map(|time| time / POLL).sum();
        [count + checks + early, count + checks + early, early]
    } else {
        return;
    };

    let why = format_args!("{count} grants took {sent:?} requests, and may take {most:?}");
    report.require(sent.iter().zip(most).all(|(sent, most)| *sent <= most), "L17", why);
}

/// Checks that a process leaves the lock free for a moment, once its waiters have passed it among
/// themselves for longer than [`POLL`].
fn check_pauses(scenario: &Scenario, history: &History, report: &mut Report) {
    let shortest = if scenario.store == StoreKind::Notifying { POLL / 10 } else { POLL / 4 };
    // When the current series of hand-offs without a pause began.
    let mut passed_since: Option<Micros> = None;
    for pair in history.grants().windows(2) {
        let [(_, hold), (next, next_hold)] = pair else { continue };
        let was_waiting = next.caller.at < hold.end;
        let has_paused = next_hold.start >= hold.end + shortest + scenario.round_trip * 9 / 5;
        if was_waiting && passed_since.is_some_and(|since| hold.end > since + POLL + MILLIS) {
            report.count(Seen::PauseForOthers);
            report.require(has_paused, "L13", format_args!("no pause before {next:?}"));
        }

        if !was_waiting {
            passed_since = None;
        } else if has_paused || passed_since.is_none() {
            passed_since = Some(next_hold.start);
        }
    }
}
