//! What a wait reports is true (L16), and it ends on time (C5).

use tenure::ErrorKind;

use crate::{
    report::{Report, Seen},
    time::MILLIS,
    waiting::{
        history::{CallRecord, History, Outcome, overlap},
        scenario::{Fault, POLL, Scenario, StoreKind, Wait, Workload},
    },
};

const BUSY: Outcome = Outcome::Failed(ErrorKind::Busy);

pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    for call in &history.calls {
        report.count_if(call.outcome == BUSY, Seen::Busy);
        if call.outcome == BUSY {
            let was_held = history.states_in(&call.wait()).iter().any(|state| !state.is_empty());
            let is_unnoticed = matches!(scenario.fault, Fault::Break(at) if call.caller.at <= at + POLL + scenario.round_trip);
            report.require(
                was_held || is_unnoticed,
                "L16",
                format_args!("the lock was free for {call:?}"),
            );
            // Otherwise the only refusal may be another caller's.
            let must_be_told = call.caller.mode.is_exclusive()
                && !scenario.store.has_queue()
                && scenario.fault == Fault::None
                && call.ended > call.caller.at + 4 * scenario.round_trip;
            report.require(
                call.was_told_busy || !must_be_told,
                "L16",
                format_args!("no callback for {call:?}"),
            );
        }
        if let (Outcome::Failed(_), Wait::Timeout(limit)) = (call.outcome, call.caller.wait) {
            check_timeout(scenario, call, limit, report);
            check_outage(scenario, history, call, report);
        }
        if let (Fault::Close(at), 0) = (&scenario.fault, call.caller.process) {
            let is_prompt = call.ended <= call.caller.at.max(*at) + 4 * scenario.round_trip;
            report.require(is_prompt, "C5", format_args!("{call:?} outlasts its store"));
        }
    }
}

fn check_timeout(scenario: &Scenario, call: &CallRecord, limit: u64, report: &mut Report) {
    if !matches!(scenario.fault, Fault::None | Fault::NodeDown(_))
        || scenario.workload == Workload::ShortTtl
    {
        return;
    }
    // A composed lock first releases its parts.
    let on_time = limit..=limit + 3 * scenario.round_trip + MILLIS;
    report.require(
        on_time.contains(&(call.ended - call.caller.at)),
        "C5",
        format_args!("{call:?}"),
    );
    let round_trips = match scenario.store {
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

/// A wait that lies inside an outage reports it, unless another caller of its process has a grant or an
/// entry from before, and no request has failed yet.
fn check_outage(scenario: &Scenario, history: &History, call: &CallRecord, report: &mut Report) {
    let Fault::Outage { during, is_silent } = &scenario.fault else { return };
    if call.caller.at < during.start + scenario.round_trip || call.ended >= during.end {
        return;
    }
    let local = history.calls.iter().filter(|it| it.caller.process == call.caller.process);
    let is_behind_holder = local
        .filter_map(CallRecord::hold)
        .any(|hold| overlap(&(0..hold.end + 1), &call.wait()) && hold.start < during.end);
    let until_failure =
        POLL + if *is_silent { scenario.longest_ttl() / 6 } else { scenario.longest_ttl() / 12 };
    let must_have_failed = call.ended > call.caller.at + until_failure + 2 * MILLIS;
    if call.caller.mode.is_exclusive() && must_have_failed
        || !is_behind_holder && (call.caller.mode.is_exclusive() || must_have_failed)
    {
        report.count_if(true, Seen::OutageReported);
        report.require(
            call.outcome != BUSY,
            "L16",
            format_args!("the store was down for {call:?}"),
        );
    }
    if call.caller.mode.is_exclusive() && must_have_failed {
        report.require(call.was_told_failure, "L16", format_args!("no callback for {call:?}"));
    }
}
