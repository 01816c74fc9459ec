//! Checks the results of failed waits: `Busy` is reported only if the lock was taken or reserved,
//! an outage is reported as a failure (L16), and a wait ends at its timeout (C5).

use std::ops::Range;

use tenure::ErrorKind;

use crate::{
    report::{Report, Seen},
    time::{MILLIS, Micros},
    waiting::{
        history::{CallRecord, History, Outcome},
        scenario::{Fault, Mode, POLL, SILENCE_LIMIT, Scenario, StoreKind, Wait, Workload},
    },
};

const BUSY: Outcome = Outcome::Failed(ErrorKind::Busy);

/// Checks the outcome of every call in the history.
pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    for call in &history.calls {
        report.count_if(call.outcome == BUSY, Seen::Busy);
        if call.outcome == BUSY {
            check_busy(scenario, history, call, report);
        }
        if let (Outcome::Failed(_), Wait::Timeout(limit)) = (call.outcome, call.caller.wait) {
            check_timeout(scenario, call, limit, report);
            check_outage(scenario, history, call, limit, report);
        }

        // When the first process closes its store, its waits must end promptly.
        if let Fault::Close(at) = &scenario.fault
            && call.caller.process == 0
        {
            let is_prompt = call.ended <= call.caller.at.max(*at) + 4 * scenario.round_trip;
            report.require(is_prompt, "C5", format_args!("{call:?} outlasts its store"));
        }
    }
}

/// Checks that a call which failed as busy had a reason to, and that its callback was called.
fn check_busy(scenario: &Scenario, history: &History, call: &CallRecord, report: &mut Report) {
    let states = history.states_in(&evidence_span(scenario, call));
    let was_held = states.iter().any(|state| !state.is_empty());
    // After an operator breaks a lease, its process may consider it held until the next poll.
    let time_to_notice = POLL + scenario.round_trip;
    let is_unnoticed =
        matches!(scenario.fault, Fault::Break(at) if call.caller.at <= at + time_to_notice);
    report.require(
        was_held || is_unnoticed || history.was_reserved(&call.wait()),
        "L16",
        format_args!("the lock was free for {call:?}"),
    );

    // The `on_contended` callback is required only for an exclusive caller that waited for several
    // round trips, without a fault or a queue in the store. In other cases, the store may have
    // refused only another caller's request.
    let must_be_told = call.caller.mode.is_exclusive()
        && scenario.has_callbacks()
        && !scenario.store.has_queue()
        && scenario.fault == Fault::None
        && call.ended > call.caller.at + 4 * scenario.round_trip;
    report.require(
        call.was_told_busy || !must_be_told,
        "L16",
        format_args!("no callback for {call:?}"),
    );
}

/// Returns the interval in which the lock must have been held for `call` to fail as busy.
///
/// A waiter for a permit relies on the latest reply to the waiters ahead of it, until they have
/// been woken and have asked again. So its interval starts before its call.
fn evidence_span(scenario: &Scenario, call: &CallRecord) -> Range<Micros> {
    if call.caller.mode != Mode::Permit {
        return call.wait();
    }

    let delay = if matches!(scenario.fault, Fault::LateReplies | Fault::Lossy) {
        scenario.longest_ttl() / 6
    } else if scenario.fault == Fault::WakeUps {
        POLL
    } else {
        0
    };
    let oldest_reply = delay + 2 * scenario.round_trip;
    call.caller.at.saturating_sub(oldest_reply)..call.ended
}

/// Checks that a timed-out call ended on time (C5), and failed as busy if the store was up (L16).
fn check_timeout(scenario: &Scenario, call: &CallRecord, limit: u64, report: &mut Report) {
    if !matches!(scenario.fault, Fault::None | Fault::NodeDown(_))
        || scenario.workload == Workload::ShortTtl
    {
        return;
    }

    // The call may end up to three round trips late, because a lock that consists of several parts
    // first releases those that it has.
    let on_time = limit..=limit + 3 * scenario.round_trip + MILLIS;
    report.require(
        on_time.contains(&(call.ended - call.caller.at)),
        "C5",
        format_args!("{call:?}"),
    );

    // A timeout shorter than this many round trips may pass before the store has replied.
    let round_trips = match scenario.store {
        StoreKind::Blocking => 4,
        StoreKind::Polled | StoreKind::Notifying if call.caller.mode.is_exclusive() => 4,
        StoreKind::Polled
        | StoreKind::Notifying
        | StoreKind::Quorum
        | StoreKind::Queue
        | StoreKind::Etcd => 12,
    };
    let is_short = limit < round_trips * scenario.round_trip;
    report.require(
        call.outcome == BUSY || is_short,
        "L16",
        format_args!("the store was up for {call:?}"),
    );
}

/// Checks that a wait that times out during an outage reports the outage. It must do so once a
/// request has certainly failed, or if it cannot have seen a holder.
fn check_outage(
    scenario: &Scenario,
    history: &History,
    call: &CallRecord,
    limit: u64,
    report: &mut Report,
) {
    let Fault::Outage { during, is_silent } = &scenario.fault else { return };
    let start = during.start + scenario.round_trip;
    let ttl = scenario.longest_ttl();
    let is_exclusive = call.caller.mode.is_exclusive();

    // A holder in the same process shows that the lock is busy, without any request.
    let mut local = history.calls.iter().filter(|it| it.caller.process == call.caller.process);
    let is_behind_holder = local.any(|it| {
        // Another call counts as a holder if it may have its grant, but be stuck in the request
        // that writes its label or releases its turnstile.
        let may_be_stuck = (it.caller.has_label || it.caller.mode != Mode::Plain)
            && it.caller.at < start
            && it.ended >= call.caller.at
            && it.id != call.id;
        may_be_stuck
            || it.hold().is_some_and(|hold| hold.start <= call.ended && hold.end >= call.caller.at)
    });
    let has_no_evidence = call.caller.at >= start && !is_behind_holder;

    // A local release delays the next check, and a waiter in a store's queue may only renew its
    // entry.
    let until_request = if scenario.store.has_queue() {
        ttl / 3
    } else if is_behind_holder {
        2 * POLL
    } else {
        POLL
    };
    let until_failure = if !is_silent {
        ttl / 12
    } else if scenario.store == StoreKind::Blocking {
        SILENCE_LIMIT
    } else {
        ttl / 6
    };
    // A writer returns later than its wait ends if the release of its turnstile has no reply.
    let decided = call.ended.min(call.caller.at + limit);
    let must_have_failed = decided > call.caller.at.max(start) + until_request + until_failure;

    let must_report = if is_exclusive {
        has_no_evidence || must_have_failed
    } else {
        has_no_evidence && must_have_failed
    };
    if must_report && call.ended < during.end {
        report.count(Seen::OutageReported);
        report.require(
            call.outcome != BUSY,
            "L16",
            format_args!("the store was down for {call:?}"),
        );
        let must_be_told = is_exclusive && must_have_failed;
        report.require(
            call.was_told_failure || !must_be_told,
            "L16",
            format_args!("no callback for {call:?}"),
        );
    }
}
