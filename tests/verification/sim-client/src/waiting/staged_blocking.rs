//! Scripted scenarios for the requests with which a wait for a blocking lock begins (L25).
//!
//! The rival holds the lock from the start. A *try* does not block, and a *read* asks for the holder.

use tenure::ErrorKind;

use super::{
    history::{History, Outcome, StoreState},
    run::run,
    scenario::{BlockingAdapter, Caller, Fault, Mode, Scenario, StoreKind, Wait, Workload},
    staged::{FAR, NEAR, local, rival},
};
use crate::{
    report::Report,
    time::{MILLIS, Micros, SECONDS},
};

pub(super) const CASES: &[fn(&mut Report)] = &[
    long_wait_blocks_at_once,
    free_lock_of_a_distant_store_costs_one_request,
    long_wait_without_an_idle_session_tries_first,
    short_wait_tries_first_and_reads_no_holder,
    short_waits_at_a_distant_store_are_busy,
    cancelled_waits_at_a_distant_store_are_explained,
    every_timeout_names_the_holder,
    cancelled_wait_behind_a_quiet_one_is_explained,
    stalled_writer_takes_the_turnstile,
    lock_that_is_freed_too_late_for_blocking_is_granted,
    holder_is_not_read_if_the_answer_would_come_too_late,
    store_that_only_blocks_is_probed_unless_the_holder_is_local,
    store_that_only_blocks_is_probed_until_an_outage_ends,
];

const EXCLUSIVE_MODES: [Mode; 3] = [Mode::Plain, Mode::LazyWriter, Mode::Writer];

/// Callers without a callback, at a store that opens sessions at once.
const QUIET: BlockingAdapter =
    BlockingAdapter { reports_progress: true, has_callbacks: false, connect_time: 0 };

/// An adapter that reports nothing while it blocks, so that the local queue must probe.
const ONLY_BLOCKS: BlockingAdapter =
    BlockingAdapter { reports_progress: false, has_callbacks: true, connect_time: 0 };

/// A round trip of which a wait of 100 ms has three, and a new session takes five.
const DISTANT: Micros = 30 * MILLIS;
const SLOW_TO_CONNECT: BlockingAdapter = BlockingAdapter { connect_time: 5 * DISTANT, ..QUIET };

/// When a process has acquired its other locks, and has an idle session again, in ms.
const START: u64 = 1_000;

fn long_wait_blocks_at_once(report: &mut Report) {
    for mode in EXCLUSIVE_MODES {
        for wait in [Wait::Forever, Wait::Timeout(2 * SECONDS)] {
            let callers = [rival(START, 90), Caller { mode, wait, ..local(START + 10, 1) }];
            let history =
                stage(BlockingAdapter { has_callbacks: true, ..QUIET }, NEAR, &callers, report);

            require_requests(&history, Sent { tries: 0, reads: 0 }, report);
        }
    }
}

fn free_lock_of_a_distant_store_costs_one_request(report: &mut Report) {
    let callers = [Caller { mode: Mode::LazyWriter, ..local(START, 1) }];
    let adapter = BlockingAdapter { has_callbacks: true, ..QUIET };
    let history = stage(adapter, 3 * FAR, &callers, report);

    require_requests(&history, Sent { tries: 0, reads: 0 }, report);
}

/// The process begins by acquiring three other locks, the first of which blocks on its only session.
fn long_wait_without_an_idle_session_tries_first(report: &mut Report) {
    let history = stage(SLOW_TO_CONNECT, DISTANT, &[local(1, 1)], report);

    require_requests(&history, Sent { tries: 1, reads: 0 }, report);
}

fn short_wait_tries_first_and_reads_no_holder(report: &mut Report) {
    for mode in [Mode::Plain, Mode::LazyWriter] {
        let wait = Wait::Timeout(500 * MILLIS);
        let callers = [rival(START, 90), Caller { mode, wait, ..local(START + 10, 1) }];
        let history = stage(QUIET, NEAR, &callers, report);

        require_requests(&history, Sent { tries: 1, reads: 0 }, report);
    }
}

/// Each wait begins as the one before it ends, and finds a session open.
fn short_waits_at_a_distant_store_are_busy(report: &mut Report) {
    for timeout_ms in [100, 200, 400] {
        let wait = Wait::Timeout(timeout_ms * MILLIS);
        let history = stage(SLOW_TO_CONNECT, DISTANT, &in_a_row(wait, timeout_ms), report);

        for call in &history.calls[1..] {
            let is_busy = call.outcome == Outcome::Failed(ErrorKind::Busy);
            let names_holder = call.named_holder == history.calls[0].token();
            report.require(is_busy && names_holder, "L25", format_args!("{call:?} is not busy"));
        }
        let lost = history.cancelled_blocks;
        report.require(lost == 0, "L25", format_args!("timeouts cost {lost} sessions"));
    }
}

fn cancelled_waits_at_a_distant_store_are_explained(report: &mut Report) {
    let callers = in_a_row(Wait::Cancel(100 * MILLIS), 100);
    let history = stage(SLOW_TO_CONNECT, DISTANT, &callers, report);

    for call in &history.calls[1..] {
        report.require(call.was_explained, "L25", format_args!("no obstacle for {call:?}"));
    }
}

/// The second waiter times out before the first.
fn every_timeout_names_the_holder(report: &mut Report) {
    let waiter = |timeout| Caller { wait: Wait::Timeout(timeout), ..local(10, 1) };
    let crowds: [&[Caller]; 4] = [
        &[waiter(300 * MILLIS)],
        &[waiter(3 * SECONDS)],
        &[waiter(3 * SECONDS), waiter(4 * SECONDS)],
        &[local(10, 1), waiter(3 * SECONDS)],
    ];
    for waiters in crowds {
        let history = stage(QUIET, NEAR, &[&[rival(0, 5_000)], waiters].concat(), report);

        for call in history.calls.iter().filter(|call| call.caller.wait != Wait::Forever) {
            let names_holder = call.named_holder == history.calls[0].token();
            report.require(names_holder, "L25", format_args!("no holder for {call:?}"));
        }
    }
}

fn cancelled_wait_behind_a_quiet_one_is_explained(report: &mut Report) {
    let leaver = Caller { wait: Wait::Cancel(20 * MILLIS), ..local(20, 1) };
    let history = stage(QUIET, NEAR, &[rival(0, 200), local(10, 1), leaver], report);

    let call = &history.calls[2];
    report.require(call.was_explained, "L25", format_args!("no obstacle for {call:?}"));
}

/// It does so before its first statement ends, when it would lose its place at the server.
fn stalled_writer_takes_the_turnstile(report: &mut Report) {
    let callers = [rival(0, 400), Caller { mode: Mode::Writer, ..local(10, 1) }];
    let history = stage(QUIET, NEAR, &callers, report);

    let was_taken = history.states.iter().any(StoreState::has_turnstile);
    report.require(was_taken, "L10", format_args!("a waiting writer took no turnstile"));
}

/// The lock is released two round trips before the end of the wait.
fn lock_that_is_freed_too_late_for_blocking_is_granted(report: &mut Report) {
    let callers = [rival(0, 395), Caller { wait: Wait::Timeout(400 * MILLIS), ..local(100, 1) }];
    let history = stage(QUIET, DISTANT, &callers, report);

    let call = &history.calls[1];
    report.require(call.hold().is_some(), "L14", format_args!("the lock was free for {call:?}"));
}

fn holder_is_not_read_if_the_answer_would_come_too_late(report: &mut Report) {
    let waiter = Caller { wait: Wait::Timeout(100 * MILLIS), ..local(START + 100, 1) };
    let history = stage(QUIET, 2 * DISTANT, &[rival(START, 500), waiter], report);

    let call = &history.calls[1];
    let is_busy = call.outcome == Outcome::Failed(ErrorKind::Busy);
    let has_read = history.requests.get("read").is_some_and(|count| *count > 0);
    report.require(is_busy && !has_read, "L25", format_args!("a useless read for {call:?}"));
}

fn store_that_only_blocks_is_probed_unless_the_holder_is_local(report: &mut Report) {
    let history = stage(ONLY_BLOCKS, NEAR, &[rival(0, 50), local(10, 1)], report);
    let call = &history.calls[1];
    report.require(call.was_told_busy, "L16", format_args!("no callback for {call:?}"));

    let holder = Caller { wait: Wait::Once, ..local(0, 50) };
    let history = stage(ONLY_BLOCKS, NEAR, &[holder, local(10, 1)], report);
    let acquires = history.requests["acquire"];
    report.require(acquires == 2, "L17", format_args!("2 grants took {acquires} acquires"));
}

fn store_that_only_blocks_is_probed_until_an_outage_ends(report: &mut Report) {
    let fault = Fault::Outage { during: 100 * MILLIS..300 * MILLIS, is_silent: false };
    let callers = [rival(0, 3_000), local(10, 1), local(2_500, 1)];
    let (history, found) = run(&Scenario { fault, ..scenario(ONLY_BLOCKS, NEAR, &callers) }, false);
    report.append("staged", found);

    let call = &history.calls[2];
    let knows = call.was_told_busy && !call.was_told_failure;
    report.require(knows, "L16", format_args!("wrong callbacks for {call:?}"));
}

/// The requests for the lock that neither block nor release.
#[derive(Debug, PartialEq, Eq)]
struct Sent {
    tries: u64,
    reads: u64,
}

fn require_requests(history: &History, expected: Sent, report: &mut Report) {
    let count = |kind| history.requests.get(kind).copied().unwrap_or(0);
    let sent = Sent { tries: count("try"), reads: count("read") };
    let is_granted = history.calls.iter().all(|call| call.hold().is_some());
    let why = format_args!("{sent:?} instead of {expected:?} for {:?}", history.calls);
    report.require(is_granted && sent == expected, "L25", why);
}

/// Returns the rival, and ten waiters that follow each other at intervals of `interval_ms`.
fn in_a_row(wait: Wait, interval_ms: u64) -> Vec<Caller> {
    let mut callers = vec![rival(START, 10_000)];
    for number in 0..10 {
        callers.push(Caller { wait, ..local(START + 100 + number * (interval_ms + 1), 1) });
    }
    callers
}

/// Runs the callers, adds what the run itself finds to `report`, and returns the history.
fn stage(
    blocking: BlockingAdapter,
    round_trip: Micros,
    callers: &[Caller],
    report: &mut Report,
) -> History {
    let (history, found) = run(&scenario(blocking, round_trip, callers), report.trace.is_some());
    report.append("staged", found);
    history
}

fn scenario(blocking: BlockingAdapter, round_trip: Micros, callers: &[Caller]) -> Scenario {
    let empty = Scenario::empty(0, Workload::Exclusive, StoreKind::Blocking, round_trip);
    Scenario { blocking, processes: 2, callers: callers.to_vec(), ..empty }
}
