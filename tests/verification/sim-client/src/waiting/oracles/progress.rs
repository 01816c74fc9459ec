//! Checks that a free lock with a waiter is granted in time (L14).
//!
//! An *idle span* is an interval in which the lock could have another holder, but nothing happens.
//! A waiter may spend only a limited time in each. The *budget* is extra time for the whole run, in
//! which locks and entries that a fault has left in the store expire.

use std::{ops::Range, time::Duration};

use tenure_support::session_wait::before_timeout;

use crate::{
    report::Report,
    time::{MILLIS, Micros, micros},
    waiting::{
        history::{CallRecord, History, Outcome},
        scenario::{
            CALM, Fault, Mode, POLL, SILENCE_LIMIT, Scenario, Settings, StoreKind, Wait, Workload,
        },
    },
};

/// Checks that no caller waits for a free lock longer than allowed, and that every wait ends.
pub(super) fn check(scenario: &Scenario, history: &History, report: &mut Report) {
    let (recovered, mut budget) = cost_of_fault(scenario, history);
    for idle in idle_spans(scenario, history) {
        // The budget applies only if the store had an entry or a reservation.
        let is_occupied =
            history.states_in(&(idle.start..idle.start)).last().is_some_and(|it| !it.is_empty())
                || history.was_reserved(&idle);

        // Find the call that waited longest during this span.
        let waiters = history.calls.iter().filter(|it| it.caller.settings != Settings::ShortTtl);
        let waits = waiters.map(|call| {
            let start = idle.start.max(call.caller.at).max(recovered);
            (idle.end.min(call.ended).saturating_sub(start), call)
        });
        let Some((waited, call)) = waits.max_by_key(|(waited, _)| *waited) else { continue };

        let excess = waited.saturating_sub(allowed(scenario, history, call, &idle));
        let why =
            format_args!("nothing happened during {idle:?}, {excess} µs too long for {call:?}");
        report.require(excess == 0 || (is_occupied && excess <= budget), "L14", why);
        budget = budget.saturating_sub(excess);
    }

    // Every wait must have ended, except in an overload, which is cut off.
    if scenario.workload == Workload::Overload {
        return;
    }
    for call in &history.calls {
        report.require(
            call.outcome != Outcome::Waiting,
            "L14",
            format_args!("{call:?} never ends"),
        );
    }
}

/// Returns when the last failed request has been retried, and for how long the store's contents may
/// block the lock after that.
fn cost_of_fault(scenario: &Scenario, history: &History) -> (Micros, Micros) {
    let ttl = scenario.longest_ttl();
    // By default, a request times out after a sixth of the TTL.
    let timeout = if scenario.store == StoreKind::Blocking { SILENCE_LIMIT } else { ttl / 6 };
    let retried = CALM + timeout + ttl / 12;
    match &scenario.fault {
        Fault::None | Fault::NodeDown(_) | Fault::NodeTaken(_) => (0, 0),
        Fault::Stall(during) => (during.end, 0),
        Fault::LateReplies => (retried, 0),
        Fault::Lossy | Fault::Outage { .. } => (retried, ttl),
        // A waiter checks at intervals of up to half a TTL whether a TTL has passed.
        Fault::WakeUps if scenario.store.has_queue() => (0, history.losses.min(2) * ttl * 3 / 2),
        Fault::Displace { .. } => (0, (scenario.processes as u64 + 1) * ttl * 3 / 2),
        Fault::WakeUps | Fault::Break(_) => (0, 0),
        Fault::Death(_) | Fault::Close(_) => (0, ttl),
    }
}

/// Returns how long `call` may wait during `idle`: a few round trips, plus the documented delays.
fn allowed(
    scenario: &Scenario,
    history: &History,
    call: &CallRecord,
    idle: &Range<Micros>,
) -> Micros {
    let Scenario { store, round_trip, fault, workload, .. } = scenario;

    // Decide whether the waiter may have to poll, because nothing tells it of a release.
    let is_exclusive = scenario.callers.iter().all(|it| it.mode.is_exclusive());
    let is_alone = scenario.processes == 1
        && is_exclusive
        && matches!(workload, Workload::Crowd | Workload::SlowReply | Workload::ShortTimeouts);
    let polls = match (store, fault) {
        (_, Fault::WakeUps | Fault::Break(_) | Fault::Displace { .. }) => true,
        // A watch that has failed is requested again at the next poll.
        (_, Fault::LateReplies | Fault::Lossy | Fault::Outage { .. }) => true,
        (StoreKind::Polled | StoreKind::Quorum, _) => !is_alone,
        (StoreKind::Blocking, _) => has_stopped_blocking(call, idle.start),
        (StoreKind::Notifying | StoreKind::Queue | StoreKind::Etcd, _) => false,
    };

    // A process that keeps the lock busy pauses, so that others can get it. That pause grows with
    // the time for which the lock has been in use.
    let first = history.calls.iter().filter_map(|it| Some(it.hold()?.start)).min().unwrap_or(0);
    let since_first = idle.start.saturating_sub(first) + round_trip;
    let in_use = if since_first >= POLL { since_first } else { 0 };
    let pause = match store {
        _ if call.caller.wait == Wait::Once => 0,
        StoreKind::Notifying => in_use.min(100 * MILLIS),
        StoreKind::Polled | StoreKind::Quorum => POLL.min(in_use / 4),
        StoreKind::Queue | StoreKind::Etcd | StoreKind::Blocking => 0,
    };

    // A short TTL costs a request that times out, and the release of its grant.
    let abandoned = if *workload == Workload::ShortTtl { POLL + 4 * round_trip } else { 0 };
    let round_trips = if store.has_queue() || !is_exclusive { 8 } else { 4 };
    let poll = if polls { POLL } else { 0 };
    round_trips * round_trip + pause.max(poll) + abandoned + 2 * MILLIS
}

/// Returns whether the blocking request of `call` has ended by the time `at`. It reports `Busy`
/// shortly before the caller's timeout, and the state machine pauses before it asks again.
fn has_stopped_blocking(call: &CallRecord, at: Micros) -> bool {
    let Wait::Timeout(timeout) = call.caller.wait else { return false };
    at >= call.caller.at + micros(before_timeout(Duration::from_micros(timeout)))
}

/// Returns the idle spans that are longer than a round trip.
///
/// A span ends when a hold starts or ends, or when the store's state changes, as it does for a
/// grant that no caller uses. With [`Workload::ShortTtl`] such grants are not progress, so changes
/// of the store's state are ignored.
fn idle_spans(scenario: &Scenario, history: &History) -> Vec<Range<Micros>> {
    let only_permits = scenario.callers.iter().all(|it| it.mode == Mode::Permit);
    let capacity = if only_permits { i64::from(scenario.limit) } else { 1 };

    // Each event is a time, and the change in the number of holders.
    let holds = history.calls.iter().filter_map(CallRecord::hold);
    let mut events: Vec<_> = holds.flat_map(|hold| [(hold.start, 1), (hold.end, -1)]).collect();
    if scenario.workload != Workload::ShortTtl {
        events.extend(history.states.iter().map(|state| (state.since, 0)));
    }
    events.extend([(0, 0), (scenario.end, 0)]);
    // A broken lease leaves the lock free, although its holder goes on.
    if let Fault::Break(at) = scenario.fault {
        let broken =
            history.calls.iter().filter_map(CallRecord::hold).filter(|it| it.contains(&at));
        events.extend(broken.flat_map(|hold| [(at, -1), (hold.end, 1)]));
    }
    events.sort_unstable();

    let mut holders = 0;
    let mut spans = Vec::new();
    for pair in events.windows(2) {
        let (start, change) = pair[0];
        let (end, _) = pair[1];
        holders += change;
        if holders < capacity && end - start > scenario.round_trip {
            spans.push(start..end);
        }
    }
    spans
}
