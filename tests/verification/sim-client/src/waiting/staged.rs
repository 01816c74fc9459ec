//! Scripted scenarios for rules of the local queue that random runs do not check: random callers
//! rarely reach them, or breaking them stays within the bounds of the general oracles.
//!
//! *The pause* is the moment for which a process leaves a busy lock free, so that other processes
//! can get it (L13). A *check* is a poll that the first waiter sends while a caller of its own
//! process holds the lock, in case that lease was broken. The cases also cover prompt grants (L14),
//! truthful errors (L16), and the order and cost of grants (L17).
//!
//! `local(at, hold)` is a caller of the process under test, and `rival(at, hold)` is a caller of
//! another process. Both take milliseconds. `gaps` returns how long the lock was free between
//! consecutive holders.

use tenure::Token;

use super::{
    history::{History, StoreState},
    run::run,
    scenario::{
        Caller, Fault, Mode, POLL, Scenario, Settings,
        StoreKind::{self, Blocking, Notifying, Polled, Quorum},
        Wait, Workload,
    },
};
use crate::{
    report::Report,
    time::{MILLIS, Micros, SECONDS},
};

pub(super) const CASES: &[fn(&mut Report)] = &[
    check_in_flight_does_not_end_the_pause,
    holder_is_not_checked_during_its_release,
    local_release_prompts_a_polling_attempt,
    alternating_callers_pause,
    no_pause_follows_a_grant_to_another_process,
    first_waiter_finds_a_broken_lease_before_its_timeout,
    try_does_not_queue,
    overtaken_waiter_gets_its_place_back,
    spare_attempt_takes_no_grant,
    timeout_without_a_reply_is_reported,
    failure_of_one_node_is_reported,
    writer_behind_a_local_holder_takes_the_turnstile,
    writers_share_their_attempt_at_the_turnstile,
    blocking_lock_passes_on_in_one_round_trip,
    blocked_waiters_learn_of_the_end_of_an_outage,
    blocked_waiter_is_told_of_the_holder,
    refusal_of_one_node_does_not_replace_the_pause,
    broken_lease_is_found_within_a_poll_pause,
    closing_ends_a_wait_during_the_pause,
    lazy_writer_behind_a_reader_takes_the_turnstile,
    earlier_refusal_explains_a_cancelled_wait,
    lock_passes_between_writers_in_two_round_trips,
    multi_lock_keeps_its_place_long_after_a_wasted_grant,
    dead_waiter_does_not_make_a_free_lock_busy,
    each_waiter_of_a_queue_makes_its_own_last_try,
    waiter_that_has_met_a_holder_makes_no_last_try,
];

/// A round trip that is too short to vary.
pub(super) const NEAR: Micros = 2 * MILLIS;
/// A round trip to a distant store.
pub(super) const FAR: Micros = 100 * MILLIS;

/// The process must pause even if a check is in flight at the release. Each hold lasts 1 ms longer
/// than the poll pause, so the release may reach the store before the check.
fn check_in_flight_does_not_end_the_pause(report: &mut Report) {
    let callers = [local(0, 1_001); 30];
    let history = stage(Notifying, FAR, Fault::None, &callers, report);

    let gaps = gaps(&history);
    let two_round_trips_and_a_pause = 280 * MILLIS;
    let has_paused = gaps[1..].iter().all(|gap| *gap >= two_round_trips_and_a_pause);
    report.require(has_paused, "L13", format_args!("a pause is missing in {gaps:?}"));
}

/// Five grants cost five acquires. Each hold ends 50 ms before a check is due, so the release is
/// still in flight then, and no check may be sent.
fn holder_is_not_checked_during_its_release(report: &mut Report) {
    let callers = [local(0, 950); 5];
    let history = stage(Notifying, FAR, Fault::None, &callers, report);

    let acquires = history.requests["acquire"];
    report.require(acquires == 5, "L17", format_args!("5 grants took {acquires} acquires"));
}

/// A single try takes the lock between two of the queue's polls. When it releases, the waiter of
/// the same process must ask at once instead of at its next poll.
fn local_release_prompts_a_polling_attempt(report: &mut Report) {
    let callers = [rival(0, 5_000), local(10, 1), Caller { wait: Wait::Once, ..local(5_005, 10) }];
    let history = stage(Polled, NEAR, Fault::None, &callers, report);

    let gaps = gaps(&history);
    report.require(gaps[1] <= 2 * NEAR, "L14", format_args!("the lock was free for {gaps:?}"));
}

/// Each caller arrives shortly before the release, so the queue is empty after each grant. The
/// process must still pause.
fn alternating_callers_pause(report: &mut Report) {
    let callers: Vec<_> = (0..20).map(|number| local(number * 100, 100)).collect();
    let history = stage(Notifying, NEAR, Fault::None, &callers, report);

    let has_paused = gaps(&history).iter().any(|gap| *gap >= 100 * MILLIS);
    report.require(has_paused, "L13", format_args!("alternating callers never paused"));
}

/// The rival's request arrives between the second release and the queue's next acquire. Another
/// process has then had the lock, so the last caller needs no pause.
fn no_pause_follows_a_grant_to_another_process(report: &mut Report) {
    let callers = [local(0, 100), local(1, 700), rival(807, 10), local(2, 700), local(3, 1)];
    let history = stage(Notifying, NEAR, Fault::None, &callers, report);

    let gaps = gaps(&history);
    report.require(gaps[3] <= 2 * NEAR, "L14", format_args!("a needless pause in {gaps:?}"));
}

/// An operator breaks the local holder's lease. The waiter's timeout comes before its next poll,
/// but it must still get the lock.
fn first_waiter_finds_a_broken_lease_before_its_timeout(report: &mut Report) {
    let callers = [local(0, 5_000), Caller { wait: Wait::Timeout(600 * MILLIS), ..local(200, 1) }];
    let history = stage(Polled, NEAR, Fault::Break(100 * MILLIS), &callers, report);

    let call = &history.calls[1];
    report.require(call.hold().is_some(), "L16", format_args!("the lock was free for {call:?}"));
}

/// A single try asks the store once, and ends after one round trip (L19).
fn try_does_not_queue(report: &mut Report) {
    let callers = [local(0, 500), Caller { wait: Wait::Once, ..local(100, 1) }];
    let history = stage(Polled, NEAR, Fault::None, &callers, report);

    let call = &history.calls[1];
    report.require(
        call.ended == call.caller.at + NEAR,
        "L19",
        format_args!("{call:?} did not ask once"),
    );
}

/// The store stalls, and only the first waiter's request times out, because its TTL is short. It
/// must still get the lock before the second waiter.
fn overtaken_waiter_gets_its_place_back(report: &mut Report) {
    let callers =
        [rival(0, 3_000), Caller { settings: Settings::ShortTtl, ..local(110, 1) }, local(120, 1)];
    let history =
        stage(Notifying, NEAR, Fault::Stall(100 * MILLIS..700 * MILLIS), &callers, report);

    let is_in_order = history.calls.is_sorted_by_key(|call| call.ended);
    report.require(is_in_order, "L17", format_args!("a stall cost a waiter its place"));
}

/// A waiter with other settings gives up. Its attempt must not take the lock, so the remaining
/// waiter gets the very next token.
fn spare_attempt_takes_no_grant(report: &mut Report) {
    let leaver =
        Caller { settings: Settings::LongTtl, wait: Wait::Cancel(100 * MILLIS), ..local(10, 1) };
    let callers = [rival(0, 500), leaver, local(20, 1)];
    let history = stage(Notifying, NEAR, Fault::None, &callers, report);

    let token = history.calls[2].token();
    report.require(token == Token::new(2), "L17", format_args!("the second holder has {token:?}"));
}

/// A wait that times out without any reply calls `on_failure`.
fn timeout_without_a_reply_is_reported(report: &mut Report) {
    let outage = Fault::Outage { during: 0..SECONDS, is_silent: true };
    let callers = [Caller { wait: Wait::Timeout(100 * MILLIS), ..local(10, 1) }];
    let history = stage(Polled, NEAR, outage, &callers, report);

    let call = &history.calls[0];
    report.require(call.was_told_failure, "L16", format_args!("no callback for {call:?}"));
}

/// A failed node of a quorum is reported through `on_failure`.
fn failure_of_one_node_is_reported(report: &mut Report) {
    let callers = [local(0, 1)];
    let history = stage(Quorum, NEAR, Fault::NodeDown(0), &callers, report);

    let call = &history.calls[0];
    report.require(call.was_told_failure, "L16", format_args!("no callback for {call:?}"));
}

fn writer_behind_a_local_holder_takes_the_turnstile(report: &mut Report) {
    let callers = [local(0, 500), Caller { mode: Mode::Writer, ..local(10, 1) }];
    let history = stage(Notifying, NEAR, Fault::None, &callers, report);

    let was_taken = history.states.iter().any(StoreState::has_turnstile);
    report.require(was_taken, "L10", format_args!("a waiting writer took no turnstile"));
}

/// One request blocks on the lock, and one on the turnstile.
fn writers_share_their_attempt_at_the_turnstile(report: &mut Report) {
    let writer = Caller { mode: Mode::Writer, wait: Wait::Cancel(500 * MILLIS), ..local(100, 1) };
    let mut callers = vec![writer; 20];
    callers.extend([rival(0, 1_000), Caller { mode: Mode::Writer, ..rival(10, 1) }]);
    let history = stage(Blocking, NEAR, Fault::None, &callers, report);

    let cancelled = history.cancelled_blocks;
    report.require(
        cancelled == 2,
        "L17",
        format_args!("{cancelled} blocked requests were cancelled"),
    );
}

fn blocking_lock_passes_on_in_one_round_trip(report: &mut Report) {
    let callers = [local(0, 100); 20];
    let history = stage(Blocking, NEAR, Fault::None, &callers, report);

    let gaps = gaps(&history);
    let is_prompt = gaps.iter().all(|gap| *gap <= NEAR) && history.cancelled_blocks == 0;
    report.require(is_prompt, "L17", format_args!("a request did not stay blocked: {gaps:?}"));
}

fn blocked_waiters_learn_of_the_end_of_an_outage(report: &mut Report) {
    let outage = Fault::Outage { during: 100 * MILLIS..300 * MILLIS, is_silent: false };
    let callers = [rival(0, 3_000), local(10, 1), local(2_500, 1)];
    let history = stage(Blocking, NEAR, outage, &callers, report);

    let call = &history.calls[2];
    report.require(
        call.was_told_busy && !call.was_told_failure,
        "L16",
        format_args!("wrong callbacks for {call:?}"),
    );
}

fn blocked_waiter_is_told_of_the_holder(report: &mut Report) {
    let callers = [rival(0, 200), local(10, 1)];
    let history = stage(Blocking, NEAR, Fault::None, &callers, report);

    let call = &history.calls[1];
    report.require(call.was_told_busy, "L16", format_args!("no callback for {call:?}"));
}

fn refusal_of_one_node_does_not_replace_the_pause(report: &mut Report) {
    let callers = [local(0, 100); 20];
    let history = stage(Quorum, NEAR, Fault::NodeTaken(2), &callers, report);

    let has_paused = gaps(&history).iter().any(|gap| *gap >= POLL / 4);
    report.require(has_paused, "L13", format_args!("the process never paused"));
}

fn broken_lease_is_found_within_a_poll_pause(report: &mut Report) {
    let callers = [local(0, 5_000), local(10, 1)];
    let history = stage(Polled, NEAR, Fault::Break(100 * MILLIS), &callers, report);

    let call = &history.calls[1];
    report.require(
        call.ended <= call.caller.at + POLL + NEAR,
        "L14",
        format_args!("the lock was free for {call:?}"),
    );
}

fn closing_ends_a_wait_during_the_pause(report: &mut Report) {
    let callers = [local(0, 1), local(1, 2_000), local(2, 1)];
    let closed_at = 2_100 * MILLIS;
    let history = stage(Polled, NEAR, Fault::Close(closed_at), &callers, report);

    let call = &history.calls[2];
    report.require(
        call.ended == closed_at,
        "C5",
        format_args!("{call:?} did not end with its store"),
    );
}

fn lazy_writer_behind_a_reader_takes_the_turnstile(report: &mut Report) {
    let callers = [
        Caller { mode: Mode::Reader, ..rival(0, 500) },
        Caller { mode: Mode::LazyWriter, ..local(10, 1) },
    ];
    let history = stage(Notifying, NEAR, Fault::None, &callers, report);

    let was_taken = history.states.iter().any(StoreState::has_turnstile);
    report.require(was_taken, "L10", format_args!("a waiting writer took no turnstile"));
}

fn earlier_refusal_explains_a_cancelled_wait(report: &mut Report) {
    let callers =
        [rival(0, 500), local(10, 1), Caller { wait: Wait::Cancel(100 * MILLIS), ..local(100, 1) }];
    let history = stage(Blocking, NEAR, Fault::None, &callers, report);

    let call = &history.calls[2];
    report.require(call.was_explained, "L16", format_args!("no obstacle for {call:?}"));
}

/// Only the last writer awaits the release of its turnstile.
fn lock_passes_between_writers_in_two_round_trips(report: &mut Report) {
    let callers = [Caller { mode: Mode::Writer, ..local(0, 50) }; 4];
    let history = stage(Notifying, NEAR, Fault::None, &callers, report);

    let gaps = gaps(&history);
    report.require(
        gaps == [2 * NEAR, 2 * NEAR, 3 * NEAR],
        "L17",
        format_args!("the lock was free for {gaps:?}"),
    );
}

/// The first caller leaves while its holder is recorded. The multi-lock's turn comes after 7 s.
fn multi_lock_keeps_its_place_long_after_a_wasted_grant(report: &mut Report) {
    let mut callers =
        vec![Caller { has_label: true, wait: Wait::Cancel(150 * MILLIS), ..local(0, 1) }];
    callers.extend((1..=30).map(|at| local(at, 1)));
    callers.push(Caller { mode: Mode::Pair, wait: Wait::Timeout(10 * SECONDS), ..local(40, 1) });
    callers.push(local(50, 1));
    let history = stage(Notifying, FAR, Fault::None, &callers, report);

    let is_in_order = history.calls.is_sorted_by_key(|call| call.ended);
    report.require(is_in_order, "L17", format_args!("a multi-lock was passed over"));
}

/// In every exclusive mode, the wait ends with a grant one round trip after its timeout.
fn dead_waiter_does_not_make_a_free_lock_busy(report: &mut Report) {
    for mode in [Mode::Plain, Mode::Writer, Mode::LazyWriter, Mode::Pair] {
        let starts = beside_a_dead_waiter(&[Caller { mode, ..timed(1_600, 500) }], report);

        let is_granted = matches!(starts[..], [Some(2_100..2_110)]);
        report.require(is_granted, "L23", format_args!("{mode:?} was granted at {starts:?}"));
    }
}

/// The first waiter's last try makes it a local holder, which must not count against the second.
/// The third arrives during that hold, and so has met a holder.
fn each_waiter_of_a_queue_makes_its_own_last_try(report: &mut Report) {
    let callers = [timed(1_600, 300), timed(1_610, 600), timed(1_905, 100)];
    let starts = beside_a_dead_waiter(&callers, report);

    let is_expected = matches!(starts[..], [Some(1_900..1_910), Some(2_210..2_220), None]);
    report.require(is_expected, "L23", format_args!("the grants were at {starts:?}"));
}

/// The holder is of the waiter's own process, or of another one.
fn waiter_that_has_met_a_holder_makes_no_last_try(report: &mut Report) {
    for process in [1, 2] {
        let starts = beside_a_dead_waiter(&[Caller { process, ..timed(1_450, 500) }], report);
        report.require(starts == [None], "L23", format_args!("a grant at {starts:?}"));
    }
}

/// Returns a rival that waits for `timeout_ms`, and holds the lock for 10 ms.
const fn timed(at_ms: u64, timeout_ms: u64) -> Caller {
    Caller { wait: Wait::Timeout(timeout_ms * MILLIS), ..rival(at_ms, 10) }
}

/// Runs `callers` beside a rival that holds the lock until 1.5 s, and a waiter that dies with its
/// reservation at 1.4 s. Returns when each of them got the lock, in ms.
fn beside_a_dead_waiter(callers: &[Caller], report: &mut Report) -> Vec<Option<u64>> {
    let others = [rival(0, 1_500), local(10, 1)];
    let death = Fault::Death(1_400 * MILLIS);
    let history = stage(Notifying, NEAR, death, &[&others, callers].concat(), report);

    let calls = history.calls.iter().skip(others.len());
    calls.map(|call| Some(call.hold()?.start / MILLIS)).collect()
}

/// Returns a caller of the process under test.
pub(super) const fn local(at_ms: u64, hold_ms: u64) -> Caller {
    Caller { at: at_ms * MILLIS, hold: hold_ms * MILLIS, ..Caller::PLAIN }
}

/// Returns a caller of another process.
pub(super) const fn rival(at_ms: u64, hold_ms: u64) -> Caller {
    Caller { process: 1, ..local(at_ms, hold_ms) }
}

/// Runs the callers on a store, adds the general oracles' findings to `report`, and returns the
/// history.
fn stage(
    store: StoreKind,
    round_trip: Micros,
    fault: Fault,
    callers: &[Caller],
    report: &mut Report,
) -> History {
    let empty = Scenario::empty(0, Workload::Exclusive, store, round_trip);
    let processes = callers.iter().map(|caller| caller.process + 1).fold(2, usize::max);
    let scenario = Scenario { fault, processes, callers: callers.to_vec(), ..empty };

    let (history, found) = run(&scenario, report.trace.is_some());
    report.append("staged", found);
    history
}

/// Returns the time between each hold and the next.
fn gaps(history: &History) -> Vec<Micros> {
    let holds: Vec<_> = history.grants().into_iter().map(|(_, hold)| hold).collect();
    holds.windows(2).map(|pair| pair[1].start.saturating_sub(pair[0].end)).collect()
}
