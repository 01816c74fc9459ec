//! Makes a planned call of the library's public API, and records its outcome.
//!
//! Waiters of one process share their attempts, so this also checks that a guard reports its own
//! caller's settings and not another's (S46).

use std::{sync::Arc, time::Duration};

use tenure::{
    AcquireError, Basis, Client, Lock, LockBuilder, Member, MultiGuard, MultiLock, Semaphore, Token,
};
use tokio::time::timeout;

use super::{
    history::Outcome,
    scenario::{AT_MOST, Caller, Fault, Mode, Settings, StoreKind, Wait, around},
    world::{NAME, RunClock, State, World},
};
use crate::time::{Micros, SECONDS};

/// A token above all that the store grants. Some callers remember having seen it.
const HIGHER: Token = Token::new(1 << 40).expect("a token");

/// How far the clock of a caller with [`Settings::OtherClock`] is ahead.
const OFFSET: Micros = 1_000 * SECONDS;

/// Returns a builder for the lock `name`, with the run's clock and entropy.
pub(super) fn builder(
    world: &Arc<World>,
    client: &Client,
    name: &str,
    settings: Settings,
) -> LockBuilder {
    let source = Arc::clone(world);
    let builder = Lock::builder(client.clone(), name)
        .ttl(Duration::from_micros(settings.ttl()))
        .clock(RunClock::<0>)
        .entropy(move || source.state().random.bytes());
    match settings {
        Settings::TimeLimit => builder.at_most(Duration::from_micros(AT_MOST)),
        _ if offset(world, settings) > 0 => builder.clock(RunClock::<OFFSET>),
        Settings::Usual | Settings::LongTtl | Settings::ShortTtl | Settings::OtherClock => builder,
    }
}

/// Returns how far the caller's clock is ahead. On etcd, the adapter and its locks must read the
/// same clock.
fn offset(world: &World, settings: Settings) -> Micros {
    if settings == Settings::OtherClock && world.scenario.store != StoreKind::Etcd {
        OFFSET
    } else {
        0
    }
}

/// Makes the call `id`, and further ones if the scenario's callers loop.
pub(super) async fn run(world: Arc<World>, client: Client, mut id: usize) {
    loop {
        call(&world, &client, id).await;
        let Some(next) = plan_next_call(&world, id) else { return };
        id = next;
    }
}

/// Plans the call that follows `previous` and returns its ID, or `None` if the caller is done.
fn plan_next_call(world: &World, previous: usize) -> Option<usize> {
    let mean = world.scenario.loop_hold?;
    let State { history, random, .. } = &mut *world.state();
    let at = world.time.now() + around(random, world.scenario.loop_rest.unwrap_or(mean));
    if at >= world.scenario.arrivals_end {
        return None;
    }

    let caller = Caller { at, hold: around(random, mean), ..history.calls[previous].caller };
    Some(history.add_call(caller, world.scenario.end))
}

/// Acquires and holds the lock as the call `id` is planned to, and records the outcome.
async fn call(world: &Arc<World>, client: &Client, id: usize) {
    let caller = world.caller(id);
    world.time.sleep_until(caller.at).await;
    world.note(format_args!("call {id} begins: {caller:?}"));
    let lock = lock(world, client, id);
    let other = builder(world, client, "b", caller.settings);
    let record = |outcome| {
        let State { history, report, .. } = &mut *world.state();
        report.note(format_args!("call {id}: {outcome:?}"));
        let call = &mut history.calls[id];
        call.outcome = outcome;
        call.ended = call.ended.min(report.now);
    };

    // An *obstacle* is the library's explanation of what a wait is blocked by.
    // Acquire the lock. For a failed wait, record whether the lock reported an obstacle.
    let may_cancel = matches!(caller.wait, Wait::Cancel(_));
    let obstacle = if may_cancel { Some(lock.track_obstacle()) } else { None };
    let guard = match acquire(lock.clone(), other, caller, world.scenario.limit).await {
        Ok(guard) => guard,
        Err(error) => {
            if let Some(AcquireError::Busy(contended)) = &error {
                world.state().history.calls[id].named_holder = contended.holder;
            }
            let was_explained = obstacle.is_some_and(|obstacle| obstacle().is_some());
            world.state().history.calls[id].was_explained = was_explained;
            return record(error.map_or(Outcome::Cancelled, |error| Outcome::Failed(error.kind())));
        }
    };
    drop(obstacle);

    // Record the grant. It is recorded again after the hold, with the time of the release.
    let first = &guard.holdings()[0];
    let token = if caller.mode.is_exclusive() { first.token() } else { None };
    let granted = |until| record(Outcome::Granted { token, until });
    granted(world.time.now());
    if token.is_some() {
        check_guard(world, id, &lock, &guard);
    }

    // Hold the lock. Only a fault or a time limit may end the lease early (L2).
    let lost = timeout(Duration::from_micros(caller.hold), guard.lost()).await;
    let may_lose = world.scenario.fault != Fault::None || caller.settings == Settings::TimeLimit;
    world.state().report.require(
        lost.is_err() || may_lose,
        "L2",
        format_args!("call {id}: {lost:?}"),
    );
    granted(world.time.now());
}

/// Builds the lock for the call `id`, with callbacks that write to the call's record.
fn lock(world: &Arc<World>, client: &Client, id: usize) -> Lock {
    let caller = world.caller(id);
    let busy = Arc::clone(world);
    let failed = Arc::clone(world);
    let mut builder = builder(world, client, NAME, caller.settings)
        .on_failure(move |_| failed.state().history.calls[id].was_told_failure = true);
    if world.scenario.has_callbacks() {
        builder =
            builder.on_contended(move |_| busy.state().history.calls[id].was_told_busy = true);
    }
    let builder = if caller.has_label { builder.identify(Some(&id.to_string())) } else { builder };
    let lock = builder.build().expect("valid settings");
    if caller.has_seen_higher {
        lock.remember(HIGHER);
    }
    lock
}

/// Acquires `lock` in the caller's mode. `other` is the second member of a [`Mode::Pair`]. A
/// cancelled wait has no error.
async fn acquire(
    lock: Lock,
    other: LockBuilder,
    caller: Caller,
    permits: u32,
) -> Result<MultiGuard, Option<AcquireError>> {
    let other = (caller.mode == Mode::Pair).then(|| other.build().expect("valid settings").into());
    let member = match caller.mode {
        Mode::Plain | Mode::Pair => Member::from(lock),
        Mode::Writer => Member::writer(lock),
        Mode::LazyWriter => Member::lazy_writer(lock),
        Mode::Reader => Member::reader(lock).expect("a store with readers"),
        Mode::Permit => Semaphore::from_lock(lock, permits).expect("a store with readers").into(),
    };
    let lock = MultiLock::new([member].into_iter().chain(other)).expect("distinct names");

    let result = match caller.wait {
        Wait::Forever => lock.acquire().await,
        Wait::Once => lock.try_acquire().await,
        Wait::Timeout(limit) => lock.acquire_timeout(Duration::from_micros(limit)).await,
        Wait::Cancel(limit) => {
            timeout(Duration::from_micros(limit), lock.acquire()).await.map_err(|_| None)?
        }
    };
    result.map_err(Some)
}

/// Checks that an exclusive guard has its own caller's settings and tokens, whichever call began
/// the attempt, and that the store covers its deadline.
fn check_guard(world: &World, id: usize, lock: &Lock, guard: &MultiGuard) {
    let caller = world.caller(id);
    let holding = &guard.holdings()[0];
    let went_back = holding.token_went_back();
    let highest = lock.highest_token();
    let held = guard.held();
    let State { servers, report, .. } = &mut *world.state();
    let seen = caller.has_seen_higher.then_some(HIGHER);
    let is_own = went_back.map(|it| it.seen) == seen && highest == seen.or_else(|| holding.token());
    report.require(is_own, "S46", format_args!("call {id} has {went_back:?} and {highest:?}"));

    let may_be_lost = world.scenario.fault != Fault::None;
    report.require(
        held.is_some() || may_be_lost,
        "S46",
        format_args!("call {id} has no valid lease"),
    );

    let Some(Basis::Term { until }) = held else { return };
    let until = until.as_micros().saturating_sub(offset(world, caller.settings));
    let left = until.saturating_sub(report.now);
    let full = if caller.settings == Settings::TimeLimit { AT_MOST } else { caller.settings.ttl() };
    let is_fresh = world.scenario.fault == Fault::None && !world.scenario.store.has_queue();
    let is_own = left <= full && (!is_fresh || left > full * 3 / 4);
    report.require(is_own, "S46", format_args!("call {id} has {left} µs of {full}"));

    let is_covered = servers.entries(NAME, report.now).iter().any(|entry| entry.until >= until);
    let may_break = matches!(world.scenario.fault, Fault::Break(_));
    report.require(is_covered || may_break, "S2", format_args!("call {id} is valid until {until}"));
}
